"""What a pair does if the pool of its versions is nearly full."""

from __future__ import annotations

from enum import Enum


class WhenFull(Enum):
    """Which versions are worth stopping the clients' writes. The value stands in cluster.toml."""

    GIVE_WAY = "give-way"  # only the last one before ransomware
    STOP_WRITES = "stop-writes"  # also the protected ones
    DELETE_VERSIONS = "delete-versions"  # none
