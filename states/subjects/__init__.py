"""One folder for each subject, with its facts, tables, rules and problems.

The core finds a subject's parts by the names of its files, which `docs/internals/extending.md` lists. `table.py` and
`steps.py` may not import a planner, because the planners need all tables.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType
from typing import Any

SUBJECTS = (
    # what the kernels say is the cause of much else
    "symptoms",
    # the disks and DRBD
    *("preparation", "disk", "smart", "growth", "drift", "splitbrain", "verify", "upgrade"),
    # which node may go on alone
    *("fencing", "quorum", "witness"),
    # the layers of the two layouts
    *("setup", "cluster", "gfs2", "rhcs", "service", "connections"),
    # the file server
    *("samba", "ctdb", "settings", "shares", "flusher", "users", "domain", "discovery", "nfs", "exports"),
    # the files
    *(
        "clients",
        "contents",
        "move_in",
        "placing",
        "snapshots",
        "versions",
        "recycle",
        "quotas",
        "audit",
        "ransomware",
        "backup",
        "fsck",
    ),
    # running the pair
    *("adoption", "up_down", "installation", "comparison", "rehearsal", "drill", "updates", "ups", "speed"),
)
"""From the disks upwards. Problems of the same severity are shown in this order."""


ASKED_LATE = ("plan", "assessment", "problems")
"""The files that the core asks while it decides, and not when it is imported."""


@cache
def _modules_of_subjects(file: str, parent: str) -> tuple[ModuleType, ...]:
    folders = (f"{parent}.{subject}" for subject in SUBJECTS)
    return tuple(import_module(f"{one}.{file}") for one in folders if find_spec(one) and find_spec(f"{one}.{file}"))


@cache
def exported_by_subjects(file: str, name: str, parent: str = __name__) -> tuple[Any, ...]:
    """Return `name` from that file of each subject that has both. `parent`: the package with the subjects' folders."""
    return tuple(getattr(module, name) for module in _modules_of_subjects(file, parent) if hasattr(module, name))


def import_all_parts() -> None:
    """For a supervisor, whose take-over must not wait for the system disk."""
    for file in ASKED_LATE:
        _modules_of_subjects(file, __name__)
