"""Stands in for LVM's thin pools, the guards of versions and restic, which the simulator lacks.

Each call needs its connection, so a command that is cut off gets no further. tests/lab kills the real ones.
"""

import json
import time
from contextlib import ExitStack, contextmanager
from functools import partial, partialmethod
from unittest import mock

from attrs import evolve

from fixtures.sim.layers.stage import NAMES
from orchestrator.cli import common, history
from orchestrator.errors import StepFailedError
from orchestrator.node_call import NodeShell, call_node, output_of
from orchestrator.subjects.backup import files_command as backup_files
from orchestrator.subjects.backup import get_back, start
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.flusher import samba_lines
from orchestrator.subjects.ransomware import job as ransomware
from orchestrator.subjects.samba import share_lines, vfs_modules
from orchestrator.subjects.snapshots import view
from orchestrator.subjects.versions import command as versions
from orchestrator.subjects.versions import convert, failed_pool, pair, restore, take
from orchestrator.subjects.versions import validate as validate_versions
from orchestrator.subjects.versions.paths import PathInMount
from orchestrator.subjects.versions.section import VersionsSection
from states.subjects.backup.record import BackupRecord, GoodBackup
from states.subjects.backup.restore import StoredBackup
from states.subjects.ransomware.incident import Client, RansomwareIncident
from states.subjects.versions.failed_pool import PoolOnDisk
from states.subjects.versions.layout import BackingVolume
from states.subjects.versions.problems import GuardReport, NamedPool
from states.subjects.versions.room import PoolUse

GIB, OLD_VERSION, STORED = 1 << 30, 1_700_000_000, "2026-01-31T21:00:00Z"
ABILITIES = {"versions": VersionsSection(), "backup": BackupSection("/mnt/backups", "a-password")}

INCIDENT = RansomwareIncident(
    "one", OLD_VERSION + 9, OLD_VERSION + 1, NAMES[0], Client("bob", "192.0.2.31"), 20, ("files/offer",)
)
CHANGES = {"counts": {"changed": 1}, "listed": [], "written_bytes": 1, "seen": 1}


async def reach(transport, node):
    if output_of(await call_node(transport, node, ":")) is None:
        raise StepFailedError(f"{node} does not answer")


