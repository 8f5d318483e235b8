"""The guard, `resume` and `take` when something else has gone wrong. The pool and the nodes are mocks."""

from __future__ import annotations

import errno
import json
import time
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import anyio
import pytest
from attrs import evolve

from orchestrator.errors import StepFailedError
from orchestrator.subjects.versions import guard, hiding, on_node, places, take, write_stop, writers
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from orchestrator.subjects.versions.store import ThinVolume, VersionStore
from states.subjects.versions.room import DAY_SECONDS as DAY
from states.subjects.versions.table import WRITE_STOP, Writes
from tests.ransomware.files_support import use_records_in
from tests.support.jobs import UnrecordedJob
from tests.versions.pools_support import GIB, HOUR, NEWEST, NOW, ONE, OTHER, report, use

SETTINGS = GuardSettings(VersionsSection(), {ONE: "pair/r0", OTHER: "pair/r0"}, (VersionedMount("files", "/files"),))


def volume(pool):
    return ThinVolume(80 * GIB, 40 * GIB, "pair-pool-tpool", pool)


@pytest.fixture
def store(tmp_path, monkeypatch):
    """Has no versions. The node's files are in `tmp_path`, its jobs run at once, and it has no smbd and no peer."""
    for name in (name for name in vars(places) if name.endswith("_FILE")):
        monkeypatch.setattr(places, name, tmp_path / name)
    monkeypatch.setattr(places, "NOTES_DIR", tmp_path)
    monkeypatch.setattr(writers, "EXPORT_TABLE", tmp_path / "etab")
    monkeypatch.setattr(writers, "_smbd_processes", tuple)
    for module in (guard, writers):
        monkeypatch.setattr(module, "run", Mock())
    use_records_in(tmp_path, monkeypatch)
    monkeypatch.setattr(write_stop, "run_on_peer", Mock())
    monkeypatch.setattr(hiding, "run_on_peer", Mock(return_value=""))
    monkeypatch.setattr(guard, "CLOCK_DOUBTED_FILE", tmp_path / "clock-doubted")
    monkeypatch.setattr(guard, "backup_snapshot_time", Mock(return_value=None))
    monkeypatch.setattr(writers, "install_free_room_program", Mock())
    monkeypatch.setattr(guard.VersionCheck, "may_give_way", Mock(return_value=True))
    monkeypatch.setattr(guard, "notify", Mock())
    monkeypatch.setattr(guard, "unwritten_bytes", lambda: 0)
    monkeypatch.setattr(guard, "mount_points", lambda: {"/files"})
    monkeypatch.setattr(guard.BackgroundWork, "start", lambda job, work: job._run(work))
    monkeypatch.setattr(guard.PoolGuard, "_take", Mock())
    places.LVM_SETTINGS_FILE.touch()
    found = Mock(VersionStore)
    found.read_volume.return_value, found.list_snapshots.return_value = volume(use(50)), ([], [])
    found.active_versions.return_value, found.mounted_versions.return_value = [], []
    found.is_released.return_value = found.is_inactive.return_value = found.passes_discards_down.return_value = False
    found.writes_per_second.return_value = 0
    return found


def turn(one, monkeypatch):
    """Runs the guard's loop once, and returns its report."""
    places.CHANGED_FILE.touch()
    monkeypatch.setattr(guard.PoolGuard, "_pause_seconds", Mock(side_effect=SystemExit))
    with pytest.raises(SystemExit):
        one.run()
    return json.loads(places.REPORT_FILE.read_text().partition(" ")[2])


def test_a_failed_deletion_is_no_alarm_once_the_pool_has_room(store, monkeypatch):
    one = guard.PoolGuard(SETTINGS, ONE, store)
    store.read_volume.return_value, store.active_versions.return_value = volume(use(8)), [1, 2]
    store.release.side_effect = NodeError("busy")
    assert turn(one, monkeypatch)["own_failure"] == "busy"
    store.read_volume.return_value = volume(use(50))
    assert turn(one, monkeypatch)["own_failure"] == ""


@pytest.mark.parametrize(
    ("during_deletion", "after_it", "ends"),
    [(use(4), use(20), False), (use(4), use(4), True), (use(0.5), use(20), True)],
)
def test_a_backup_gives_way_only_if_the_last_version_has_freed_too_little(
    store, monkeypatch, during_deletion, after_it, ends
):
    """A version is no longer listed while the pool still takes its room back."""
    monkeypatch.setattr(guard, "backup_snapshot_time", Mock(return_value=NOW))
    monkeypatch.setattr(guard, "end_backup", Mock())
    store.read_volume.return_value = volume(after_it)
    guard.PoolGuard(SETTINGS, ONE, store)._guard(volume(during_deletion))
    assert guard.end_backup.called is ends


