"""What is known about the power of a pair."""

from __future__ import annotations

from attrs import frozen

SILENT_SECONDS = 1800.0
"""No low battery lasts so long. A node that still runs then has mains power, even if its UPS cannot be asked."""


@frozen
class UpsReading:
    """`flags`: the words of NUT's ups.status. `why_silent`: why there are none."""

    flags: tuple[str, ...] = ()
    charge_percent: float | None = None
    runtime_seconds: float | None = None
    why_silent: str = ""

    @property
    def is_on_battery(self) -> bool:
        """Whether the mains have failed. A calibration also runs on the battery, and ends by itself."""
        return "OB" in self.flags and "CAL" not in self.flags

    @property
    def is_running_out(self) -> bool:
        """Whether the battery is low without mains, or NUT has announced that it switches the UPS off."""
        return "FSD" in self.flags or (self.is_on_battery and "LB" in self.flags)


@frozen
class PowerStop:
    """A node's mark that it was stopped for the UPS. `age_seconds`: None if the node has booted since."""

    node: str
    age_seconds: float | None


@frozen
class Power:
    """`was_on_battery`: at the last answer of the UPS. `is_silence_lasting`: it has not answered for a while.
    `stops`: the marks of the nodes that answer."""

    ups: UpsReading
    was_on_battery: bool = False
    is_silence_lasting: bool = False
    stops: tuple[PowerStop, ...] = ()

    @property
    def must_stop(self) -> bool:
        """A UPS that falls silent on battery counts as empty, as it does for NUT's upsmon."""
        if self.ups.why_silent:
            return self.was_on_battery and self.is_silence_lasting and not self.stops
        return self.ups.is_running_out

    @property
    def may_start(self) -> bool:
        """Whether the pair was stopped for the UPS, and the mains are back. The charge does not count, because a worn
        battery may never get it."""
        if self.ups.why_silent:
            return any(one.age_seconds is None or one.age_seconds >= SILENT_SECONDS for one in self.stops)
        return bool(self.stops) and not (self.ups.is_on_battery or self.ups.is_running_out)
