"""winbind above a shared file system. In a service, it is one of the units.

It starts after smbd. A starting smbd asks a running winbind for numbers, and can then wait minutes for a controller.
"""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver

UNIT = debian_unit_of("winbind")
WINBIND = Subject(
    layers={
        "winbind": make_systemd_layer_driver(
            UNIT, lambda _: ("service", "start", UNIT), lambda _: ("service", "stop", UNIT)
        )
    }
)
