"""Reads from the kernel's log by how much a DRBD device has grown. Pure. The script on the node is `look_growth.sh`."""

from __future__ import annotations

import re

from states.model.running_config import DeviceGrowth

CAPACITY = re.compile(r"drbd_bm_resize called with capacity == (\d+)")


def device_growth_from_log(log: str, minor: int) -> DeviceGrowth | None:
    """The growth that is the last thing to have marked blocks of this device; None if there is none."""
    sectors, found = 0, None
    for line in (line for line in log.splitlines() if f" drbd{minor}: " in line):
        if (capacity := CAPACITY.search(line)) is not None:
            before, sectors = sectors, int(capacity[1])
            if before and sectors > before:
                found = DeviceGrowth((sectors - before) // 2)
        elif "No resync, but" in line:
            found = found and DeviceGrowth(found.kib, uncopied=True)
        elif "attached to UUIDs" in line or "Resync done" in line or "Online verify" in line:
            found = None
    return found
