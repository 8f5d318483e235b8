"""The version of a daemon that works together with the same daemon on the other node."""

from __future__ import annotations

import re

from attrs import frozen

UNKNOWN_VERSION = "an earlier version"
"""Of a daemon whose program has been replaced before any look had seen it."""


@frozen
class ProgramVersion:
    """The installed and the running version of a daemon. `installed`: what a start would run. `running`: what runs now,
    or the same as `installed` if nothing runs. Both have only the parts that must be equal on the nodes."""

    installed: str
    running: str

    def is_older_than(self, other: ProgramVersion) -> bool:
        """Whether the installed version is older than that of `other`, by their numbers."""
        return _numbers(self.installed) < _numbers(other.installed)


def _numbers(version: str) -> list[int]:
    return [int(one) for one in re.findall(r"[0-9]+", version)]
