"""Reads the layers of a [service.NAME] from a look. Pure. The script on the node is `look_service.sh` beside this file."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from attrs import frozen

from orchestrator.probes.sections import Sections
from orchestrator.probes.volumes import Fact
from states.distributions import made_by
from states.vocabulary import Layer

SCRIPT = Path(__file__).with_name("look_service.sh").read_text("utf-8")
UP, DOWN, FAILED, HUNG, STARTING, UNKNOWN = Layer.UP, Layer.DOWN, Layer.FAILED, Layer.HUNG, Layer.STARTING, Layer.UNKNOWN
MOVING = {"activating": STARTING, "reloading": UP, "deactivating": Layer.STOPPING}
"""States of a unit between `active` and `inactive`."""
GAVE_UP = frozenset({"ro", "emergency_ro", "shutdown"})
"""Options by which /proc/mounts shows a file system that takes no more writes. The last two are ext4's, since Linux 6.15."""


@frozen
class ExpectedService:
    """A service as it is to be on one node. `address`: without its prefix. `units`: as systemd's files are called. `group`: the volume
    group on DRBD's device; `volume`: the device of the volume that is mounted. `writes`: it is not to be mounted read-only."""

    name: str
    minor: int
    disk: str
    mount: str
    address: str
    interface: str
    units: tuple[str, ...]
    group: str = ""
    volume: str = ""
    writes: bool = True

    @property
    def device(self) -> str:
        """What is mounted."""
        return self.volume or f"/dev/drbd{self.minor}"


def service_layer(kind: str, sections: Sections, one: ExpectedService) -> Fact:
    """One layer of a service, as its section of a look says."""
    text = sections.get(f"service {one.name}")
    return (UNKNOWN, "not seen") if text is None else READERS[kind](text, one)


def _mounted(text: str, one: ExpectedService) -> tuple[str, str]:
    """The file system that is mounted last at the service's place, and its device; empty without one."""
    found = re.findall(r"^mounted (\S+) (\S+)", text, re.MULTILINE)
    return found[-1] if found else ("", "")


def _packages(text: str, one: ExpectedService) -> Fact:
    """What the service is made of, and what is in its way, whether it runs here or not."""
    missing = [f"there is no unit {unit}{_called(text, unit)}" for unit, (loaded, _) in _units(text, one) if loaded == "not-found"]
    missing += [f"{unit} is masked" for unit, (loaded, _) in _units(text, one) if loaded == "masked"]
    if one.address and not re.search(r"^(address|interface) ", text, re.MULTILINE):
        what = f"there is no interface {one.interface}" if one.interface else "no interface is in its network"
        missing.append(f"{what}, so this node cannot have the address {one.address}")
    _, device = _mounted(text, one)
    if device not in ("", one.device):
        missing.append(f"{device} is mounted on {one.mount}")
    if missing:
        return FAILED, "; ".join(missing)
    return UP, "its units and its network are there"


def _called(text: str, unit: str) -> str:
    """Where a unit has another name on this node: what to write."""
    found = re.search(rf"^called (\S+)\.service {re.escape(unit)}$", text, re.MULTILINE)
    return "" if found is None else f". It is called {found[1]} here: write that into `units`"


def programs_of_units(sections: Sections, services: Iterable[ExpectedService]) -> Iterator[str]:
    """The programs that bring a service's units, if neither a unit nor one of its other names is there."""
    for one in services:
        text = sections.get(f"service {one.name}") or ""
        for unit, (loaded, _) in _units(text, one):
            if loaded == "not-found" and not _called(text, unit):
                yield made_by(unit.removesuffix(".service"))


def _formatted(text: str, one: ExpectedService) -> Fact:
    kind, device = _mounted(text, one)
    if device == one.device:
        return UP, kind
    if "suspended" in text.splitlines():
        return HUNG, "the IO of its device is suspended"
    lines = text.splitlines()
    if "secondary" in lines:
        return UNKNOWN, "it can be read where DRBD is Primary"
    if "unread" in lines:
        return UNKNOWN, f"{one.device} did not answer"
    if "primary yes" not in lines:  # the disk, while DRBD is down
        return (DOWN, "blank") if "blank" in lines else (UP, "its disk is not blank")
    found = re.search(r"^TYPE=(\S+)", text, re.MULTILINE)
    if found is not None and "USAGE=filesystem" in lines:
        return UP, found[1]
    if found is None and "blank" in lines:
        return DOWN, "blank"
    return FAILED, f"{one.device} holds {f'no file system, but {found[1]}' if found else 'data without a file system'}"


def _group(text: str, one: ExpectedService) -> Fact:
    active = re.findall(rf"^volume ({re.escape(one.group.replace('-', '--'))}-[^-\s]\S*)", text, re.MULTILINE)
    if not active:
        return DOWN, f"no volume of {one.group} is active"
    if one.volume and one.volume.rpartition("/")[2] not in active:
        return FAILED, f"{one.group} is active without {one.volume}"
    return UP, f"{one.group} is active"


def _mount(text: str, one: ExpectedService) -> Fact:
    kind, device = _mounted(text, one)
    options = re.findall(r"^mounted \S+ \S+ (\S+)", text, re.MULTILINE)
    if device == one.device and one.writes and options and GAVE_UP & set(options[-1].split(",")):
        return FAILED, f"{one.mount} is read-only, as {kind} becomes after an error of its device"
    return (UP, f"{kind} on {one.mount}") if device == one.device else (DOWN, f"nothing is mounted on {one.mount}")


def _units(text: str, one: ExpectedService) -> Iterator[tuple[str, tuple[str, str]]]:
    """Each unit with whether systemd could load it, and what it does."""
    loaded = re.findall(r"^LoadState=(\S+)", text, re.MULTILINE)
    active = re.findall(r"^ActiveState=(\S+)", text, re.MULTILINE)
    if len(loaded) == len(active) == len(one.units):
        yield from zip(one.units, zip(loaded, active, strict=True), strict=True)


def _units_layer(text: str, one: ExpectedService) -> Fact:
    states = {unit: active for unit, (_, active) in _units(text, one)}
    if not states:
        return UNKNOWN, f"systemctl did not answer ({(text.strip().splitlines() or ['nothing'])[-1]})"
    moving = next((unit for unit, active in states.items() if active in MOVING and active != "reloading"), None)
    if moving is not None:
        return MOVING[states[moving]], f"{moving} is {states[moving]}"
    down = [unit for unit, active in states.items() if active not in ("active", "reloading")]
    words = f"{', '.join(f'{unit} is {states[unit]}' for unit in down)}"
    if not down:
        return UP, f"{', '.join(states)} {'run' if len(states) > 1 else 'runs'}"
    return (DOWN if len(down) == len(states) else FAILED), words


def _address(text: str, one: ExpectedService) -> Fact:
    found = re.search(r"^address (\S+) (\S+)(.*)", text, re.MULTILINE)
    if found is None:
        return DOWN, f"this node does not have {one.address}"
    if "dadfailed" in found[3]:
        return FAILED, f"another machine has {one.address}, too"
    return (STARTING if "tentative" in found[3] else UP), f"{found[1]} on {found[2]}"


READERS: dict[str, Callable[[str, ExpectedService], Fact]] = {
    "packages": _packages, "formatted": _formatted, "group": _group, "mount": _mount, "units": _units_layer, "address": _address,
}
