"""orchestrate-fence as the handler of a service's resource. DRBD, ping, ssh and the agent are small scripts."""

from __future__ import annotations

import os

import pytest

from tests.fencing.fence_script_for_service_support import Service
from tests.fencing.fence_script_support import HELD, VICTIM, until


@pytest.fixture
def service(tmp_path):
    found = Service(tmp_path)
    found.run.mkdir()
    yield found
    found.end()


@pytest.mark.parametrize("seconds", [0, 0.5], ids=["at once", "on a busy node"])
def test_a_peer_that_answers_gives_way_and_stays_on(service, seconds):
    service.program("ping", f"#!/bin/sh\nsleep {seconds}\n")
    (service.root / "ssh.says").write_text("outdated\n")
    assert (service.handler().wait(20), service.calls()) == (4, 0)
    assert (service.root / "ssh.call").read_text().endswith("--give-way r0\n")


@pytest.mark.parametrize(("power", "shots"), [("on", 1), ("off", 0)])
def test_a_silent_peer_has_to_be_off(service, power, shots):
    service.power(power)
    assert (service.handler().wait(20), service.calls()) == (7, shots)
    began, ended = map(int, (service.run / "froze").read_text().split())
    assert 100 * shots <= ended - began < 2000, "hundredths of a second, with the wait before a shot"


@pytest.mark.parametrize("end", ["fence-ack", "connected"])
def test_while_no_agent_answers_it_waits(service, end):
    service.power("unreachable")
    handler = service.handler()
    service.wait_for_two_tries()
    assert handler.poll() is None
    if end == "connected":
        service.drbd_says(cstate="Connected")
    else:
        assert service.start("--ack", VICTIM).wait(20) == 0
    assert (handler.wait(20), service.calls()) == (1 if end == "connected" else 7, 0)


@pytest.mark.parametrize("role", ["Secondary/Unknown", None], ids=["Secondary", "unreadable"])
def test_only_a_primary_has_its_peer_switched_off(service, role):
    if role is None:
        (service.root / "drbd.role").unlink()
    else:
        service.drbd_says(role=role)
    assert (service.handler().wait(20), service.calls()) == (1, 0)
    assert "Type: orchestrate status" in service.told()


@pytest.mark.parametrize(
    ("promoting", "off", "code"), [(True, True, 7), (True, False, 1), (False, True, 1)], ids=["both", "on", "by hand"]
)
def test_a_secondary_is_promoted_only_by_orchestrate_after_its_peer_is_off(service, promoting, off, code):
    service.drbd_says(role="Secondary/Unknown")
    if promoting:
        (service.run / "promoting.r0").write_text(f"{os.getpid()}\n")
    if off:
        assert service.start("--ack", VICTIM).wait(20) == 0
    assert service.handler().wait(20) == code


@pytest.mark.parametrize("outdates", [True, False])
def test_giving_way_ends_the_ticket_first(service, outdates):
    (service.run / "ticket.r0").touch()
    if outdates:
        service.drbd_says(outdate="")
    asked = service.start("--give-way", "r0")
    assert ("outdated" in asked.stdout.read(), asked.wait(20) == 0) == (outdates, outdates)
    assert not (service.run / "ticket.r0").exists()


def listing(name, role, *disks):
    devices = (f"exists device name:{name} volume:{n} minor:{n} disk:{disk}\n" for n, disk in enumerate(disks))
    return f"exists resource name:{name} role:{role} suspended:no\n{''.join(devices)}exists -\n"


@pytest.mark.parametrize(
    ("listed", "gives_way"),
    [
        (listing("r0", "Secondary", "Diskless"), True),
        (listing("r01", "Primary", "UpToDate"), True),
        (listing("r0", "Primary", "Diskless"), False),
        (listing("r0", "Secondary", "Diskless", "UpToDate"), False),
        ("", False),
    ],
)
def test_a_standby_with_a_dead_disk_gives_way_without_a_mark(service, listed, gives_way):
    (service.run / "ticket.r0").touch()
    service.program("drbdsetup", f"#!/bin/sh\nprintf '{listed}'\n")
    assert ("outdated" in service.start("--give-way", "r0").stdout.read()) == gives_way
    assert not (service.run / "ticket.r0").exists()


@pytest.mark.parametrize(("power", "code"), [("off", 0), ("on", 1), ("unreachable", 1)])
def test_after_a_boot_nothing_is_switched(service, power, code):
    service.power(power)
    assert (service.start("--if-off", VICTIM).wait(20), service.calls()) == (code, 0)
    assert (service.run / f"off.{VICTIM}").exists() == (code == 0)


def test_a_second_try_of_a_take_over_spares_a_node_that_answers_again(service):
    (service.run / f"failed.{VICTIM}").write_text("Unable to connect\n")
    (service.root / "answers").touch()
    assert (service.start("--silent", VICTIM).wait(20), service.calls()) == (76, 0)


@pytest.mark.parametrize("wakes", [True, False])
def test_a_node_that_wakes_up_while_its_agent_runs_is_spared(service, wakes):
    """Where DRBD does not freeze it, it confirms writes that the other node lacks."""
    agent = service.program("fence_test", HELD)
    os.mkfifo(f"{agent}.gate")
    asked = service.start("--node", VICTIM, "192.0.2.50")
    until(lambda: service.calls() == 1)
    if wakes:
        (service.root / "answers").touch()
    else:
        agent.with_suffix(".gate").write_text("go\n")
    assert asked.wait(20) == (76 if wakes else 0)
    left = {path.name for path in service.run.glob("*") if not path.name.endswith(".lock")} - {f"seen.{VICTIM}"}
    # The ping that starts beside the agent may come before or after the node wakes.
    assert left <= {f"answered.{VICTIM}"} if wakes else left == {f"off.{VICTIM}", "last-fence"}


@pytest.mark.parametrize(("written", "meant"), [("it's $a\\b", "it's $a\\b"), ('"hush "', "hush ")])
def test_ipmitool_gets_its_password_by_the_environment(service, written, meant):
    service.script.chmod(0o755)
    agent = service.program(
        "fence_ipmilan", """#!/bin/sh\n$(tee "$0.stdin" | sed -n 's/^ipmitool_path=//p') -H bmc\n"""
    )
    tool = service.program("ipmitool", """#!/bin/sh\nprintf '%s|%s' "$*" "$IPMITOOL_PASSWORD" >"$0.call"\n""")
    service.nodes(f"2 {VICTIM} agent fence_ipmilan off 20 0")
    (service.home / VICTIM).write_text(f"ip=bmc\npassword={written}\n")
    assert service.start("--status", VICTIM).wait(30) == 0
    assert agent.with_suffix(".stdin").read_text() == f"ip=bmc\nipmitool_path={service.script}\naction=status\n"
    assert tool.with_suffix(".call").read_text() == f"-H bmc -E|{meant}"
