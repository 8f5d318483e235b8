"""Versions beside quotas, a busy LVM, a resync, and a node that gets none. The nodes are mocks."""

from __future__ import annotations

import fcntl
import struct
import subprocess
from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import anyio
import pytest
from attrs import evolve

from fixtures.situations import HERE, WANTED, load, pair
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.probes.probe import Question
from orchestrator.subjects.disk import thin_pool
from orchestrator.subjects.versions import convert, on_node, places, probe, store, take
from orchestrator.subjects.versions.reports import NodeAnswer
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from states.subjects.versions.layout import BackingVolume
from states.subjects.versions.room import DAY_SECONDS as DAY
from states.subjects.versions.table import VersionState
from tests.support.jobs import UnrecordedJob
from tests.versions.pools_support import HOUR, NEWEST, NOW, ONE, OTHER, report

SETTINGS = GuardSettings(VersionsSection(), {ONE: "pair/r0", OTHER: "pair/r0"}, (VersionedMount("files", "/files"),))


@pytest.fixture
def node_files(tmp_path, monkeypatch):
    for name in (name for name in vars(places) if name.endswith(("_FILE", "_DIR"))):
        monkeypatch.setattr(places, name, tmp_path / name)


@pytest.mark.usefixtures("node_files")
@pytest.mark.parametrize(
    ("version", "flags", "options"),
    [
        (0xB4A5, 0, ""),
        (0xB4E5, 0, ""),
        (0xB4A5, 0x007, ""),
        (0xB4E5, 0x007, ",usrquota"),
        (0xB4E5, 0x7CF, ",usrquota,grpquota,prjquota"),
        (0xB4E5, 0x54D, ",uqnoenforce,gqnoenforce,pqnoenforce"),
        (0xB4E4, 0x038, ",prjquota"),
        (0xB4E4, 0x070, ",grpquota"),
    ],
)
def test_an_xfs_is_mounted_with_the_quotas_that_it_had(tmp_path, monkeypatch, version, flags, options):
    (tmp_path / "device").write_bytes(struct.pack(">4s96xH74xH334x", b"XFSB", version, flags))
    monkeypatch.setattr(store, "run", Mock(return_value="xfs\n"))
    store._mount(tmp_path / "device", places.version_folder("files", NOW), NOW, lambda *_: nullcontext(tmp_path))
    assert store.run.call_args.args[4] == f"ro,nosuid,nodev,noexec,nouuid,norecovery{options}"


@pytest.mark.usefixtures("node_files")
@pytest.mark.parametrize(("chosen", "removes_unfinished"), [(None, True), ([NEWEST], False)])
def test_deleting_all_versions_leaves_no_unfinished_snapshot(monkeypatch, chosen, removes_unfinished):
    finished, unfinished = places.snapshot_name("r0", NEWEST), places.snapshot_name("r0", NOW) + places.UNFINISHED
    places.TAKING_FILE.touch()  # by the take that was cut short
    monkeypatch.setattr(thin_pool, "run", Mock(return_value=f"  r0\n  r0_new\n  {finished}\n  {unfinished}\n"))
    monkeypatch.setattr(store, "ask_device", Mock(return_value=None))
    assert on_node.Commands(SETTINGS, store.VersionStore("pair/r0", ())).delete(chosen) == [NEWEST]
    removed = [call.args[3] for call in thin_pool.run.call_args_list if call.args[0] == "lvremove"]
    assert removed == [f"pair/{finished}", *[f"pair/{unfinished}"] * removes_unfinished]


@pytest.mark.usefixtures("node_files")
def test_a_version_that_release_0_4_has_taken_is_found(monkeypatch):
    monkeypatch.setattr(thin_pool, "run", Mock(return_value="  r0\n  r0_pool\n  r0_version_2027.01.02-03.04.05\n"))
    assert store.VersionStore("pair/r0", ()).list_snapshots() == ([1798859045], [])


def take_with_busy_lvm(monkeypatch, busy, calls):
    def shell(node):
        async def call(_what, word, *_arguments, **_limits):
            calls.append((node, word))
            if node in busy and word in ("wait_for_lvm", "snapshot"):
                raise StepFailedError("LVM is busy")
            return "held /files\n1 2\n"

        return SimpleNamespace(node=node, call=call)

    for name in ("versioned_resource", "stayed_in_sync"):
        monkeypatch.setattr(take, name, Mock())
    monkeypatch.setattr(take, "look_again", AsyncMock())
    shells = {node: shell(node) for node in (ONE, OTHER)}
    work = take._Take(UnrecordedJob(Mock()), SETTINGS, shells, shells[ONE], ["/files"], {ONE: "", OTHER: ""}, [], NOW)
    return anyio.run(work.run, VersionState.DUE)