@pytest.mark.parametrize(
    ("free_percent", "is_freeing", "is_stopped"), [(4, True, False), (4, False, True), (0.5, True, True)]
)
def test_writes_stop_for_the_version_before_ransomware_only_when_the_last_deletion_has_freed_too_little(
    store, monkeypatch, free_percent, is_freeing, is_stopped
):
    monkeypatch.setattr(guard, "kept_versions", Mock(return_value=frozenset({1})))
    monkeypatch.setattr(guard.BackgroundWork, "is_running", is_freeing)
    store.read_volume.return_value, store.active_versions.return_value = volume(use(free_percent)), [1]
    assert bool(turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["stopped_by"]) is is_stopped


def test_a_failure_to_resume_devices_is_no_alarm_once_lvm_has_worked_again(store, monkeypatch):
    one = guard.PoolGuard(SETTINGS, ONE, store)
    places.LVM_LOCK_FILE.write_text("busy\n")
    store.resume_after_killed_lvm.side_effect = NodeError("gone")
    assert turn(one, monkeypatch)["own_failure"] == "gone"
    places.LVM_LOCK_FILE.write_text("")
    assert turn(one, monkeypatch)["own_failure"] == ""


def test_lost_versions_are_reported_with_a_full_root_file_system(store, monkeypatch):
    for path in (places.LOST_FILE, places.STOPPED_FILE):
        path.with_name(f".{path.name}.new").mkdir()  # so that it cannot be written
    store.read_volume.return_value, store.active_versions.return_value = volume(use(0.5)), [int(time.time())]
    said = turn(
        guard.PoolGuard(evolve(SETTINGS, rules=VersionsSection(when_full="stop-writes")), ONE, store), monkeypatch
    )
    assert said["lost_at"] is not None
    assert said["own_failure"].startswith("writes cannot be stopped")


def test_a_version_whose_time_could_not_be_noted_is_not_taken_again(store, monkeypatch):
    monkeypatch.setattr(guard.time, "time", lambda: NOW + 600)
    one = guard.PoolGuard(SETTINGS, ONE, store)
    store.mounted_versions.return_value = [NEWEST, NOW + 365 * DAY]
    assert one._is_due()
    store.mounted_versions.return_value = [NEWEST, NOW, NOW + 365 * DAY]
    assert not one._is_due()


def test_an_export_whose_name_is_not_utf8_does_not_end_the_guard(store, monkeypatch):
    writers.EXPORT_TABLE.write_bytes(b"/other/b\xfcro\t*(rw)\n/files/a\t*(rw)\n")
    writers.note_stop(OTHER)
    assert turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["own_failure"] == ""
    writers.run.assert_called_once_with("exportfs", "-i", "-o", "ro", "*:/files/a")


def test_a_version_that_cannot_be_read_does_not_keep_others_from_expiring(store, monkeypatch):
    store.list_snapshots.return_value, store.active_versions.return_value = ([1, 2, 3], []), [1, 2, 3]
    store.mount.side_effect = OSError(errno.EIO, "Input/output error")
    assert "Input/output" in turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["own_failure"]
    assert store.mount.call_count == 2
    store.remove.assert_called_once_with(2)


@pytest.mark.parametrize("pool", [use(0, 100, "Fail"), use(50, 100, "ro"), None])
def test_a_broken_pool_loses_no_version_and_keeps_no_client_from_writing(store, monkeypatch, pool):
    store.read_volume.return_value, store.active_versions.return_value = pool and volume(pool), [1, 2]
    store.list_snapshots.side_effect = store.release.side_effect = NodeError("the disk is gone")
    assert on_node.Commands(SETTINGS, store).make_room() == []
    assert turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["stopped_by"] == ""
    store.release.assert_not_called()


def stops_and_releases(monkeypatch):
    """Returns for each turn the states that it passes, whether the stop is recorded, and smbd's reloads until then."""
    reloads, choices, seen = Mock(), Mock(wraps=write_stop.choose_row), []
    monkeypatch.setattr(writers, "reload_shares", reloads)
    monkeypatch.setattr(write_stop, "choose_row", choices)
    stop = write_stop.WriteStop(SETTINGS, ONE, Mock())

    def turn_after(change, *, is_pool_full=False):
        change()
        choices.reset_mock()
        stop.turn(0, is_pool_full=is_pool_full)
        passed = [one.args[1].value for one in choices.call_args_list]
        seen.append((" ".join(passed), bool(writers.stopped_by()), reloads.call_count))

    def release():
        places.STOPPED_FILE.unlink(missing_ok=True)

    turn_after(release)
    turn_after(release, is_pool_full=True)
    turn_after(lambda: None)  # a stop outlasts its cause
    turn_after(release)
    reloads.side_effect = NodeError("smbd does not answer")
    turn_after(lambda: writers.note_stop(OTHER))  # as after a restart of the guard
    turn_after(release)
    return seen


