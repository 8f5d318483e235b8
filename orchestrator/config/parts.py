"""The parts of every service in cluster.toml, as a node keeps them on record."""

from __future__ import annotations

import ipaddress
from typing import TYPE_CHECKING

from orchestrator.config.service import ServiceSection, unit_name
from states.in_force import Part, Started

if TYPE_CHECKING:
    from orchestrator.config.sections import Config


def named_services(config: Config) -> tuple[Started, ...]:
    """Each service with its parts."""
    return tuple(Started(section.resource, config.cluster.name, name, config.minor_of(section.resource, config.storage[0]), _parts(section))
                 for name, section in config.service.items())


def _parts(section: ServiceSection) -> tuple[Part, ...]:
    """The parts in the order in which they start. The address is spelled as `ip` prints it."""
    address = str(ipaddress.ip_interface(section.address)) if section.address else ""
    found = (("group", section.vg), ("mount", section.mount), *(("units", unit_name(unit)) for unit in section.units), ("address", address))
    return tuple(Part(kind, name) for kind, name in found if name)
