"""A pair on thick volumes gets thin pools for its versions, and the power is cut at each step, in both layouts."""

from __future__ import annotations

from contextlib import contextmanager

import pytest

from fixtures.clients.crowd import PASSWORD, SHARE, USER
from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from fixtures.lab.notes import ADDRESS
from tests.bench.shares_pairs import MOUNT, DescribedGfs2, DescribedPair
from tests.lab.cluster import DISK, N1, N2, booted
from tests.lab.office import Writer, keep_logs, until
from tests.lab.service_events import other
from tests.lab.versions_support import alarms, take

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

CONVERT = ("up", "--apply-config", "--convert-volumes")
THICK_VOLUME = f"vgcreate -q pair {DISK} && lvcreate -q -y -L 800M -n r0 pair"
"""The group keeps little more than the quarter that the manual asks for."""
CHECKSUM = f"md5sum <{MOUNT}/{SHARE}/large"
VOLUMES = "lvs --noheadings -o lv_name pair 2>/dev/null"
LEFT_BY_LVM = {"pool_metadata0", "lvol0"}
WAIT = ": >/run/waiting; until [ -e /run/go-on ]; do sleep 0.2; done"
IN_LVCONVERT, BEFORE_LVEXTEND = "lvconvert", "lvextend"
WAITING_PROGRAMS = {
    # LVM has then made the volumes for the metadata, and the thick volume is as it was
    IN_LVCONVERT: f"""
printf '#!/bin/sh\\n%s\\n' '{WAIT}; exec thin_restore "$@"' >/run/thin_restore; chmod +x /run/thin_restore
exec /usr/sbin/lvconvert --config 'global/thin_restore_executable="/run/thin_restore"' "$@"
""",
    # the pool is then as large as its volume, and so it is full
    BEFORE_LVEXTEND: f'{WAIT}; exec /usr/sbin/lvextend "$@"',
}


@pytest.fixture(params=[DescribedPair, DescribedGfs2])
def pair(request, tmp_path):
    with booted(tmp_path / "lab", LabSpec(memory=700, disk=1024, flavour="full", client=True)) as lab:
        for node in (N1, N2):
            lab.run(node, THICK_VOLUME, check=True)
        made = request.param(lab, tmp_path)
        try:
            made.make(disk="/dev/pair/r0")
            until(lambda: made.whole() and made.ready(), "the pair is ready")
            yield made
        finally:
            keep_logs(made)


@contextmanager
def conversion_waiting(pair, node, step, *, is_cut):
    """Types the command. The programs that wait are in /run, so they are gone after a power cut.

    `is_cut`: that node will lose its power."""
    install = f"cat >/run/{step} && chmod +x /run/{step} && ln -sf /run/{step} /usr/local/sbin/{step}"
    pair.lab.run(node, install, stdin=f"#!/bin/sh\n{WAITING_PROGRAMS[step]}", check=True)
    with pair.start(*CONVERT) as typed:
        try:
            until(lambda: typed.poll() is not None or "waiting" in pair.sh(node, "ls /run"), f"{step} on {node}", 2)
            assert typed.poll() is None, typed.communicate()
            yield
            said = "".join(typed.communicate(timeout=900))
        finally:
            typed.kill()
    print(f"--- {step} on {node}: exit {typed.returncode}\n{said}")
    assert typed.returncode in (3, 4, 5, 6), said
    assert not is_cut or f"the conversion on {node} has not ended" in said


def until_whole(pair):
    until(lambda: pair.run("up", timeout=900).code == 0 and pair.whole(), "`up` succeeds")


def test_the_power_is_cut_at_each_step(pair):
    lab, first = pair.lab, pair.serving()
    second = other(first)
    lab.run(CLIENT, f"mount -t cifs -o user={USER},password={PASSWORD},hard //{ADDRESS}/{SHARE} /mnt", check=True)
    lab.run(CLIENT, "dd if=/dev/urandom of=/mnt/large bs=1M count=50 conv=fsync", check=True)
    wanted, writer = pair.sh(first, CHECKSUM), Writer(pair, "/mnt")
    writer.start()
    pair.at.write_text(f"{pair.at.read_text()}\n[versions]\nevery_hours = 0\n")
    if isinstance(pair, DescribedGfs2):  # both are Primary, so the order is that of cluster.toml
        first, second = N2, N1

    for step in (IN_LVCONVERT, BEFORE_LVEXTEND):
        with conversion_waiting(pair, second, step, is_cut=True):
            lab.power_off(second)
        lab.power_on(second)
        until_whole(pair)
        print(f"the client waited for {writer.longest_pause():.1f} s")
        assert alarms(pair) == {"no-new-versions"}

    with conversion_waiting(pair, first, IN_LVCONVERT, is_cut=False):
        lab.power_off(second)  # the only one that serves
        pair.sh(first, ": >/run/go-on")
    lab.power_on(second)
    until_whole(pair)

    print(pair.up(*CONVERT[1:], timeout=900).out)
    writer.longest_pause()
    volumes = {node: set(said.split()) - {"r0", "r0_tpool0"} for node, said in pair.both(VOLUMES).items()}
    assert volumes == {first: set(), second: LEFT_BY_LVM}
    take(pair)
    writer.assert_nothing_is_lost(pair.serving())
    assert pair.sh(pair.serving(), CHECKSUM) == wanted
    assert {
        pair.sh(node, f"cat /run/orchestrate-versions/files/@GMT*/{SHARE}/large | md5sum") for node in (N1, N2)
    } == {wanted}
