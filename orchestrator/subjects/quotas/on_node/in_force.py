"""The quotas that hold on a node at this moment, for the pool guard."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from orchestrator.subjects.quotas.on_node.kernel import KernelQuotas, Quota
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS, read_record


def quotas_in_force(mount: str) -> dict[int, Quota]:
    """By the number of the owner. Raises OSError."""
    kernel = KernelQuotas.of_mount(mount)
    quotas = {uid: kernel.read(uid) for uid in read_record(mount).limited} if kernel.are_enforced else {}
    return {uid: one for uid, one in quotas.items() if one.limit}


def lines_for_free_room(mount: str, quotas: Mapping[int, Quota]) -> str:
    """As `versions/free_room.sh` reads them."""
    lines = (
        f"{'share' if uid in SHARE_OWNERS else 'user'} {uid} {one.limit // 1024} {max(one.limit - one.used, 0) // 1024}"
        for uid, one in quotas.items()
    )
    device = Path(mount).stat().st_dev
    return "".join(f"{device} {line}\n" for line in sorted(lines))
