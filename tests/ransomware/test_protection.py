"""The guard's records of ransomware, its lock-out, and when it lets a version go."""

from __future__ import annotations

import json
import subprocess
import time
from unittest.mock import Mock

import pytest
from attrs import evolve

from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.ransomware import enforcer, protection, records, version_check
from orchestrator.subjects.ransomware.compare import damage_up_to_alarm
from orchestrator.subjects.ransomware.protection import Protection
from orchestrator.subjects.ransomware.records import delivery_script, read_incidents
from orchestrator.subjects.ransomware.version_check import VersionCheck
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.places import version_folder
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from orchestrator.text.durations import format_utc
from states.model.problem import Severity
from states.subjects.ransomware.incident import (
    MARKED_SECONDS,
    Client,
    MassChange,
    RansomwareIncident,
    Touch,
    kept_versions,
    marked_versions,
    merge_incidents,
)
from states.subjects.ransomware.problems import ransomware_problem
from states.subjects.versions.problems import GuardReport, NamedPool, marked_version_problem
from states.subjects.versions.room import PoolLevel, PoolUse, Snapshots, WhenFull, choose_guard_action
from tests.ransomware.files_support import BOB, Office, overwrite

INCIDENT = RansomwareIncident("1", 2000.0, 1500.0, "nas01", BOB, 20, ("files/a'b\n.txt",), (Touch(1500.0, "files/a"),))


@pytest.fixture
def office(tmp_path, monkeypatch):
    return Office(tmp_path, monkeypatch)


@pytest.fixture
def guard(office, tmp_path, monkeypatch):
    """Its jobs run at once, but for those that never end."""
    (tmp_path / "smb.conf").write_text("[global]\n  Invalid Users = root\n[other]\ninvalid users = x\n")
    mounts = (VersionedMount("files", str(office.now)),)
    settings = GuardSettings(VersionsSection(), {}, mounts, "r0", (None, "@temps"), str(tmp_path / "smb.conf"))
    monkeypatch.setattr(BackgroundWork, "start", lambda _, work: work.__name__ in ("run", "_judge_for_ever") or work())
    monkeypatch.setattr(protection, "run_on_peer", Mock())
    monkeypatch.setattr(enforcer, "run", Mock())
    monkeypatch.setattr(enforcer, "serves_smb", lambda _: True)
    monkeypatch.setattr(enforcer.disconnect, "find_connections", lambda _: [])
    return Protection(settings, "nas01", office.versions, {str(office.now)})


def deliver(guard, incident):
    subprocess.run(["sh"], input=delivery_script([incident]), text=True, check=True)
    guard.turn()


def share_file(own=None, folder="RUN_FOLDER"):
    return records.share_file(getattr(records, folder), own)


def test_a_lock_out_repeats_the_owners_lists_outlasts_a_restart_and_ends_by_a_decision(guard):
    guard.raise_incident(1500.0, ["files/a"], BOB)
    assert 'invalid users = root "bob"\n' in share_file().read_text()
    assert 'invalid users = @temps "bob"\n' in share_file("@temps", "FOLDER").read_text()
    assert (records.UNDECIDED_FILE.exists(), protection.run_on_peer.call_count) == (True, 1)
    (incident,) = Protection(guard.settings, "nas01").incidents
    deliver(guard, evolve(incident, restored_at=time.time()))
    assert (records.UNDECIDED_FILE.exists(), "bob" in share_file().read_text()) == (False, True)
    at_reload = []
    enforcer.run.side_effect = lambda *_: at_reload.append(share_file().read_text())
    deliver(guard, evolve(incident, ended_at=time.time()))
    deliver(guard, incident)  # from a node that was off
    assert [text.partition("\n")[0] for text in at_reload] == ["invalid users = root"]
    left = (path for folder in records.lock_out_folders() for path in folder.rglob("*.conf"))
    assert not any((records.STANDING_FILE.exists(), *left, *records.INBOX_DIR.iterdir()))


def test_of_guests_only_the_machine_is_stopped(guard):
    deliver(guard, evolve(INCIDENT, client=Client("nobody", "10.0.0.9", is_known=False)))
    assert "nobody" not in share_file().read_text()
    assert records.machine_file(records.RUN_FOLDER, "10.0.0.9").read_text().startswith("read only = yes")


