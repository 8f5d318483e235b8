"""The few stages into which the owner of a file server sees the steps of a run grouped."""

from __future__ import annotations

from states.model.goal import Step
from states.model.layer_id import layer_id
from states.model.step_kinds import Action

SETTINGS = ("Writing the settings",) * 2
CLUSTER = ("Starting the cluster and its locks", "Leaving the cluster on {node}")
REPLICATION = ("Starting the replication", "Stopping the replication on {node}")
NEW_FILE_SYSTEM = ("Making the file system",) * 2
MOUNT = ("Mounting the file system on {node}", "Unmounting the file system on {node}")
SHARES = ("Starting the shares on {node}", "Stopping the shares on {node}")
SERVICE = ("Starting the service on {node}", "Stopping the service on {node}")
"""Each has the words for the way up, and for the way down. What both nodes do together names no node."""

STAGE_OF_LAYER = {
    **dict.fromkeys(("packages", "config", "module", "boot", "port", "files", "authkey"), SETTINGS),
    **dict.fromkeys(("settings", "sealed", "hosts", "lvmconf"), SETTINGS),
    **dict.fromkeys(("corosync", "dlm", "lvmlockd", "cman", "version", "fenced", "clvmd", "rgmanager"), CLUSTER),
    **dict.fromkeys(("vg", "lv", "gfs2", "formatted"), NEW_FILE_SYSTEM),
    **dict.fromkeys(("lockspace", "active", "group", "mount"), MOUNT),
    **dict.fromkeys(("ctdb", "users", "domain", "samba", "winbind", "nfs", "units"), SHARES),
    **dict.fromkeys(("address", "addresses", "shares", "exports"), SHARES),
}
STAGE_OF_KIND = {
    **dict.fromkeys((Action.CREATE_METADATA, Action.ATTACH, Action.CONNECT), REPLICATION[0]),
    Action.FORCE_PRIMARY: "Starting the first copy, from {node}",
    Action.TAKE_DOWN: REPLICATION[1],
    Action.PROMOTE: "",
    Action.DEMOTE: "",
}


def stage_of(step: Step, *, has_shares: bool = True) -> str | None:
    """Return the stage that a step belongs to, in words. Empty for a step that is not worth a line. None for an unusual
    step, which is reported with its reason."""
    kind = step.kind
    if kind in (Action.START_LAYER, Action.STOP_LAYER):
        both = STAGE_OF_LAYER.get(layer_id(step.layer).kind)
        both = SERVICE if both is SHARES and not has_shares else both
        words = both[kind is Action.STOP_LAYER] if both else None
    else:
        is_unremarkable = kind.only_records and not kind.destructive
        words = STAGE_OF_KIND.get(kind, "" if kind.stage is None and is_unremarkable else kind.stage)
    return words and words.format(node=step.node)
