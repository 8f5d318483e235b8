"""Below GFS2, DRBD's handler lets a link come back for as long as corosync has the other node."""

import pytest

from tests.fencing.fence_script_for_service_support import Service
from tests.fencing.fence_script_support import VICTIM, until

LOST_ADDRESS = "drbd r0: bind before connect failed, err = -99"


class Flap(Service):
    def __init__(self, root):
        super().__init__(root)
        (root / "dlm-config/comms/2").mkdir(parents=True)
        (root / "drbdadm.calls").touch()
        self.program(
            "corosync-cmapctl", f'#!/bin/sh\n[ -e {root}/left ] && echo "runtime.members.2.status (str) = left"\n'
        )

    def patience(self, seconds):
        self.script.write_text(self.script.read_text().replace("RECONNECT_SECONDS=20", f"RECONNECT_SECONDS={seconds}"))

    def typed(self):
        return (self.root / "drbdadm.calls").read_text().split()

    def waiting_handler(self):
        self.patience(600)
        handler = self.drbd()
        until(lambda: self.typed().count("cstate") > 4)
        assert self.calls() == 0
        return handler


@pytest.fixture
def flap(tmp_path):
    made = Flap(tmp_path)
    yield made
    made.end()


def test_no_node_is_fenced_if_drbd_connects_again(flap):
    handler = flap.waiting_handler()
    flap.drbd_says(cstate="Connected")
    assert (handler.wait(20), flap.calls()) == (1, 0)
    assert f"has {VICTIM} again" in flap.told()


def test_the_wait_ends_when_corosync_has_lost_the_node(flap):
    handler = flap.waiting_handler()
    (flap.root / "left").touch()
    assert (handler.wait(20), flap.calls()) == (7, 1)


def test_a_node_without_power_is_not_waited_for(flap):
    flap.patience(600)
    flap.power("off")
    assert flap.drbd().wait(20) == 7


def test_the_wait_also_ends_if_only_drbd_stays_cut_off(flap):
    flap.patience(1)
    assert (flap.drbd().wait(20), flap.calls()) == (7, 1)


@pytest.mark.parametrize(
    ("log", "connects"),
    [
        (LOST_ADDRESS, True),
        (LOST_ADDRESS.replace("r0", "r01"), False),
        (f"{LOST_ADDRESS}\ndrbd r0: Handshake successful: Agreed network protocol version 101", False),
    ],
)
def test_only_a_stand_alone_from_a_lost_address_is_ended(flap, log, connects):
    flap.program("dmesg", f"#!/bin/sh\necho '{log}'\n")
    flap.drbd_says(cstate="StandAlone")
    flap.waiting_handler()
    assert ("connect" in flap.typed()) == connects