STOPS_AND_RELEASES = [
    ("Allowed", False, 0),
    ("Allowed Stopping", True, 1),
    ("Stopped", True, 1),
    ("Stopped Allowed", False, 1),
    ("Allowed Stopping", True, 2),
    ("Stopping Allowed", False, 2),
]


def test_writes_stay_stopped_until_the_owner_allows_them(store, monkeypatch):
    assert stops_and_releases(monkeypatch) == STOPS_AND_RELEASES


@pytest.mark.parametrize(
    ("row", "wrong"), [(row, one) for row in WRITE_STOP for one in Writes if one is not row.target]
)
def test_no_row_of_the_stop_could_lead_anywhere_else(store, monkeypatch, row, wrong):
    monkeypatch.setattr(
        write_stop, "WRITE_STOP", tuple(evolve(one, target=wrong) if one is row else one for one in WRITE_STOP)
    )
    assert stops_and_releases(monkeypatch) != STOPS_AND_RELEASES


def taken_at(monkeypatch, reports, **more):
    """The time of the new version, on a node whose `fstrim` fails."""

    async def call(_what, word, *_arguments, **_limits):
        if word == "trim":
            raise StepFailedError("fstrim: the discard operation is not supported")
        if word == "freed_bytes":
            return f"{GIB}\n"
        return f"{NOW + 60}\n{GIB} /files\n"

    answers = {one.node: SimpleNamespace(report=one) for one in reports}
    remote = Mock()
    remote.config.wanted_resource_state.return_value.nodes = (ONE, OTHER)
    monkeypatch.setattr(take, "versioned_resource", Mock())
    monkeypatch.setattr(take, "read_reports", AsyncMock(return_value=answers))
    monkeypatch.setattr(take, "nodes_for_version", lambda *_: {ONE: "", OTHER: ""})
    monkeypatch.setattr(take, "primary_nodes", lambda *_: [ONE])
    monkeypatch.setattr(take, "node_shell", lambda _, node: SimpleNamespace(node=node, call=call))
    monkeypatch.setattr(take, "running_job", lambda site, *_, **__: UnrecordedJob(site))
    for name in ("_take_snapshots", "_finish_where_in_sync"):
        monkeypatch.setattr(take._Take, name, AsyncMock())
    taken = anyio.run(lambda: take.take_version(Mock(remote=remote), SETTINGS, Mock(nodes=()), **more))
    return taken and taken.at


def test_a_failed_trim_prevents_only_the_very_first_version(monkeypatch):
    assert taken_at(monkeypatch, [report(), report(OTHER)]) == NOW + 60
    with pytest.raises(StepFailedError, match="discard"):
        taken_at(monkeypatch, [report(last=None), report(OTHER, last=None)])


def test_a_version_of_the_future_on_one_node_does_not_hide_that_of_this_hour(monkeypatch):
    reports = [report(last=NOW + 60), report(OTHER, last=NOW + 9 * HOUR)]
    assert taken_at(monkeypatch, reports, if_due=True) is None
    assert taken_at(monkeypatch, reports) == NOW + 61


def test_a_slip_in_the_owners_exports_does_not_keep_writes_stopped(store, monkeypatch):
    writers.EXPORT_TABLE.write_text("/files/a\t*(ro)\n")
    monkeypatch.setattr(writers, "mount_points", lambda: {"/files"})
    monkeypatch.setattr(writers, "reload_shares", Mock())
    slips = 'exportfs: /etc/exports:2: unknown keyword "x" exportfs: Failed to stat /gone: No such file or directory'
    writers.run.side_effect = NodeError(slips)
    writers.let_writes_go_on(["/files"])
    writers.run.side_effect = NodeError(f"{slips} exportfs: could not open /var/lib/nfs/.etab.lock for locking")
    with pytest.raises(NodeError):
        writers.let_writes_go_on(["/files"])
    assert writers.reload_shares.call_count == 2


