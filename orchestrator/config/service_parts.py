"""The parts of every service in cluster.toml, as a node keeps them on record."""

from __future__ import annotations

import ipaddress
from typing import TYPE_CHECKING

from orchestrator.config.service import ServiceSection, full_systemd_unit_name
from states.model.running_config import ServicePart, ServiceRecord

if TYPE_CHECKING:
    from orchestrator.config.sections import Config


def services_with_parts(config: Config) -> tuple[ServiceRecord, ...]:
    """Each service with its parts."""
    return tuple(
        ServiceRecord(
            section.resource,
            config.cluster.name,
            name,
            config.minor_of(section.resource, config.storage_nodes[0]),
            _parts_in_start_order(section),
        )
        for name, section in config.service.items()
    )


def _parts_in_start_order(section: ServiceSection) -> tuple[ServicePart, ...]:
    """The parts in the order in which they start. The address is spelled as `ip` prints it."""
    address = str(ipaddress.ip_interface(section.address)) if section.address else ""
    found = (
        ("group", section.vg),
        ("mount", section.mount),
        *(("units", full_systemd_unit_name(unit)) for unit in section.units),
        ("address", address),
    )
    return tuple(ServicePart(kind, name) for kind, name in found if name)
