"""Faults that no event of DRBD announces, on a file server at rest, whose supervisors ask only what may have changed.

Each fault is made by a shell that is open already, because a login would start processes of its own.
"""

from __future__ import annotations

import json

import pytest
from attrs import frozen

from fixtures.lab.notes import ADDRESS
from fixtures.lab.system import wait_until
from tests.bench.shares_pairs import MOUNT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import where_one_serves

pytestmark = [where_one_serves, pytest.mark.long, pytest.mark.timeout(900)]
SCRIPT = """exec 9<> <(:)
read -r -t 8 -u 9; echo $EPOCHREALTIME
{do}
read -r -t {seconds} -u 9
"""
"""It waits without a process, first until the login is forgotten."""
HELPER = "/sys/module/drbd/parameters/usermode_helper"
SHUT_DOWN = (
    f"""python3 -c 'import fcntl, os; fcntl.ioctl(os.open("{MOUNT}", os.O_RDONLY), 0x8004587D, bytes([2, 0, 0, 0]))'"""
)


@frozen
class Fault:
    """`seconds`: within which an alarm has to be raised. Without `undo`, the supervisor repairs it."""

    do: str
    undo: str
    seconds: int
    on_standby: bool = False


FAULTS = {
    "fencing-off": Fault("drbdsetup disk-options 0 --fencing=dont-care", "drbdadm adjust r0", 15),
    "full": Fault(f"fallocate -l 1G {MOUNT}/large; cat /dev/zero >>{MOUNT}/large", f"rm {MOUNT}/large", 20),
    "frozen": Fault(f"fsfreeze -f {MOUNT}", f"fsfreeze -u {MOUNT}", 85),
    "shut-down": Fault(SHUT_DOWN, "", 15),
    "address-deleted": Fault(f"ip addr del {ADDRESS}/24 dev vec0", "", 10),
    "smbd-stopped": Fault("read -r pid </run/samba/smbd.pid; kill -STOP $pid", "", 40),
    "smbd-not-runnable": Fault("chmod 644 /usr/sbin/smbd", "chmod 755 /usr/sbin/smbd", 90, on_standby=True),
    "helper-off": Fault(f"printf /bin/true >{HELPER}", f"printf /sbin/drbdadm >{HELPER}", 90, on_standby=True),
    "folder-closed": Fault("chmod 700 /srv", "chmod 755 /srv", 90, on_standby=True),
}


def alarms_since(pair, at):
    """Each one as its time and its code."""
    logs = pair.both(f"journalctl -u orchestrate-node -o json --since @{int(at)} -g alarm_raised")
    records = [json.loads(line) for text in logs.values() for line in text.splitlines() if line.startswith("{")]
    return sorted((int(one["__REALTIME_TIMESTAMP"]) / 1e6, json.loads(one["MESSAGE"])["alarm"]) for one in records)


def first_alarm(pair, fault):
    """Seconds until it was raised, and its code. Nobody logs in meanwhile."""
    serving = pair.serving()
    node = {N1: N2, N2: N1}[serving] if fault.on_standby else serving
    script = SCRIPT.format(do=fault.do, seconds=fault.seconds)
    began = float(pair.lab.run(node, "bash", stdin=script, timeout=300).stdout.split()[0])
    try:
        (at, code), *_ = alarms_since(pair, began) or pytest.fail(f"no alarm within {fault.seconds} s")
    finally:
        pair.sh(node, fault.undo)
        assert wait_until(pair.is_at_rest, 300, 5), pair.run("status").out
    return at - began, code


@pytest.mark.parametrize("name", FAULTS)
def test_it_raises_an_alarm(finished, name):
    seconds, code = first_alarm(finished, FAULTS[name])
    print(f"\n{name}: {code} after {seconds:.1f} s")
    assert seconds <= FAULTS[name].seconds
