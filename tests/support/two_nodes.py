"""Two nodes that are folders of this machine, where no DRBD is: real shells, pipes, disks and connections of ours;
DRBD's tools, device mapper and mounts are a few lines of shell each.
"""

from __future__ import annotations

import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
from attrs import evolve, frozen

from fixtures.local_transport import LocalBytes, LocalTransport
from orchestrator.config import ClusterSection, Config, NodeSection, ResourceSection
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.manifest import Manifest
from orchestrator.subjects.splitbrain.save_blocks import save_victim_blocks
from orchestrator.subjects.splitbrain.save_request import SaveRequest
from orchestrator.transport import Outcome
from tests.splitbrain.archive_support import Split, split
from tests.splitbrain.extents_support import printed

VICTIM, SURVIVOR = "nas02", "nas01"
GI = {
    VICTIM: "1111111111111112:2222222222222222:0000000000000000:0000000000000000",
    SURVIVOR: "3333333333333333:2222222222222222:0000000000000000:0000000000000000",
}
PROC = """version: 8.4.11 (api:1/proto:86-101)

 1: cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   r-----
    ns:0 nr:0 dw:73 dr:0 al:11 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:{oos}
"""
TOOLS = {
    "drbdadm": r"""echo "$*" >>$HERE/calls
case "$*" in
--version) echo DRBDADM_VERSION=9.22.0 ;;
apply-al*) [ ! -e $HERE/crashed ] || { echo 'Marked additional 12 MB as out-of-sync based on AL.'; rm $HERE/crashed; } ;;
*dump-md*/1) cat $HERE/dump-1 ;;
*dump-md*) cat $HERE/dump ;;
get-gi*) echo $(cat $HERE/gi):1:1:1:0:0:0:0 ;;
connect*) sed -i s/cs:StandAlone/cs:WFConnection/ $HERE/proc-drbd ;;
disconnect*) sed -i s/cs:WFConnection/cs:StandAlone/ $HERE/proc-drbd ;;
esac""",
    "drbdsetup": "echo $(cat $HERE/gi):1:1:1:0:0:0:0",
    "drbdmeta": "echo $(cat $HERE/gi):1:1:0:0:0:0:0",
    "iptables-legacy": 'echo "iptables $*" >>$HERE/calls',
    "fsfreeze": r"""while [ "$1" = -f ] && [ -e $HERE/slow ]; do sleep 0.05; done
echo "fsfreeze $*" >>$HERE/calls
[ ! -e $HERE/unfreezable ] || { echo "fsfreeze: $2: freeze failed: Operation not supported" >&2; exit 1; }""",
    # a device is a copy of what it shows; --deferred removes nothing while it is read, and this one not afterwards
    # either
    "dmsetup": r"""for name; do :; done
case $name in orchestrate-view-*) mkdir -p $HERE/mapper; export TO=$HERE/mapper/$name ;; *) export TO=$HERE/view ;; esac
case "$1" in
info) [ -e $HERE/view ] || exit 1; case "$*" in *minor*) echo 77 ;; esac ;;
remove) case "$2" in --deferred) [ ! -e $HERE/old ] ;; *) rm $TO ;; esac ;;
create) exec PYTHON -c '
import os, sys
with open(os.environ["TO"], "wb") as view:
    for line in sys.stdin:
        _, count, kind, *rest = line.split()
        if kind == "zero":
            view.write(bytes(int(count) * 512))
        else:
            with open(rest[0].replace("/dev/mapper", os.environ["HERE"] + "/mapper"), "rb") as disk:
                disk.seek(int(rest[1]) * 512 if kind == "linear" else 0)
                view.write(disk.read(int(count) * 512))
' ;;
esac""",
    "losetup": r"""case "$1" in --show) for file; do :; done; echo $file ;; esac""",
    "blockdev": r"""case "$1" in --getsz) echo $(($(wc -c <"$2") / 512)) ;; esac""",
    "blkid": "[ -e $HERE/unformatted ] || echo ext4",
    "mount": 'for where; do :; done; cp -a $HERE/tree/. "$where"',
    "filefrag": "exit 1",
}
"""`tree` is what a node's file system has in it. Nothing says which blocks a file has: what differs is taken for
changed."""


