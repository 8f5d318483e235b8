"""The probe's real scripts on the folders of two servers."""

import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import ServiceStack, service_config
from fixtures.sim.layers.stack import SimStack
from fixtures.sim.layers.stage import play, stack_config
from fixtures.sim.transport import SimTransport
from fixtures.situations import ONE, OTHER
from orchestrator.drbd.forecasts import build_forecaster
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.smart.section import SmartSection
from states.health.problem_kinds import alarm_from_record, alarm_to_record
from states.health.unserved import facts_with_probed_outages
from states.model.facts import NodeFacts
from states.model.state_enums import Node
from tests.server_room.servers_support import Servers, healthy_disk, in_power_mode, recorded

HOUR = 3600


def healthy(config, stack):
    seen = []

    async def live(scene):
        await scene.brought_up()
        world = scene.world
        seen.append(await look_at_all_nodes(NodeScriptRunner(config, SimTransport(world, "admin"), world.now)))

    play(0, live, config, make=stack)
    return seen[0], config


@pytest.fixture(scope="module")
def one_serves():
    return healthy(service_config(), ServiceStack)


@pytest.fixture(scope="module")
def both_serve():
    return healthy(stack_config(), SimStack)


@pytest.fixture
def servers(tmp_path, one_serves):
    return Servers(tmp_path, *one_serves)


def found(answer):
    return [(one.code, one.about, one.severity.value) for one in answer.problems]


def test_at_rest_no_process_is_started_for_an_hour(servers):
    assert not servers.ask().problems
    options = "--json=c --nocheck=standby,3 --device=sat --all --log=devstat"
    assert servers.one.take_calls() == [f"{options} /dev/sdb", f"{options} /dev/sda"]
    servers.programs = 0
    servers.let_pass(HOUR)
    assert (servers.ask(may_repair=True).problems, servers.programs) == ((), 0)
    servers.let_pass(HOUR + 100)
    servers.ask()
    assert len(servers.one.take_calls()) == 2


def test_a_failing_disk_of_the_standby_is_named_until_it_is_replaced(servers):
    servers.other.answers("sdb", "sata-failing", 216)
    (alarm,) = servers.ask().problems
    assert alarm.headline == (
        f"problem: the data disk sdb (Hitachi HDS721050DLE630, serial number REDACTED) of {OTHER} is failing"
    )
    assert alarm.advice.command == ("orchestrate", "explain", "replacing-a-disk")
    assert servers.ask().problems == (alarm,), "from the node's record"
    servers.other.set_serial("sdb", "NEW")
    servers.other.answers("sdb", "sas")
    assert not servers.ask().problems


def test_the_service_is_moved_away_from_a_failing_disk_but_not_to_one(servers):
    servers.one.answers("sdb", "nvme-failing", 8)
    assert servers.ask().problems[0].advice.command == ("orchestrate", "move", "--from", ONE)
    servers.other.answers("sdb", "scsi-failing")
    alarms = servers.ask(thorough=True).problems
    assert [(one.severity.value, one.remedy.startswith("back the files up")) for one in alarms] == [
        ("critical", True)
    ] * 2


def test_the_only_good_copy_is_not_to_be_taken_out(servers):
    servers.one.answers("sdb", "sata-failing")
    servers.facts = servers.facts.with_node(NodeFacts(OTHER, Node.UNREACHABLE))
    servers.facts = servers.facts.with_node(evolve(servers.facts.node(ONE), off=(OTHER,)))
    side = servers.facts.node(ONE).side("r0")
    lost = side.changed(connection=type(side.connection).CONNECTING, peer_disk=type(side.disk).OUTDATED)
    servers.facts = servers.facts.with_node(servers.facts.node(ONE).with_side("r0", lost))
    (alarm,) = servers.ask().problems
    assert (alarm.severity.value, f"keep that disk in {ONE}" in alarm.remedy) == ("critical", True)