def test_a_lock_out_counts_only_when_samba_has_taken_it(guard):
    enforcer.run.side_effect = NodeError("smbcontrol: no answer")
    with pytest.raises(NodeError):
        guard.raise_incident(1500.0, ["files/a"], BOB)
    assert not guard.enforcer.held
    assert "is not yet locked out on nas01" in ransomware_problem("r0", guard.incidents, {"nas01": ()}, str).what
    enforcer.run.side_effect = None
    guard.turn()
    assert guard.enforcer.held == {BOB}
    assert ransomware_problem("r0", guard.incidents, {"nas01": [BOB.key]}, str).what.endswith("and is locked out")


def test_a_lock_out_needs_no_system_disk(guard):
    share_file(folder="FOLDER").parent.mkdir(parents=True)
    share_file(folder="FOLDER").with_name(".all.conf.new").symlink_to("/dev/full")
    with pytest.raises(OSError, match="No space left"):
        guard.raise_incident(1500.0, ["files/a"], BOB)
    assert ("bob" in share_file().read_text(), guard.enforcer.held) == (True, {BOB})


def judge_all(guard, action, names, client=BOB):
    for name in names:
        guard.judge.hear(FileEvent(time.time() - 1, action, client, f"files/{name}"))
    for _ in range(len(names) + 1):
        guard.judge.turn(0)


def hear_from(other, guard):
    protection.run_on_peer.reset_mock()
    other._tell_other_node()
    subprocess.run(["sh"], input=protection.run_on_peer.call_args.args[-1], text=True, check=True)
    guard.turn()
    guard.judge.turn(0)


def test_the_nodes_count_together(office, guard):
    names, other = office.fill(), Protection(guard.settings, "nas02", office.versions, guard.mounted)
    for node, own in ((other, names[:19]), (guard, names[19:38])):
        for name in own:
            overwrite(office, name)
        judge_all(node, FileAction.WROTE, own)
    assert not guard.incidents + other.incidents
    hear_from(other, guard)
    assert [(one.client, one.count) for one in guard.incidents] == [(BOB, 38)]


def test_damage_counts_against_the_last_writer(office, guard):
    names, anna = office.fill()[:25], Client("anna", "10.0.0.6")
    for name in names:
        overwrite(office, name)
        guard.judge.hear(FileEvent(time.time() - 1, FileAction.WROTE, anna, f"files/{name}"))
    judge_all(guard, FileAction.WROTE, names)
    judge_all(guard, FileAction.CREATED, ["other"] * 50)
    assert [one.client for one in guard.incidents] == [BOB]


def test_a_mass_deletion_marks_the_version_before_it_on_both_nodes_and_locks_nobody_out(office, guard):
    names = office.fill()
    for name in names[:60]:
        office.delete(name)
    other = Protection(guard.settings, "nas02", office.versions, guard.mounted)
    judge_all(other, FileAction.DELETED, names[:60])
    hear_from(other, guard)
    first, later = office.versions[0], int(time.time()) + 1
    marked = Protection(guard.settings, "nas01").marked([first - 1, first, later])
    assert ({at: one.client for at, one in marked.items()}, guard.incidents) == ({first: str(BOB)}, [])


def test_a_marked_version_gives_way_last_and_stops_nobody():
    there, order = Snapshots([1, 2, 3], marked=frozenset([1])), []
    assert choose_guard_action(PoolLevel.LOW, there, 10**7, 1, WhenFull.GIVE_WAY).delete == 2
    while there.versions:
        action = choose_guard_action(PoolLevel.SHORT, there, 10**7, 1, WhenFull.GIVE_WAY)
        order.append((action.delete, action.stop_writes))
        there = evolve(there, versions=[at for at in there.versions if at != action.delete])
    assert order == [(2, False), (3, False), (1, False)]


@pytest.mark.parametrize(("free_percent", "warns"), [(20, False), (9, True)])
def test_the_owner_is_told_before_a_marked_version_gives_way(free_percent, warns):
    pool = NamedPool("nas01", "pair/pool", PoolUse(100 << 30, free_percent << 30, 10.0))
    report = GuardReport("nas01", pool, versions=(1,), marked={1: MassChange(2.0, str(BOB))})
    assert (marked_version_problem("r0", [report], str) is not None) == warns


def test_an_incident_that_ends_without_a_restore_leaves_its_version_marked():
    ended = evolve(INCIDENT, ended_at=3000.0)
    assert marked_versions([], [ended], [1000, 1400, 1600], 4000).keys() == {1400}
    assert not marked_versions([], [ended], [1400], 3000 + MARKED_SECONDS)
    assert not marked_versions([], [evolve(ended, restored_at=2500.0)], [1400], 4000)


