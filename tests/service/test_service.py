"""A [service.NAME]: every mistake is named, and each layer is read from what a node prints."""

from __future__ import annotations

import json
import subprocess

import anyio
import pytest
from attrs import evolve

from fixtures.situations import NAMES
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.layers.layer_driver_types import ExpectedService, StepContext
from orchestrator.layers.profiles import expected_stack, stack_probe_shell_text
from orchestrator.node.steps import step_shell_command
from orchestrator.run.progress_listener import RunOutcome, SilentProgressListener
from orchestrator.run.stop_node import NodeStopper
from orchestrator.subjects.service.parse import service_layer_state
from orchestrator.text.output_sections import OutputSections
from states.health.serving_summary import ServingState, summarize_serving
from states.model.facts import LayerFact, NodeFacts
from states.model.goal import GoalReached, ReadySteps, RefusalKind, Refused, RunLedger, RunState, Step
from states.model.state_enums import ConnectionState, Direction, Layer, Node, Role
from states.model.step_kinds import Action
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.planning.stack_layers import decide_stack
from states.subjects.fencing.steps import FENCE_PEER
from states.watch.supervisor_decision import decide_alarms_and_repair
from tests.service.service_support import ONE, OTHER
from tests.support.stack_cluster import SERVICE, facts_of, loaded, with_side

PAIR = SERVICE[: SERVICE.index("[service.files]")]
FILES = ExpectedService("files", 1, "/dev/vdb", "/srv/files", "192.0.2.50", "", ("smbd.service", "nfs-server.service"))
UP, DOWN, FAILED, STARTING, UNKNOWN = Layer.UP, Layer.DOWN, Layer.FAILED, Layer.STARTING, Layer.UNKNOWN


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('resource = "r0"\nmount', 'resource = "r9"\nmount', "there is no resource 'r9'"),
        ('"/srv/files"', '"srv/files"', "an absolute path was expected"),
        ("192.0.2.50/24", "192.0.2.50", "an address with its prefix"),
        ("192.0.2.50/24", "127.0.0.1/8", "an address that clients can reach"),
        ("192.0.2.50/24", "10.99.0.11/24", f"node {ONE} has 10.99.0.11 for itself"),
        ('"smbd"', '"smbd; reboot"', "the name of a systemd unit"),
        ('"smbd"', '"nfs-server.service"', "each unit once"),
        ("[service.files]", '[service.files]\nvg = "data"', "`lv` was expected, too"),
        ("[service.files]", '[service.files]\nlv = "files"', "these two keys were expected"),
        ("[service.files]", '[service.files]\nvg = "-a"\nlv = "files"', "a name as `vgs` prints it"),
        ("minor = 1", "minor = 1\nprimaries = 2", "primaries = 1 was expected"),
        ("[service.files]", '[service.files]\nprefer = "fs9"', "no node 'fs9'"),
        ("[service.files]", '[service.files]\ntype = "gfs2"', "ext4, xfs, btrfs was expected"),
        ("[service.files]", '[service.files]\noptions = "ro; reboot"', "mount options"),
        ("[service.files]", '[service.files]\ninterface = "a b"', "the name of a network interface"),
        (
            "[service.files]",
            '[filesystem.x]\nresource = "r0"\nmount = "/x"\n[service.files]',
            "serves from both nodes at once",
        ),
        (
            "[service.files]",
            '[service.other]\nresource = "r0"\nunits = ["web"]\n[service.files]',
            "service other has r0 already",
        ),
    ],
)
def test_each_mistake_is_named(tmp_path, old, new, said):
    with pytest.raises(ConfigError, match=said):
        loaded(tmp_path, SERVICE.replace(old, new))


def test_a_service_settles_the_rest_of_the_file(tmp_path):
    config = loaded(tmp_path, SERVICE)
    wanted = config.wanted_resource_state("r0")
    assert (wanted.primaries, wanted.net_setting("allow-two-primaries"), "boot" in wanted.layers) == (1, "no", True)
    assert config.arbiter.name == "manual"
    assert loaded(tmp_path, SERVICE + f'prefer = "{OTHER}"\n').wanted_resource_state("r0").nodes == (OTHER, ONE)


def test_what_a_service_lacks_is_no_layer(tmp_path):
    config = loaded(tmp_path, PAIR + '[service.vm]\nresource = "r0"\nunits = ["vm@web"]\n')
    assert [placed.name for placed in config.build_layer_stack().layers] == ["files", "packages vm", "units vm"]
    assert config.build_layer_stack().layer_by_name("units vm").needs == ("packages vm",)


def test_a_move_is_about_one_service_only(tmp_path):
    text = (
        SERVICE
        + '\n[resource.r1]\ndisk = "/dev/vdc"\nminor = 2\nport = 7790\n[service.db]\nresource = "r1"\nunits = ["db"]\n'
    )
    goal = goal_for_service_move(loaded(tmp_path, text), "db", OTHER)
    assert [(one.name, one.nodes, one.to) for one in goal.resources] == [("r1", (OTHER, ONE), OTHER)]
    assert {placed.name for placed in goal.stack.layers} == {"files", "packages db", "units db"}
    there = goal_for_service_move(loaded(tmp_path, text), "files", OTHER).stack
    assert there.layer_by_name("mount files").needs == ("packages files",), "nobody is asked whether the disk is blank"


