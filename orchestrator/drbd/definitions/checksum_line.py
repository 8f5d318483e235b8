"""The last line of a resource file that `orchestrate` writes, which shows whether a person has changed the file. Pure."""

from __future__ import annotations

import hashlib
import re

CHECKSUM_LINE = re.compile(r"^# checksum [0-9a-f]{16}: .*\n?", re.MULTILINE)


def without_checksum(text: str) -> str:
    """The text without that line."""
    return CHECKSUM_LINE.sub("", text)


def with_checksum(text: str) -> str:
    """The text with one such line, which is right for it."""
    body = without_checksum(text).strip("\n")
    checksum = hashlib.sha256(body.encode()).hexdigest()[:16]
    return f"{body}\n# checksum {checksum}: if you change this file, `orchestrate up` replaces it only with --apply-config\n"


def is_unchanged(text: str) -> bool:
    """The file is as it was written. False for one of a release that wrote no checksum."""
    return with_checksum(text).strip("\n") == text.strip("\n")
