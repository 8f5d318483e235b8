"""The membership and winbind as layers. In a service, winbind is one of the service's units."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.layers.once_per_mount import once_per_mount_driver
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.subjects.domain.settings import SCRIPTS, start_domain_argv

UNIT = debian_unit_of("winbind")
WINBIND = make_systemd_layer_driver(UNIT, lambda _: ("service", "start", UNIT), lambda _: ("service", "stop", UNIT))
"""winbind above a shared file system. In a service, it is one of the units. It starts after smbd, because a starting
smbd asks a running winbind for numbers, and can then wait minutes for a controller."""
SUBJECT = Subject(
    layers={
        "domain": once_per_mount_driver(lambda config, *_: start_domain_argv(config), *SCRIPTS),
        "winbind": WINBIND,
    },
    programs=lambda config, node: ["winbindd"] if config.domain.realm and node in config.storage_nodes else [],
)
