"""Large, used and 4096-byte disks, and the office's configuration."""

from __future__ import annotations

import os
import subprocess
import sys
import tomllib

import pytest

from fixtures.lab import LabError, LabSpec, config, disks, tools
from fixtures.lab.disks import MIB
from fixtures.lab.layout import Layout, parse_size
from fixtures.lab.state import State


def test_the_default_memory_holds_the_bitmap():
    assert LabSpec(disk=parse_size("15T")).memory == LabSpec().memory + 480
    assert LabSpec(disk=parse_size("15T"), memory=300).memory == 300


def test_a_used_disk_has_old_bytes_and_stays_sparse(tmp_path):
    path = tmp_path / "disk"
    disks.make(path, LabSpec(disk=parse_size("1T"), used=True))
    with path.open("rb") as disk:
        assert all(any(os.pread(disk.fileno(), 512, at)) for at in (0, 1 << 39, (1 << 40) - 512))
    assert path.stat().st_size == 1 << 40
    assert path.stat().st_blocks * 512 < 256 * MIB
    path.unlink()


def test_zeros_take_no_room_but_replace_data_and_lengthen_a_file(tmp_path):
    layout, path = Layout(tmp_path), tmp_path / "disk"
    tools.provide(layout)
    path.write_bytes(b"x" * MIB)
    os.truncate(path, 31 * MIB)
    write = f"import os; fd = os.open('disk', os.O_RDWR); [os.pwrite(fd, bytes({MIB}), n * {MIB}) for n in range(32)]"
    env = {**os.environ, "LD_PRELOAD": f"./{layout.shim.name}"}
    subprocess.run([sys.executable, "-c", write], cwd=tmp_path, env=env, check=True)
    assert path.stat().st_blocks * 512 < 8 * MIB
    assert path.read_bytes().count(0) == 32 * MIB


@pytest.mark.parametrize(
    "options",
    [
        {"sectors": (4096,)},
        {"sectors": (512, 520)},
        {"sectors": (512, 512), "flavour": "sysv"},
        {"client": True},
        {"disk_kind": "tape"},
    ],
)
def test_impossible_hardware_is_refused(options):
    with pytest.raises(LabError):
        LabSpec(**options).check()


def test_an_office_is_read_back_and_its_configuration_names_its_user_and_disk(tmp_path):
    layout, spec = Layout(tmp_path), LabSpec(flavour="office", sectors=(512, 4096), client=True, witness=True)
    State(spec, "", "", "").save(layout)
    assert State.load(layout).spec == spec
    written = tomllib.loads(config.cluster_toml(layout, spec))
    assert (written["ssh"]["user"], written["resource"]["r0"]["disk"]) == ("owner", "/dev/loop1")
    assert ["fence" in node for node in written["node"].values()] == [False, False]
