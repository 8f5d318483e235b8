"""What only looks as if it served is Failed, and `address_first` turns the order of a service's layers."""

from __future__ import annotations

import pytest

from orchestrator.layers.layer_driver_types import ExpectedService, StepContext
from orchestrator.layers.profiles import layer_step_argv
from orchestrator.subjects.service.parse import service_layer_fact
from orchestrator.text.output_sections import OutputSections
from states.health.layer_findings import working_layer_findings
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Step
from states.model.state_enums import Direction, Layer, Node
from states.model.step_kinds import Action
from tests.service.service_support import ONE
from tests.support.stack_cluster import SERVICE, facts_of, loaded

DATABASE = ExpectedService("db", 1, "/dev/vdb", "/srv/db", "192.0.2.50", "", ("mariadb.service",), node=ONE)
HAS_ADDRESS = "address 192.0.2.50/24 eth0 scope global\ninterface eth0\n"


def fact(kind, text):
    return service_layer_fact(f"{kind} db", OutputSections.parse(f"\n==service db\n{text}\n==end 1\n"), DATABASE)


@pytest.mark.parametrize(
    ("active", "sub", "lasted", "restarts", "recent", "limit", "state"),
    [
        ("activating", "auto-restart", 2, 1, 0, "15min", Layer.FAILED),
        ("active", "running", 3, 5, 5, "15min", Layer.FAILED),
        ("activating", "start", 50, 5, 5, "15min", Layer.FAILED),
        ("active", "running", 60, 5, 5, "15min", Layer.UP),
        ("active", "running", 3, 5, 1, "15min", Layer.UP),  # five times in a year
        ("active", "running", 3, 0, 5, "15min", Layer.UP),  # repaired, and started by hand
        ("activating", "start", 400, 0, 0, "infinity", Layer.FAILED),
        ("activating", "start", 400, 0, 0, "15min", Layer.STARTING),
        ("activating", "start", 20, 0, 0, "infinity", Layer.STARTING),
    ],
)
def test_a_unit_that_never_gets_to_serve_is_failed(*, active, sub, lasted, restarts, recent, limit, state):
    text = (
        "uptime 1000.00\n"
        "\n"
        f"TimeoutStartUSec={limit}\n"
        f"NRestarts={restarts}\n"
        "LoadState=loaded\n"
        f"ActiveState={active}\n"
        f"SubState={sub}\n"
        f"InactiveExitTimestampMonotonic={(1000 - lasted) * 10**6}\n"
        "\n"
        f"restarts mariadb.service {recent}\n"
        "code 0"
    )
    assert fact("units", text).state is state


@pytest.mark.parametrize(
    ("said", "state"),
    [
        ("used 95", Layer.UP),
        ("waits 5", Layer.UP),
        ("waits 60", Layer.HUNG),
        ("refuses Input/output error", Layer.FAILED),
    ],
)
def test_a_mount_is_up_while_it_takes_writes(said, state):
    assert fact("mount", f"mounted xfs /dev/drbd1 rw\n{said}").state is state


def test_a_node_without_carrier_cannot_take_the_address_and_does_not_serve_with_it():
    assert fact("packages", "interface eth0\nno-carrier eth0").state is Layer.FAILED
    assert [fact(kind, f"{HAS_ADDRESS}no-carrier eth0").state for kind in ("packages", "address")] == [
        Layer.UP,
        Layer.FAILED,
    ]


@pytest.mark.parametrize(
    ("said", "remedy"),
    [
        ("bound", "address_first = true"),
        ("unannounced", "install arping"),
        ("networkd 10-eth0.network", "10-eth0.network.d/keep.conf"),
    ],
)
def test_a_setting_that_would_keep_clients_waiting_is_a_note(said, remedy):
    assert fact("address", HAS_ADDRESS).notes == ()
    ((_, advice),) = fact("address", HAS_ADDRESS + said).notes
    assert remedy in str(advice)


def test_the_address_can_come_before_the_units(tmp_path):
    config = loaded(
        tmp_path, SERVICE.replace("[service.files]", '[service.files]\naddress_first = true\noptions = "subvol=@data"')
    )
    assert [one.name for one in config.build_layer_stack().layers_above("mount files")] == [
        "address files",
        "units files",
    ]
    sender = StepContext(config, facts_of(config), "")
    assert layer_step_argv(Step(Action.START_LAYER, ONE, "", "address files"), sender)[-3:] == [
        "add_address",
        "192.0.2.50/24",
        "-",
    ]
    assert layer_step_argv(Step(Action.STOP_LAYER, ONE, "", "address files"), sender) == [
        "remove_address",
        "192.0.2.50",
        "-",
    ]


@pytest.mark.parametrize(
    ("kind", "text", "said"),
    [
        ("sealed", "sealed no", ["an empty mount point is not protected"]),
        (
            "address",
            f"{HAS_ADDRESS}networkd 10-eth0.network",
            ["systemd-networkd removes 192.0.2.50 whenever it is restarted or configured anew"],
        ),
    ],
)
def test_check_names_what_is_at_risk_in_a_layer_that_works(tmp_path, kind, text, said):
    facts = ClusterFacts((NodeFacts(ONE, Node.REACHABLE, layers=(fact(kind, text),)),))
    assert [
        one.what for one in working_layer_findings(loaded(tmp_path, SERVICE).build_goal(Direction.UP), facts)
    ] == said
