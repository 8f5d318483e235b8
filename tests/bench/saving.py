"""The stream of a save beside a plain `dd` of the same blocks over ssh."""

from __future__ import annotations

import subprocess
import time
from functools import partial
from pathlib import Path

from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks
from orchestrator.subjects.splitbrain.save_blocks import read_victim_extents, save_victim_blocks
from states.watch.resync_stall import ResyncProgress
from tests.lab.cluster import DISK, N2, Cluster
from tests.lab.saved import on, request, split

BLOCK = 8
"""Sectors of one."""
CHANGED = 256
"""MiB: enough for the speed to count, and not the second that the tools on a node take to begin."""


class Clock(SilentProgressListener):
    """How long the streaming took."""

    def __init__(self) -> None:
        self.began = self.last = 0.0

    def on_progress(self, resource: str, progress: ResyncProgress) -> None:
        """See ProgressListener."""
        if "saving" in resource:
            self.last = time.monotonic()

    def show_message(self, text: str) -> None:
        """See ProgressListener."""
        if "saving" in text:
            self.began = time.monotonic()

    @property
    def streaming(self) -> float:
        """Seconds."""
        return self.last - self.began


def as_table(found: Extents) -> str:
    """What `dmsetup create` reads: the changed blocks of the disk, one behind the other."""
    rows, at = [], 0
    for first, count in found.runs:
        rows.append(f"{at} {count * BLOCK} linear {DISK} {first * BLOCK}\n")
        at += count * BLOCK
    return "".join(rows)


def share_of_dd(nodes: Cluster, folder: Path, runs: int) -> list[float]:
    """Split a pair that is up, and save its victim a few times: the plain dd's seconds, divided by ours."""
    split(nodes, CHANGED)
    nodes.sh(N2, "drbdadm secondary r0; drbdadm disconnect r0; drbdadm down r0")
    wanted, plain, shares = request(nodes), folder / "plain", []
    for attempt in range(runs):
        victim = on(nodes, lambda remote: read_victim_extents(remote, wanted))
        assert isinstance(victim, ChangedBlocks)
        nodes.sh(N2, f"dmsetup create --readonly plain <<'END'\n{as_table(victim.extents)}END")
        began = time.monotonic()
        argv = [*nodes.lab.ssh_argv(N2), "dd if=/dev/mapper/plain bs=1M iflag=direct 2>/dev/null"]
        with plain.open("wb") as file:
            subprocess.run(argv, stdout=file, check=True, timeout=120)
        took = time.monotonic() - began
        nodes.sh(N2, "dmsetup remove plain")
        clock = Clock()
        on(nodes, partial(save_victim_blocks, request=wanted, into=folder / f"saved{attempt}", watch=clock))
        shares.append(took / clock.streaming)
    return shares
