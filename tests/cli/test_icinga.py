"""A real Icinga 2 runs the manual's example against a simulated pair."""

from __future__ import annotations

import json
import subprocess

import pytest

from tests.support.folder_of_pairs import SERVER, STANDBY, folder_of_pairs
from tests.support.icinga import ICINGA, needs_icinga, own_folders_and_user, running_icinga


@pytest.mark.long
@needs_icinga
def test_icinga_shows_each_state(tmp_path):
    with folder_of_pairs(tmp_path, 1) as (pair,), running_icinga(tmp_path / "icinga", pair.path) as icinga:
        output, data = icinga.wait_for_state("OK")
        assert output.strip() == "DRBD OK - simulated: files runs on linux-nas01"
        pair.power_off(STANDBY)
        icinga.wait_for_state("WARNING", "linux-nas02 cannot be reached")
        pair.power_off(SERVER)
        icinga.wait_for_state("CRITICAL", "nodes=0;")
        pair.path.write_text(pair.path.read_text().replace("minor", "minr"))
        icinga.wait_for_state("UNKNOWN", "Did you mean `minor`?")
    own = own_folders_and_user(icinga.folder)
    parse = f"{json.dumps(data.split())}.map(one => parse_performance_data(one))"
    parsed = json.loads(
        subprocess.run([ICINGA, "console", *own, "--eval", parse], capture_output=True, check=True).stdout
    )
    assert [(one["label"], one["value"], one["unit"], one["max"]) for one in parsed[:5]] == [
        ("nodes", 2, "", 2),
        ("served", 1, "", 1),
        ("alarms", 0, "", None),
        ("ready", 0, "", 1),
        ("out_of_sync", 0, "bytes", None),
    ]
