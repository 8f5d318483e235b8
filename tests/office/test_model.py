"""The model of the office on real Samba. ORCHESTRATE_OFFICE_SEEDS chooses how many seeds the long test plays."""

import os
import random

import pytest

from fixtures.clients.office_model import OfficeModel
from tests.office.office_support import container_office

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
SEEDS = range(2, 2 + int(os.environ.get("ORCHESTRATE_OFFICE_SEEDS", "10")))


@pytest.mark.parametrize(
    ("seed", "steps"), [(1, 40), *(pytest.param(one, 200, marks=pytest.mark.long) for one in SEEDS)]
)
def test_nothing_is_opened_and_nothing_is_lost(tmp_path, seed, steps):
    with container_office(tmp_path) as office:
        OfficeModel(office, random.Random(seed)).run(steps)
