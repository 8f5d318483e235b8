"""One folder for each subject. The core finds a subject's parts by the names of its files.

| file        | exports                                   |
|-------------|-------------------------------------------|
| `layers.py` | how its layers are read, started, stopped |
| `steps.py`  | `CALLS`: how its steps are carried out    |
| `probe.py`  | `PROBES`: what is asked beside a look     |
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

SUBJECTS = (
    # the disks and DRBD
    *("preparation", "smart", "growth", "drift", "splitbrain", "verify", "upgrade"),
    # which node may go on alone
    *("fencing", "witness"),
    # the layers of the two layouts
    *("setup", "firewall", "cluster", "gfs2", "rhcs", "service", "connections"),
    # the file server
    *("samba", "ctdb", "settings", "shares", "flusher", "users", "domain", "discovery", "nfs", "exports"),
    # the files
    *("clients", "contents", "placing", "snapshots", "versions", "audit", "ransomware", "backup", "fsck"),
    # running the pair
    *("up_down", "installation", "comparison", "rehearsal", "drill", "updates", "ups", "symptoms", "speed", "history"),
)
"""From the disks upwards. Problems of the same severity are shown in this order."""


def exported_by_subjects(file: str, name: str) -> Iterator[Any]:
    """Yield `name` from that file of each subject that has both."""
    for subject in SUBJECTS:
        if Path(__file__).with_name(subject).joinpath(f"{file}.py").exists():
            module = import_module(f"{__name__}.{subject}.{file}")
            if hasattr(module, name):
                yield getattr(module, name)
