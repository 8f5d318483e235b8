"""Which clock is wrong, and what a supervisor does meanwhile."""

import time
from types import SimpleNamespace
from unittest.mock import Mock

import anyio
import pytest
from attrs import evolve

from fixtures.local_transport import LocalTransport
from fixtures.obedient.terminal import EPOCH
from fixtures.sim.clock import sleep
from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.supervising import NAME, Watchman
from fixtures.sim.transport import SimTransport
from fixtures.situations import ONE, OTHER
from orchestrator.config.supervise import SuperviseSection
from orchestrator.node.clocks import ClockReader
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.clocks import CLOCKS, wary_of_clocks
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.run.journal import Journal
from orchestrator.supervisor.daemon import create_routine_listeners
from orchestrator.text.node_records import RECORD_PATHS
from states.health.clocks import DOUBT_SECONDS, ClockRecord, NodeClock, find_clock_fault, next_clock_record
from states.model.facts import ClusterFacts, NodeFacts
from states.model.problem import Problem
from states.model.state_enums import Node
from states.subjects.backup.problems import BACKUP_FAILED, BACKUP_OLD

LAYOUTS = {"one node serves": (service_config, ServiceStack), "both serve": (stack_config, SimStack)}
YEAR, BOOTED = 365 * 86400, 1_700_000_000


def clock(node, ahead=0, *, jumped=0, **more):
    return NodeClock(node, BOOTED + jumped, 100.0, ahead, ClockRecord(BOOTED), **more)


@pytest.mark.parametrize(
    ("clocks", "outsider", "wrong"),
    [
        ((clock("a"), clock("b", 60)), "", None),
        ((clock("a"), clock("b", 61)), "", ()),
        ((clock("a"), clock("b", YEAR, jumped=YEAR)), "", ("b",)),
        ((clock("a", -YEAR), clock("b", jumped=YEAR)), "", ("b",)),  # b asks
        ((clock("a"), clock("b", YEAR, jumped=YEAR, is_synchronised=True)), "", ("a",)),  # both were wrong
        ((clock("a", is_synchronised=True), clock("b", YEAR, is_synchronised=True)), "", ()),
        ((clock("a"), clock("b", -YEAR)), "admin", ("b",)),
        ((clock("a", YEAR), clock("b", YEAR)), "admin", ()),
        ((clock("a", YEAR, is_synchronised=True), clock("b", YEAR)), "admin", ("admin",)),
        ((clock("a", YEAR, jumped=YEAR), clock("b", YEAR, jumped=YEAR)), "admin", ("a", "b")),
        ((clock("a", YEAR),), "admin", ()),
        ((clock("a"), clock("b", jumped=YEAR)), "", None),  # b was corrected
        ((clock("a", jumped=YEAR), clock("b", jumped=YEAR)), "", ()),
        ((clock("a", jumped=YEAR), clock("b", jumped=YEAR)), "admin", None),
        ((clock("a", jumped=YEAR, is_synchronised=True), clock("b", jumped=YEAR)), "", None),
    ],
)
def test_a_clock_is_named_only_if_the_facts_show_it(clocks, outsider, wrong):
    """None: no fault. (): a fault, but no clock is named."""
    fault = find_clock_fault(clocks, outsider, are_all=len(clocks) == 2)
    assert (fault and (fault.suspects if fault.is_shown else ())) == wrong


def noted(clocks, **options):
    fault = find_clock_fault(clocks, "", **options)
    return [evolve(one, record=next_clock_record(one, fault)) for one in clocks]


def test_a_node_that_is_left_alone_is_doubted_for_a_day_unless_it_was_right():
    right, wrong = noted([clock("a", is_synchronised=True), clock("b", YEAR)], are_all=True)
    assert find_clock_fault([evolve(right, is_synchronised=None)], "", are_all=False) is None
    (wrong,) = noted([evolve(wrong, uptime=DOUBT_SECONDS)], are_all=False)
    assert find_clock_fault([wrong], "", are_all=False).spoils_dates
    (wrong,) = noted([evolve(wrong, uptime=DOUBT_SECONDS + 101)], are_all=False)
    assert (find_clock_fault([wrong], "", are_all=False), wrong.record.error) == (None, 0)


@pytest.mark.parametrize(("error", "is_paused"), [(0, False), (600, False), (YEAR, True), (-YEAR, True)])
def test_with_the_clock_of_this_kernel_a_probe_starts_no_job_and_keeps_its_alarms(error, is_paused):
    old, new, failed = (
        Problem(BACKUP_OLD, "b", "3 days"),
        Problem(BACKUP_OLD, "b", "a year"),
        Problem(BACKUP_FAILED, "b", ""),
    )
    journals = []

    async def ask(question):
        journals.append(question.journal)
        return Answer([failed, new])

    probe = wary_of_clocks(Probe("backups", ask, AlarmRule((BACKUP_OLD,), lambda *_: True, 30, gives_way=True)))
    facts = ClusterFacts((NodeFacts(ONE, Node.REACHABLE),))

    async def run(command):  # this machine's time service is none of the test's business
        return await LocalTransport().run(command if command.only_builtins else evolve(command, argv=("true",)))

    remote = SimpleNamespace(transport=SimpleNamespace(run=run))
    answer = anyio.run(probe.ask, Question(remote, facts, time.time() + error, raised=(old,), journal="journal"))
    assert (answer.problems, journals) == (((failed, old), [None]) if is_paused else ((failed, new), ["journal"]))


