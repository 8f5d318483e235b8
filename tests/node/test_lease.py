"""Lease and claims as the node's own shell keeps them: the real script, in a folder of its own."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import anyio
import pytest

from fixtures.sim.clock import on_virtual_clock
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.profiles import MODERN_PROFILE
from orchestrator.node import look
from orchestrator.node.lease import (
    LEASE_TTL_SECONDS,
    LeaseHeldByOther,
    describe_other_run,
    describe_this_run,
    is_holder_dead,
    local_machine_id,
    own_holder_id,
    parse_lease_held,
    parse_lease_requester,
    parse_taken_lease_epoch,
    parse_unwritable_lease_disk,
    parse_user_denied_lease,
)
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.node.steps import SCRIPT
from orchestrator.run.lease_holder import LeaseHolder, describe_lease_holder, hold_lease
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.transport import CommandExited, Outcome
from states.model.facts import NodeFacts
from states.model.state_enums import Node
from states.model.supervisor_status import SUPERVISOR_SUFFIX

SHELLS = [found for name in ("sh", "dash", "bash") if (found := shutil.which(name))]


def far_side(state: Path, script: str, shell: str = "sh") -> subprocess.CompletedProcess[str]:
    """Run the far-side script as a node would, with its state in `state`."""
    text = "\n".join((look.SCRIPT, SCRIPT, script)).replace("/var/lib/orchestrate", str(state))
    return subprocess.run([shell, "-c", text], capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize("script", [look.SCRIPT, SCRIPT], ids=["look", "act"])
def test_the_scripts_are_shell(shell: str, script: str) -> None:
    assert subprocess.run([shell, "-n", "-c", script], capture_output=True, check=False).stderr == b""


def test_taken_renewed_held_and_given_back(tmp_path: Path) -> None:
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take one 30 -").stdout) == 1
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take one 30 -").stdout) == 1
    refused = far_side(tmp_path, "lease_take other 30 -")
    assert refused.returncode == 75
    held = parse_lease_held("node", refused.stdout)
    assert held is not None
    assert (held.epoch, held.holder) == (1, "one")
    assert 0 < held.left <= 30
    far_side(tmp_path, "lease_drop other")
    assert far_side(tmp_path, "lease_mine one 1").returncode == 0
    far_side(tmp_path, "lease_drop one")
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take other 30 -").stdout) == 2


def test_a_renewal_that_comes_late_takes_nothing(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one 30 -")
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take one 40 - 1").stdout) == 1
    assert far_side(tmp_path, "lease_mine one 2").returncode != 0
    far_side(tmp_path, "lease_drop one")
    late = far_side(tmp_path, "lease_take one 30 - 1")
    assert (late.returncode, parse_taken_lease_epoch(late.stdout)) == (75, None)
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take other 30 -").stdout) == 2
    assert far_side(tmp_path, "lease_take one 30 - 1").returncode == 75
    assert far_side(tmp_path, "lease_mine other 2").returncode == 0


def test_a_slow_node_gets_one_renewal_at_a_time() -> None:
    """Each one costs it a session, and later steps wait for them."""
    begun = []

    class Slow:
        async def renew_lease(self, node: str, holder: str, epoch: int) -> Outcome:
            begun.append(anyio.current_time())
            await anyio.sleep(12)
            return CommandExited(0, b"", b"")

    async def hold() -> None:
        tenure = LeaseHolder(cast(NodeScriptRunner, Slow()), f"one{SUPERVISOR_SUFFIX}", SilentProgressListener())
        tenure.check_still_held(NodeReply(NodeFacts("a", Node.REACHABLE, 0.0), epoch=1), anyio.current_time())
        async with anyio.create_task_group() as group:
            for _ in range(30):
                tenure.start_due_renewals(group)
                await anyio.sleep(1)

    on_virtual_clock(1, hold)
    assert len(begun) == 2


class Hangs:
    """Two nodes. The second one hangs: it answers after 70 s. `renewed`: when the first one's lease was. `released`:
    leases that were given back."""

    def __init__(self) -> None:
        self.config = SimpleNamespace(node_names=("a", "b"))
        self.renewed: list[float] = []
        self.released: list[str] = []

    async def take_lease_and_look(self, node: str, holder: str, *, zeros: bool) -> NodeReply:
        if node == "b":
            await anyio.sleep(70)
        return NodeReply(NodeFacts(node, Node.REACHABLE, anyio.current_time()), epoch=1)

    async def renew_lease(self, node: str, holder: str, epoch: int) -> Outcome:
        if node == "a":
            self.renewed.append(anyio.current_time())
        return CommandExited(0, b"", b"")

    async def release_lease(self, node: str, holder: str) -> None:
        self.released.append(node)


def test_a_lease_is_renewed_while_the_other_node_hangs_and_while_a_long_step_runs() -> None:
    nodes = Hangs()

    async def hold() -> None:
        async with hold_lease(cast(NodeScriptRunner, nodes), "one", SilentProgressListener()):
            await anyio.sleep(142)  # a power cycle
            raise StepFailedError("it failed")

    with pytest.raises(StepFailedError):
        on_virtual_clock(1, hold)
    assert max(after - before for before, after in pairwise([0.0, *nodes.renewed, 212.0])) < LEASE_TTL_SECONDS * 3 / 4
    assert sorted(nodes.released) == ["a", "b"]


def test_a_user_who_is_not_root_is_refused_with_advice_on_sudo() -> None:
    holder = LeaseHolder(cast(NodeScriptRunner, Hangs()), "one", SilentProgressListener())
    with pytest.raises(RefusedError, match="if admin may use sudo on a"):
        holder.check_still_held(NodeReply(NodeFacts("a", Node.REACHABLE), forbidden="admin"))


def test_a_run_that_is_interrupted_during_its_first_look_gives_back_what_it_has() -> None:
    nodes = Hangs()

    async def interrupted() -> None:
        with anyio.move_on_after(3):
            async with hold_lease(cast(NodeScriptRunner, nodes), "one", SilentProgressListener()):
                raise AssertionError("one node has not answered yet")

    on_virtual_clock(1, interrupted)
    assert nodes.released == ["a"]


def test_what_follows_a_failed_step_in_the_same_call_is_not_begun(tmp_path: Path) -> None:
    steps = "act one h 1 true; act_next two h 1 false; act_next three h 1 touch $STATE/three; act four h 1 true"
    done = far_side(tmp_path, f"lease_take h 30 -; {steps}")
    codes = re.findall(r"^==result (\S+) (\d+)", done.stdout, re.MULTILINE)
    assert codes == [("one", "0"), ("two", "1"), ("three", "76"), ("four", "0")]
    assert "not begun, because this failed: two" in done.stdout
    assert not (tmp_path / "three").exists()


def test_a_dead_holder_is_passed_over_and_an_expired_lease_is_free(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one 30 -")
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take other 30 one").stdout) == 2
    assert far_side(tmp_path, "lease_mine one 1").returncode != 0
    assert parse_taken_lease_epoch(far_side(tmp_path / "expired", "lease_take one 0 -").stdout) == 1
    assert parse_taken_lease_epoch(far_side(tmp_path / "expired", "lease_take other 30 -").stdout) == 2


def test_a_lease_of_an_earlier_boot_is_free(tmp_path: Path) -> None:
    (tmp_path / "lease").write_text("7 one another-boot 99999999\n")
    assert parse_taken_lease_epoch(far_side(tmp_path, "lease_take other 30 -").stdout) == 8


def test_a_step_without_the_lease_does_nothing(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one 30 -; lease_take other 30 one")
    done = far_side(tmp_path, f"act key one 1 touch {tmp_path}/done")
    assert "the lease was lost" in done.stdout
    assert "==result key 75 " in done.stdout
    assert not (tmp_path / "done").exists()


def test_a_claimed_operation_runs_once_under_twenty_at_a_time(tmp_path: Path) -> None:
    script = f"act key one 1 once op-1 create-metadata r0 sh -c 'echo ran >>{tmp_path}/ran; sleep 0.2'"
    far_side(tmp_path, "lease_take one 30 -")
    with ThreadPoolExecutor(20) as pool:
        outputs = list(pool.map(lambda _: far_side(tmp_path, script).stdout, range(20)))
    assert (tmp_path / "ran").read_text() == "ran\n"
    assert sum("==result key 0 " in text for text in outputs) == 1
    assert (tmp_path / "claims/op-1/outcome").read_text() == "0\n"
    assert "begun before" in far_side(tmp_path, script).stdout


def test_an_operation_that_failed_is_not_run_again(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one 30 -")
    script = f"act key one 1 once op-1 create-metadata r0 sh -c 'echo ran >>{tmp_path}/ran; exit 20'"
    assert "==result key 20 " in far_side(tmp_path, script).stdout
    assert "==result key 75 " in far_side(tmp_path, script).stdout
    assert (tmp_path / "ran").read_text() == "ran\n"
    assert (tmp_path / "claims/op-1/outcome").read_text() == "20\n"


def test_a_file_is_written_whole_and_the_old_one_is_kept(tmp_path: Path) -> None:
    path = tmp_path / "drbd.d" / "r0.res"
    assert far_side(tmp_path, f"write_file {path} 'one'").returncode == 0
    assert path.read_text() == "one"
    assert far_side(tmp_path, f"write_file {path} 'two % \\n'").returncode == 0
    assert path.read_text() == "two % \\n"
    assert path.with_name("r0.res.before").read_text() == "one"


def test_a_file_that_cannot_be_written_leaves_the_old_one(tmp_path: Path) -> None:
    path = tmp_path / "r0.res"
    path.write_text("one")
    big = "x" * 4096
    assert far_side(tmp_path, f"ulimit -f 1; write_file {path} '{big}'").returncode != 0
    assert path.read_text() == "one"


def test_only_a_process_of_this_boot_can_be_known_dead() -> None:
    assert not is_holder_dead(own_holder_id())
    child = subprocess.Popen(["true"])
    child.wait()
    assert is_holder_dead(f"{local_machine_id()}:{child.pid}:1")
    assert not is_holder_dead(f"0123456789abcdef:{child.pid}:1")
    assert not is_holder_dead("nonsense")


def test_lines_of_a_nodes_answer() -> None:
    assert parse_lease_held("a", "x\n==lease-held 3 m:1:2 17\ny") == LeaseHeldByOther("a", 3, "m:1:2", 17)
    assert parse_lease_held("a", "==lease-held 3 m:1:2") is None
    assert parse_taken_lease_epoch("==lease-taken 4\n") == 4
    assert parse_taken_lease_epoch("lease-taken 4") is None


# -- a supervisor yields -----------------------------------------------------------------------------------------------


def test_a_supervisor_hears_who_asks_for_its_lease(tmp_path: Path) -> None:
    assert parse_lease_requester(far_side(tmp_path, "lease_take one:supervise 30 -").stdout) == ""
    refused = far_side(tmp_path, "lease_take other 30 -")
    assert refused.returncode == 75
    heard = far_side(tmp_path, "lease_take one:supervise 30 -").stdout
    assert (parse_lease_requester(heard), parse_taken_lease_epoch(heard)) == ("other", 1), (
        "it keeps it for the step in flight"
    )
    assert far_side(tmp_path, "lease_mine one:supervise 1").returncode == 0
    far_side(tmp_path, "lease_drop one:supervise")
    taken = far_side(tmp_path, "lease_take other 30 -").stdout
    assert (parse_taken_lease_epoch(taken), parse_lease_requester(taken)) == (2, "")


def test_nobody_else_yields(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one 30 -; lease_take other 30 -; lease_take third:supervise 30 -")
    assert parse_lease_requester(far_side(tmp_path, "lease_take one 30 -").stdout) == ""
    far_side(tmp_path / "two", "lease_take one:supervise 30 -; lease_take other:supervise 30 -")
    assert parse_lease_requester(far_side(tmp_path / "two", "lease_take one:supervise 30 -").stdout) == "", (
        "two of them do not to each other"
    )


def test_who_asked_long_ago_asks_no_more(tmp_path: Path) -> None:
    far_side(tmp_path, "lease_take one:supervise 30 -; lease_take other 30 -")
    words = (tmp_path / "wanted").read_text().split()
    (tmp_path / "wanted").write_text(f"{words[0]} {words[1]} 1\n")
    assert parse_lease_requester(far_side(tmp_path, "lease_take one:supervise 30 -").stdout) == ""
    (tmp_path / "wanted").write_text(f"{words[0]} another-boot 99999999\n")
    assert parse_lease_requester(far_side(tmp_path, "lease_take one:supervise 30 -").stdout) == ""


def test_a_supervisor_is_a_process_as_well() -> None:
    assert not is_holder_dead(own_holder_id() + SUPERVISOR_SUFFIX)
    child = subprocess.Popen(["true"])
    child.wait()
    assert is_holder_dead(f"{local_machine_id()}:{child.pid}:1{SUPERVISOR_SUFFIX}")


@pytest.mark.parametrize("holder", ["new", f"new{SUPERVISOR_SUFFIX}"], ids=["a command", "the next supervisor"])
def test_the_lease_of_a_supervisor_that_was_killed_is_taken_over_at_once(holder: str) -> None:
    killed = f"old{SUPERVISOR_SUFFIX}"

    class Left:
        config = SimpleNamespace(node_names=("a",))

        async def try_take_lease(self, node: str, holder: str, over: str = "-", *, zeros: bool = False) -> NodeReply:
            seen = NodeFacts(node, Node.REACHABLE, anyio.current_time())
            return (
                NodeReply(seen, epoch=2)
                if over == killed
                else NodeReply(seen, held=LeaseHeldByOther(node, 1, killed, 20 - int(anyio.current_time())))
            )

        take_lease_and_look = try_take_lease

    async def take() -> None:
        with anyio.fail_after(0.1):
            await LeaseHolder(
                cast(NodeScriptRunner, Left()), holder, SilentProgressListener(), killed.__eq__
            ).acquire_all()

    on_virtual_clock(1, take)


def test_two_marks_and_neither_ends_the_other(tmp_path: Path) -> None:
    assert read_stands(
        far_side(tmp_path, "stand maintenance 'new memory'; stand taken-down down; stand taken-down -").stdout
    )
    assert (tmp_path / "maintenance").read_text() == "new memory\n"
    assert not (tmp_path / "taken-down").exists()
    assert read_stands(far_side(tmp_path, "stand taken-down down; stand maintenance -").stdout), (
        "who ends the one hears of the other"
    )
    assert not (tmp_path / "maintenance").exists()
    assert not read_stands(far_side(tmp_path, "stand taken-down -").stdout)


def read_stands(said: str) -> bool:
    return "==taken-down" in said


@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize("full", [True, False], ids=["full", "read-only"])
def test_a_disk_that_keeps_nothing_is_named(tmp_path: Path, shell: str, full: bool) -> None:
    """Where every write fails, a lease is not taken; what comes behind it in the script is still done: the look."""
    state = tmp_path / "state"
    if full:
        state.mkdir()
        (state / "lease.lock").symlink_to("/dev/full")
    else:
        state.write_text("no folder, and none can be made")
    said = far_side(state, "lease_take one 30 -; echo a look", shell).stdout
    assert (parse_taken_lease_epoch(said), said.endswith("a look\n")) == (None, True)
    assert "%" in parse_unwritable_lease_disk(said), "a line of df"
    if not full:
        refused = far_side(state, "stand maintenance 'new memory'", shell)
        assert (refused.returncode, "%" in refused.stderr) == (73, True)


def test_a_file_with_a_password_is_nobody_else_s_from_the_start(tmp_path: Path) -> None:
    """`chmod` shows the mode that the file had until then."""
    path = tmp_path / "cluster.conf"
    script = f'chmod() {{ stat -c %a {path}.new; command chmod "$@"; }}; write_files {path} 0640 hush'
    assert far_side(tmp_path, f"{MODERN_PROFILE.act_scripts[0]}\n{script}").stdout == "600\n"
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("hush", 0o640)


@pytest.mark.parametrize(("user", "forbidden"), [("0", ""), ("1000", "admin")])
def test_who_is_not_root_is_told_so_and_not_of_a_full_disk(tmp_path: Path, user: str, forbidden: str) -> None:
    (tmp_path / "file").touch()
    said = far_side(
        tmp_path / "file", f"id() {{ case $1 in -u) echo {user} ;; *) echo admin ;; esac; }}; lease_take one 30 -"
    ).stdout
    assert parse_user_denied_lease(said) == forbidden
    assert bool(parse_unwritable_lease_disk(said)) is not bool(forbidden)


def test_whose_lease_it_is_is_said_in_words(tmp_path: Path) -> None:
    """A version that writes no words may have taken it since: then they are about nobody."""
    began = datetime.now().astimezone().replace(hour=14, minute=2, second=0, microsecond=0)
    name = f"lease_who='up root@admin1 {began.timestamp():.0f}'"
    far_side(tmp_path, f"{name}; lease_take one 30 -")
    held = parse_lease_held("nas01", far_side(tmp_path, "lease_take other 30 -").stdout)
    assert held is not None
    assert describe_lease_holder(held) == "Another `orchestrate up` (root@admin1, since 14:02) is running"
    (tmp_path / "lease").write_text((tmp_path / "lease").read_text().replace("one", "older"))
    held = parse_lease_held("nas01", far_side(tmp_path, "lease_take other 30 -").stdout)
    assert held is not None
    assert (held.who, "older" in describe_lease_holder(held), "nas01" in describe_lease_holder(held)) == (
        "",
        True,
        True,
    )


def test_a_run_that_began_on_another_day_is_said_with_its_date() -> None:
    began = datetime(2026, 3, 1, 14, 2).astimezone()
    who = describe_other_run(f"supervise root@admin1 {began.timestamp():.0f}")
    assert who == "Another `orchestrate supervise` (root@admin1, since 2026-03-01 14:02)"
    assert describe_other_run("") == ""


def test_a_run_that_began_just_before_midnight_keeps_its_day_and_minute() -> None:
    began = datetime(2026, 3, 1, 23, 59, 59, 900_000).astimezone()
    assert describe_other_run(describe_this_run("up", began.timestamp())).endswith("since 2026-03-01 23:59)")


def test_a_run_has_a_name_for_people() -> None:
    command, where, at = describe_this_run("up", 1766412120.4).split()
    assert (command, "@" in where, at) == ("up", True, "1766412120")


def test_a_corosync_conf_with_nothing_new_keeps_its_time(tmp_path: Path) -> None:
    """Else a corosync that runs would be taken for one with an older file, and be started anew."""
    paths = [tmp_path / name for name in ("corosync.conf", "dlm.conf")]
    for path in paths:
        path.write_text("as it was\n")
        os.utime(path, (1000, 1000))
    for text, kept in (("as it was\n", True), ("new\n", False)):
        words = " ".join(f"{path} 0644 '{text}'" for path in paths)
        assert far_side(tmp_path, f"{MODERN_PROFILE.act_scripts[0]}\nwrite_files {words}").returncode == 0
        assert [path.read_text() for path in paths] == [text, text]
        assert (paths[0].stat().st_mtime == 1000) is kept
    assert (tmp_path / "corosync.conf.before").read_text() == "as it was\n"
