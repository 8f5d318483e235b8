"""What is known about the disks of one node."""

from __future__ import annotations

from enum import Enum

from attrs import evolve, frozen

HOUR_SECONDS = 3600.0
TESTING_SECONDS, UNABLE_SECONDS = 600.0, 24 * HOUR_SECONDS
"""Between two readings of a disk that tests itself or is silent, and of one that has never given a verdict."""


class DiskHealth(Enum):
    """What SMART says about a disk."""

    GOOD = "good"
    FAILING = "failing"
    UNKNOWN = "unknown"


@frozen
class Smart:
    """One answer of smartctl. None: the disk does not report that. `passed`: the disk's own verdict. `complaints`: its
    reasons against itself. `why_unknown`: why there is no verdict. `is_unable`: the disk has answered without one.
    `failed_test`: the result of a self-test that no later one has disproved. `hours_since_tests`: of operation, since
    the last test of any kind and since the last long one; None if the disk has no self-tests that smartctl can follow."""

    model: str = ""
    serial: str = ""
    passed: bool | None = None
    complaints: tuple[str, ...] = ()
    is_only_hot: bool = False
    why_unknown: str = ""
    is_unable: bool = False
    is_asleep: bool = False
    unreadable_sectors: int | None = None
    replaced_sectors: int | None = None
    uncorrected_errors: int | None = None
    percent_used: int | None = None
    celsius: int | None = None
    failed_test: str = ""
    is_testing: bool = False
    hours_since_tests: tuple[int, int] | None = None


@frozen
class SmartRecord:
    """What a node remembers of a disk until its next boot. `identity`: tells a new disk with the same name from the old
    one. `asked`, `test_started`, `silent_since`: the node's uptime. `why_silent`: why the last reading has failed."""

    identity: str
    asked: float
    smart: Smart
    test_started: float | None = None
    silent_since: float | None = None
    why_silent: str = ""


@frozen
class Disk:
    """A physical disk, by the kernel's name. `why_unasked`: why smartctl is not run for it. `is_suspended`: the kernel
    would wake it for any question. `is_mirrored`: all its data is in arrays that can lose a disk."""

    name: str
    identity: str = ""
    model: str = ""
    serial: str = ""
    has_data: bool = False
    is_mirrored: bool = False
    is_sata: bool = False
    is_suspended: bool = False
    why_unasked: str = ""
    record: SmartRecord | None = None

    @property
    def smart(self) -> Smart:
        """The last answer, or why there is none."""
        if self.record is not None:
            return self.record.smart
        return Smart(why_unknown=self.why_unasked or ("it sleeps" if self.is_suspended else "it was not asked yet"))

    @property
    def why_silent(self) -> str:
        """Why the last reading has failed; "" if the disk has answered it."""
        return "" if self.record is None else self.record.why_silent

    @property
    def silent_seconds(self) -> float:
        """From the first to the last of the readings that have failed in a row."""
        record = self.record
        return 0.0 if record is None or record.silent_since is None else record.asked - record.silent_since

    @property
    def label(self) -> tuple[str, str]:
        """The model and the serial number, as far as they are known."""
        return self.smart.model or self.model, self.smart.serial or self.serial

    def __str__(self) -> str:
        model, serial = self.label
        known = ", ".join(filter(None, (model, serial and f"serial number {serial}")))
        return f"{self.name} ({known})" if known else self.name

    def is_reading_due(self, uptime: float, *, fresh: bool = False) -> bool:
        """Whether smartctl is to be run now. `fresh`: also if the last answer is recent."""
        if self.why_unasked or self.is_suspended:
            return False
        if fresh or self.record is None:
            return True
        if self.smart.is_testing or self.why_silent:
            return uptime >= self.record.asked + TESTING_SECONDS
        return uptime >= self.record.asked + (UNABLE_SECONDS if self.smart.is_unable else HOUR_SECONDS)

    def with_answer(self, smart: Smart, uptime: float) -> Disk:
        """Return the disk with a new answer. One that sleeps or is silent keeps its last verdict, so its alarm stays."""
        record = evolve(self.record or SmartRecord(self.identity, uptime, smart), asked=uptime)
        had_verdict = self.smart.passed is not None
        if smart.passed is None and not smart.is_asleep and (had_verdict or not smart.is_unable):
            since = uptime if record.silent_since is None else record.silent_since
            record = evolve(record, silent_since=since, why_silent=smart.why_unknown)
        else:
            record = evolve(record, silent_since=None, why_silent="")
        if smart.passed is None and had_verdict:
            smart = evolve(self.smart, is_testing=self.smart.is_testing and not smart.is_asleep)
        return evolve(self, record=evolve(record, smart=smart))


@frozen
class Array:
    """An array of md. `missing`: how many of its `slots` have no disk that is in sync. `failed`, `working`: the physical
    disks below its members. `action`: md's sync_action."""

    name: str
    level: str
    slots: int
    missing: int
    action: str = "idle"
    failed: tuple[str, ...] = ()
    working: tuple[str, ...] = ()
    has_data: bool = False


@frozen
class NodeDisks:
    """The disks below the replicated data and the system of one node."""

    node: str
    uptime: float
    disks: tuple[Disk, ...] = ()
    arrays: tuple[Array, ...] = ()

    def describe(self, name: str) -> str:
        """Name a disk with its model and serial number, if the node still has it."""
        return next((str(one) for one in self.disks if one.name == name), name)
