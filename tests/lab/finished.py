"""Finished pairs. Each kind is set up once for a state of the source, and is kept switched off in the lab's cache.
A test gets a copy of its disks."""

from __future__ import annotations

import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from attrs import frozen

from fixtures.lab import Lab, LabSpec, image, kernel
from orchestrator.subjects.installation.program import program_digest
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.office import until
from tests.tiers.imports import ROOT, files_behind

UNUSED_SECONDS = 3 * 3600
"""Making a pair deletes those that no test has asked for during this time."""
FILES_OF_THE_OWNER = "owner"


@frozen
class Kind:
    """`pair` gives the object for a lab and the owner's folder. `set_up` begins with blank servers. `start` begins
    with a copy that has booted."""

    name: str
    spec: LabSpec
    pair: Callable[[Lab, Path], Cluster]
    set_up: Callable[[Cluster], object]
    start: Callable[[Cluster], object] = lambda _: None


@contextmanager
def copy_of(kind: Kind, folder: Path, disk_kind: str = "", memory: int = 0) -> Iterator[Cluster]:
    """A pair of that kind, for this caller alone."""
    saved, began = provide(kind), time.monotonic()
    shutil.copytree(saved / FILES_OF_THE_OWNER, folder, dirs_exist_ok=True)
    Lab(folder / "lab").restore(saved / "lab", disk_kind, memory)
    with booted(folder / "lab", None) as lab:
        pair = kind.pair(lab, folder)
        kind.start(pair)
        print(f"a copy of the pair {kind.name} took {time.monotonic() - began:.0f} s")
        yield pair


def provide(kind: Kind) -> Path:
    """The folder of the saved pair. Two tests that want it at once make it once."""
    pairs = image.cache_root() / "pairs"
    pairs.mkdir(parents=True, exist_ok=True)
    saved = pairs / f"{kind.name}-{_key(kind)}"
    with image.locked(pairs / f"{kind.name}.lock"):
        if not saved.exists():
            _delete_unused(pairs, kind)
            with tempfile.TemporaryDirectory(prefix=f"{kind.name}-part-", dir=pairs) as part:
                _make(kind, Path(part, "pair"))
                Path(part, "pair").rename(saved)
        os.utime(saved)
    return saved


def _make(kind: Kind, saved: Path) -> None:
    """The folder of a set-up that fails stays, with its logs."""
    folder = Path(tempfile.mkdtemp(prefix=f"{kind.name}-"))
    with booted(folder / "lab", kind.spec) as lab:
        kind.set_up(kind.pair(lab, folder))
        _shut_down(lab)
        lab.save(saved / "lab")
    shutil.copytree(folder, saved / FILES_OF_THE_OWNER, ignore=shutil.ignore_patterns("lab", ".ssh"))
    shutil.rmtree(folder)


def _shut_down(lab: Lab) -> None:
    """A power cut would make each copy begin with a resync."""
    for node in (N1, N2):
        lab.run(node, "systemctl poweroff >/dev/null 2>&1 </dev/null &", check=True)
    until(lambda: not any(map(lab.is_on, (N1, N2))), "both nodes are off", 0.2)


def _delete_unused(pairs: Path, kind: Kind) -> None:
    for old in pairs.glob(f"{kind.name}-*"):
        if time.time() - old.stat().st_mtime > UNUSED_SECONDS:
            shutil.rmtree(old)


def _key(kind: Kind) -> str:
    flavour = image.flavour(kind.spec.flavour, kind.spec.suite).with_packages(kind.spec.packages)
    built = image.provide(flavour).stat().st_mtime_ns  # a node's disk holds only its differences from that file
    parts = (program_digest(), _digest_of_the_makers(), built, os.environ.get(kernel.VARIABLE, ""))
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:16]


@cache
def _digest_of_the_makers() -> str:
    files = {*files_behind(ROOT / "tests/lab/kinds.py"), *ROOT.glob("fixtures/lab/*.c")}
    return hashlib.sha256(b"".join(file.read_bytes() for file in sorted(files))).hexdigest()
