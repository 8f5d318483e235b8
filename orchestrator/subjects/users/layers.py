"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from orchestrator.layers.layer_driver_types import Subject
from orchestrator.layers.once_per_mount import once_per_mount_driver
from orchestrator.subjects.users.settings import SCRIPTS, identity_arguments

SUBJECT = Subject(
    layers={
        "users": once_per_mount_driver(
            lambda config, *_: ("start_users_with_samba_stopped", *identity_arguments(config)), *SCRIPTS
        )
    },
)
