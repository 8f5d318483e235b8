"""The driver of each arbiter. `Config.arbiter` chooses the one of a cluster."""

from __future__ import annotations

from typing import Any

from orchestrator.config.sections import Config
from orchestrator.subjects.fencing.arbiter_driver import POWER_DRIVER
from orchestrator.subjects.witness.driver import WITNESS_DRIVER
from states.model.arbiter import BY_HAND, NO_ARBITER
from states.subjects.fencing.agents import AGENTS
from states.subjects.quorum.arbiter import QUORUM
from states.subjects.witness.arbiter import WITNESS

DRIVERS = {
    NO_ARBITER: POWER_DRIVER,
    BY_HAND: POWER_DRIVER,
    AGENTS: POWER_DRIVER,
    QUORUM: POWER_DRIVER,
    WITNESS: WITNESS_DRIVER,
}

_LOOKS = {f"look_{arbiter.name}": driver.look_script for arbiter, driver in DRIVERS.items() if driver.look_script}
LOOK_SCRIPT = "".join(_LOOKS.values()) + f"look_arbiters() {{ {'; '.join(_LOOKS)}; }}\n"
"""A look asks for every arbiter, so that `up` removes what is left of one that cluster.toml no longer has."""


def arbiter_facts(said: dict[str, str], config: Config, node: str) -> dict[str, Any]:
    """Fields of NodeFacts. `said`: the rest of each line of the look by its first word."""
    return {field: parse(said, config, node) for driver in DRIVERS.values() for field, parse in driver.parsers.items()}