@pytest.mark.parametrize("layout", ["one_serves", "both_serve"])
def test_the_forecast_knows_a_failing_data_disk(tmp_path, request, layout):
    servers = Servers(tmp_path, *request.getfixturevalue(layout))

    def forecast(node):
        stored = [alarm_from_record(alarm_to_record(one)) for one in servers.ask(thorough=True).problems]
        forecaster = build_forecaster(servers.config, facts_with_probed_outages(servers.facts, stored))
        return evolve(forecaster, digest=None).node_dies(node)

    servers.other.answers("sda", "sata-failing")
    assert found(servers.ask()) == [("system-disk-failing", f"disk sda on {OTHER}", "warning")]
    assert not forecast(ONE).risk
    servers.other.answers("sdb", "sata-failing")
    assert forecast(ONE).risk == f"the only copy is then on the failing disk of {OTHER}"
    assert not forecast(OTHER).risk


def test_an_alarm_stays_while_its_disk_sleeps_or_its_node_is_silent(servers):
    servers.other.answers("sdb", "sata-failing")
    raised = servers.ask().problems
    servers.other.answers("sdb", in_power_mode("STANDBY"), 3)
    assert servers.ask(thorough=True).problems == raised
    servers.silent = {OTHER}
    answer = servers.ask(raised=raised)
    assert (answer.problems, answer.unheard) == (raised, {OTHER})


@pytest.mark.parametrize("silence", [(in_power_mode("SLEEP"), 3), ({}, 124), ("not-opened", 2)])
def test_a_disk_that_falls_silent_is_not_good_and_soon_an_alarm(servers, silence):
    def after(uptime):
        servers.let_pass(uptime)
        answer = servers.ask()
        (health,) = (one["health"] for one in answer.figures["disks"] if (one["node"], one["disk"]) == (OTHER, "sdb"))
        return health, [one.code for one in answer.problems]

    assert after(100) == ("good", [])
    servers.other.answers("sdb", *silence)
    assert [after(2 * HOUR + more) for more in (0, 600, 1200)] == [("unknown", [])] * 2 + [("unknown", ["disk-silent"])]
    servers.other.answers("sdb", healthy_disk())
    assert after(2 * HOUR + 1800) == ("good", [])


@pytest.mark.parametrize("mode", ["STANDBY", "STANDBY_Y", "STANDBY BY TIMER", "LOW POWER"])
def test_a_disk_may_sleep_for_long(servers, mode):
    servers.ask()
    servers.other.answers("sdb", in_power_mode(mode), 3)
    for hours in (2, 4):
        servers.let_pass(hours * HOUR)
        assert not servers.ask(thorough=True).problems


def test_a_bridge_that_never_tells_the_power_mode_is_only_a_note(servers):
    servers.other.answers("sdb", in_power_mode("SLEEP"), 3)
    for hours in (0, 2):
        servers.let_pass(hours * HOUR)
        assert found(servers.ask(thorough=True)) == [("disk-unknown", OTHER, "notice")]


def test_a_worn_ssd_of_samsung_is_a_note_and_its_errors_are_an_alarm(servers):
    said = recorded("sata-ssd")
    worn = {"id": 177, "name": "Wear_Leveling_Count", "value": 1, "raw": {"string": "2900"}}
    said["ata_smart_attributes"]["table"] = [worn]
    servers.one.answers("sdb", said)
    (note,) = servers.ask(thorough=True).problems
    assert (note.code, note.evidence) == ("disk-worn", "99 % of its rated writes are used")
    said["ata_smart_attributes"]["table"] += [{"id": 187, "name": "Uncorrectable_Error_Cnt", "raw": {"string": "12"}}]
    servers.one.answers("sdb", said)
    (alarm,) = servers.ask(thorough=True).problems
    assert (alarm.code, alarm.evidence) == ("disk-failing", "uncorrected errors: 12")


def test_an_nvme_disk_is_asked_for_all_its_namespaces(servers):
    servers.one.add_disk("nvme0n1")
    (servers.one.root / "sys/block/nvme0n1/device/vendor").unlink()
    servers.one.put_on("dm-0", "nvme0n1")
    servers.ask()
    assert "--device=nvme,0xffffffff" in servers.one.take_calls()[0].split()


def test_a_suspended_disk_is_not_opened(servers):
    servers.one.write("sys/block/sdb/device/power/runtime_status", "suspended\n")
    (note,) = servers.ask(thorough=True).problems
    assert (note.evidence, [call[-3:] for call in servers.one.take_calls()]) == ("sdb: it sleeps", ["sda"])


