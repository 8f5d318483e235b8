"""`lab up --module` and `--kernel`: what was given runs from the first boot on."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from fixtures.lab import LabSpec, image, kernel
from tests.lab.cluster import booted


def test_what_was_given_runs_on_the_first_boot(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """The kernel's own DRBD under another version: which of the two runs can be seen. The kernel is the package's
    without some of its modules, in a folder."""
    image.cache_root().mkdir(parents=True, exist_ok=True)
    base, folder = image.provide(image.flavour("drbd")), tmp_path / "a kernel"
    folder.mkdir()
    subprocess.run(["debugfs", "-R", "rdump /usr/lib/modules .", base], cwd=folder, check=True, capture_output=True)
    (modules,) = (folder / "modules").iterdir()
    shutil.rmtree(modules / "kernel/fs")
    (folder / "linux").symlink_to(base.parent / kernel.PROGRAM)
    (own,) = modules.rglob("drbd.ko")
    data = own.read_bytes()
    (told,) = [word for word in data.split(b"\0") if word.startswith(b"version=")]
    (source,) = [word for word in data.split(b"\0") if word.startswith(b"srcversion=")]
    given, other = tmp_path / "drbd.ko", told[:-2] + b"99"
    given.write_bytes(data.replace(b"\0" + told + b"\0", b"\0" + other + b"\0").replace(source, source[:-4] + b"0000"))
    with booted(tmp_path / "lab", LabSpec(nodes=1, modules=(("drbd", str(given)),), kernel=str(folder))) as lab:
        (node,) = lab.status().nodes
        assert node.drbd == other.decode().removeprefix("version=")
        assert lab.run(node.name, "ls /usr/lib/modules/$(uname -r)/kernel", check=True).stdout.split() == sorted(
            path.name for path in (modules / "kernel").iterdir()
        )
    assert f"{node.name} runs drbd {node.drbd}" in " ".join(capfd.readouterr().err.split())
