"""What orchestrate-fence records about a fence, with the real `ip` and interfaces in a network namespace."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from orchestrator.subjects.fencing.node_facts import parse_last_fence
from states.model.past_fence import LinkFault
from tests.fencing.fence_script_support import FAVOURITE, VICTIM, fence

__all__ = ["fence"]
ADDRESS = "192.0.2.11"
NAMESPACE = ("unshare", "--map-root-user", "--net", "--mount", "--uts", "sh", "-ec")
SET_UP = f"""\
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
mount -t sysfs sysfs /sys; hostname {FAVOURITE}
ip link add eth1 type veth peer switch; ip addr add {ADDRESS}/24 dev eth1; ip link set eth1 up; ip link set switch up
await() {{ until grep -q "$1$" /sys/class/net/eth1/operstate; do :; done; }}
await up
"""


@pytest.mark.parametrize(
    ("fault", "found"),
    [
        (":", ()),
        ("ip link set eth1 down", (LinkFault(ADDRESS, "eth1"),)),
        ("ip link set switch down; await down", (LinkFault(ADDRESS, "eth1"),)),
        ("ip addr flush dev eth1", (LinkFault(ADDRESS),)),
    ],
)
def test_a_link_is_named_only_if_it_is_faulty(fence, fault, found):
    if not shutil.which("unshare") or subprocess.run((*NAMESPACE, SET_UP), capture_output=True, check=False).returncode:
        pytest.skip("this machine gives a test no network namespace")
    # A real agent is slower than the look at the links. This one waits for its second address, which no interface has.
    fence.agent(f"#!/bin/sh\ncat >/dev/null\nuntil grep -q 192.0.2.99 {fence.run}/seen.{VICTIM}; do :; done\n")
    (fence.home / "+addresses").write_text(f"{FAVOURITE} {ADDRESS} 192.0.2.99\n")
    script = f"{SET_UP}{fault}\nsh {fence.script} --silent {VICTIM}"
    subprocess.run((*NAMESPACE, script), check=True, timeout=60)
    record = parse_last_fence((fence.run / "last-fence").read_text())
    assert record.link_faults == (*found, LinkFault("192.0.2.99"))
    assert f"off at {record.clock}, because it had stopped answering." in record.describe(FAVOURITE)


def test_a_later_question_keeps_the_cause_and_a_persons_word_ends_it(fence):
    def had_power_after(*arguments):
        assert fence.start(*arguments, VICTIM).wait(20) == 0
        record = parse_last_fence((fence.run / "last-fence").read_text())
        return record and record.had_power

    fence.agent("#!/bin/sh\ncat >/dev/null\necho 'Success: Powered OFF'\n")
    assert had_power_after("--node") is True
    fence.agent("#!/bin/sh\ncat >/dev/null\necho 'Status: OFF'\nexit 2\n")
    assert had_power_after("--if-off") is True
    assert had_power_after("--ack") is None
    (fence.run / f"off.{VICTIM}").unlink()
    assert had_power_after("--if-off") is False


@pytest.mark.parametrize("text", ["", "mode --drbd\n", "mode --drbd\nswitched nas02", "switched nas02 x"])
def test_a_record_that_is_not_whole_says_nothing(text):
    assert parse_last_fence(text) is None


def test_a_node_that_only_the_lock_manager_has_lost_is_not_blamed_on_the_network():
    record = parse_last_fence(f"mode\nasked 100 dlm\nanswered 192.0.2.12\nswitched {VICTIM} 900")
    assert record.describe(FAVOURITE) == (
        f"{FAVOURITE} switched {VICTIM} off, because the lock manager had lost it. {VICTIM} still answered at 192.0.2.12. "
        "DRBD had not lost it. Its journal shows whether corosync or dlm was stopped there."
    )
