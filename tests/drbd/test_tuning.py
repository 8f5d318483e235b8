"""Settings for fast disks, and files that were written with earlier defaults."""

from __future__ import annotations

import pytest

from orchestrator.drbd.definitions.checksum_line import with_checksum
from orchestrator.drbd.files import render_resource_file
from orchestrator.errors import ConfigError
from states.model.facts import DrbdGeneration
from states.model.state_enums import Layer
from tests.drbd.compare_definition_support import ONE, configured, read

EARLIER = 'resync.c_max_rate = "700M"\nresync.max_buffers = 8000\n'


def written(folder, keys):
    return with_checksum(render_resource_file(configured(folder, ONE + keys), "r0", DrbdGeneration.V84))


def compared(folder, file, keys=""):
    return read(configured(folder, ONE + keys), file, file)


def test_a_file_with_earlier_defaults_gets_the_present_ones_without_a_question(tmp_path):
    found = compared(tmp_path, file := written(tmp_path, EARLIER)).defined
    assert [one.needs_consent for one in found.changes] == [False, False]
    assert found.new == file.replace(" 8000;", " 80000;").replace(" 700M;", " 4G;")
    assert compared(tmp_path, file, EARLIER).defined.state is Layer.UP


@pytest.mark.parametrize(
    ("key", "line", "default"),
    [
        ("al_extents = 6433", "al-extents 6433;", "al-extents 1237;"),
        ('sndbuf_size = "10M"', "sndbuf-size 10M;", "sndbuf-size 0;"),
        ('resync.rs_discard_granularity = "64K"', "rs-discard-granularity 64K;", "rs-discard-granularity 0;"),
        ("disk_flushes = false", "disk-flushes no;", "disk-flushes yes;"),
    ],
)
def test_an_option_comes_and_goes_with_its_key(tmp_path, key, line, default):
    added = compared(tmp_path, written(tmp_path, ""), key).defined
    assert line in added.new
    assert [one.needs_consent for one in added.changes] == ["flushes" in key]
    removed = compared(tmp_path, with_checksum(added.new)).defined
    assert ([one.needs_consent for one in removed.changes], default in removed.new) == ([False], True)
    assert compared(tmp_path, added.new).defined.state is Layer.UP, "without a new checksum, a person has added it"


@pytest.mark.parametrize(
    "key", ["al_extents = 6434", "max_epoch_size = 0", 'rcvbuf_size = "11M"', 'resync.rs_discard_granularity = "2M"']
)
def test_a_value_that_drbd_would_not_keep_is_refused(tmp_path, key):
    with pytest.raises(ConfigError, match=f"{key.split()[0]}.* to .* was expected"):
        configured(tmp_path, ONE + key)
