"""Listeners that get every new picture of a cluster: log, metrics, alerts, names."""
