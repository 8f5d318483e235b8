"""`orchestrate update` where one node serves. `test_tutorial_both_serve.py` has the same for the other layout."""

import pytest

from tests.lab.cluster import N2
from tests.lab.tutorial_support import blank_office, steps, type_step, until_status_says
from tests.lab.update_support import cut_the_power_of_the_other_node_during_an_update, update_while_a_client_writes

pytestmark = pytest.mark.timeout(2400)


@pytest.fixture
def pair(tmp_path):
    with blank_office(tmp_path, "64M") as made:
        type_step(made, "".join(steps()[:4]), patiently=False)
        until_status_says(made, f"{N2} serves after")
        yield made


def test_a_month_of_updates(pair):
    update_while_a_client_writes(pair)


def test_the_advice_brings_the_files_back_if_the_serving_node_loses_its_power(pair):
    cut_the_power_of_the_other_node_during_an_update(pair)
