"""One identity for both nodes: Samba's name, SID and passwords, and the Unix accounts of its users.

The layer gives it to a node. `operations` changes the users and groups, and `spread` brings them to both nodes.
"""

from __future__ import annotations

from orchestrator.file_server.users.settings import SCRIPTS, identity_arguments
from orchestrator.layers.layer_driver_types import Subject
from orchestrator.layers.once_per_mount import once_per_mount_driver

SUBJECT = Subject(
    layers={
        "users": once_per_mount_driver(
            lambda config, *_: ("start_users_with_samba_stopped", *identity_arguments(config)), *SCRIPTS
        )
    },
)
