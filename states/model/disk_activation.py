"""A node that boots answers over SSH before LVM has activated its volumes. Its disk is then late, and not lost."""

from __future__ import annotations

from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind

DISK_ACTIVATED = "disk_activated"
"""The event that a run waits for."""
ACTIVATION_SECONDS = 600.0
"""How long a run waits. LVM first checks a thin pool, which takes longer the more data and versions it has."""


def advise_waiting_for_disk(node: str) -> Advice:
    """Return the advice for a node whose disk LVM is still activating."""
    words = (
        f"wait until LVM has activated the disk of {node}. "
        "If that takes minutes, read `journalctl -b -u 'lvm-activate-*'` there"
    )
    return Advice(command=UP, first=ManualTask(ManualTaskKind.WAIT, words, node))
