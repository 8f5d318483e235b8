"""The essentials on nodes with Debian 12; all other scenarios run on the lab's default release."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from fixtures.lab import Lab, LabSpec
from tests.lab import recover_support, up_support
from tests.lab.cluster import Cluster, booted

pytestmark = recover_support.pytestmark


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """As the other scenarios' lab, with the older release."""
    with booted(tmp_path_factory.mktemp("debian-12") / "lab", LabSpec(nodes=2, disk=48, suite="bookworm")) as made:
        assert 'VERSION_ID="12"' in made.run(made.names()[0], "cat /etc/os-release", check=True).stdout
        yield made


torn = recover_support.torn


def test_blank_disks_to_two_primaries(cluster):
    up_support.check_first_up(cluster)


def test_a_split_brain_is_recovered(torn: Cluster, tmp_path: Path) -> None:
    """On every run; the same on the default release is marked long, where a pair that was made by hand is recovered on
    every run."""
    recover_support.check_recovery(torn, tmp_path)
