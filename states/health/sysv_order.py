"""The order in which System V starts and stops DRBD and the services that need it: the numbers found, and the right
ones. Pure.

RHEL 6's scripts have these numbers (in their `# chkconfig:` lines): cman 21 79, clvmd 24 76, gfs2 26 74, drbd 70 08,
smb 91 35, rgmanager 99 01. Only drbd's are wrong, both of them: it starts after the services that need it, and stops
before them.
"""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from states.health.boot_facts import BootFacts, SysvRcLink


@frozen
class StartStopNumbers:
    """A service's place: the numbers its links have in any run level, and those that would be right. Lowest first."""

    service: str
    right_start: int
    right_stop: int
    starts: tuple[int, ...] = ()
    stops: tuple[int, ...] = ()

    @property
    def are_correct(self) -> bool:
        """No link has another number."""
        return set(self.starts) <= {self.right_start} and set(self.stops) <= {self.right_stop}

    def __str__(self) -> str:
        found = " ".join((*(f"S{number:02}" for number in self.starts), *(f"K{number:02}" for number in self.stops)))
        return f"{self.service} {found}" + (
            "" if self.are_correct else f" (right: S{self.right_start:02} K{self.right_stop:02})"
        )


CORRECT_NUMBERS = (
    #     service     start stop
    StartStopNumbers("drbd", 20, 80),
    StartStopNumbers("cman", 21, 79),
    StartStopNumbers("clvmd", 24, 76),
    StartStopNumbers("gfs2", 26, 74),
    StartStopNumbers("smb", 91, 35),
    StartStopNumbers("rgmanager", 99, 1),
)
"""Each service needs those before it. drbd: after the network (10, 90), before cman."""


def actual_and_expected_rc_numbers(boot: BootFacts) -> tuple[StartStopNumbers, ...]:
    """A table of what is found and what is right, of the services that have links."""
    found = []
    for place in CORRECT_NUMBERS:
        mine = [link for link in boot.links if link.service == place.service]
        starts, stops = (tuple(sorted({link.number for link in mine if link.starts is way})) for way in (True, False))
        if mine:
            found.append(StartStopNumbers(place.service, place.right_start, place.right_stop, starts, stops))
    return tuple(found)


def misordered_service_pairs(boot: BootFacts) -> Iterator[tuple[str, str, str]]:
    """Pairs of services other than drbd in the wrong order: the service, the one that it needs, and the links in
    words."""
    order = [place.service for place in CORRECT_NUMBERS if place.service != "drbd"]
    for at, upper in enumerate(order):
        for lower in order[:at]:
            words = [f"{first} before {then}" for first, then in _misordered_rc_links(boot, lower, upper)]
            if words:
                yield upper, lower, ", ".join(words)


def _misordered_rc_links(boot: BootFacts, lower: str, upper: str) -> Iterator[tuple[SysvRcLink, SysvRcLink]]:
    """rc runs the links of a level in the order of their names. A service has to start after the one that it needs, and
    stop before it."""
    for one in boot.links:
        for other in boot.links:
            if (one.level, one.starts) != (other.level, other.starts) or (one.service, other.service) != (lower, upper):
                continue
            low, high = (one.number, lower), (other.number, upper)
            if one.starts and high < low:
                yield other, one
            elif not one.starts and low < high:
                yield one, other
