"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.layers.once_per_mount import once_per_mount_driver
from orchestrator.subjects.domain.settings import SCRIPTS, start_domain_argv

SUBJECT = Subject(
    layers={"domain": once_per_mount_driver(lambda config, *_: start_domain_argv(config), *SCRIPTS)},
    programs=lambda config, node: ["winbindd"] if config.domain.realm and node in config.storage_nodes else [],
)
