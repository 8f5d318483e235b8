"""When a supervisor asks a probe, and when its problem becomes an alarm. The clock is virtual."""

from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from fixtures.sim.clock import on_virtual_clock, sleep
from fixtures.sim.layers.service.serving import service_config
from fixtures.situations import HERE, ONE, OTHER, load
from orchestrator.probes import all_probes, viewer
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import Answer, Question
from orchestrator.probes.probe_alarms import ProbeAlarms
from states.health.next_kernel import NEXT_KERNEL
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.model.facts import NodeFacts
from states.model.problem import Problem, Severity
from states.model.remedy import Advice
from states.model.state_enums import Node
from states.subjects.symptoms.problems import DIGEST_FAILED, STEP_FAILED
from states.watch.alarm_timing import LastingProblems
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.resync_limit import LimitKind, ResyncLimit
from tests.supervisor.monitoring_docs_support import ROOT

DAMAGED, FAILED = Problem(DIGEST_FAILED, "r0", "damaged"), Problem(STEP_FAILED, ONE, "failed")
KERNEL = Problem(NEXT_KERNEL, OTHER, "no DRBD")
SETTING, NETWORK, HUNG = LimitKind.SETTING, LimitKind.NETWORK, LimitKind.HUNG_DISK
BY_NAME = {one.name: one for one in PROBES}
REMOTE = SimpleNamespace(config=service_config())


def snapshot_of(situation, **changes):
    case = load(HERE / situation)
    return ClusterSnapshot("nas", 0.0, case.goal, case.facts, **changes)


def listener_of(name, ask, standing=()):
    rule = BY_NAME[name].alarm
    lasting = LastingProblems(rule.must_last_seconds, rule.select(standing))
    return ProbeAlarms(name, REMOTE.config, ask, rule, lambda facts: Question(REMOTE, facts, 0.0), lasting)


def questions(name, answers, snapshot=None, standing=()):
    """For the first 1000 s: when the probe was asked, and the alarms that stood then."""
    asked, given = [], iter(answers)

    async def live():
        async def ask(question):
            asked.append((round(anyio.current_time() - began), list(question.raised)))
            return next(given, Answer())

        began, listener = anyio.current_time(), listener_of(name, ask, standing)
        listener.on_snapshot(snapshot or snapshot_of("there"))
        with anyio.move_on_after(1000):
            await listener.run()

    on_virtual_clock(0, live)
    return asked


def test_a_problem_is_an_alarm_when_it_has_lasted_and_until_it_is_gone():
    answers = map(Answer, ([DAMAGED], [], [DAMAGED, FAILED], [DAMAGED, FAILED], []))
    assert questions("symptoms", answers)[:6] == [
        (120, []),
        (140, []),
        (260, []),
        (280, []),
        (300, [DAMAGED]),
        (420, []),
    ]


@pytest.mark.parametrize(
    ("name", "seconds"),
    [("symptoms", list(range(120, 1000, 120))), ("next kernel", [0, 300, 600, 900]), ("resync limit", [])],
)
def test_how_often_a_healthy_pair_is_asked(name, seconds):
    assert [at for at, _ in questions(name, ())] == seconds


@pytest.mark.parametrize("probe", [one for one in PROBES if one.alarm], ids=lambda one: one.name)
def test_the_manual_has_the_times_of_each_probe(probe):
    every = f"{probe.alarm.every_seconds:g} s" if probe.alarm.every_seconds else "`look_every`"
    (row,) = (
        one
        for one in (ROOT / "docs/reference/alarms.md").read_text().splitlines()
        if one.startswith(f"| {probe.name} |")
    )
    assert row.endswith(f"| {every} | {probe.alarm.must_last_seconds:g} s |")


def test_symptoms_are_not_asked_for_while_a_command_is_at_work():
    assert not questions("symptoms", (), snapshot_of("there", leases=((ONE, "admin:1:0"),)))


def test_the_alarm_of_an_earlier_supervisor_stays_until_its_node_answers_without_it():
    stored = alarm_from_record(alarm_to_record(KERNEL))
    answers = (Answer(silent=frozenset({OTHER})), Answer([KERNEL]), Answer())
    asked = questions("next kernel", answers, standing=(stored, DAMAGED))
    assert [raised for _, raised in asked[:4]] == [[stored], [stored], [KERNEL], []]