def served_by(tmp_path, node):
    """The facts of a pair of which one node serves."""
    config = loaded(tmp_path, SERVICE)
    other = next(name for name in NAMES if name != node)
    seen = with_side(with_side(facts_of(config), other, role=Role.SECONDARY), node, peer_role=Role.SECONDARY)
    for placed in config.build_layer_stack().layers:
        if placed.spec.single and placed.spec.stop:
            seen = seen.with_node(seen.node(other).with_layer(LayerFact(placed.name, DOWN, "as an example")))
    return config.build_goal(Direction.UP), seen


def test_status_says_where_it_runs_and_why_it_does_not(tmp_path):
    goal, seen = served_by(tmp_path, OTHER)
    assert summarize_serving(goal, seen).summary == f"files runs on {OTHER}."
    stopped = seen.with_node(seen.node(OTHER).with_layer(LayerFact("units files", FAILED, "smbd.service is failed")))
    answer = summarize_serving(goal, stopped)
    assert (answer.answer, answer.nodes) == (ServingState.NO, ())
    assert answer.summary == f"files does not run: the server program of files on {OTHER} has a fault."


def layer(kind, text, one=FILES):
    return service_layer_state(kind, OutputSections.parse(f"\n==service files\n{text}\n==end 1.00\n"), one)


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("", DOWN),
        ("volume our--data-files", UP),
        ("volume our--data-mail", FAILED),
        ("volume our--data--old-files", DOWN),
    ],
)
def test_a_volume_group_is_up_with_the_volume_that_is_mounted(text, state):
    assert layer("group", text, evolve(FILES, group="our-data", volume="/dev/mapper/our--data-files"))[0] is state


@pytest.mark.parametrize(
    ("options", "writes", "state"),
    [
        ("rw,errors=remount-ro", True, UP),
        ("ro,relatime", True, FAILED),
        ("rw,emergency_ro", True, FAILED),
        ("ro", False, UP),
    ],
)
def test_a_file_system_that_has_become_read_only_does_not_serve(options, writes, state):
    assert layer("mount", f"mounted ext4 /dev/drbd1 {options}", evolve(FILES, writes=writes))[0] is state


def test_a_volume_group_lies_between_drbd_and_the_mount_and_nothing_is_formatted(tmp_path):
    config = loaded(tmp_path, SERVICE.replace("[service.files]", '[service.files]\nvg = "our-data"\nlv = "files"'))
    assert [one.name for one in config.build_layer_stack().layers_below("mount files")] == [
        "packages files",
        "group files",
    ]
    assert config.service["files"].device_to_mount(1) == "/dev/mapper/our--data-files"


def units(*states):
    return "\n\n".join(f"LoadState={loaded}\nActiveState={active}" for loaded, active in states)


@pytest.mark.parametrize(
    ("states", "state"),
    [
        ((("loaded", "active"), ("loaded", "active")), UP),
        ((("loaded", "inactive"), ("loaded", "failed")), DOWN),
        ((("loaded", "active"), ("loaded", "failed")), FAILED),
        ((("loaded", "active"), ("loaded", "activating")), STARTING),
        ((("loaded", "deactivating"), ("loaded", "inactive")), Layer.STOPPING),
        ((("loaded", "active"),), UNKNOWN),
    ],
)
def test_units_are_up_when_all_are(states, state):
    assert layer("units", units(*states))[0] is state


def test_what_is_missing_on_a_node_is_named():
    both = (("loaded", "inactive"), ("not-found", "inactive"))
    state, words = layer("packages", units(*both))
    assert state is FAILED
    assert "there is no unit nfs-server.service" in words
    assert "no interface is in its network" in words
    assert layer("packages", "interface eth0\n" + units(both[0], both[0]))[0] is UP
    assert "/dev/sdc1 is mounted on /srv/files" in layer("packages", "mounted ext4 /dev/sdc1\ninterface eth0")[1]


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("mounted ext4 /dev/drbd1", UP),
        ("primary yes\nUUID=1\nTYPE=xfs\nUSAGE=filesystem", UP),
        ("primary yes\nblank", DOWN),
        ("blank", DOWN),
        ("primary yes", FAILED),
        ("primary yes\nTYPE=LVM2_member\nUSAGE=raid", FAILED),
        ("primary yes\nunread", UNKNOWN),
        ("suspended", Layer.HUNG),
        ("unread", UNKNOWN),
        ("secondary", UNKNOWN),
        ("", UP),  # DRBD is down, and there is something on its disk
    ],
)
def test_a_file_system_is_made_only_where_nothing_is(text, state):
    assert layer("formatted", text)[0] is state


