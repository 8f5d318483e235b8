"""orchestrate-fence with a witness. DRBD, ping and the peer are small scripts, and the witness runs its real line."""

from __future__ import annotations

import os
import shlex
from unittest.mock import Mock

import pytest

from orchestrator.subjects.fencing.files import fence_script
from orchestrator.subjects.witness import guard
from orchestrator.subjects.witness.driver import witness_facts
from states.model.witness import WitnessFault
from tests.fencing.fence_script_for_service_support import Service
from tests.fencing.fence_script_support import VICTIM, until, uptime
from tests.witness.config_support import WITNESSED, loaded
from tests.witness.device_support import Device

SHARED, NEWER = "A" * 16, "B" * 16


class Node(Service):
    def __init__(self, root):
        super().__init__(root)
        self.run.mkdir()
        self.config = loaded(root, WITNESSED)
        text = fence_script(self.config)
        for old, new in (
            ("/etc/orchestrate/fence", str(self.home)),
            ("/run/orchestrate", str(self.run)),
            ("/etc/orchestrate/node", str(root)),
            ("PATH=/usr/local/sbin:", f"PATH={self._bin}:"),
            (">/dev/kmsg", f">>{root}/kmsg"),
            ("echo b >/proc/sysrq-trigger\n\treboot -f -n", f": >{root}/reset; sleep 60"),
            ("timeout 3 journalctl --sync", ":"),
            ("RESET_AFTER_SECONDS=30", "RESET_AFTER_SECONDS=1"),
        ):
            assert old in text
            text = text.replace(old, new)
        assert "sysrq" not in text
        assert "reboot -" not in text
        self.script.write_text(text)
        self.nodes(f"1 {os.uname().nodename} manual - off 20 0", f"2 {VICTIM} manual - off 20 0")
        self.program("renice", "#!/bin/sh\n")
        self.device = Device(root / "device")
        (root / "witness.ssh").write_text("HostName 127.0.0.1\n")
        self.program(
            "ssh",
            f"""#!/bin/sh
case $* in *--give-way*) echo "$*" >{root}/ssh.call; cat {root}/ssh.says; exit ;; esac
echo x >>{root}/witness.calls
[ ! -e {root}/away ] || {{ echo 'No route to host' >&2; exit 255; }}
[ ! -e {root}/meanwhile ] || . {root}/meanwhile
shift $(($# - 2))
PATH={self.device.root}/bin:$PATH SSH_ORIGINAL_COMMAND="$*" sh -c {shlex.quote(self.device.command(0))}
""",
        )
        self.drbd_says(**{"get-gi": f"{SHARED}:{'0' * 16}:1:1", "outdate": ""})
        self.device.ask(0, "open r")
        self.set_round("r open 1")

    def set_round(self, text):
        (self.run / "round").write_text(f"{text}\n")

    def round(self):
        return (self.run / "round").read_text().strip()

    def lose_witness(self):
        (self.root / "away").touch()

    def peer_says(self, word):
        (self.root / "answers").touch()
        (self.root / "ssh.says").write_text(f"{word}\n")

    def was_reset(self):
        return (self.root / "reset").exists()

    def wait_for_two_tries(self):
        calls = self.root / "witness.calls"
        until(lambda: calls.exists() and len(calls.read_text().split()) >= 2)


@pytest.fixture
def node(tmp_path):
    found = Node(tmp_path)
    yield found
    found.end()


def test_a_frozen_primary_wins_and_goes_on(node):
    assert node.handler().wait(30) in (4, 7)
    assert (node.round(), node.device.ask(1, "take r")) == ("r won 1", "lost")


@pytest.mark.parametrize("real_time", [True, False])
def test_the_handler_never_goes_before_the_guard(node, monkeypatch, real_time):
    (node.root / "guard/run").mkdir(parents=True)
    (node.root / "guard/run/orchestrate").symlink_to(node.run)
    monkeypatch.setattr(guard, "ctypes", Mock())
    for granted in (not real_time, real_time):  # only the last start of the guard counts
        monkeypatch.setattr(os, "sched_setscheduler", Mock(side_effect=None if granted else PermissionError))
        guard._go_before_other_programs(node.root / "guard")
    node.program("renice", f"#!/bin/sh\n: >{node.root}/reniced\n")
    assert node.handler().wait(30) in (4, 7)
    assert (node.root / "reniced").exists() == real_time


def test_a_given_round_needs_no_witness(node):
    node.lose_witness()
    node.set_round("given won 1")
    assert node.handler().wait(30) in (4, 7)


@pytest.mark.parametrize("end", ["fence-ack", "connected", "gives way"])
def test_without_the_witness_it_waits(node, end):
    node.lose_witness()
    handler = node.handler()
    node.wait_for_two_tries()
    assert handler.poll() is None
    until(lambda: "No route to host" in (node.run / f"failed.{VICTIM}").read_text())
    if end == "connected":
        node.drbd_says(cstate="Connected")
    elif end == "gives way":
        node.peer_says("outdated")
    else:
        assert node.start("--ack", VICTIM).wait(30) == 0
    assert (handler.wait(30), node.was_reset()) == ({"connected": 1, "gives way": 4, "fence-ack": 7}[end], False)


@pytest.mark.parametrize("peer", ["taken-over", None], ids=["the peer serves", "the peer is silent"])
def test_a_loser_resets_itself_whatever_a_person_says(node, peer):
    node.device.ask(1, "take r")
    if peer:
        node.peer_says(peer)
    handler = node.handler()
    until(lambda: node.round() == "r lost 1")
    if not peer:
        assert node.start("--ack", VICTIM).wait(30) == 0
    until(node.was_reset)
    assert handler.poll() is None


