"""The section [smart] of cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

SELF_TESTS = ("short", "long", "off")


@frozen
class SmartSection:
    """[smart]: How the nodes' [physical disks are watched](../guide/supervise.md#disks). They are also watched without
    this section."""

    self_test: str = "short"
    """The self-test that a supervisor starts on each disk, on one node at a time: a short one each week, or a long one,
    which reads the whole disk, each month. Values: `"short"`, `"long"`, `"off"`."""
    tolerated: tuple[str, ...] = ()
    """Disks whose counts of errors and bad sectors raise no alarm. A failed self-test, or the disk's own verdict, still
    does. Values: serial numbers."""

    def problems(self) -> Iterator[str]:
        """Yield the mistakes in this section."""
        if self.self_test not in SELF_TESTS:
            yield f"smart.self_test: one of {', '.join(SELF_TESTS)} was expected, found {self.self_test!r}"