@frozen
class Machines(LocalTransport):
    """Two nodes that are folders here: their /proc/drbd, /run and devices are files in them."""

    folder: Path

    def _at(self, command: Command) -> Command:
        here = self.folder / command.host
        words = {
            "/proc/drbd": f"{here}/proc-drbd",
            "/run/orchestrate": f"{here}/run",
            "/dev/dm-${number# }": f"{here}/view",
            "/dev/mapper": f"{here}/mapper",
            "/lib/drbd/drbdsetup-84": f"{here}/none",
            "/lib/drbd/drbdadm-84": f"{here}/none",
            '[ -b "$view" ] && read -r ro <"/sys/class/block/${view#/dev/}/ro"': "ro=1",
            " iflag=direct": "",
        }
        text = "\0".join(command.argv)
        for old, new in words.items():
            text = text.replace(old, new)
        argv = text.split("\0")
        path = f"PATH={here}/bin:{os.environ['PATH']}"
        return evolve(command, argv=("env", path, f"HERE={here}", *argv))

    async def run(self, command: Command) -> Outcome:
        return await LocalTransport.run(self, self._at(command))

    @asynccontextmanager
    async def stream_bytes(self, command: Command, most: int) -> AsyncIterator[LocalBytes]:
        async with LocalTransport.stream_bytes(self, self._at(command), most) as pulled:
            yield pulled


@frozen
class Here:
    """The two nodes, and what is on their disks."""

    folder: Path
    torn: Split

    @property
    def request(self) -> SaveRequest:
        one, other = (str(self.folder / node / "disk") for node in (VICTIM, SURVIVOR))
        return SaveRequest("r0", 1, VICTIM, SURVIVOR, one, other, GI[VICTIM], GI[SURVIVOR])

    def save(
        self, into: Path, request: SaveRequest | None = None, watch: SilentProgressListener | None = None
    ) -> Manifest:
        config = Config(
            ClusterSection("here"),
            {name: NodeSection(f"127.0.0.{n}") for n, name in enumerate((SURVIVOR, VICTIM), 1)},
            {"r0": ResourceSection(disk="/dev/vdb", minor=1, port=7789)},
        )

        async def run() -> Manifest:
            remote = NodeScriptRunner(config, Machines(self.folder), anyio.current_time)
            return await save_victim_blocks(remote, request or self.request, into, watch or SilentProgressListener())

        return anyio.run(run)

    def calls(self, node: str) -> list[str]:
        """What was asked of its tools, but for the identifiers: they are read again and again."""
        return [
            line for line in (self.folder / node / "calls").read_text().splitlines() if not line.startswith("get-gi")
        ]


def dumped(node: str, changed: Extents, size: int) -> str:
    """A node's metadata, as drbdmeta prints it."""
    text = printed(
        frozenset(block for first, count in changed.runs for block in range(first, first + count)), 80, 4096, size
    )
    for number, word in enumerate(GI[node].split(":"), 1):
        text = text.replace(f"0x{number:016X};", f"0x{int(word, 16):016X};", 1)
    return text


def two_nodes(tmp_path: Path) -> Here:
    """Split, the victim down."""
    torn = split(seed=3, size=1500 * 4096 + 1536)
    for node, image, own in ((VICTIM, torn.victim, torn.own), (SURVIVOR, torn.survivor, torn.theirs)):
        place = tmp_path / "nodes" / node
        (place / "bin").mkdir(parents=True)
        for name, body in TOOLS.items():
            (place / "bin" / name).write_text(f"#!/bin/sh\n{body.replace('PYTHON', sys.executable)}\n")
            (place / "bin" / name).chmod(0o755)
        (place / "disk").write_bytes(image)
        (place / "gi").write_text(GI[node])
        (place / "dump").write_text(dumped(node, own, len(image)))
        if node == SURVIVOR:
            (place / "proc-drbd").write_text(PROC.format(oos=own.size_kib))
    return Here(tmp_path / "nodes", torn)