def test_clients_do_not_wait_for_a_node_whose_lvm_is_busy(monkeypatch):
    calls = []
    taken = take_with_busy_lvm(monkeypatch, [OTHER], calls)
    assert (taken.nodes, taken.left_out) == ((ONE,), {OTHER: "LVM is busy"})
    assert [node for node, _ in calls[calls.index((ONE, "freeze")) :]] == [ONE] * 4


def test_nothing_is_frozen_if_lvm_is_busy_on_both_nodes(monkeypatch):
    calls = []
    with pytest.raises(StepFailedError, match="LVM is busy"):
        take_with_busy_lvm(monkeypatch, [ONE, OTHER], calls)
    assert (ONE, "freeze") not in calls


@pytest.mark.usefixtures("node_files")
@pytest.mark.parametrize(
    ("held", "lvs_code", "code"), [("", 0, 0), ("CHANGING_LOCK_FILE", 0, 0), ("LVM_LOCK_FILE", 0, 1), ("", 124, 1)]
)
def test_the_wait_for_lvm_ends_and_leaves_no_note(tmp_path, held, lvs_code, code):
    places.LVM_SETTINGS_FILE.write_text("settings\n")
    tools = f'flock() {{ shift 2; command flock -n "$@"; }}; timeout() {{ return {lvs_code}; }}'
    script = f"{take.node_shell(Mock(), ONE).script}\n{tools}\nwait_for_lvm pair/r0"
    with (tmp_path / (held or "other")).open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        done = subprocess.run(["sh", "-c", script], capture_output=True, text=True)
    assert (done.returncode, "LVM" in done.stderr, places.LVM_LOCK_FILE.read_text()) == (code, bool(code), "")


def test_a_resync_prevents_a_conversion_but_no_extension(monkeypatch):
    def chosen(volume):
        monkeypatch.setattr(convert, "read_backing_volume", AsyncMock(return_value=volume))
        remote = Mock(config=Mock(storage_nodes=[ONE]))
        return anyio.run(partial(convert.volumes_to_convert, remote, Mock(), Mock(), agreed=True))

    for name, result in (("versioned_resource", "r0"), ("primary_nodes", [ONE]), ("running_resyncs", {"r0": Mock()})):
        monkeypatch.setattr(convert, name, Mock(return_value=result))
    thick = BackingVolume(ONE, "/dev/pair/r0", "pair/r0", 80 << 20, 20 << 20, lvm=(2, 3, 31), has_thin_tools=True)
    thin = evolve(thick, pool="pair/pool", pool_kib=thick.kib)
    assert chosen(thin) == [thin]
    with pytest.raises(RefusedError, match="resync"):
        chosen(thick)


def problems_of(monkeypatch, behind, facts=None, uptime=DAY):
    """The first node has the versions of the last three hours."""
    reports = report(versions=(NOW - 3 * HOUR, NOW - 2 * HOUR, NEWEST)), behind
    monkeypatch.setattr(
        probe, "read_reports", AsyncMock(return_value={one.node: NodeAnswer(one, ()) for one in reports})
    )
    monkeypatch.setattr(probe, "versioned_resource", lambda _: WANTED.name)
    config = Mock(versions=VersionsSection(), storage_nodes=(ONE, OTHER), wanted_resource_state=lambda _: WANTED)
    facts = facts or pair()
    facts = facts.with_node(evolve(facts.node(OTHER), uptime=uptime))
    return [
        (one.key, one.what)
        for one in anyio.run(probe._ask_versions, Question(Mock(config=config), facts, NOW)).problems
    ]


@pytest.mark.parametrize(
    ("versions", "last", "missed"),
    [
        ((NOW - 3 * HOUR,), NOW - 3 * HOUR, 2),
        ((), None, 3),
        ((NOW - 3 * HOUR, NOW + DAY), NOW + DAY, 2),
        ((NOW - 2 * HOUR,), NOW - 2 * HOUR, 0),
        ((), NEWEST, 0),
    ],
    ids=["two", "all", "a wrong clock", "only one", "deleted there"],
)
def test_a_node_that_keeps_missing_versions_is_an_alarm(monkeypatch, versions, last, missed):
    wanted = (f"no-new-versions:{OTHER}", f"it has missed the last {missed} versions, so a take-over would lack them")
    assert problems_of(monkeypatch, report(OTHER, versions=versions, last=last)) == [wanted] * bool(missed)


def test_missed_versions_are_no_alarm_after_a_boot_or_while_no_version_can_reach_the_node(monkeypatch):
    behind = report(OTHER, versions=(), last=None)
    assert not problems_of(monkeypatch, behind, uptime=600)
    assert not problems_of(monkeypatch, behind, load(HERE / "syncing").facts)
    assert not problems_of(monkeypatch, evolve(behind, stopped_by=OTHER))
