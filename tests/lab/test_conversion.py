"""A pair on thick volumes gets thin pools for its versions, and the power is cut at each step, in both layouts."""

from __future__ import annotations

import pytest

from fixtures.clients.crowd import PASSWORD, SHARE, USER
from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from fixtures.lab.notes import ADDRESS
from tests.bench.shares_pairs import MOUNT, DescribedGfs2, DescribedPair
from tests.lab.cluster import DISK, N1, N2, booted
from tests.lab.office import until
from tests.lab.power_cut_support import WAIT, held_command, start_writer, switch_on_and_wait
from tests.lab.service_events import other
from tests.lab.versions_support import alarms, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

CONVERT = ("up", "--apply-config", "--convert-volumes")
THICK_VOLUME = f"vgcreate -q pair {DISK} && lvcreate -q -y -L 800M -n r0 pair"
"""The group keeps little more than the quarter that the manual asks for."""
CHECKSUM = f"md5sum <{MOUNT}/{SHARE}/large"
VOLUMES = "lvs --noheadings -o lv_name pair 2>/dev/null"
LEFT_BY_LVM = {"pool_metadata0", "lvol0"}
WAITING_PROGRAMS = {
    # LVM has then made the volumes for the metadata, and the thick volume is as it was
    "lvconvert": f"""
printf '#!/bin/sh\\n%s\\n' '{WAIT}; exec thin_restore "$@"' >/run/thin_restore; chmod +x /run/thin_restore
exec /usr/sbin/lvconvert --config 'global/thin_restore_executable="/run/thin_restore"' "$@"
""",
    # the pool is then as large as its volume, and so it is full
    "lvextend": f'{WAIT}; exec /usr/sbin/lvextend "$@"',
}


@pytest.fixture(params=[DescribedPair, DescribedGfs2])
def pair(request, tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=700, disk=1024, flavour="full", client=True)) as lab:
        for node in (N1, N2):
            lab.run(node, THICK_VOLUME, check=True)
        made = request.param(lab, tmp_path)
        made.make(disk="/dev/pair/r0")
        until(lambda: made.whole() and made.ready(), "the pair is ready")
        lab.run(CLIENT, f"mount -t cifs -o user={USER},password={PASSWORD},hard //{ADDRESS}/{SHARE} /mnt", check=True)
        yield made


def test_the_power_is_cut_at_each_step(pair):
    """The standby is converted first. If both nodes serve, the order is that of cluster.toml."""
    first = N1 if isinstance(pair, DescribedGfs2) else other(pair.serving())
    second, writer = other(first), start_writer(pair)
    wanted = pair.sh(second, CHECKSUM)
    pair.at.write_text(f"{pair.at.read_text()}\n[versions]\nevery_hours = 0\n")

    for program, script in WAITING_PROGRAMS.items():
        with held_command(pair, CONVERT, first, program, script) as output:
            pair.lab.power_off(first)
        assert f"the conversion on {first} has not ended" in output[0]
        switch_on_and_wait(pair, first)
        print(f"the client waited for {writer.longest_pause():.1f} s")
        assert alarms(pair) == {"no-new-versions"}

    with held_command(pair, CONVERT, second, "lvconvert", WAITING_PROGRAMS["lvconvert"]):
        pair.lab.power_off(first)  # the only one that serves
    switch_on_and_wait(pair, first)

    print(pair.up(*CONVERT[1:], timeout=900).out)
    writer.longest_pause()
    volumes = {node: set(said.split()) - {"r0", "r0_tpool0"} for node, said in pair.both(VOLUMES).items()}
    assert volumes == {first: LEFT_BY_LVM, second: set()}
    take(pair)
    writer.assert_nothing_is_lost(pair.serving())
    assert pair.sh(pair.serving(), CHECKSUM) == wanted
    assert {
        pair.sh(node, f"cat /run/orchestrate-versions/files/@GMT*/{SHARE}/large | md5sum") for node in (N1, N2)
    } == {wanted}
