"""A real ext4 that keeps in memory whatever is not flushed, and that shows what a power cut would leave."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from attrs import frozen

NEEDS_LOOP_DEVICES = pytest.mark.skipif(
    os.geteuid() != 0 or not Path("/dev/loop-control").exists(), reason="it needs root and loop devices"
)


def _run(*argv: str | Path) -> None:
    subprocess.run(argv, check=True, timeout=120)


@contextmanager
def _mounted(image: Path, place: Path) -> Iterator[Path]:
    """It has neither `sync` nor `dirsync`, and its journal waits longer than a test lasts."""
    place.mkdir(parents=True, exist_ok=True)
    _run("mount", "-o", "loop,commit=3000,noauto_da_alloc", image, place)
    try:
        yield place
    finally:
        _run("umount", place)


@frozen
class VolatileDisk:
    image: Path
    mount: Path

    def flush(self) -> None:
        _run("sync", "-f", self.mount)

    @contextmanager
    def after_power_cut(self) -> Iterator[Path]:
        """Yields the top of a copy of the disk as it is now."""
        copy = self.image.with_suffix(".cut")
        _run("cp", "--sparse=always", self.image, copy)
        with _mounted(copy, self.image.with_suffix(".left")) as left:
            yield left


@contextmanager
def volatile_disk(folder: Path, mount: Path) -> Iterator[VolatileDisk]:
    """Mounts an empty one. `folder`: for its image."""
    image = folder / "disk.img"
    _run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "64M")
    with _mounted(image, mount):
        (mount / "lost+found").rmdir()
        (disk := VolatileDisk(image, mount)).flush()
        yield disk
