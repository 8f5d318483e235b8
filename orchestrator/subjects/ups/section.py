"""The section [ups] of cluster.toml."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, NamedTuple

from attrs import frozen

from orchestrator.text.durations import SECONDS
from orchestrator.text.number_range import Range

NUT_PORT = 3493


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
    stop_early_seconds: Annotated[int, SECONDS, Range(0)] = 180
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
        for word in self.tolerated:
            if word in ("OL", "OB") or word.split() != [word]:
                yield f"ups.tolerated: one word of ups.status other than OL and OB was expected, found {word!r}"
