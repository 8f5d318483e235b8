"""`orchestrate update` where one node serves. `test_tutorial_both_serve.py` has the same for the other layout."""

import pytest

from tests.lab.cluster import N2
from tests.lab.tutorial_support import blank_office, steps, type_step, until_status_says
from tests.lab.update_support import update_while_a_client_writes

pytestmark = pytest.mark.timeout(2400)


def test_a_month_of_updates(tmp_path):
    with blank_office(tmp_path, "64M") as pair:
        type_step(pair, "".join(steps()[:4]), patiently=False)
        until_status_says(pair, f"{N2} serves after")
        update_while_a_client_writes(pair)
