"""One folder for each subject, with its facts, tables, rules and problems.

The core finds a subject's tables by the names of its files. `table.py` or `steps.py` exports `MACHINES`, and `table.py`
exports the tables of long jobs as `JOBS`. Neither may import a planner, because the planners need all tables.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from typing import Any

SUBJECTS = (
    # what the kernels say is the cause of much else
    "symptoms",
    # the disks and DRBD
    *("preparation", "disk", "smart", "growth", "drift", "splitbrain", "verify", "upgrade"),
    # which node may go on alone
    *("fencing", "quorum", "witness"),
    # the layers of the two layouts
    *("setup", "firewall", "cluster", "gfs2", "rhcs", "service", "connections"),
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


def exported_by_subjects(file: str, name: str, parent: str = __name__) -> Iterator[Any]:
    """Yield `name` from that file of each subject that has both. `parent`: the package with the subjects' folders."""
    for subject in SUBJECTS:
        if find_spec(f"{parent}.{subject}") and find_spec(f"{parent}.{subject}.{file}"):
            module = import_module(f"{parent}.{subject}.{file}")
            if hasattr(module, name):
                yield getattr(module, name)