class NodePrograms:
    """`done`: the changes that have reached a node. `meanwhile`: by the name of a change, what happens during it."""

    def __init__(self, config):
        self.config, self.done, self.meanwhile = config, [], {}
        self.versions, self.record, self.restored = [OLD_VERSION], BackupRecord(), ""
        self.incident, self.last_plan = INCIDENT, {}
        thin = BackingVolume("", "", "pair/r0", 80 << 20, 0, "pair/pool", 200 << 20, (2, 3, 31), True)
        self.volumes = {node: evolve(thin, node=node) for node in NAMES}
        self.pools = {node: PoolOnDisk(node, "pair/r0", "pool", True, (OLD_VERSION,)) for node in NAMES}

    async def change(self, transport, node, what):
        await reach(transport, node)
        if what in self.meanwhile:
            await self.meanwhile.pop(what)()
        self.done.append(what)

    async def shell(self, shell, _what, word, *words, **_):
        await self.change(shell.transport, shell.node, word)
        volume = self.volumes[shell.node]
        if word == "make_thin":
            self.volumes[shell.node] = evolve(volume, pool="pair/pool", pool_kib=volume.kib)
        elif word == "extend_pool":
            self.volumes[shell.node] = evolve(volume, pool_kib=int(words[1]))
        elif word == "rebuild_pool":
            self.pools[shell.node] = evolve(self.pools[shell.node], is_active=True, versions=())
        elif word == "finish":
            self.versions.append(int(words[2]))
        elif word == "show_incidents":
            return json.dumps(self.incident.to_json())
        elif word == "deliver":
            self.incident = evolve(self.incident, restored_at=time.time())
        elif word == "begin":
            return "\n".join((str(int(time.time())), *(f"1 {mount}" for mount in words)))
        return {"thaw": "held /files\n1 2\n", "freed_bytes": str(79 * GIB)}.get(word, "")

    async def reports(self, _config, _transport, nodes):
        pool = PoolUse(200 * GIB, 100 * GIB, 10.0)
        report = GuardReport("", None, 80 * GIB, 80 * GIB, tuple(self.versions), OLD_VERSION)

        def report_of(node):
            if not self.pools[node].is_active:
                return GuardReport(node, is_inactive=True, activation_failure="Manual repair required!")
            return evolve(report, node=node, pool=NamedPool(node, "pair/pool", pool))

        return {node: mock.Mock(report=report_of(node), pools=()) for node in nodes}

    async def versions_program(self, transport, node, what, word, *_, writes=True, **__):
        if what == "read its versions":
            return [{"at": None, "kind": "file"}]
        await self.change(transport, node, word if writes else "compare")
        return [] if word == "delete" else CHANGES

    async def snapshot(self, chosen, _size):
        await self.change(chosen.remote.transport, chosen.node, "snapshot")
        return [], []

    async def mounts(self, primaries):
        return primaries[0], dict(self.config.mounts)

    async def mount_snapshots(self, *_):
        return {name: f"/run/view/{name}" for name in self.config.mounts}

    async def backup_program(self, nodes, node, _work, call, **more):
        await self.change(nodes.transport, node, more.get("kind", call))
        if call == "inspect_mount":
            return {
                "name": more["name"],
                "total_bytes": 9,
                "is_used": False,
                "restoring": "",
                "restored": self.restored,
            }
        if call == "plan_restore":
            self.last_plan = more
            job = {
                "backup": more["backups"][-1],
                "is_copy": False,
                "with_old_rights": False,
                "planned_at": time.time_ns(),
            }
            return {"outcome": "planned", "job": job, "changes": CHANGES, "free_bytes": 9 * GIB}
        if call == "restore_result":
            return CHANGES
        if more.get("kind") == "backup":
            self.record = evolve(self.record, backup=GoodBackup(more["at"], node, 1, 1, 1, 1), storing_on="")
        self.restored = STORED if more.get("kind") == "restore" else self.restored
        return {"pair": "", "files": {}, "keeper": 99999, "pid": 99999}

    async def known_backups(self, nodes, names, **_):
        answering = [name for name in names if output_of(await call_node(nodes.transport, name, ":")) is not None]
        return KnownBackups(self.record, dict.fromkeys(answering, self.record), None)

    async def keep_record(self, nodes, known, **changes):
        await reach(nodes.transport, NAMES[0])
        self.record = evolve(self.record, **changes)
        return evolve(known, record=self.record)

    @contextmanager
    def in_use(self):
        async def volume(_config, _transport, node):
            return self.volumes[node]

        async def read_pool(remote, node):
            await reach(remote.transport, node)
            return self.pools[node]

        def parse_path(config, text):
            return PathInMount(next(iter(config.mounts)), (text.partition("/")[2],), "files")

        stored = {StoredBackup(STORED, "sim", 1, {}): {"time": STORED, "ids": dict.fromkeys(self.config.mounts, "id")}}

        def method(stand_in):
            return partialmethod(partial(stand_in))

        with ExitStack() as stack:
            for owner, name, stand_in in (
                (NodeShell, "call", method(self.shell)),
                (failed_pool, "read_pool", read_pool),
                (convert, "read_backing_volume", volume),
                *((module, "read_reports", self.reports) for module in (take, pair, get_back)),
                *((module, "run_on_node", self.versions_program) for module in (restore, pair, ransomware)),
                *((module, "parse_path", parse_path) for module in (versions, backup_files)),
                (view, "_plan_snapshots", self.snapshot),
                (view, "_first_with_mounts", self.mounts),
                (view, "_mount_snapshots", self.mount_snapshots),
                (view, "_fullest_percent", lambda *_: 1.0),
                (view.ConsistentView, "folder", "/run"),
                (validate_versions, "_served_resources", lambda _: ["r0"]),
                (history, "load", lambda path: common.load(path)),  # noqa: PLW0108 - the terminal replaces it
                (share_lines, "stopping_lines", lambda *_: ()),
                (samba_lines, "is_audited", lambda *_: False),
                (vfs_modules, "shadow_copy_lines", lambda *_: ()),
                (start, "_config_files", lambda _: {}),
                (BackupNodes, "call", method(self.backup_program)),
                (BackupNodes, "read", method(self.known_backups)),
                (BackupNodes, "keep", method(self.keep_record)),
                (BackupNodes, "list_backups", mock.AsyncMock(return_value=stored)),
            ):
                stack.enter_context(mock.patch.object(owner, name, stand_in))
            yield self