def test_a_damaged_record_is_skipped(guard):
    deliver(guard, INCIDENT)
    (records.INCIDENTS_DIR / "2").write_text('{"name": ')
    assert read_incidents() == [INCIDENT]


def test_copies_merge_in_any_order():
    other = evolve(INCIDENT, touches=(Touch(1600.0, "files/b", "files/c"),), restored_at=3000.0)
    (merged,) = merge_incidents([INCIDENT, RansomwareIncident.from_json(json.loads(json.dumps(other.to_json())))])
    assert [merged] == merge_incidents([other, INCIDENT])
    assert (len(merged.touches), merged.is_undecided) == (2, False)


def test_the_last_version_before_the_damage_is_kept_until_a_decision():
    assert kept_versions([INCIDENT], [1000, 1400, 1600]) == {1400}
    assert kept_versions([INCIDENT], [1600, 1700]) == {1600}
    assert not kept_versions([evolve(INCIDENT, ended_at=3000.0)], [1400])


def test_the_alarm_names_people_and_files_only_in_its_evidence():
    problem = ransomware_problem("r0", [INCIDENT], {}, format_utc)
    assert problem.evidence == (
        'bob at PC-BOB (10.0.0.7) has damaged at least 20 files, such as "a\'b\\n.txt", and was noticed at 1970-01-01 00:33 UTC'
    )
    assert "bob" not in problem.what + problem.remedy
    assert ransomware_problem("r0", [evolve(INCIDENT, restored_at=1.0)], {}, str).severity is Severity.WARNING
    assert ransomware_problem("r0", [evolve(INCIDENT, ended_at=1.0)], {}, str) is None


@pytest.fixture
def check(guard, office, monkeypatch):
    def compare_here(*argv):
        request = json.loads(argv[-1])
        tops = {"files": tuple(version_folder("files", request[key]) for key in ("old", "new"))}
        return json.dumps({"result": {"damaged": damage_up_to_alarm(tops, request["old"]), "seconds": 0}})

    monkeypatch.setattr(version_check, "run", compare_here)
    monkeypatch.setattr(
        version_check, "mount_points", lambda: {str(version_folder("files", at)) for at in office.versions}
    )
    return VersionCheck(guard)


def test_slow_damage_adds_up_and_the_version_before_its_beginning_is_kept(office, guard, check):
    names = office.fill()
    check.turn(office.versions)
    for part in range(3):
        assert not guard.incidents
        for name in names[part * 8 : part * 8 + 8]:
            overwrite(office, name)
        office.take()
        check.turn(office.versions)
    assert kept_versions(guard.incidents, office.versions) == {office.versions[0]}


@pytest.mark.parametrize("count", [3, 6])
def test_the_last_version_gives_way_only_after_a_sample_of_the_present(office, guard, check, count):
    for name in office.fill()[:count]:
        overwrite(office, name)
    (at,) = office.versions
    assert not check.may_give_way(at, [at], 60)
    assert check.may_give_way(at, [at], 60)
    assert kept_versions(guard.incidents, [at]) == ({at} if count == 6 else set())


def test_damage_that_the_owner_has_accepted_is_not_found_again(office, guard, check):
    names = office.fill()
    check.turn(office.versions)
    for name in names[:30]:
        overwrite(office, name)
    office.take()
    check.turn(office.versions)
    deliver(guard, evolve(guard.incidents[0], ended_at=office.versions[-1] + 0.5))
    for _ in range(2):
        office.take()
        check.turn(office.versions)
    assert (len(guard.incidents), check.baseline(office.versions)) == (1, office.versions[-1])


def test_a_pool_that_fills_fast_is_sampled_while_older_versions_give_way(office, guard, check):
    names = office.fill()
    office.take()
    for name in names[:6]:
        overwrite(office, name)
    assert check.may_give_way(office.versions[0], office.versions, 3600)
    assert not guard.incidents
    assert check.may_give_way(office.versions[0], office.versions, 10)
    assert kept_versions(guard.incidents, office.versions) == {office.versions[1]}


def test_doubtful_damage_does_not_add_up(office, guard, check):
    names = office.fill(kinds=[".bin"])
    check.turn(office.versions)
    for name in names[:10]:
        (office.now / name).write_bytes(b"%PDF-1.7 and text")
    office.take()
    check.turn(office.versions)
    for name in names[:10]:
        (office.now / name).write_bytes(b"\xff\0" * 9)
    office.take()
    check.turn(office.versions)
    assert (check.compared.at, check.compared.suspects, guard.incidents) == (office.versions[-1], (), [])
