"""Packs files for a node, and names a set of files by its content."""

from __future__ import annotations

import hashlib
import io
import tarfile
from collections.abc import Iterable

from attrs import field, frozen


@frozen
class PackedFile:
    """`name`: its path inside the archive."""

    name: str
    content: bytes = field(repr=False)
    mode: int = 0o644


def content_digest(files: Iterable[PackedFile]) -> str:
    """16 hexadecimal digits."""
    digest = hashlib.sha256()
    for file in files:
        digest.update(f"{file.name} {len(file.content)}\n".encode() + file.content)
    return digest.hexdigest()[:16]


def pack(files: Iterable[PackedFile]) -> bytes:
    """A tar archive with gzip. Its files belong to root."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=1) as archive:
        for file in files:
            entry = tarfile.TarInfo(file.name)
            entry.size, entry.mode = len(file.content), file.mode
            archive.addfile(entry, io.BytesIO(file.content))
    return packed.getvalue()
