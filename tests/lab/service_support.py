"""The set-up that `test_service.py` shares with other tests."""

from __future__ import annotations

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.service_pair import RESET, ServicePair


@pytest.fixture
def pair(lab, tmp_path):
    """The service runs on the first node."""
    made = ServicePair(lab, tmp_path)
    lab.heal()
    for node in (N1, N2):
        lab.power_on(node)
    made.install()
    made.up()
    assert made.serves() == [N1]
    yield made
    lab.heal()
    for node in (N1, N2):
        lab.power_on(node)
    made.both(RESET)  # the next test of this lab takes DRBD down
