"""What is known about the power of a pair."""

from __future__ import annotations

from attrs import frozen

SILENT_SECONDS = 1800.0
"""No low battery lasts so long. A node that still runs then has mains power, even if its UPS cannot be asked."""
USUAL_LOW_SECONDS = 120.0
"""Most models call their battery low then."""
LAST_PERCENT = 30.0
"""The limit for a UPS that reports no runtime."""


@frozen
class UpsReading:
    """`flags`: the words of NUT's ups.status. `why_silent`: why there are none. `low_percent`, `low_seconds`: the charge
    and the runtime at which the UPS calls its battery low. `alarm`: its own words for the flag ALARM."""

    flags: tuple[str, ...] = ()
    charge_percent: float | None = None
    runtime_seconds: float | None = None
    why_silent: str = ""
    low_percent: float | None = None
    low_seconds: float | None = None
    alarm: str = ""

    @property
    def is_on_battery(self) -> bool:
        """Whether the battery carries the load. A calibration does that, too, and ends by itself."""
        return ("OB" in self.flags or self._is_emptied_on_mains) and "CAL" not in self.flags

    @property
    def _is_emptied_on_mains(self) -> bool:
        """Some models go on reporting OL while they discharge, and others always report DISCHRG. So the figures decide."""
        is_short = (
            0 < (self.runtime_seconds or 0) <= USUAL_LOW_SECONDS or 0 < (self.charge_percent or 0) <= LAST_PERCENT
        )
        return is_short and {"DISCHRG", "LB"} <= set(self.flags) and {"CHRG", "TEST"}.isdisjoint(self.flags)

    @property
    def is_forced_off_on_mains(self) -> bool:
        """NUT's announcement that it switches the UPS off stays until upsd restarts, also if the mains are back."""
        return "FSD" in self.flags and "OL" in self.flags and not self.is_on_battery

    @property
    def seconds_until_low(self) -> float | None:
        """How long the battery would last until the UPS calls it low; None if it reports no runtime. Some models always
        report a runtime of 0, or limits that they have passed and do not act on. Such values are left out."""
        if not (runtime := self.runtime_seconds):
            return None
        limits = [USUAL_LOW_SECONDS]
        if self.low_seconds and self.low_seconds < runtime:
            limits.append(self.low_seconds)
        if self.low_percent and self.charge_percent and self.low_percent < self.charge_percent:
            limits.append(runtime * self.low_percent / self.charge_percent)
        return runtime - max(limits)

    def is_short(self, early_seconds: float) -> bool:
        """Whether the battery is low, or would be so soon. Once it is, upsmon can cut the power within half a minute."""
        if "LB" in self.flags or not early_seconds:
            return "LB" in self.flags
        if (seconds := self.seconds_until_low) is not None:
            return seconds <= early_seconds
        return 0 < (self.charge_percent or 0) <= LAST_PERCENT


@frozen
class PowerStop:
    """A node's mark that it was stopped for the UPS. `age_seconds`: None if the node has booted since."""

    node: str
    age_seconds: float | None


@frozen
class Power:
    """`was_on_battery`: at the last answer of the UPS. `is_silence_lasting`: it has not answered for a while.
    `stops`: the marks of the nodes that answer. `early_seconds`: the stop begins so long before the battery is low."""

    ups: UpsReading
    was_on_battery: bool = False
    is_silence_lasting: bool = False
    stops: tuple[PowerStop, ...] = ()
    early_seconds: float = 0.0

    @property
    def is_running_out(self) -> bool:
        """Whether the battery is short without mains, or NUT has announced that it switches the UPS off."""
        return "FSD" in self.ups.flags or (self.ups.is_on_battery and self.ups.is_short(self.early_seconds))

    @property
    def must_stop(self) -> bool:
        """A UPS that falls silent on battery counts as empty, as it does for NUT's upsmon."""
        if self.ups.why_silent:
            return self.was_on_battery and self.is_silence_lasting and not self.stops
        return self.is_running_out

    @property
    def may_start(self) -> bool:
        """Whether the pair was stopped for the UPS, and the mains are back. The charge does not count, because a worn
        battery may never get it."""
        if self.ups.why_silent:
            return any(one.age_seconds is None or one.age_seconds >= SILENT_SECONDS for one in self.stops)
        return bool(self.stops) and not (self.ups.is_on_battery or self.is_running_out)
