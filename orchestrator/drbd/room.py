"""Sizes below and above a DRBD device: tells `look_room.sh` what to measure, and reads its section."""

from __future__ import annotations

import re
import shlex

from orchestrator.config import Config
from orchestrator.config.sections import service_of_resource
from states.model.running_config import DeviceGrowth
from states.model.sizes import Room, ThinPool


def sized_devices_variable(config: Config, node: str) -> str:
    """Return the shell assignment that tells a look which devices to measure; "" if cluster.toml has neither a `size`
    nor a `data_on`."""
    words = []
    for name, section in config.resource.items() if node in config.storage_nodes else ():
        sizes, service = config.wanted_sizes(name), service_of_resource(config, name)
        for place in config.resource_placement(name, node).volumes:
            kib = sizes.of_disk(place.number)
            above = service is not None and service[1].lv and (kib or sizes.service_volume)
            volume = service[1].device_to_mount(place.minor) if service is not None and above else "-"
            if kib or above or section.data_on:
                words.append(f"{place.minor}={kib},{'yes' if section.data_on else 'no'},{volume}")
    return f"sized={shlex.quote(' '.join(('', *words, '')))}; " if words else ""


def mixed_devices_variable(config: Config, node: str) -> str:
    """Return the shell assignment that tells a look for which devices to read the block size; "" if no resource accepts
    mixed sectors."""
    names = [name for name, one in config.resource.items() if one.accept_mixed_sectors and node in config.storage_nodes]
    minors = [str(place.minor) for name in names for place in config.resource_placement(name, node).volumes]
    return f"mixed=' {' '.join(minors)} '; " if minors else ""


def parse_room(text: str, shown: str, minor: int) -> Room:
    """Parse the sizes below and above one DRBD device. `shown`: the resource's settings in the kernel."""

    def number(pattern: str) -> int | None:
        found = re.search(f"^{pattern} ([0-9]+)$", text, re.MULTILINE)
        return int(found[1]) if found else None

    volume = re.search(rf"\bminor {minor};(.*?)(?=\bminor [0-9]|\Z)", shown, re.DOTALL)
    limited = volume is not None and re.search(r"^\s*size\s+[1-9]", volume[1], re.MULTILINE) is not None
    if not text:
        return Room(limited)
    below = re.search(r"^below (\S+)\|(\S+)\|([0-9]+)\|(\S*)$", text, re.MULTILINE)
    data, mounted = (re.search(rf"^{word} (\S+)", text, re.MULTILINE) for word in ("data", "mounted"))
    pool_bytes = number("pool *")
    pool_kib = pool_bytes // 1024 if pool_bytes else None
    return Room(
        limited,
        f"{below[1]}/{below[2]}" if below else "",
        int(below[3]) // 1024 if below and not below[4] else None,
        data[1] if data else "",
        number(r"data \S+"),
        number("physical"),
        number("volume"),
        mounted[1] if mounted else "",
        number(r"mounted \S+"),
        ThinPool(f"{below[1]}/{below[4]}", pool_kib, int(below[3]) // 1024) if below and below[4] else None,
    )


# Reads from the kernel's log by how much a DRBD device has grown. Pure. The script on the node is `look_growth.sh`.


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