@pytest.mark.parametrize(
    ("text", "state"),
    [
        ("address 192.0.2.50/24 eth0 brd 192.0.2.255 scope global secondary eth0", UP),
        ("interface eth0", DOWN),
        ("address 2001:db8::5/64 eth0 scope global tentative", STARTING),
        ("address 2001:db8::5/64 eth0 scope global dadfailed tentative", FAILED),
    ],
)
def test_an_address_is_there_once_it_can_be_used(text, state):
    assert layer("address", text)[0] is state


def test_the_document_of_status_has_the_services(tmp_path):
    from orchestrator.cli.status_report import status_to_json

    _, seen = served_by(tmp_path, ONE)
    document = json.loads(json.dumps(status_to_json(loaded(tmp_path, SERVICE), seen, {})))
    assert document["services"] == {"files": {"node": ONE, "runs": True, "why": None}}


@pytest.mark.parametrize("unit", [r"vm@web\x2d1", "vm@web-1"])
def test_a_unit_that_starts_at_boot_is_found_under_its_escaped_name(tmp_path, unit):
    config = loaded(tmp_path, SERVICE.replace('"smbd"', f"'{unit}'"))
    link = tmp_path / "multi-user.target.wants" / f"{unit}.service"
    link.parent.mkdir()
    link.touch()
    calls = stack_probe_shell_text(expected_stack(config, ONE)).replace("/etc/systemd/system", str(tmp_path))
    script = f'{calls}\nfor unit in $more_units; do [ ! -e "$unit" ] || printf "%s\\n" "$unit"; done'
    assert subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout == f"{link}\n"


def test_whoever_is_to_be_switched_off_is_asked_for_all_that_it_serves(tmp_path):
    text = (
        SERVICE + '\n[resource.r1]\ndisk = "/dev/vdc"\nminor = 2\nport = 7790\n[service.vm]\nresource = "r1"\nunits = '
        '["vm@web"]\n'
    )
    config = loaded(tmp_path, text)
    seen = with_side(facts_of(config), OTHER, role=Role.SECONDARY)
    said = step_shell_command(Step(FENCE_PEER, OTHER, "r1", victim=ONE), StepContext(config, seen, ""), "op")
    assert said == f"fence_lost {ONE} r1 192.0.2.50", "clients of the other service may still reach it"


def test_a_node_that_cannot_hand_its_service_over_goes_on_serving(tmp_path):
    """`down --node` and `restart --rolling` have it moved first."""
    asked = []

    async def go(goal):
        asked.append(goal.resources[0].to)
        if asked == [OTHER]:
            raise RefusedError(
                Refused("step-failed", "start the service's units", "exit 1", "read its log", RefusalKind.FAILED)
            )
        return RunOutcome(GoalReached(), seen, 0)

    _, seen = served_by(tmp_path, ONE)
    stopper = NodeStopper(loaded(tmp_path, SERVICE), SilentProgressListener(), go, None)
    with pytest.raises(RefusedError):
        anyio.run(stopper.move_clients_off, ONE, seen)
    assert asked == [OTHER, ONE]


def test_a_unit_without_a_file_system_is_started_again_while_the_other_node_is_away(tmp_path):
    config = loaded(tmp_path, PAIR + '[service.vm]\nresource = "r0"\nunits = ["vm@web"]\n')
    seen = with_side(facts_of(config), ONE, connection=ConnectionState.CONNECTING, peer_role=Role.UNKNOWN)
    seen = seen.with_node(seen.node(ONE).with_layer(LayerFact("units vm", DOWN, "vm@web has ended")))
    seen = seen.with_node(NodeFacts(OTHER, Node.UNREACHABLE, why="timed out"))
    found = decide_alarms_and_repair(
        RepairPolicies(), config.build_goal(Direction.UP), seen, RunLedger(), RepairHistory(), 1000.0
    )
    assert found.repair is not None
    assert found.repair.machines == (f"units vm on {ONE}",)


@pytest.mark.parametrize("mount", ["", 'mount = "/srv/files"\n'])
def test_the_address_stays_while_one_of_several_units_is_started_again(tmp_path, mount):
    """Clients of the other units go on."""
    text = f'[service.files]\nresource = "r0"\n{mount}address = "192.0.2.50/24"\nunits = ["smbd", "nfs-server"]\n'
    config = loaded(tmp_path, PAIR + text)
    seen = with_side(with_side(facts_of(config), OTHER, role=Role.SECONDARY), ONE, peer_role=Role.SECONDARY)
    for placed in config.build_layer_stack().layers:
        if placed.spec.single:
            seen = seen.with_node(seen.node(OTHER).with_layer(LayerFact(placed.name, DOWN, "nothing")))
    seen = seen.with_node(seen.node(ONE).with_layer(LayerFact("units files", Layer.FAILED, "nfs-server does not run")))
    found = decide_stack(RunState(config.build_goal(Direction.UP), seen, RunLedger()))
    assert isinstance(found, ReadySteps)
    assert [(step.kind, step.layer, step.node) for step in found.steps] == [(Action.START_LAYER, "units files", ONE)]
