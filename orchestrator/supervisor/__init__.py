"""`orchestrate supervise`: follows the events of every node, keeps one snapshot of the cluster, and repairs what
cannot lose data."""
