"""cluster.toml: its sections as frozen values, read and checked before any connection is made."""

from orchestrator.config.load import load
from orchestrator.config.sections import (
    ClusterSection,
    Config,
    NodeSection,
    ResourceSection,
    ResyncSection,
    SshSection,
    VolumeSection,
    drbd_net_settings,
    replication_address,
)

__all__ = [
    "ClusterSection",
    "Config",
    "NodeSection",
    "ResourceSection",
    "ResyncSection",
    "SshSection",
    "VolumeSection",
    "drbd_net_settings",
    "load",
    "replication_address",
]
