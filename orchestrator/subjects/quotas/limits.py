"""Sends the limits of cluster.toml to a node that has the mount, and returns what the kernel enforces."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from attrs import evolve

from orchestrator.config import Config
from orchestrator.config.stack_sections import lvm_size_in_bytes
from orchestrator.node_call import call_node, output_of
from orchestrator.node_program import node_program_argv
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.contents.node_programs import follow_on_node
from orchestrator.subjects.quotas.on_node import record
from orchestrator.subjects.quotas.section import NO_LIMIT
from orchestrator.subjects.users.spread import can_read_mounts
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.state_enums import Layer
from states.subjects.quotas.problems import DueLimit, MountQuotas, QuotaUse

CALLS = "orchestrator.subjects.quotas.on_node.calls"


def nodes_by_mount(config: Config, facts: ClusterFacts) -> dict[str, str]:
    """Return a node for each mount that can be read now."""
    return {
        name: node.name
        for name in config.mounts
        for node in reversed(facts.nodes)
        if node.layer(f"mount {name}").state is Layer.UP and can_read_mounts(facts)
    }


async def has_had_quotas(config: Config, transport: Transport, node: str, mount: str) -> bool:
    """Whether limits may be left that cluster.toml has no more."""
    path = f"{config.mounts[mount]}/{record.FOLDER}/{record.NAME}"
    return output_of(await call_node(transport, node, "", ("test", "-e", path))) is not None


async def ask_quotas(
    config: Config,
    transport: Transport,
    node: str,
    mount: str,
    call: str,
    show: Callable[[int, int], None] = lambda *_: None,
) -> MountQuotas:
    """`call`: see `on_node/calls.py`. Raises StepFailedError."""
    shares = {"/".join(one.folder_names): name for name, one in config.shares_in(mount).items() if one.quota}
    section = config.quota
    has_users = bool(config.shares_in(mount))
    request = {
        "mount": config.mounts[mount],
        "folders": {path: _bytes(config.share[name].quota) for path, name in shares.items()},
        "each_user": _bytes(section.each_user) if has_users else 0,
        "users": {name: _bytes(size) for name, size in section.users.items() if has_users},
        "accounts": RECORD_PATHS["ACCOUNTS_FILE"],
        "has_strangers": bool(config.domain.realm) or not config.server_name,
    }
    effect = CommandEffect.READ if call in ("read", "compare") else CommandEffect.IDEMPOTENT
    argv = node_program_argv(CALLS, call, json.dumps(request))
    said = await follow_on_node(transport, node, f"{call} the quotas of {mount}", argv, effect, show)
    return _parse(mount, shares, said)


def _bytes(size: str) -> int:
    return 0 if size == NO_LIMIT else lvm_size_in_bytes(size) or 0


def _parse(mount: str, shares: dict[str, str], said: dict[str, Any]) -> MountQuotas:
    compared = MountQuotas(
        mount,
        said["kind"],
        is_enforced=said["is_enforced"],
        due_limits=tuple(
            DueLimit(kind, shares.get(name, name) if kind == "share" else name, *sizes)
            for kind, name, *sizes in said.get("due", ())
        ),
        needs_count=said.get("needs_count", False),
        has_stale_record=said.get("is_stale", False),
    )
    if not compared.is_enforced:
        return compared
    folders = said["folders"]
    uses = [QuotaUse("share", name, *folders[path]) for path, name in shares.items() if path in folders]
    uses += [QuotaUse("user", name, *one) for name, one in sorted(said["users"].items())]
    return evolve(
        compared,
        is_counted=said["is_counted"] and shares.keys() <= folders.keys(),
        uses=tuple(uses),
        unknown_users=tuple(said["unknown_users"]),
        owners={uid: f"share {shares.get(path, path)}" for uid, path in said["owners"].items()},
    )
