"""Types the manual's steps for USB disks that take turns. A second blank disk of the node plays the other one."""

import re

import pytest

from fixtures.lab.system import wait_until
from tests.lab import working_day_support as day
from tests.lab.cluster import N2
from tests.lab.growing_office_support import typed
from tests.lab.kinds import where_both_serve
from tests.support.manual import manual_text

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
PAGE = manual_text("backup#A USB disk")
SECTION = f'\n[backup]\nrepository = "/media/backup/nas"\npassword = "a-word-9"\nnode = "{N2}"\nat = []\n'
MAY_UNPLUG = "so you can unplug or change it"


@where_both_serve
def test_disks_take_turns_on_one_node(own_copy):
    (fstab,) = re.findall(r"LABEL=backup .*", PAGE)
    (reload,) = re.findall(r"`(systemctl [^`]*)`", PAGE)
    pair = own_copy
    pair.at.write_text(pair.at.read_text() + SECTION)
    pair.sh(N2, "modprobe autofs4 && systemctl daemon-reexec")  # a stock server has done that at its boot
    pair.sh(N2, f"echo '{fstab}' >>/etc/fstab && {reload}")
    assert "mount its disk" in day.type_here(pair, "orchestrate backups now").err
    for disk in ("/dev/ubdc", "/dev/ubdd"):
        pair.sh(N2, f"mkfs.ext4 -q -L backup {disk} && udevadm trigger --settle {disk}")
        assert "--new-disk" in day.type_here(pair, "orchestrate backups now").err
        said = typed(pair, "orchestrate backups now --new-disk")
        assert MAY_UNPLUG not in day.type_here(pair, "orchestrate status").out
        assert wait_until(lambda: MAY_UNPLUG in day.type_here(pair, "orchestrate status").out, 180, 10)
        pair.sh(N2, f"e2label {disk} away && udevadm trigger --settle {disk}")
    assert "Disk 2 has its last backup" in said