def test_disks_that_cannot_be_asked_are_a_note_and_cost_nothing(servers):
    (servers.one.root / "bin/smartctl").unlink()
    servers.other.add_disk("vda")
    servers.other.put_on("dm-0", "vda")
    servers.other.answers("sda", "raid-volume", 4)
    assert [(one.code, one.severity.value, one.evidence) for one in servers.ask(thorough=True).problems] == [
        ("disk-unknown", "notice", "sdb, sda: smartctl is not installed"),
        ("disk-unknown", "notice", "vda: such a device has no SMART; sda: it has no SMART"),
    ]
    servers.programs = 0
    servers.let_pass(23 * HOUR)
    assert (servers.ask(may_repair=True).problems, servers.programs) == ((), 0)


def test_an_array_that_has_lost_a_disk_names_it_without_smartctl(servers):
    (servers.other.root / "bin/smartctl").unlink()
    servers.other.make_mirror()
    assert not servers.ask().problems
    servers.other.make_mirror(("in_sync", "faulty,write_error"))
    (alarm,) = servers.ask().problems
    assert alarm.what == f"the data array md0 of {OTHER} has lost sdc (Some Disk, serial number OF-SDC)"
    assert alarm.evidence == "raid1 with 1 of 2 disks in sync; still in it: sdb (Some Disk, serial number OF-SDB)"
    servers.other.make_mirror(("in_sync", "spare"), "recover")
    assert servers.ask().problems[0].remedy == "wait until md has rebuilt the array"


def test_a_failing_disk_in_a_whole_mirror_endangers_no_copy(servers):
    for server in servers.each.values():
        server.make_mirror()
        server.answers("sdb", "sata-failing")
    assert {(one.severity.value, "mdadm" in one.remedy) for one in servers.ask().problems} == {("warning", True)}


# -- self-tests --------------------------------------------------------------------------------------------------------


def last_tested(hours_ago, *, running=False):
    said = recorded("sata-testing")
    said["power_on_time"]["hours"] = 1708 + hours_ago
    said["ata_smart_data"]["self_test"]["status"]["value"] = 241 if running else 0
    return said


def start_tests(servers, **options):
    servers.ask(**{"may_repair": True} | options)
    calls = {name: server.take_calls() for name, server in servers.each.items()}
    return [(name, *call.split()[-2:]) for name in calls for call in calls[name] if "--test" in call]


@pytest.fixture
def due(servers):
    for server in servers.each.values():
        server.answers("sdb", last_tested(7 * 24))
    return servers


def test_one_node_tests_its_disks_after_the_other(due):
    assert start_tests(due) == [(ONE, "--test=short", "/dev/sdb")]
    due.one.answers("sdb", last_tested(7 * 24, running=True))
    for uptime in (160, 800, 1500):
        due.let_pass(uptime)
        assert not start_tests(due)
    due.one.answers("sdb", last_tested(7 * 24))  # it has not logged the test
    due.let_pass(2200)
    assert start_tests(due) == [(OTHER, "--test=short", "/dev/sdb")]
    due.let_pass(3000)
    assert not start_tests(due)


def test_a_new_sas_disk_gets_its_first_test(servers):
    servers.one.answers("sdb", "sas")
    assert start_tests(servers) == [(ONE, "--test=short", "/dev/sdb")]


def test_a_test_that_somebody_has_just_started_is_waited_for(due):
    due.ask()
    due.other.answers("sdb", last_tested(7 * 24, running=True))
    assert not start_tests(due)


OBSTACLES = {
    "off": lambda due: setattr(due, "config", evolve(due.config, smart=SmartSection("off"))),
    "observe": lambda due: setattr(
        due, "config", evolve(due.config, supervise=evolve(due.config.supervise, policy="observe"))
    ),
    "silent": lambda due: due.silent.add(OTHER),
    "failing": lambda due: due.other.answers("sda", "sata-failing"),
    "silent disk": lambda due: due.other.answers("sda", {}, 124),
    "scrub": lambda due: due.other.make_mirror(action="check"),
    "recent": lambda due: [one.answers("sdb", last_tested(7 * 24 - 1)) for one in due.each.values()],
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_no_test_begins(due, obstacle):
    OBSTACLES[obstacle](due)
    assert not start_tests(due)


def test_a_command_starts_no_test(due):
    assert not start_tests(due, may_repair=False, thorough=True)
