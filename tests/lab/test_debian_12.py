"""The essentials on nodes with Debian 12; all other scenarios run on the lab's default release."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.lab import Lab, LabSpec
from fixtures.lab.layout import CLIENT
from tests.lab import kinds, recover_support, up_support
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.growing_office_support import as_client, typed
from tests.lab.office import Writer, until
from tests.lab.versions_support import assert_user_gets_both_back, overwrite_and_delete_after_a_version

pytestmark = pytest.mark.timeout(2400)
SUITE = "bookworm"


def assert_guests_and_move_in_work(pair):
    pair.at.write_text(pair.at.read_text() + '\n[share.scans]\nguests = "write"\n')
    pair.up("--yes")
    mount = "mount --mkdir -t cifs -o guest,nosharesock //10.99.0.50/scans /guest"  # anna's connection has to sign
    scan = f"{mount} && echo scan >/guest/a && ls /guest && umount /guest"
    assert pair.lab.run(CLIENT, scan, check=True, timeout=300).stdout == "a\n"
    assert "blocks available" in as_client(
        pair, evolve(pair.anna, share="scans", user="", password=""), "smbclient", "-c", "ls"
    )
    line = f"orchestrate move-in //10.99.0.50/scans files/scans --user {day.USER} --password-stdin --yes"
    assert "Files copied: 1" in typed(pair, f"echo {day.PASSWORD} | {line}")
    assert pair.lab.run(CLIENT, "cat /mnt/scans/a", check=True, timeout=300).stdout == "scan\n"


# It comes first, because the lab of the other tests stays up until the end of the file.
@pytest.mark.parametrize("like", [kinds.BOTH_SERVE, kinds.ONE_SERVES], ids=lambda kind: kind.name)
def test_a_file_server_keeps_files_and_versions_through_a_power_cut(tmp_path, like):
    with booted(tmp_path / "lab", evolve(like.spec, suite=SUITE)) as lab:
        assert 'VERSION_ID="12"' in lab.run(N1, "cat /etc/os-release", check=True).stdout
        pair = like.pair(lab, tmp_path)
        like.set_up(pair)
        like.start(pair)
        assert_guests_and_move_in_work(pair)
        writer = Writer(pair, "/mnt")
        writer.start()
        version = overwrite_and_delete_after_a_version(pair)
        until(pair.is_at_rest, "`status` advises nothing")
        lost, left = (N1, N2) if pair.serving() == N1 else (N2, N1)
        lab.power_off(lost)
        print(f"power cut: the client waited for {writer.longest_pause():.1f} s")
        writer.assert_nothing_is_lost(left)
        assert_user_gets_both_back(pair, left, version)


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """As the other scenarios' lab, with the older release."""
    with booted(tmp_path_factory.mktemp("debian-12") / "lab", LabSpec(nodes=2, disk=48, suite=SUITE)) as made:
        yield made


torn = recover_support.torn


def test_blank_disks_to_two_primaries(cluster):
    up_support.check_first_up(cluster)


def test_a_split_brain_is_recovered(torn: Cluster, tmp_path: Path) -> None:
    recover_support.check_recovery(torn, tmp_path)
