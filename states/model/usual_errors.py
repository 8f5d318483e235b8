"""Advice for the usual error messages of the kernel and of other programs. A message chooses only words, never a
step."""

from __future__ import annotations

import re

IO_ERROR = r"Input/output error|(?<!echo: )(?<!printf: )I/O error|Local IO failed|IO error\(s\) occurred"
"""Debian's /bin/sh calls each failed write of `echo` or `printf` an I/O error, also one to a full file system."""
USUAL_ERRORS = {
    r"Unit \S+ is masked": "type `systemctl unmask` with the name of the unit that is masked",
    r"out-of-data-space|no free (?:data|metadata) space": "enlarge the thin pool that `lvs` shows as full, with `lvextend`",
    r"Invalidating snapshot": "remove the full snapshot that `lvs` shows, with `lvremove`",
    r"too small for target|exceeds size of device|[Aa]ttempt to access beyond end|last sector read failed": (
        "the device is smaller than its content. Compare `lsblk -b` on both nodes, and give it its former size"
    ),
    r"neither local nor remote": "DRBD has no good disk here. Bring back the disk or the node that `orchestrate status` misses",
    IO_ERROR: "find the disk that fails with `dmesg` and `smartctl`, and repair or replace it",
    r"apply_al failed: No space left": "make room in the thin pool below DRBD, if `lvs` still shows it as full",
    r"No space left on device": "make room on the file system that `df -h` or `df -i` shows as full",
    r"Disk quota exceeded": "raise the quota that `orchestrate room` shows as full",
    r"Read-only file system": "find out with `dmesg` why that file system is read-only, and check it",
    r"Out of memory|Cannot allocate memory|oom-kill": "free some memory. `free -m` and `top` show what uses it",
    r"unknown filesystem type": "install the module of that file system for the running kernel",
    r"unknown target type": "install that module of the device-mapper for the running kernel",
    r"unsupported optional features|unknown (?:read-only compatible|incompatible) (?:log )?features": (
        "this kernel is too old for the file system. Install the kernel of the other node"
    ),
    r"Key was rejected by service|Required key not available": "Secure Boot refuses the module. Enrol its key with `mokutil --import`",
    r"Unknown parameter|[Uu]n(?:known|recognized) mount option": "the kernel refuses a mount option. Correct `options` in cluster.toml",
    r"duplicate UUID": "unmount the snapshot or copy of this file system. `findmnt -o SOURCE,TARGET,UUID` lists it",
    r"can't mount journal #|Too many nodes mounting": "GFS2 lacks a journal. Add one with `gfs2_jadd -j 1` where it is mounted",
    r"cluster name .*(?:mismatch|does not match)": "GFS2 belongs to another cluster name. `tunegfs2 -l` shows it",
    r"file system withdr[ae]w|about to withdraw": "read with `dmesg` why GFS2 has given up, "
    "and go on as `orchestrate explain 'a hung layer'` describes",
    r"Address already in use": "stop the program that has the port. `ss -tulpn` names it",
    # The unit has not run, so the exit codes that systemd shows for it are from an earlier run.
    r"A dependency job for \S+ failed": "repair the unit that this one depends on. `systemctl --failed` names it",
    r"status=21[67]/": "create the unit's user and group, with the numbers that they have on the other node",
    r"status=203/EXEC": "install the program that the unit starts, or make it executable",
    r"start-limit-hit": "correct what the unit's log complains of, and type `systemctl reset-failed`",
    r"target is busy|is still in use:|held open by someone": "end what uses the device. `fuser -vm` and `lsblk` show it",
    r"(?:echo|printf): I/O error": "find out why a file cannot be written. `df -h` shows a full file system, and `dmesg` a disk that fails",
}
"""The first one that fits counts, so causes precede their effects."""
READ_THE_LOG = "remove the cause of that error. `journalctl -e` on that node shows more"


def way_on(said: str, otherwise: str = READ_THE_LOG) -> str:
    """Return what to do about an error message, as an instruction without its full stop. `otherwise`: for a message
    that is not known."""
    return next((task for message, task in USUAL_ERRORS.items() if re.search(message, said)), otherwise)
