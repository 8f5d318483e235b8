"""The supervisors of the tutorials' pairs install a new Samba by themselves, while a client writes."""

import time

import pytest

from tests.lab.tutorial_support import BOTH_SERVE, ONE_SERVES, blank_office, steps, type_step
from tests.lab.update_support import let_a_night_pass_while_a_client_writes
from tests.lab.versions_support import run_well

pytestmark = pytest.mark.timeout(2400)


@pytest.mark.parametrize("page", [BOTH_SERVE, ONE_SERVES])
def test_a_held_package_is_installed_at_night(tmp_path, monkeypatch, page):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    disk = "256M" if page == BOTH_SERVE else "64M"
    with blank_office(tmp_path, disk, packages=("unattended-upgrades", "needrestart")) as pair:
        type_step(pair, steps(page)[0], patiently=False)
        hour = time.gmtime().tm_hour
        night = f'[supervise]\nupdate_hours = "{hour}:00-{(hour + 3) % 24}:00"\n'
        pair.at.write_text(pair.at.read_text().replace("[supervise]\n", night))
        type_step(pair, "".join(steps(page)[1:4]), patiently=False)
        run_well(pair, "up")
        let_a_night_pass_while_a_client_writes(pair)