def give_clocks(world, synchronised="no"):
    for machine in world.machines:
        machine.epoch = EPOCH
        machine.files.live["/proc/stat"] = lambda one=machine: (
            f"cpu 1 2\nbtime {int(one.epoch + one.clock() - float(one.files.read('/proc/uptime').split()[0]))}\n"
        )
        machine.tools["timedatectl"] = lambda call: call.out(f"{synchronised}\n") or 0


def marked(world):
    return [machine.files.exists(RECORD_PATHS["CLOCK_DOUBTED_FILE"]) for machine in world.machines]


@pytest.mark.long
@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_jump_is_named_and_told_to_both_guards_until_it_is_corrected(tmp_path, layout):
    async def act(world, remote, told):
        await sleep(40)
        checked = await CLOCKS.ask(Question(remote, told.snapshots[-1].facts, EPOCH + world.now(), thorough=True))
        assert [(one.code, one.severity.weight) for one in checked.problems] == [("no-time-sync", "note")] * 2
        assert (told.snapshots[-1].alarms, marked(world)) == ((), [False, False])
        world.machines[1].epoch += YEAR
        await sleep(60)
        (alarm,) = told.snapshots[-1].alarms
        assert alarm.what == f"the time on {OTHER} is wrong. Backups and verifies are paused"
        assert f"the clock of {OTHER} was set forward by 365 d" in alarm.evidence
        assert marked(world) == [True, True]
        world.machines[1].epoch -= YEAR
        await sleep(60)
        assert (told.snapshots[-1].alarms, marked(world)) == ((), [False, False])

    async def live(scene):
        await scene.brought_up()
        world = scene.world
        give_clocks(world)
        remote = NodeScriptRunner(world.config, SimTransport(world, NAME), world.now)
        with Journal(tmp_path / "verify.jsonl", world.now) as journal:
            more = create_routine_listeners(remote, journal, NAME, lambda: EPOCH + world.now(), Mock())
            watchman = Watchman(scene, tmp_path, more=more)
            async with anyio.create_task_group() as group:
                group.start_soon(watchman.run)
                await act(world, remote, watchman.told)
                watchman.kill()

    make_config, stack = LAYOUTS[layout]
    config = evolve(make_config(), supervise=SuperviseSection(policy="observe", sweep=10, look_every=60))
    assert not play(0, live, config, make=stack).unknown()


def test_a_jump_of_the_supervisors_clock_starts_no_verify_and_makes_none_overdue(tmp_path):
    config = service_config()
    config = evolve(
        config,
        resource={"r0": evolve(config.resource["r0"], verify_alg="crc32c")},
        given={"r0": frozenset({"verify_alg"})},
        supervise=SuperviseSection(policy="observe", sweep=10, look_every=60, verify_days=7),
    )

    async def live(scene):
        await scene.brought_up()
        world, log, ahead = scene.world, Mock(), [0]
        give_clocks(world, synchronised="yes")
        remote = NodeScriptRunner(world.config, SimTransport(world, NAME), world.now)

        def verifies():
            return [call.args for call in log.bind().info.mock_calls].count(("verify_started",))

        with Journal(tmp_path / "verify.jsonl", world.now) as journal:
            more = create_routine_listeners(remote, journal, NAME, lambda: EPOCH + ahead[0] + world.now(), log)
            watchman = Watchman(scene, tmp_path, more=more)
            async with anyio.create_task_group() as group:
                group.start_soon(watchman.run)
                await sleep(100)
                before, ahead[0] = verifies(), YEAR
                await sleep(100)
                assert {one.code for seen in watchman.told.snapshots for one in seen.alarms} == {"clock-wrong"}
                assert (verifies(), marked(world)) == (before, [False, False])
                for machine in world.machines:  # that year has really passed
                    machine.epoch += YEAR
                await sleep(40)
                assert verifies() == before + 1
                watchman.kill()

    assert not play(0, live, config, make=ServiceStack).unknown()


@pytest.mark.parametrize("layout", LAYOUTS)
def test_if_both_nodes_are_ahead_the_advice_is_about_their_clocks(layout):
    async def live(scene):
        await scene.brought_up()
        world = scene.world
        give_clocks(world)
        remote = NodeScriptRunner(world.config, SimTransport(world, NAME), world.now)
        facts = await look_at_all_nodes(remote)

        async def problems_after_jump(seconds):
            for machine in world.machines:
                machine.epoch += seconds
            return (await CLOCKS.ask(Question(remote, facts, EPOCH + world.now()))).problems

        (unwatched,) = await problems_after_jump(YEAR)
        assert "nothing shows which is right" in unwatched.what
        assert unwatched.remedy.startswith(f"on {ONE} and {OTHER} and ")
        assert not await problems_after_jump(-YEAR)
        reader = ClockReader.at(EPOCH + world.now(), remote, facts)
        await reader.note_verdict(await reader.read())
        (watched,) = await problems_after_jump(YEAR)
        assert watched.what.startswith(f"the time on {ONE} and {OTHER} is wrong")
        assert watched.remedy.startswith(f"on {ONE} and {OTHER}, read")
        await reader.note_verdict(await reader.read())
        assert marked(world) == [True, True], "else a year of versions would expire"

    make_config, stack = LAYOUTS[layout]
    assert not play(0, live, make_config(), make=stack).unknown()
