"""What a node's follower watches of a service: whether it can write, its room, and its link."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node.follow.periodic_probes import PeriodicProbe, room_probe, sign_script
from orchestrator.subjects.service.parse import HUNG_SECONDS
from orchestrator.subjects.service.steps import NONE


def periodic_probes(config: Config, node: str) -> Iterator[PeriodicProbe]:
    """The probes of a node with storage."""
    for number, one in enumerate(config.service.values()):
        if one.mount:
            minor = config.minor_of(one.resource, node)
            writable = sign_script("writable_sign", one.mount, str(HUNG_SECONDS))
            yield PeriodicProbe(f"writable-{number}", writable, f"end_of_writes {minor}", 5)
            yield room_probe(f"room-{number}", one.mount, f"any_write {minor}")
        if one.address:
            link = sign_script("link_sign", one.address.partition("/")[0], one.interface or NONE)
            yield PeriodicProbe(f"link-{number}", link, "any_link", 5)
