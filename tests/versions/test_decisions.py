"""What the guard does with a pool, which versions stay, and how a pool is laid out."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.situations import NAMES, WANTED, pair
from states.model.facts import NodeFacts
from states.model.problem import Severity
from states.model.state_enums import Node
from states.subjects.versions.layout import (
    LEAST_DISK_KIB,
    BackingVolume,
    holds_versions,
    pool_layout,
    why_not_convertible,
)
from states.subjects.versions.problems import (
    GuardReport,
    NamedPool,
    describe_reach,
    pool_problem,
    reach_problem,
    stopped_problem,
    version_problems,
)
from states.subjects.versions.room import DAY_SECONDS as DAY
from states.subjects.versions.room import (
    MIB,
    GuardAction,
    PoolLevel,
    PoolUse,
    Snapshots,
    WhenFull,
    choose_guard_action,
    parse_pool_status,
)
from states.subjects.versions.schedule import expired_versions, is_due
from states.subjects.versions.take import choose_trim, nodes_for_version, refuse_restore_without_room
from tests.versions.pools_support import GIB, HOUR, NEWEST, NOW, OLD, ONE, OTHER, RECENT, report, use


@pytest.mark.parametrize(
    ("pool", "unwritten", "room"),
    [
        (use(11), 0, PoolLevel.ENOUGH),
        (use(9), 0, PoolLevel.LOW),
        (use(4), 0, PoolLevel.SHORT),
        (use(0.9), 0, PoolLevel.LAST),
        (use(11), 7 * GIB, PoolLevel.SHORT),
        (use(11), 50 * GIB, PoolLevel.SHORT),
        (use(50, 75), 0, PoolLevel.LOW),
        (use(50, 85), 0, PoolLevel.SHORT),
        (use(50, 95), 0, PoolLevel.LAST),
        (PoolUse(GIB, 60 << 20, 10), 0, PoolLevel.SHORT),
    ],
)
def test_data_metadata_and_unwritten_pages_count(pool, unwritten, room):
    assert pool.room(unwritten) is room


def test_a_pool_that_fills_fast_is_short_sooner_but_only_if_it_is_nearly_full():
    found = [use(free).room_for_guard(0, speed * GIB) for free, speed in ((15, 1), (15, 2), (25, 9), (0.5, 2))]
    assert found == [PoolLevel.ENOUGH, PoolLevel.SHORT, PoolLevel.ENOUGH, PoolLevel.LAST]


def test_the_kernels_status_is_read():
    said = "3 512/2048 1000/1600 - out_of_data_space discard_passdown queue_if_no_space - 512"
    assert parse_pool_status(1600 * 128, said) == PoolUse(1600 << 16, 600 << 16, 25.0, "out_of_data_space")
    assert parse_pool_status(128, "Fail").room() is PoolLevel.LAST
    assert parse_pool_status(128, "Fail").room_for_guard(0) is PoolLevel.ENOUGH
    with pytest.raises(ValueError, match="without a size"):
        parse_pool_status(128, "0 0/0 0/0 - rw")


def chosen_action(room, versions, policy, **more):
    return choose_guard_action(room, Snapshots(versions, **more), NOW, 7, WhenFull(policy))


@pytest.mark.parametrize(
    ("room", "versions", "more", "action"),
    [
        (PoolLevel.ENOUGH, [OLD, NEWEST], {}, GuardAction()),
        (PoolLevel.LOW, [NEWEST, OLD], {}, GuardAction(OLD)),
        (PoolLevel.LOW, [RECENT, NEWEST], {}, GuardAction()),
        (PoolLevel.LOW, [OLD], {}, GuardAction()),
        (PoolLevel.LOW, [OLD, NEWEST], {"in_use": OLD}, GuardAction()),
        (PoolLevel.LOW, [RECENT, NEWEST], {"backup_at": NOW}, GuardAction(ends_backup=True)),
        (PoolLevel.SHORT, [OLD, NEWEST], {}, GuardAction(OLD, stop_writes=True)),
        (PoolLevel.SHORT, [RECENT, NEWEST], {}, GuardAction(stop_writes=True)),
        (PoolLevel.LAST, [RECENT, NEWEST], {}, GuardAction(RECENT, is_loss=True, stop_writes=True)),
        (PoolLevel.LAST, [RECENT, NEWEST], {"in_use": RECENT}, GuardAction(NEWEST, is_loss=True, stop_writes=True)),
        (PoolLevel.LAST, [RECENT], {"in_use": RECENT}, GuardAction(RECENT, is_loss=True, stop_writes=True)),
        (PoolLevel.LAST, [], {}, GuardAction()),
    ],
)
def test_the_guard_that_stops_writes(room, versions, more, action):
    assert chosen_action(room, versions, "stop-writes", **more) == action


@pytest.mark.parametrize(
    ("room", "versions", "more", "action"),
    [
        (PoolLevel.LOW, [OLD, RECENT, NEWEST], {}, GuardAction(OLD)),
        (PoolLevel.LOW, [OLD, RECENT, NEWEST], {"expired": {RECENT}}, GuardAction(RECENT)),
        (PoolLevel.LOW, [RECENT, NEWEST], {"backup_at": NOW}, GuardAction()),
        (PoolLevel.SHORT, [RECENT, NEWEST], {}, GuardAction(RECENT)),
        (PoolLevel.SHORT, [NEWEST], {}, GuardAction(NEWEST)),
        (PoolLevel.SHORT, [RECENT, NEWEST], {"backup_at": NOW}, GuardAction(RECENT)),
        (PoolLevel.SHORT, [RECENT, NEWEST], {"backup_at": OLD}, GuardAction(ends_backup=True)),
        (PoolLevel.SHORT, [], {"backup_at": NOW}, GuardAction(ends_backup=True)),
        (PoolLevel.LAST, [NEWEST], {"backup_at": OLD}, GuardAction(NEWEST, ends_backup=True)),
        (PoolLevel.LOW, [RECENT, NEWEST], {"kept": {RECENT}}, GuardAction(NEWEST)),
        (PoolLevel.SHORT, [OLD, NEWEST], {"kept": {OLD}}, GuardAction(NEWEST)),
        (PoolLevel.SHORT, [OLD], {"kept": {OLD}, "backup_at": NOW}, GuardAction(ends_backup=True)),
        (PoolLevel.SHORT, [OLD], {"kept": {OLD}}, GuardAction(stop_writes=True)),
        (PoolLevel.LAST, [OLD], {"kept": {OLD}}, GuardAction(OLD, is_loss=True, stop_writes=True)),
    ],
)
def test_the_guard_that_gives_way(room, versions, more, action):
    assert chosen_action(room, versions, "give-way", **more) == action


def test_a_guard_that_may_never_stop_writes_deletes_the_kept_version_last():
    for versions, victim in (([OLD, NEWEST], NEWEST), ([OLD], OLD)):
        assert chosen_action(PoolLevel.SHORT, versions, "delete-versions", kept={OLD}) == GuardAction(
            victim, is_loss=True
        )


@pytest.mark.parametrize(
    ("found", "words"),
    [
        (report(), None),
        (report(gave_way=((RECENT, NOW - HOUR),)), "have given way"),
        (report(gave_way=((NOW - 20 * DAY, NOW - 8 * DAY),)), None),
        (report(gave_way=((NOW - 60 * DAY, NOW),)), None),
        (report(pool=use(20), versions=(OLD,)), "within a week"),
        (report(pool=use(45), versions=(OLD,)), None),
        (report(pool=use(12), versions=(NOW - 50 * DAY,)), None),
    ],
)
def test_the_owner_is_told_if_versions_reach_less_far_than_asked(found, words):
    problem = reach_problem("r0", [found], NOW, 56 * DAY, str)
    assert problem is None if words is None else words in problem.what


def test_versions_that_one_node_lacks_are_counted():
    said = describe_reach([report(versions=(OLD, NEWEST)), report(OTHER)], NOW)
    assert said == "Versions reach back 8 days. Only one node has 1 of the 2"


def test_a_stop_names_the_files_that_were_being_written():
    stopped = report(stopped_by=OTHER, cut=(("files/office/mail.pst", "anna at 10.0.0.7"),))
    assert "'office/mail.pst' (anna at 10.0.0.7)" in stopped_problem("r0", [stopped]).evidence
    assert stopped_problem("r0", [report()]) is None


def test_a_year_of_hourly_versions_stays_below_fifty_and_reaches_back_seven_weeks():
    kept = []
    for now in range(NOW, NOW + 365 * DAY, HOUR):
        kept.append(now)
        gone = expired_versions(kept, now, 24, 14, 8)
        kept = [at for at in kept if at not in gone]
        assert len(kept) < 50
    assert kept[-24:] == list(range(now - 23 * HOUR, now + 1, HOUR))
    assert len({at // DAY for at in kept if now - at < 14 * DAY}) == 14
    assert 49 * DAY <= now - kept[0] < 56 * DAY
    assert len(kept) - len(expired_versions(kept, now + 3650 * DAY, 24, 14, 8)) >= 20  # a wrong clock


def test_one_version_is_due_in_each_period():
    assert [is_due(last, NOW + 60, 1) for last in (None, NOW - 1, NOW, NOW + DAY)] == [True, True, False, True]
    assert not is_due(None, NOW, 0)


@pytest.mark.parametrize("kib", [LEAST_DISK_KIB, 100 << 20, 4 << 30, 15 << 30, 200 << 30])
def test_four_fifths_of_a_disk_fit_into_its_pool(kib):
    layout = pool_layout(kib)
    assert holds_versions(layout.data_kib, kib * 4 // 5)
    assert layout.data_kib + 2 * layout.metadata_kib <= kib - kib // 100
    assert layout.data_kib // layout.chunk_kib * 200 < layout.metadata_kib * 1024 < 15.8 * GIB


@pytest.mark.parametrize(
    ("changes", "seen"),
    [
        ({"name": ""}, "no logical volume"),
        ({"lvm": (2, 3, 16)}, "older"),
        ({"has_thin_tools": False}, "thin_check"),
        ({"free_kib": 1 << 20}, "needs 20"),
    ],
)
def test_a_volume_that_cannot_be_converted_says_why(changes, seen):
    volume = BackingVolume(ONE, "/dev/pair/r0", "pair/r0", 80 << 20, 20 << 20, lvm=(2, 3, 31), has_thin_tools=True)
    assert why_not_convertible(volume) is None
    assert seen in why_not_convertible(evolve(volume, **changes))[0]


def test_a_pool_without_a_guard_is_named_by_what_fills():
    def problem(pool):
        return pool_problem(NamedPool(ONE, "vg/pool", pool))

    assert problem(use(16)) is None
    assert (problem(use(14)).severity, problem(use(14)).advice.command[-1]) == (Severity.WARNING, "vg/pool")
    assert (problem(use(50, 98)).severity, problem(use(50, 98)).advice.command[-1]) == (
        Severity.CRITICAL,
        "vg/pool_tmeta",
    )
    assert [problem(one).kind.comes_first for one in (use(1), use(0, mode="out_of_data_space"))] == [False, True]
    assert problem(use(50, mode="ro")).severity is Severity.CRITICAL


@pytest.mark.parametrize(
    ("found", "codes"),
    [
        (report(), []),
        (report(pool=use(8)), []),
        (report(pool=use(8), writable_bytes=3 * GIB), ["thin-pool-full"]),
        (report(audit_failure="full"), ["audit-failed"]),
        (GuardReport(ONE, is_inactive=True), []),
        (report(pool=use(4), stopped_by=OTHER, writable_bytes=0), []),
        (report(pool=use(0.5), versions=(), lost_at=NOW - HOUR), ["thin-pool-full", "versions-lost"]),
        (report(lost_at=NOW - 2 * DAY), []),
        (GuardReport(ONE, take_failure="refused"), ["no-new-versions"]),
        (report(take_failure="refused"), []),
        (report(take_failure="refused", last=RECENT), ["no-new-versions"]),
        (report(last=RECENT), []),
        (report(own_failure="mount: failed"), ["versions-unguarded"]),
    ],
)
def test_problems(found, codes):
    assert [one.code for one in version_problems("r0", [found], NOW, 1)] == codes


@pytest.mark.parametrize(
    ("volume", "mapped", "metadata", "is_in_danger"),
    [
        pytest.param(800, 800, 13, False, id="a conversion was interrupted"),
        pytest.param(900, 800, 13, True, id="the volume is larger than its pool"),
        pytest.param(800, 700, 13, True, id="another volume has a part of the pool"),
        pytest.param(800, 800, 98, True, id="the metadata is full"),
    ],
)
def test_a_full_pool_is_no_danger_if_its_only_volume_fits(volume, mapped, metadata, is_in_danger):
    found = GuardReport(ONE, NamedPool(ONE, "pair/pool", PoolUse(800 * MIB, 0, metadata)), volume * MIB, mapped * MIB)
    codes = [one.code for one in version_problems("r0", [found], NOW, 1)]
    assert codes == ["no-new-versions", *["thin-pool-full"] * is_in_danger]


def test_a_node_without_room_or_guard_is_left_out_and_stopped_writes_refuse():
    def chosen(*reports):
        return nodes_for_version(pair(), WANTED, {one.node: one for one in reports})

    assert chosen(report(), report(OTHER)) == {ONE: "", OTHER: ""}
    assert chosen(report()) == {ONE: "", OTHER: "its pool guard does not run"}
    assert "its pool" in chosen(report(), report(OTHER, use(4)))[OTHER]
    assert "writes are stopped" in chosen(report(), report(OTHER, stopped_by=OTHER)).evidence
    assert "no thin pool" in chosen(report(), GuardReport(OTHER)).evidence
    assert "guard does not run" in chosen().evidence


def test_a_node_that_does_not_answer_is_no_lack_of_room():
    facts = pair().with_node(NodeFacts(OTHER, Node.UNREACHABLE))
    assert nodes_for_version(facts, WANTED, {}).rule == "unknown-is-not-down"


def test_trimming_waits_for_both_nodes_and_something_to_gain():
    both, one = {ONE: "", OTHER: ""}, {ONE: "", OTHER: "it cannot be reached"}
    assert choose_trim([report()], both, 200 * MIB) is True
    assert choose_trim([report()], both, MIB) is False
    assert choose_trim([report()], one, 20 * GIB) is False
    assert "trimmed first" in choose_trim([report(last=None)], one, 20 * GIB).evidence


def test_a_restore_needs_room_in_both_pools_unless_older_versions_can_give_way():
    reports = [report(), report(OTHER, use(7))]
    assert refuse_restore_without_room(reports, GIB, NEWEST, destroys=True) is None
    assert OTHER in refuse_restore_without_room(reports, 3 * GIB, NEWEST, destroys=False).evidence
    assert refuse_restore_without_room([report(pool=use(7), versions=(OLD,))], 3 * GIB, NEWEST, destroys=True) is None
    assert refuse_restore_without_room([report(stopped_by=OTHER)], 1, NEWEST, destroys=True)


FUTURE = NOW + 365 * DAY


@pytest.mark.parametrize(
    ("lasts", "said"),
    [
        ((FUTURE, FUTURE), ["no version can be taken, and the last one is dated 8760 hours ahead"]),
        ((RECENT, FUTURE), ["no version was taken for 48 hours"]),
        ((NEWEST, FUTURE), []),
        ((RECENT, NOW + 600), []),
    ],
)
def test_a_version_of_the_future_hides_no_failure(lasts, said):
    reports = [report(node, last=last, take_failure="refused") for node, last in zip(NAMES, lasts, strict=True)]
    assert [one.what for one in version_problems("r0", reports, NOW, 1)] == said


def test_a_loss_of_the_future_is_no_alarm_for_ever():
    assert not list(version_problems("r0", [report(lost_at=FUTURE)], NOW, 1))


def test_a_version_of_the_future_stays_and_takes_no_place_from_the_others():
    assert chosen_action(PoolLevel.LOW, [OLD, FUTURE], "give-way") == GuardAction()
    assert expired_versions([OLD, RECENT, FUTURE], NOW, 1, 0, 0) == [OLD]
    assert expired_versions([OLD, RECENT, FUTURE], NOW, 1, 2, 0) == []
    assert expired_versions([OLD, RECENT, NEWEST], 0, 1, 0, 0) == []  # a clock that has lost its time
