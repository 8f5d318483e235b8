"""What systemd remembers of a service's units, for the history of a time in which no supervisor ran."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable

from attrs import frozen

from orchestrator.config import Config
from orchestrator.node_call import script_output
from orchestrator.subjects.service.health_checks import parse_unit_age_seconds, unit_age_script
from orchestrator.subjects.service.run_health_checks import AGE_LIMIT_SECONDS
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.transport import Transport
from states.history.records import Pause, PauseCause
from states.model.distributions import full_systemd_unit_name
from states.model.facts import NodeFacts
from states.model.state_enums import Role

SHOW = "timeout -k 1 5 systemctl show -p Id,ActiveEnterTimestampMonotonic,InactiveEnterTimestampMonotonic --"
UPTIME = """read -r uptime _ </proc/uptime; printf '\\nuptime=%s\\n' "$uptime\""""


@frozen
class UnitStop:
    """Seconds since the node's boot. `started` is `now` for a unit that has not started again."""

    unit: str
    stopped: float
    started: float
    now: float

    def as_pause(self, node: NodeFacts, now: float) -> Pause:
        """`now`: seconds since the epoch."""
        boot, key = now - self.now, f"{node.boot_id} {self.unit} {self.stopped}"
        why = f"{self.unit} on {node.name} had stopped."
        return Pause(boot + self.stopped, boot + self.started, node.name, PauseCause.UNIT, why, key)


def unit_stops_script(section: ServiceSection) -> str:
    """systemctl takes a path for its mount unit, and answers in the order of the question."""
    return f"{SHOW} {shlex.join((section.mount, *map(full_systemd_unit_name, section.units)))}\n{UPTIME}"


def parse_unit_stops(text: str) -> list[UnitStop]:
    """A unit that stopped before the file system was mounted may have run on the other node meanwhile."""
    blocks = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in text.split("\n\n")]
    uptime = re.search(r"^uptime=([0-9]+\.[0-9]+)$", text, re.MULTILINE)
    if uptime is None or not blocks[0].get("Id", "").endswith(".mount"):
        return []
    now, mounted, found = float(uptime[1]), _entered(blocks[0], "Active"), []
    for said in blocks[1:] if mounted > _entered(blocks[0], "Inactive") else ():
        stopped, started = _entered(said, "Inactive"), _entered(said, "Active")
        if "Id" in said and stopped > mounted:
            found.append(UnitStop(said["Id"], stopped, started if started > stopped else now, now))
    return found


def _entered(said: dict[str, str], state: str) -> float:
    """0 if it never has."""
    word = said.get(f"{state}EnterTimestampMonotonic", "")
    return int(word) / 1e6 if re.fullmatch("[0-9]{1,18}", word) else 0.0


async def seconds_since_starts(config: Config, transport: Transport, node: str) -> list[float]:
    """For each service with units, the age of its youngest unit. Empty if the node does not answer."""
    answers = [await _ask(transport, node, unit_age_script(one)) for one in config.service.values() if one.units]
    return [parse_unit_age_seconds(said) for said in answers if said]


async def unseen_pauses(
    config: Config, transport: Transport, node: NodeFacts, clock: Callable[[], float]
) -> list[Pause]:
    """The last stop of each unit on the Primary."""
    found: list[Pause] = []
    for section in config.service.values():
        if section.units and section.mount and node.side(section.resource).role is Role.PRIMARY:
            said = await _ask(transport, node.name, unit_stops_script(section))
            now = clock()
            found += (one.as_pause(node, now) for one in parse_unit_stops(said))
    return found


async def _ask(transport: Transport, node: str, script: str) -> str:
    return await script_output(transport, node, script, limit=AGE_LIMIT_SECONDS)
