"""A pair that has split, and its victim's blocks: what the scenarios of saving and recovering share."""

from __future__ import annotations

import subprocess
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import TypeVar

import anyio

from orchestrator.cli.common import connect_to_nodes
from orchestrator.config import load
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from orchestrator.subjects.splitbrain.save_request import SaveRequest
from tests.lab.cluster import DISK, N1, N2, Cluster

VICTIM, SURVIVOR = N2, N1
T = TypeVar("T")


def gi(cluster: Cluster, node: str) -> str:
    """As the look has it: four words, no flags."""
    script = (
        "drbdsetup get-gi 1 2>/dev/null || /lib/drbd/drbdsetup-84 get-gi 1 2>/dev/null || drbdmeta - v08 /dev/ubdb "
        "internal get-gi"
    )
    return ":".join(cluster.sh(node, script).strip().split("\n")[-1].split(":")[:4])


def split(cluster: Cluster, mebibytes: int = 24) -> None:
    """Both Primaries cut off, each writes blocks of its own and one that both write; healed: StandAlone and StandAlone.
    `mebibytes`: what the victim writes in one piece, besides."""
    cluster.lab.cut(N2, "repl")
    cluster.until(lambda: all("cs:Connected" not in cluster.proc(node) for node in (N1, N2)), "both notice", 40)
    seeks = {N1: (0, 5, 130, *range(300, 340)), N2: (5, 8, 63, 64, 777, *range(1000, 1100), *range(2000, 2090, 3))}
    for node, places in seeks.items():
        cluster.sh(
            node,
            "head -c 4096 /dev/urandom >/run/one\n"
            + "\n".join(
                f"{{ printf '%s {place} ' {node}; cat /run/one; }} | head -c 4096 |"
                f" dd of=/dev/drbd1 bs=4096 seek={place} conv=notrunc,nocreat 2>/dev/null"
                for place in places
            )
            + "\nsync /dev/drbd1",
        )
    cluster.sh(N2, f"head -c {mebibytes}M /dev/urandom | dd of=/dev/drbd1 bs=1M seek=16 conv=fsync 2>/dev/null")
    cluster.lab.heal(N2)
    cluster.until(lambda: all("cs:StandAlone" in cluster.proc(node) for node in (N1, N2)), "both give up", 40)


def request(cluster: Cluster) -> SaveRequest:
    return SaveRequest("r0", 1, VICTIM, SURVIVOR, DISK, DISK, gi(cluster, VICTIM), gi(cluster, SURVIVOR))


def image_of(cluster: Cluster, node: str, size: int) -> str:
    """sha256 of the first `size` bytes of a node's backing disk, read by the node itself."""
    return cluster.sh(node, f"dd if={DISK} bs=1M iflag=direct 2>/dev/null | head -c {size} | sha256sum").split()[0]


def disk_now(cluster: Cluster, node: str, into: Path) -> Path:
    """A copy of a node's backing disk, taken behind its back: nobody may be writing."""
    subprocess.run(["cp", "--sparse=always", cluster.lab.layout.node(node) / "disk1.img", into], check=True)
    return into


def has(archive: Path, disk: Path) -> bool:
    """The archive is of this very disk: of all its blocks, the saved ones and the rest."""
    return not restore_victim_image(Archive.open(archive), disk, lambda *_: None)


def copy_of(cluster: Cluster, node: str, device: str, into: Path) -> None:
    argv = cluster.lab.ssh_argv(node)
    with into.open("wb") as file:
        subprocess.run([*argv, f"dd if={device} bs=1M iflag=direct 2>/dev/null"], stdout=file, check=True, timeout=120)


def on(cluster: Cluster, call: Callable[[NodeScriptRunner], Awaitable[T]]) -> T:
    """Run `call(remote)` against the lab's nodes."""

    async def inside() -> T:
        async with connect_to_nodes(load(cluster.config()), compare=False) as remote:
            return await call(remote)

    return anyio.run(inside)