def test_a_probe_that_may_hold_the_lease_is_cancelled_when_a_node_is_lost():
    ended = []

    async def ask(_):
        try:
            await anyio.sleep_forever()
        finally:
            ended.append(anyio.current_time())

    async def live():
        listener, whole = listener_of("next kernel", ask), snapshot_of("there")
        listener.rule = evolve(listener.rule, gives_way=True)
        async with anyio.create_task_group() as group:
            group.start_soon(listener.run)
            for facts in (whole.facts, whole.facts, whole.facts.with_node(NodeFacts(OTHER, Node.UNREACHABLE))):
                assert not ended
                listener.on_snapshot(evolve(whole, facts=facts))
                await anyio.sleep(1)
            assert ended
            group.cancel_scope.cancel()

    on_virtual_clock(0, live)


def test_a_probe_that_has_failed_is_asked_again():
    async def ask(_):
        raise OSError

    async def live():
        listener = listener_of("next kernel", ask)
        listener.on_snapshot(snapshot_of("there"))
        for _ in range(2):
            with anyio.fail_after(301), pytest.raises(OSError):  # noqa: PT011
                await listener.run()

    on_virtual_clock(0, live)


@pytest.mark.parametrize(
    ("measured", "told"),
    [
        ([(SETTING, 5000), (SETTING, 5000), (SETTING, 30)], [[], [Severity.NOTICE], [Severity.NOTICE]]),
        ([(SETTING, 5000), (NETWORK, 5000), (SETTING, 5000)], [[], [], []]),
        ([(SETTING, 500), (SETTING, 470)], [[], []]),
        ([(HUNG, None), (HUNG, None)], [[], [Severity.WARNING]]),
        ([(SETTING, 5000), (SETTING, 5000), (HUNG, None)], [[], [Severity.NOTICE], [Severity.NOTICE]]),
    ],
    ids=["twice the same, until it ends", "another one each time", "soon over", "a disk hangs", "a disk hangs once"],
)
def test_only_a_lasting_limit_of_a_long_resync_is_told(monkeypatch, measured, told):
    limits, seen = iter(measured), []

    async def measure(_remote, _facts):
        kind, seconds_left = next(limits)
        return [ResyncLimit("r0", kind, "it is limited", "1 MiB/s", Advice(), seconds_left)]

    async def live():
        listener = listener_of("resync limit", BY_NAME["resync limit"].ask)
        listener.on_snapshot(snapshot_of("syncing"))
        async with anyio.create_task_group() as group:
            group.start_soon(listener.run)
            await sleep(1)
            for _ in measured:
                await sleep(listener.rule.every_seconds)
                seen.append([one.severity for one in listener.alarms])
            group.cancel_scope.cancel()
        listener.on_snapshot(snapshot_of("there"))
        seen.append(list(listener.alarms))

    monkeypatch.setattr(all_probes, "measure_resync_limits", measure)
    on_virtual_clock(0, live)
    assert seen == [*told, []]


@pytest.mark.parametrize(("severity", "asked_again"), [(Severity.CRITICAL, True), (Severity.WARNING, False)])
def test_a_page_soon_drops_a_critical_alarm_that_has_ended(monkeypatch, severity, asked_again):
    answers, shown = [(), (evolve(KERNEL, severity=severity),)], []

    async def ask_probes(_question, _limit):
        return answers.pop() if answers else ()

    async def live():
        probes = viewer.ViewerProbes(REMOTE, lambda: 0.0, shown.append)
        async with anyio.create_task_group() as group:
            group.start_soon(probes.run)
            probes.on_snapshot(snapshot_of("there"))
            await sleep(5)
            assert shown[-1].alarms
            await sleep(25)
            assert (not shown[-1].alarms) is asked_again
            group.cancel_scope.cancel()

    monkeypatch.setattr(viewer, "ask_probes", ask_probes)
    on_virtual_clock(0, live)


def test_a_supervisor_that_stands_by_asks_only_while_its_page_is_open(monkeypatch):
    asked, shown, pages = [], [], []

    async def ask_probes(question, _limit):
        asked.append(question)
        return KERNEL, FAILED

    async def live():
        probes = viewer.ViewerProbes(REMOTE, lambda: 0.0, shown.append, lambda: bool(pages))
        async with anyio.create_task_group() as group:
            group.start_soon(probes.run)
            probes.on_snapshot(evolve(snapshot_of("there"), alarms=(DAMAGED,)))
            await sleep(600)
            assert not asked
            pages.append("open")
            await sleep(5)
            assert shown[-1].alarms == (DAMAGED, KERNEL)
            pages.clear()
            await sleep(600)
            assert (len(asked), shown[-1].alarms) == (1, (DAMAGED,))
            group.cancel_scope.cancel()

    monkeypatch.setattr(viewer, "ask_probes", ask_probes)
    on_virtual_clock(0, live)
