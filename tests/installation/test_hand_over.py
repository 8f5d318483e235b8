"""Functions of the hand-over's script, in a real shell with stand-ins for DRBD and systemd."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.subjects.installation.hand_over import hand_over_files
from tests.installation.settings_support import GFS2, written


@pytest.fixture
def run(tmp_path):
    functions = hand_over_files(written(tmp_path, GFS2), "fs2")[0].content.decode().rpartition("\nleave r0")[0]
    return lambda script: subprocess.run(["sh"], input=f"{functions}\n{script}", text=True, cwd=tmp_path).returncode


@pytest.mark.parametrize(("peer_disk", "code"), [("UpToDate", 0), ("Inconsistent", 1)])
@pytest.mark.parametrize("has_tie_breaker", [True, False])
def test_the_peer_is_stopped_only_if_its_own_disk_is_not_up_to_date(run, peer_disk, code, has_tie_breaker):
    """DRBD 9's `dstate` has a word for each peer."""
    events = [
        "exists device name:r0 volume:0 minor:0 disk:UpToDate client:no",
        "exists connection name:r0 peer-node-id:0 conn-name:fs1 connection:Connected role:Primary",
        f"exists peer-device name:r0 peer-node-id:0 conn-name:fs1 volume:0 peer-disk:{peer_disk} peer-client:no",
        "exists connection name:r0 peer-node-id:2 conn-name:tie connection:Connected role:Secondary",
        "exists peer-device name:r0 peer-node-id:2 conn-name:tie volume:0 peer-disk:Diskless peer-client:yes",
    ][: 5 if has_tie_breaker else 3]
    script = f"""generation=9 adm=disks setup=events {"other=:fs1" * has_tie_breaker}
        disks() {{ echo UpToDate/{peer_disk}{"/Diskless" * has_tie_breaker}; }}
        events() {{ printf '%s\\n' {" ".join(f"'{one}'" for one in events)}; }}
        is_not_used_by_peer r0 0"""
    assert run(script) == code


@pytest.mark.parametrize(("system", "is_leaving"), [("running", False), ("stopping", True)])
def test_a_peer_that_shuts_down_itself_stays_marked_as_leaving(run, tmp_path, system, is_leaving):
    stand_ins = f"systemctl() {{ echo {system}; }}; which_generation() {{ :; }}; stop_and_demote() {{ :; }}"
    assert run(f"{stand_ins}; LEAVING_FILE=leaving; stop_without_data r0 0 no") == 0
    assert (tmp_path / "leaving").exists() == is_leaving
