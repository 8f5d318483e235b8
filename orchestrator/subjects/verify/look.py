"""Reads an online verify: its progress (`/proc/drbd` of 8.4, `drbdsetup status` of 9), and what the kernel has found.
Pure.

Texts: Linux 6.1's DRBD 8.4.11 and DRBD 9.2, from captures (`C07-4i-verify`, `40-verify`).
"""

from __future__ import annotations

import re

from attrs import frozen

from orchestrator.drbd.connection_log import STAMP
from orchestrator.text.read_shell_scripts import read_scripts

SCRIPT = read_scripts("subjects/verify/look_verify.sh")
MARK = "orchestrate: drbd {}: verifying"
"""A line that `orchestrate` writes into the kernel log before it starts a verify."""
SECTORS_PER_BLOCK = 8
"""Sectors of 512 bytes in one of DRBD's blocks."""
VERIFY_DONE = re.compile(
    r"Online verify done(?: but (?P<skipped>\d+) (?P<kib>\d+)k blocks skipped)?"
    r"(?: \(total (?P<seconds>\d+) sec; paused \d+ sec; (?P<rate>\d+) K/sec\))?"
)
MOST_SKIPPED = 0.01
"""Of the device. DRBD 9 skips a block that is being written just then, and all that are left once a disk is lost."""


@frozen
class VerifyLogResult:
    """What the kernel said of a verify. `blocks` of 4 KiB differ; DRBD counts them `step` at a time. `runs`: first
    block and count, as the log has them; the log forgets, so they may be fewer than `blocks`. `finished`: all was
    compared; else `said` is its last word. `resumed`: it ended, but began where an interrupted verify had stopped."""

    finished: bool
    blocks: int = 0
    runs: tuple[tuple[int, int], ...] = ()
    said: str = ""
    step: int = 1
    resumed: bool = False
    skipped: int = 0  # blocks that DRBD 9 did not compare

    @property
    def lists_all_differing_blocks(self) -> bool:
        """True if `runs` has every block that differs."""
        covered = sum((at + count - 1) // self.step - at // self.step + 1 for at, count in self.runs)
        return covered * self.step >= self.blocks


def kib_left_to_verify(text: str, minor: int, size: int, volume: int = 0) -> int | None:
    """KiB that still have to be compared, of a device of `size` KiB; None if no verify is running. Before the
    first counters that is all of it."""
    line = re.search(rf"^ *{minor}: cs:Verify[ST]\b(?:(?!^ *\d+: cs:)[\s\S])*", text, re.MULTILINE)
    if line is not None:
        counted = re.search(r"verified: *[\d.]+% \((\d+)/\d+\)([KM])", line[0])
        return size if counted is None else int(counted[1]) * {"K": 1, "M": 1024}[counted[2]]
    # a single volume has no number
    runs = re.search(rf"^ *(?:volume:{volume} )?replication:Verify[ST]\b.*", text, re.MULTILINE)
    if runs is None:
        return None
    done = re.search(r"done:([\d.]+)", runs[0])
    return size if done is None else int(size * (1 - float(done[1]) / 100))


def parse_verify_result(text: str, resource: str, minor: int | None = None) -> VerifyLogResult:
    """The result, from the lines of one node's kernel log since our last mark; from all lines if the log has lost
    the mark. `minor`: the device that is asked about, if there are several."""
    lines = [words[2] if (words := STAMP.match(line)) else line for line in text.splitlines() if line.strip()]
    marks = [at for at, line in enumerate(lines) if MARK.format(resource) in line]
    lines = lines[marks[-1] + 1 :] if marks else lines
    lines = [line for line in lines if minor is None or re.search(rf"\bdrbd{minor}\b", line)]
    runs = [
        (int(at), int(size))
        for line in lines
        for at, size in re.findall(r"Out of sync: start=(\d+), size=(\d+) \(sectors\)", line)
    ]
    found = [
        (int(count), int(size) // 4)
        for line in lines
        for count, size in re.findall(r"Online verify found (\d+) (\d+)k block", line)
    ]
    count, step = found[-1] if found else (0, 1)  # since 9.3 in blocks of the bitmap, which may be larger
    blocks = tuple(
        (at // SECTORS_PER_BLOCK, -(-(at + size) // SECTORS_PER_BLOCK) - at // SECTORS_PER_BLOCK) for at, size in runs
    )
    ends = [end for line in lines if (end := VERIFY_DONE.search(line))]
    skipped_kib = int(ends[-1]["skipped"] or 0) * int(ends[-1]["kib"] or 0) if ends else 0
    finished = bool(ends) and skipped_kib <= MOST_SKIPPED * int(ends[-1]["seconds"] or 0) * int(ends[-1]["rate"] or 0)
    starts = [int(at) for line in lines for at in re.findall(r"Starting Online Verify from sector (\d+)", line)]
    resumed = finished and any(starts[-1:])
    said = ends[-1].string if ends and not finished else lines[-1] if lines else ""
    return VerifyLogResult(finished and not resumed, count * step, blocks, said, step, resumed, skipped_kib // 4)
