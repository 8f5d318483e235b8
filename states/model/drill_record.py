"""The result of a drill, as both nodes keep it."""

from __future__ import annotations

from enum import Enum

from attrs import frozen


class DrillResult(Enum):
    """How far a drill has come, in the order in which it can get there."""

    BEGUN = "begun"
    TAKEN_OVER = "taken-over"
    INTERRUPTED = "interrupted"
    FAILED = "failed"
    PASSED = "passed"


@frozen
class DrillRecord:
    """The record of one drill. `at`: its beginning, in seconds since the epoch. `pause_seconds`: from the crash until
    `standby` answered; None if that was not seen. `why`: what has failed. `address_pauses`: where both nodes serve, the
    pause of each address."""

    at: int
    result: DrillResult
    crashed: str
    standby: str
    pause_seconds: float | None = None
    why: str = ""
    address_pauses: tuple[tuple[str, float], ...] = ()

    @property
    def summary(self) -> str:
        """The result of the drill in words, without a full stop."""
        if self.pause_seconds is None:
            seen = f"{self.standby} was not seen to take over from {self.crashed}"
        else:
            seen = f"{self.crashed} crashed, and {self.standby} served after {self.pause_seconds:.1f} s"
        if len(self.address_pauses) > 1:
            seen += f" ({', '.join(f'{address} after {seconds:.1f} s' for address, seconds in self.address_pauses)})"
        match self.result:
            case DrillResult.PASSED:
                return f"passed: {seen}"
            case DrillResult.FAILED:
                return f"failed: {self.why}"
            case DrillResult.INTERRUPTED:
                return f"interrupted: {seen}"
            case _:
                return f"still runs, or was killed: {seen}"
