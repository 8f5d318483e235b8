"""Reads what a release has left on a node."""

from __future__ import annotations

import tarfile


def stored_files(kit, node):
    """The bytes of each file, by its path without the first slash. `kit`: the folder of that release's samples."""
    with tarfile.open(kit / f"nodes/{node}.tar.gz") as kept:
        return {one.name: kept.extractfile(one).read() for one in kept if one.isfile()}