@pytest.mark.parametrize("was_active", [False, True])
def test_only_a_volume_that_the_boot_left_inactive_is_activated_and_only_once(store, monkeypatch, was_active):
    monkeypatch.setattr(guard.BackgroundWork, "start", lambda job, work: job.is_free and job._run(work))
    monkeypatch.setattr(guard, "ACTIVATION_SECONDS", 0)
    monkeypatch.setattr(guard, "write_lvm_settings", Mock())
    one = guard.PoolGuard(SETTINGS, ONE, store)
    if was_active:
        turn(one, monkeypatch)
    store.read_volume.return_value, store.is_inactive.return_value = None, True
    store.activate_volume.side_effect = NodeError("Manual repair required!")
    for _ in range(2):
        assert turn(one, monkeypatch)["activation_failure"] == ("" if was_active else "Manual repair required!")
    assert store.activate_volume.call_count == (not was_active)
    store.read_volume.return_value = volume(use(50))
    assert turn(one, monkeypatch)["activation_failure"] == ""


@pytest.mark.parametrize(("writes", "age", "is_deleted"), [(0, 30, True), (100, 30, False), (100, 60, True)])
def test_an_expired_version_waits_for_writing_clients_for_a_day(store, monkeypatch, writes, age, is_deleted):
    first = NOW // DAY * DAY
    versions = [first, first + 1, first + 2]
    monkeypatch.setattr(guard.time, "time", lambda: first + age * HOUR)
    store.list_snapshots.return_value, store.active_versions.return_value = (versions, []), versions
    store.writes_per_second.return_value = writes
    assert turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["own_failure"] == ""
    assert [call.args for call in store.remove.call_args_list] == [(first + 1,)] * is_deleted
    assert store.mount.call_count == 3 - is_deleted


def test_a_version_gives_way_without_a_stop_and_is_named(store, monkeypatch):
    at = int(time.time()) - HOUR
    store.read_volume.return_value, store.active_versions.return_value = volume(use(4)), [at]
    said = turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)
    store.release.assert_called_once_with(at)
    assert (said["stopped_by"], said["lost_at"], [one[0] for one in said["gave_way"]]) == ("", None, [at])


def test_a_version_that_was_not_compared_stays_until_the_last_moment(store, monkeypatch):
    guard.VersionCheck.may_give_way.return_value = False
    store.active_versions.return_value = [int(time.time())]
    for free, deletions in ((4, 0), (0.5, 1)):
        store.read_volume.return_value = volume(use(free))
        turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)
        assert store.release.call_count == deletions


def test_clients_see_the_room_before_a_stop(store, monkeypatch):
    store.mounted_versions.return_value, store.read_volume.return_value = [int(time.time())], volume(use(20))
    assert turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["writable_bytes"] is None
    one = guard.PoolGuard(evolve(SETTINGS, rules=VersionsSection(when_full="stop-writes")), ONE, store)
    for _ in range(2):
        assert turn(one, monkeypatch)["writable_bytes"] == 15 * GIB
    assert (places.ROOM_FILE.read_text(), one.protection.limits_room) == (f"{15 << 20}\n", True)


@pytest.mark.parametrize("cause", ["jump", "told"])
def test_no_version_expires_by_a_clock_that_is_in_doubt(store, monkeypatch, cause):
    now = int(time.time())
    store.list_snapshots.return_value = [now - 3, now - 2, now - 1], []
    if cause == "jump":
        one = guard.PoolGuard(SETTINGS, ONE, store)
    monkeypatch.setattr(guard.time, "time", lambda: now + 365 * DAY)
    if cause == "told":
        guard.CLOCK_DOUBTED_FILE.touch()
        one = guard.PoolGuard(SETTINGS, ONE, store)
    assert turn(one, monkeypatch)["own_failure"] == ""
    store.remove.assert_not_called()


def test_a_version_that_gives_way_while_it_is_mounted_is_no_fault(store, monkeypatch):
    store.list_snapshots.return_value, store.active_versions.return_value = ([1], []), [1]
    store.mount.side_effect, store.is_released.side_effect = NodeError("blkid: exit 2"), [False, True]
    assert turn(guard.PoolGuard(SETTINGS, ONE, store), monkeypatch)["own_failure"] == ""
    store.mount.assert_called_once_with(1, guard.place_to_mount)


def test_a_pool_that_passes_discards_down_is_changed_and_a_failure_is_reported(store, monkeypatch):
    one = guard.PoolGuard(SETTINGS, ONE, store)
    turn(one, monkeypatch)
    store.keep_discards_in_pool.assert_not_called()
    store.passes_discards_down.return_value = True
    store.keep_discards_in_pool.side_effect = NodeError("busy")
    assert turn(one, monkeypatch)["own_failure"] == "busy"
    store.passes_discards_down.return_value = False
    assert turn(one, monkeypatch)["own_failure"] == ""
