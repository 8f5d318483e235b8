"""The sections of cluster.toml about the servers' hardware."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, NamedTuple

from attrs import frozen

from orchestrator.text.durations import SECONDS

SELF_TESTS = ("short", "long", "off")
NUT_PORT = 3493


@frozen
class SmartSection:
    """[smart]: How the nodes' [physical disks are watched](../guide/supervise.md#disks). They are also watched without
    this section."""

    self_test: str = "short"
    """The self-test that a supervisor starts on each disk, on one node at a time: a short one each week, or a long one,
    which reads the whole disk, each month. Values: `"short"`, `"long"`, `"off"`."""
    tolerated: tuple[str, ...] = ()
    """Disks whose counts of errors and bad sectors raise no alarm. A failed self-test, or the disk's own verdict, still
    does. Values: serial numbers."""

    def problems(self) -> Iterator[str]:
        """Yield the mistakes in this section."""
        if self.self_test not in SELF_TESTS:
            yield f"smart.self_test: one of {', '.join(SELF_TESTS)} was expected, found {self.self_test!r}"


class UpsAddress(NamedTuple):
    """A UPS on a server of NUT."""

    ups: str
    host: str
    port: int


@frozen
class UpsSection:
    """[ups]: The [UPS](../guide/supervise.md#a-ups) that feeds both nodes, as NUT knows it."""

    name: str
    """The UPS, as you type it for `upsc`. Each machine with a supervisor has to reach that server.
    Values: `"UPS@HOST"`, `"UPS@HOST:PORT"`."""
    stop: bool = True
    """A supervisor stops the pair before the battery is low, and starts it when the power is back. `false`: it only raises
    the alarms. Values: boolean."""
    stop_early_seconds: Annotated[int, SECONDS] = 180
    """The stop begins so long before the UPS would call its battery low. `0`: only when it does."""
    tolerated: tuple[str, ...] = ()
    """Words of `ups.status` that this model reports without a cause, and that are ignored. Values: such as `"BYPASS"`."""

    @property
    def address(self) -> UpsAddress | None:
        """None if `name` cannot be read."""
        host = r"(?:\[([0-9a-fA-F:.]+)\]|((?:[\w-]{1,63}\.)*[\w-]{1,63}\.?))"
        found = re.fullmatch(rf"([\w.-]+)@{host}(?::([0-9]{{1,5}}))?", self.name, re.ASCII)
        if found is None or not 0 < (port := int(found[4] or NUT_PORT)) < 65536:
            return None
        return UpsAddress(found[1], found[2] or found[3], port)

    def problems(self) -> Iterator[str]:
        """Yield the mistakes in this section."""
        if self.address is None:
            yield f'ups.name: "UPS@HOST" or "UPS@HOST:PORT" was expected, found {self.name!r}'
        if self.stop_early_seconds < 0:
            yield f"ups.stop_early_seconds: 0 or more was expected, found {self.stop_early_seconds}"
        for word in self.tolerated:
            if word in ("OL", "OB") or word.split() != [word]:
                yield f"ups.tolerated: one word of ups.status other than OL and OB was expected, found {word!r}"
