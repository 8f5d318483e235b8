"""`orchestrate update` in the office."""

import pytest

from tests.lab.kinds import OFFICE_ONE_SERVES, in_both_offices, on_pair
from tests.lab.office import until
from tests.lab.update_support import cut_the_power_of_the_other_node_during_an_update, update_while_a_client_writes

pytestmark = pytest.mark.timeout(2400)


@pytest.fixture
def pair(own_copy):
    until(own_copy.is_at_rest, "`status` advises nothing")
    return own_copy


@in_both_offices
def test_a_month_of_updates(pair):
    update_while_a_client_writes(pair)
    until(pair.is_serving, "each address is where it belongs")


@on_pair(OFFICE_ONE_SERVES)
def test_the_advice_brings_the_files_back_if_the_serving_node_loses_its_power(pair):
    cut_the_power_of_the_other_node_during_an_update(pair)
