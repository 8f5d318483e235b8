"""The README's way on two blank servers: `init`, `up`, `user add`, a client that writes, a version, and a power cut."""

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.office import Writer
from tests.lab.tutorial_support import blank_office, steps, type_step, until_status_says
from tests.lab.versions_support import assert_user_gets_both_back, overwrite_and_delete_after_a_version

pytestmark = pytest.mark.timeout(2400)


def test_init_up_and_user_add_make_a_share_that_outlasts_a_power_cut(tmp_path, monkeypatch):
    with blank_office(tmp_path, "1G") as pair:
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
        type_step(pair, "".join(steps()[:4]), patiently=False)
        writer = Writer(pair, "/mnt")
        writer.start()
        until_status_says(pair, f"{N2} serves after")
        version = overwrite_and_delete_after_a_version(pair)
        assert_user_gets_both_back(pair, N2, version)
        pair.lab.power_off(N1)
        until_status_says(pair, f"files runs on {N2}")
        print(f"power cut: the client waited for {writer.longest_pause():.1f} s")
        writer.assert_nothing_is_lost(N2)
        assert_user_gets_both_back(pair, N2, version)
