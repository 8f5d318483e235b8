"""A pair grows onto an md mirror on one node, and onto a LUKS device on the other one, made as the manual says."""

from __future__ import annotations

import re

import pytest

from tests.bench import debian_packages
from tests.lab.cluster import DISK, N1, N2
from tests.lab.growing_office_support import typed
from tests.lab.kinds import where_one_serves
from tests.lab.office import reboot, until
from tests.lab.task_pages import type_here
from tests.lab.versions_support import serving

pytestmark = [where_one_serves, pytest.mark.long, pytest.mark.timeout(2400)]
MIRROR = "mdadm --create /dev/md/pair --run --assume-clean --level=1 --raid-devices=2 /dev/ubdc /dev/ubdd"
FORMAT = "printf word | cryptsetup luksFormat -q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/ubdc"
UNLOCK = "printf word | cryptsetup open /dev/ubdc pair-disk"
ADDED = {N1: "/dev/md/pair", N2: "/dev/mapper/pair-disk"}


@pytest.fixture
def pair(finished, writer):
    return finished


def is_healthy(pair):
    return type_here(pair, "orchestrate plan").code == 0


def test_the_pair_grows_onto_them(pair):
    debian_packages.install(pair.lab, {N1: ("mdadm",), N2: ("cryptsetup-bin",)})
    pair.lab.run(N1, MIRROR, check=True)
    pair.lab.run(N2, f"{FORMAT} && {UNLOCK}", check=True)
    lines = "".join(f'disks.{node} = ["{DISK}", "{disk}"]\n' for node, disk in ADDED.items())
    text = re.sub(r"(?m)^disks\..*\n", "", pair.at.read_text())
    pair.at.write_text(text.replace("[prepare]\n", f"[prepare]\n{lines}"))
    assert "The replicated volume grows" in typed(pair, "orchestrate up")


def test_a_locked_disk_is_named_and_its_node_comes_back_when_it_is_unlocked(pair):
    reboot(pair, N2, "systemctl reboot")
    until(lambda: "thin pool on" in type_here(pair, "orchestrate status").out, "`status` names the pool")
    print(said := " ".join(type_here(pair, "orchestrate status").out.split()))
    assert "unlock" in said
    pair.lab.run(N2, UNLOCK, check=True)
    until(lambda: is_healthy(pair), "the node is back")


def test_the_mirror_comes_back_by_itself(pair, writer):
    reboot(pair, N1, "systemctl reboot")
    until(lambda: is_healthy(pair), "the node is back")
    typed(pair, "orchestrate verify r0")
    writer.assert_nothing_is_lost(serving(pair))
