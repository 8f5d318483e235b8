"""The calls of `act.sh` that start smbd."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Call, LayerStep


def start_samba_argv(to: LayerStep) -> Call:
    """Start smbd. With ctdb, the shares in these mounts get the module fileid."""
    if to.config.samba.smb_conf in to.config.cluster.own_files:
        return ("start_smbd",)
    shared = to.config.samba.clustering == "ctdb"
    return "start_samba", to.config.samba.smb_conf, *(one.mount for one in to.config.filesystem.values() if shared)
