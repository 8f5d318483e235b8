"""The supervisors of the tutorials' pairs install a new Samba by themselves, while a client writes."""

import time

import pytest

from tests.lab.kinds import in_both_offices
from tests.lab.update_support import let_a_night_pass_while_a_client_writes

pytestmark = pytest.mark.timeout(2400)


@in_both_offices
def test_a_held_package_is_installed_at_night(own_copy):
    hour = time.gmtime().tm_hour
    own_copy.edit("[supervise]\n", f'[supervise]\nupdate_hours = "{hour}:00-{(hour + 3) % 24}:00"\n')
    own_copy.apply()
    let_a_night_pass_while_a_client_writes(own_copy)
