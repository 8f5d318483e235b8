"""A node on QEMU is a server as Debian installs it, and the lab's commands work on it."""

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import BLANK_OFFICE
from fixtures.lab.system import run
from tests.lab.cluster import N1, booted

pytestmark = [pytest.mark.long_run, pytest.mark.long, pytest.mark.timeout(3600)]
SPEC = LabSpec(nodes=1, flavour=BLANK_OFFICE, qemu=True)
(DISK,) = SPEC.devices()


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with booted(tmp_path_factory.mktemp("qemu") / "a lab", SPEC) as made:
        yield made


def sh(lab, script):
    return lab.run(N1, script, check=True).stdout.strip()


def test_it_is_a_stock_server(lab):
    assert sh(lab, "uname -r").endswith("-amd64")
    assert sh(lab, "cat /proc/cmdline").startswith("BOOT_IMAGE=")
    assert sh(lab, "findmnt -n -o SOURCE /; nproc; aa-enabled").split() == ["/dev/mapper/system-root", "2", "Yes"]
    assert sh(lab, "nft add table inet trial && nft list tables") == "table inet trial"
    assert sh(lab, "systemctl is-system-running --wait") == "running"


def test_a_slowed_command_has_the_nodes_time(lab):
    def now():
        return int(run([str(lab.layout.slowed), "date", "+%s"]).stdout)

    before, on_node, after = now(), int(sh(lab, "date +%s")), now()
    assert before - 3 <= on_node <= after + 3


def test_slow_and_heal_find_the_card(lab):
    lab.slow(N1, delay="5ms")
    assert "netem" in sh(lab, "tc qdisc show dev ens4")
    lab.heal()
    assert "netem" not in sh(lab, "tc qdisc show dev ens4")


def test_a_power_cut_loses_what_was_not_flushed(lab):
    write = f"dd of={DISK} bs=4096 count=1 iflag=fullblock oflag=direct status=none"
    read = f"for n in 0 1; do dd if={DISK} bs=4096 skip=$n count=1 iflag=direct status=none | head -c 3; done"
    sh(lab, f"yes old | {write} seek=1; yes new | {write} seek=0 conv=fsync; yes new | {write} seek=1")
    assert sh(lab, read) == "newnew"
    lab.power_off(N1)
    lab.power_on(N1)
    assert (sh(lab, read), lab.boots(N1)) == ("newold", 2)