def test_a_loser_is_spared_by_a_winner_that_has_not_taken_over(node):
    node.device.ask(1, "take r")
    node.peer_says("outdated")
    assert (node.handler().wait(30), node.was_reset()) == (4, False)
    assert (node.root / "ssh.call").read_text().endswith(f"--give-way r0 {SHARED[:15]}.\n")


def test_an_answer_about_an_earlier_round_wins_nothing(node):
    (node.root / "meanwhile").write_text(f"echo next open 1 >{node.run}/round\n")
    assert node.start("--ask-witness", VICTIM).wait(30) == 1
    assert node.round() == "next open 1"


@pytest.mark.parametrize(
    ("role", "identifiers", "answer"),
    [
        ("Secondary", f"{SHARED[:15]}B:0", "outdated"),
        ("Secondary", f"{NEWER}:{SHARED}", "taken-over"),
        ("Primary", f"{SHARED}:0", "taken-over"),
        ("Secondary", f"{NEWER}:0", ""),
        ("Secondary", "no metadata", ""),
    ],
    ids=["the same data", "it has served since", "it serves", "other data", "unreadable"],
)
def test_only_a_node_with_the_askers_data_gives_way(node, role, identifiers, answer):
    node.drbd_says(role=f"{role}/Unknown", **{"get-gi": identifiers})
    assert node.start("--give-way", "r0", f"{SHARED[:15]}.").stdout.read().strip() == answer
    assert ("outdate" in (node.root / "drbdadm.calls").read_text()) == (answer == "outdated")


@pytest.mark.parametrize(
    ("outcome", "ticket", "code"), [("won", True, 7), ("open", True, 1), ("lost", True, 1), ("open", False, 7)]
)
def test_a_ticket_promotes_only_with_a_win(node, outcome, ticket, code):
    node.drbd_says(role="Secondary/Unknown")
    node.set_round(f"r {outcome} 1")
    (node.run / "promoting.r0").write_text(f"{os.getpid()}\n")
    if ticket:
        (node.run / "ticket.r0").touch()
    assert node.start("--shut-out", VICTIM).wait(30) == 0
    assert node.handler().wait(30) == code


@pytest.mark.parametrize("end", ["the wait is over", "the peer is back", "the agent has switched it off", "lost"])
def test_a_take_over_waits_for_the_loser(node, end):
    node.set_round(f"r open {1 if end == 'the wait is over' else 3000}")
    if end == "lost":
        node.device.ask(1, "take r")
    if end == "the peer is back":
        node.drbd_says(cstate="Connected")
    if "agent" in end:
        node.nodes(f"1 {os.uname().nodename} agent fence_test off 20 0", f"2 {VICTIM} agent fence_test off 20 0")
    code = {"the peer is back": 76, "lost": 1}.get(end, 0)
    assert (node.start("--ask-witness", VICTIM).wait(30), (node.run / f"off.{VICTIM}").exists()) == (code, code == 0)


def test_an_agent_decides_nothing(node):
    node.nodes(f"1 {os.uname().nodename} agent fence_test off 20 0", f"2 {VICTIM} agent fence_test off 20 0")
    node.lose_witness()
    handler = node.handler()
    codes = [node.start(word, VICTIM).wait(30) for word in ("--silent", "--if-off", "--ask-witness")]
    node.wait_for_two_tries()
    assert (codes, handler.poll(), node.calls()) == ([1, 1, 1], None, 0)


def test_a_try_keeps_its_result_and_finds_a_forgotten_round(node):
    assert node.start("--try-witness").wait(30) == 0
    assert (node.run / "witness").read_text() == f"answers {'1' * 12} direct\n"
    node.device.boot("2")
    assert (node.start("--try-witness").wait(30), node.round()) == (0, "r gone 1")
    node.lose_witness()
    assert node.start("--try-witness").wait(30) == 1
    assert (node.run / "witness").read_text() == "silent No route to host\n"


def test_a_login_that_is_too_slow_for_the_first_limit_gets_more_time(node):
    (node.root / "meanwhile").write_text("case $* in *ConnectTimeout=5*) exit 255 ;; esac\n")
    assert node.handler().wait(30) in (4, 7)


def test_a_refused_login_is_not_repeated_at_once(node):
    words = "nas@witness: Permission denied (publickey)."
    (node.root / "meanwhile").write_text(f"echo '{words}' >&2; exit 255\n")
    assert [node.start(word, VICTIM).wait(30) for word in ("--try-witness", "--ask-witness")] == [1, 1]
    assert (node.run / "witness").read_text() == f"refuses {words}\n"
    assert (node.root / "witness.calls").read_text() == "x\n"
    (node.root / "meanwhile").unlink()
    (node.run / "refused").write_text(f"{uptime() // 100 - 60} {words}\n")
    assert node.start("--try-witness").wait(30) == 0


def test_a_try_tells_of_a_router_that_rewrites_its_keys_and_of_one_that_cannot_write(node):
    def tried():
        node.start("--try-witness").wait(30)
        said = {"witness": (node.run / "witness").read_text().strip(), "witness-runs": ""}
        found = witness_facts(said, node.config, node.config.storage_nodes[0])
        return found.answers or found.fault, found.rewrites_keys

    assert tried() == (True, False)
    (node.device.root / "conf/config.xml").mkdir(parents=True)
    assert tried() == (True, True)
    node.device.break_tool("mv")
    assert tried() == (WitnessFault.UNFIT, False)
