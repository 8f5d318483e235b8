"""The whole tutorial for Debian, also with 15 TB, and what its reader may do next."""

from __future__ import annotations

import pytest

from fixtures.lab.layout import CLIENT
from tests.lab.cluster import DISK, N1, N2
from tests.lab.long_copy_support import with_rate
from tests.lab.office import Writer, reboot, until
from tests.lab.task_pages import type_well
from tests.lab.tutorial_support import blank_office, steps, type_step, until_status_says

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

HELD_MBIT = 50
EAGER_CLIENT = (
    "until ping -c 1 -W 3 10.99.0.50 && mount --mkdir -t cifs -o user=anna,password=her-word "
    "//10.99.0.50/files /eager; do sleep 1; done; "
    "dd if=/etc/os-release of=/eager/first conv=fsync && touch /run/written; umount /eager"
)


def test_with_15_tb_the_client_is_served_during_the_first_copy(tmp_path):
    with blank_office(tmp_path, "15T") as pair:
        lab = pair.lab
        lab.run(CLIENT, f"systemd-run sh -c '{EAGER_CLIENT}'", check=True)
        type_step(pair, steps()[0], patiently=False)
        with_rate(
            pair.at, "20M"
        )  # equal blocks are not sent, so no limit of the link leaves the nodes some processor time
        typed_at = type_step(pair, "".join(steps()[1:4]), patiently=False)
        until(lambda: "written" in pair.sh(CLIENT, "ls /run"), "the eager client has written")
        to_write = int(pair.sh(CLIENT, "stat -c %Y /run/written")) - typed_at["orchestrate up --no-wait"]
        print(f"from the start of `up` to the client's first file: {to_write:.0f} s")
        writer = Writer(pair, "/mnt")
        writer.start()
        lab.limit(HELD_MBIT)
        events = {
            "reboot of the target": lambda: reboot(pair, N2, "reboot"),
            "reboot of the source": lambda: reboot(pair, N1, "reboot"),
            "blackout": lambda: blackout(lab),
        }
        for name, happen in events.items():
            happen()
            until(lambda: "cs:SyncSource ro:Primary" in pair.sh(N1, "cat /proc/drbd"), "the copy goes on")
            print(f"{name}: the client waited for {writer.longest_pause():.1f} s")
            writer.assert_nothing_is_lost(N1)
        assert [lab.boots(node) for node in (N1, N2)] == [3, 3]


def blackout(lab):
    for node in (N1, N2):
        lab.power_off(node, with_bmc=True)
    lab.up()


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """With disks that are soon copied, after the client's first file."""
    with blank_office(tmp_path_factory.mktemp("tutorial"), "256M") as made:
        type_step(made, "".join(steps()[:4]), patiently=False)
        yield made


def test_from_two_blank_servers_to_a_take_over(pair):
    type_step(pair, steps()[4], patiently=False)
    until_status_says(pair, f"{N1} serves after")
    pair.lab.power_off(N2)
    type_step(pair, steps()[5], patiently=True)
    pair.lab.power_on(N2)
    type_step(pair, steps()[6], patiently=True)


def test_up_gives_a_new_disk_its_volume_and_installs_a_package_that_has_gone(pair):
    errors = 'echo "0 $(blockdev --getsz /dev/pair/r0) error" | dmsetup load pair-r0 && dmsetup resume pair-r0'
    pair.lab.run(N2, errors, check=True)
    pair.lab.run(CLIENT, "dd if=/etc/os-release of=/mnt/more conv=fsync", check=True)
    until_status_says(pair, f"{N2} has lost its disk")
    assert f"files runs on {N1}" in type_well(pair, f"orchestrate down --node {N2}").out
    assert pair.lab.is_on(N2)
    pair.lab.run(N2, f"dmsetup remove pair-r0 && blkdiscard -f -z {DISK} && dpkg -r smbclient", check=True)
    said = type_well(pair, "orchestrate up")
    assert ("install packages" in said.err, "make volume" in said.err, "warning" in said.err) == (True, True, False), (
        said
    )
    assert "UpToDate/UpToDate" in pair.sh(N2, "cat /proc/drbd")


def test_neither_a_verify_nor_a_backup_holds_up_a_move_or_a_take_over(pair, monkeypatch):
    monkeypatch.setenv("HOME", str(pair.folder))
    monkeypatch.setenv("XDG_STATE_HOME", str(pair.folder))
    until_status_says(pair, f"{N2} serves after")
    record = "cat /var/lib/orchestrate/verified/r0"
    until(lambda: '"blocks": 0' in pair.sh(N1, record), "a supervisor on the nodes has verified")
    pair.sh(N1, "echo kept >/srv/files/letter")
    pair.sh(N2, "drbdadm disk-options --c-plan-ahead=0 --resync-rate=50K r0; drbdadm verify r0")
    for node in (N2, N1):
        type_well(pair, f"orchestrate move files --to {node}")
    until_status_says(pair, f"{N2} serves after")
    waits = ": >/run/began; until [ -e /run/go ]; do sleep 1; done; cat letter"
    with pair.start("backup", "r0", "--freeze", "120", "--", "sh", "-c", waits) as backup:
        try:
            until(lambda: "began" in pair.sh(N2, "ls /run"), "the backup runs")
            assert "cs:VerifyS" in pair.sh(N2, "cat /proc/drbd")
            pair.lab.power_off(N1)
            until_status_says(pair, f"files runs on {N2}")
        finally:
            pair.sh(N2, ": >/run/go")
        out, err = backup.communicate(timeout=400)
    assert (backup.returncode, out, pair.sh(N2, "lvs --noheadings -o lv_name").split()) == (0, "kept\n", ["r0"]), err
