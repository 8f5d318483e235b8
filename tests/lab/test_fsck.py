"""A damaged file system is named, and is repaired by typing only what the messages say."""

from __future__ import annotations

import re

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.smb_client import writing_to
from tests.lab.task_pages import type_here
from tests.lab.versions_support import alarms

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
TOP, ALARM = "/srv/files/files", "file-system-errors"
FILL = f"cd {TOP}; mkdir kept; for one in $(seq 50) ../bad; do head -c 50000 /dev/urandom >kept/$one; done; chown anna bad; sync"
SUMS = f"cd {TOP}/kept && sha256sum *"
DROP_CACHES = "sync; echo 3 >/proc/sys/vm/drop_caches"
DAMAGE = {
    day.BOTH_SERVE: "gfs2_edit -p {inode} field di_blocks 99 {device}",
    day.ONE_SERVES: "debugfs -w -R 'set_inode_field <{inode}> block[0] 7' {device}",
}


def status(pair):
    print(said := type_here(pair, "orchestrate status").out)
    return said


def type_advice(pair, text, command, code=0):
    """Type the command as the text has it."""
    line = re.search(rf"orchestrate {command}[\w -]*", text)[0].strip()
    said = type_here(pair, f"{line} --yes" if "--repair" in line or "fence" in line else line, timeout=900)
    print(f"$ {line}\n{said.err}{said.out}")
    assert said.code == code, pair.both("cat /var/lib/orchestrate/fsck.log; true")
    return said.out


@in_both_layouts
def test_damage_is_an_alarm_until_it_is_repaired(own_copy):
    pair, lab, layout = own_copy, own_copy.lab, own_copy.layout
    lab.run(N1, FILL, check=True)
    sums, inode, device = (
        pair.sh(N1, one).strip() for one in (SUMS, f"stat -c %i {TOP}/bad", "findmnt -no SOURCE /srv/files")
    )
    lab.run(N1, f"cd {TOP}; exec 3>open; seq 9999 >&3; rm open; setsid -f sleep 20 >/dev/null 2>&1", check=True)
    with writing_to(lab, "10.99.0.50", "files", f"{day.USER}%{day.PASSWORD}") as client:
        assert "has no damage" in type_advice(pair, "orchestrate fsck", "fsck")
    assert (client.logins, ALARM in alarms(pair)) == (1, False)

    lab.run(N1, "fsfreeze -f /srv/files && fsfreeze -u /srv/files", check=True)  # the journal gives up the inode
    pair.both(DROP_CACHES)
    lab.run(N1, f"{DAMAGE[layout].format(inode=inode, device=device)} && {DROP_CACHES}", check=True)
    lab.run(N1, f"timeout 20 rm {TOP}/bad")  # over SMB, it would only move to the recycle bin
    until(lambda: ALARM in alarms(pair), "the damage is named")
    if layout == day.BOTH_SERVE:  # after the withdrawal, Linux hangs or crashes
        until(lambda: re.search(f"orchestrate fence|switch {N1} on", status(pair)), "a restart is advised")
        if "orchestrate fence" in (said := status(pair)):
            type_advice(pair, said, "fence")
        lab.power_on(N1)
        until(lambda: "type next: orchestrate fsck" in status(pair), "the pair serves again")
    if "fsck --repair" not in (said := status(pair)):
        type_advice(pair, said, "fsck", code=10)
    assert "is repaired" in type_advice(pair, status(pair), "fsck --repair")
    assert (pair.sh(N1, SUMS).strip(), ALARM in alarms(pair)) == (sums, False)
    assert "maintenance" not in day.type_and_succeed(pair, "orchestrate status")
    assert "has no damage" in type_advice(pair, "orchestrate fsck", "fsck")

    lab.power_off(N1)
    until(lambda: f"Files are served by {N2}. {N1} is off" in status(pair), "the other node serves alone")
    assert "has no damage" in type_advice(pair, "orchestrate fsck --repair", "fsck")
    assert pair.sh(N2, SUMS).strip() == sums
