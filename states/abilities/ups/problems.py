"""The alarms about a UPS."""

from __future__ import annotations

from collections.abc import Iterator

from states.abilities.ups.facts import Power, UpsReading
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_edit, advise_repair, orchestrate_command

ON_BATTERY = ProblemKind("on-battery", Severity.WARNING, only_leader_knows=True)
STOPPED_FOR_UPS = ProblemKind("stopped-for-ups", Severity.CRITICAL, comes_first=True)
UPS_UNREACHABLE = ProblemKind("ups-unreachable", Severity.WARNING, only_leader_knows=True)
UPS_BATTERY_WORN = ProblemKind("ups-battery-worn", Severity.WARNING, only_leader_knows=True)
ALARM_KINDS = (ON_BATTERY, STOPPED_FOR_UPS, UPS_UNREACHABLE, UPS_BATTERY_WORN)
SUBJECT = "UPS"


def _describe(name: str, ups: UpsReading) -> str:
    if ups.why_silent:
        return f"{name}: {ups.why_silent}"
    parts = [f"{name} reports {' '.join(ups.flags)}"]
    parts += [] if ups.charge_percent is None else [f"{ups.charge_percent:.0f} % charged"]
    parts += [] if ups.runtime_seconds is None else [f"{ups.runtime_seconds / 60:.0f} min left"]
    return ", ".join(parts)


def ups_problems(name: str, power: Power, *, stops_by_itself: bool, failure: str = "") -> Iterator[Problem]:
    """Yield the alarms. `failure`: why the last attempt to stop or to release the pair has failed."""
    ups, seen = power.ups, _describe(name, power.ups)
    if power.stops and not failure:
        wait = advise_repair("", "restore the power. A supervisor then starts the pair")
        yield Problem(STOPPED_FOR_UPS, SUBJECT, "the pair was stopped, because its UPS was running out", seen, wait)
    elif ups.is_running_out or (power.must_stop and failure):
        what = "the UPS is running out" + ", and the pair could not be stopped" * bool(failure)
        advice = Advice("to stop the pair before the power ends", orchestrate_command("down"))
        yield Problem(ON_BATTERY, SUBJECT, what, "; ".join(filter(None, (seen, failure))), advice, Severity.CRITICAL)
    elif failure:
        advice = Advice("to start the pair when the power is back", orchestrate_command("up"))
        yield Problem(STOPPED_FOR_UPS, SUBJECT, "the stop for the UPS is unfinished", f"{seen}; {failure}", advice)
    elif ups.is_on_battery or (ups.why_silent and power.was_on_battery):
        then = "The pair stops by itself" if stops_by_itself else "Type `orchestrate down`"
        advice = advise_repair("", f"restore the power. {then} when the battery is low")
        yield Problem(ON_BATTERY, SUBJECT, "the power has failed, and the UPS runs on its battery", seen, advice)
    if ups.why_silent:
        advice = advise_edit(
            f"try `upsc {name}` on the supervisor's machine, and correct NUT or `name` in [ups]", CHECK
        )
        yield Problem(UPS_UNREACHABLE, SUBJECT, "the UPS cannot be asked, so a power failure is not seen", seen, advice)
    if "RB" in ups.flags:
        yield Problem(
            UPS_BATTERY_WORN, SUBJECT, "the UPS asks for a new battery", seen, advise_repair("", "replace it")
        )
