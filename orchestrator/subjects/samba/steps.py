"""The calls of `act.sh` that start smbd."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Call, LayerStep
from orchestrator.subjects.samba.vfs_modules import mounts_with_added_modules


def start_samba_argv(to: LayerStep) -> Call:
    """Start smbd, once its shares have all their modules."""
    if to.config.samba.smb_conf in to.config.cluster.own_files:
        return ("start_smbd",)
    return "start_samba", to.config.samba.smb_conf, *mounts_with_added_modules(to.config)
