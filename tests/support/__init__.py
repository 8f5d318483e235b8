"""Clusters, facts and recordings that tests of several folders use."""
