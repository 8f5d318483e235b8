"""Listeners that get every new snapshot of a cluster: log, metrics, alerts, names."""
