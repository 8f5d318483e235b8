"""The folder in which a benchmark makes its labs."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def bench_folder() -> Iterator[str]:
    """It is removed at the end. After a failure it stays, with the logs of the machines and without their disks."""
    folder = Path(tempfile.mkdtemp(prefix="bench-"))
    try:
        yield str(folder)
    finally:
        _clean_up(folder)


def _clean_up(folder: Path) -> None:
    kept = [*folder.glob("logs/failure"), *folder.glob("*/logs/failure")]
    if not kept:
        shutil.rmtree(folder)
        return
    for lab in (one.parents[1] / "lab" for one in kept):
        if lab.is_dir():
            shutil.rmtree(lab)
