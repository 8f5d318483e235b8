"""The section [versions] of cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

STOP_WRITES, DELETE_VERSIONS = "stop-writes", "delete-versions"
LIMITS = {
    "every_hours": (0, 168),
    "keep_hours": (1, 168),
    "keep_days": (0, 100),
    "keep_weeks": (0, 100),
    "protect_days": (0, 365),
}


@frozen
class VersionsSection:
    """[versions]: [Previous versions](versions.md) of the shares and exports. The section may be empty. It needs
    `on_nodes`, and a logical volume below DRBD."""

    every_hours: int = 1
    """How often a version is taken. 0: only by `orchestrate versions take`. Values: hours, 0 to 168."""
    keep_hours: int = 24
    """Every version is kept for so long. Values: hours, 1 to 168."""
    keep_days: int = 14
    """The first version of each of so many days is kept. Values: 0 to 100."""
    keep_weeks: int = 8
    """The same for weeks. Values: 0 to 100."""
    protect_days: int = 7
    """If room runs short, only older versions are deleted. Values: days, 0 to 365."""
    when_full: str = STOP_WRITES
    """What happens if that is not enough. With `"delete-versions"`, clients can always write, and ransomware can push
    out every good version. Values: `"stop-writes"`, `"delete-versions"`."""

    def problems(self) -> Iterator[str]:
        """Yield the mistakes in this section's values, each as `key: what was expected`."""
        for key, (least, most) in LIMITS.items():
            if not least <= getattr(self, key) <= most:
                yield f"versions.{key}: {least} to {most} was expected, found {getattr(self, key)}"
        if self.when_full not in (STOP_WRITES, DELETE_VERSIONS):
            yield f'versions.when_full: "{STOP_WRITES}" or "{DELETE_VERSIONS}" was expected, found {self.when_full!r}'
