"""The alarms about a UPS."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_edit, advise_repair, orchestrate_command
from states.subjects.ups.facts import Power, UpsReading

ON_BATTERY = ProblemKind("on-battery", Severity.WARNING, only_leader_knows=True)
STOPPED_FOR_UPS = ProblemKind("stopped-for-ups", Severity.CRITICAL, comes_first=True)
UPS_UNREACHABLE = ProblemKind("ups-unreachable", Severity.WARNING, only_leader_knows=True)
UPS_BATTERY_WORN = ProblemKind("ups-battery-worn", Severity.WARNING, only_leader_knows=True)
ALARM_KINDS = (ON_BATTERY, STOPPED_FOR_UPS, UPS_UNREACHABLE, UPS_BATTERY_WORN)
UPS_NOT_READY = ProblemKind("ups-not-ready", Severity.WARNING, only_leader_knows=True)
UPS_BATTERY_SHORT = ProblemKind("ups-battery-short", Severity.NOTICE)
SUBJECT = "UPS"
HARMLESS_FLAGS = frozenset(("OL", "CHRG", "HB", "CAL", "TEST", "TRIM", "BOOST", "ECO", "HE"))
FLAGS_WITH_OWN_ALARM = frozenset(("FSD", "RB"))
DOUBTS = {
    "BYPASS": "it passes the mains by its battery",
    "OVER": "it is overloaded",
    "OFF": "its outlets are off",
    "ALARM": "it has an alarm",
    "LB": "its battery is low, and is not being charged",
    "DISCHRG": "its battery is discharging, although it reports mains",
}


def _describe(name: str, ups: UpsReading) -> str:
    if ups.why_silent:
        return f"{name}: {ups.why_silent}"
    parts = [f"{name} reports {' '.join(ups.flags)}"]
    parts += [] if ups.charge_percent is None else [f"{ups.charge_percent:.0f} % charged"]
    parts += [] if ups.runtime_seconds is None else [f"{ups.runtime_seconds / 60:.0f} min left"]
    parts += [f'alarm "{ups.alarm}"'] if ups.alarm else []
    return ", ".join(parts)


def _advice_for_forced_shutdown() -> Advice:
    return advise_repair(
        "",
        "if no shutdown is wanted, type `systemctl restart nut-server` where upsd runs. "
        'If FSD comes back at once, write `tolerated = ["FSD"]` in [ups]',
    )


def ups_problems(name: str, power: Power, *, stops_by_itself: bool, failure: str = "") -> Iterator[Problem]:
    """Yield the alarms. `failure`: why the last attempt to stop or to release the pair has failed."""
    ups, seen = power.ups, _describe(name, power.ups)
    if ups.is_forced_off_on_mains and not failure:
        what = "NUT has announced that it switches the UPS off, although the mains are there"
        kind, what = (STOPPED_FOR_UPS, f"the pair was stopped, because {what}") if power.stops else (ON_BATTERY, what)
        yield Problem(kind, SUBJECT, what, seen, _advice_for_forced_shutdown(), Severity.CRITICAL)
    elif power.stops and not failure:
        wait = advise_repair("", "restore the power. A supervisor then starts the pair")
        yield Problem(STOPPED_FOR_UPS, SUBJECT, "the pair was stopped, because its UPS was running out", seen, wait)
    elif power.is_running_out or (power.must_stop and failure):
        what = "the UPS is running out" + ", and the pair could not be stopped" * bool(failure)
        advice = Advice("to stop the pair before the power ends", orchestrate_command("down"))
        yield Problem(ON_BATTERY, SUBJECT, what, "; ".join(filter(None, (seen, failure))), advice, Severity.CRITICAL)
    elif failure:
        advice = Advice("to start the pair when the power is back", orchestrate_command("up"))
        yield Problem(STOPPED_FOR_UPS, SUBJECT, "the stop for the UPS is unfinished", f"{seen}; {failure}", advice)
    elif ups.is_on_battery or (ups.why_silent and power.was_on_battery):
        then = "The pair stops by itself" if stops_by_itself else "Type `orchestrate down`"
        advice = advise_repair("", f"restore the power. {then} before the battery is empty")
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


def readiness_problems(name: str, ups: UpsReading, early_seconds: float) -> Iterator[Problem]:
    """Yield why the UPS may not bridge the next power failure. A flag that is not known counts as such a reason."""
    if "OL" not in ups.flags or ups.is_on_battery:
        return
    explained = {"CHRG": ("LB",), "CAL": ("LB", "DISCHRG", "OB"), "TEST": ("DISCHRG",), "RB": ("ALARM",)}
    harmless = HARMLESS_FLAGS.union(FLAGS_WITH_OWN_ALARM, *(explained.get(one, ()) for one in ups.flags))
    if doubted := [one for one in ups.flags if one not in harmless]:
        reasons = "; ".join(DOUBTS.get(one, f"the meaning of {one} is not known") for one in doubted)
        words = f"look at the UPS. If this model always reports that, add {', '.join(doubted)} to `tolerated` in [ups]"
        what = f"the UPS may not bridge a power failure: {reasons}"
        yield Problem(UPS_NOT_READY, SUBJECT, what, _describe(name, ups), advise_repair("", words))
    elif ups.is_short(early_seconds):
        what = "the battery of the UPS is so short that each power failure stops the pair at once"
        words = "if that stays so when it is charged, replace the battery, or lower `stop_early_seconds` in [ups]"
        yield Problem(UPS_BATTERY_SHORT, SUBJECT, what, _describe(name, ups), advise_repair("", words))
    elif not (ups.runtime_seconds or ups.charge_percent):
        what = "the UPS reports neither runtime nor charge, so the pair stops only when the battery is low"
        words = "if upsmon switches that UPS off, give it `FINALDELAY 180` in upsmon.conf"
        yield Problem(UPS_BATTERY_SHORT, SUBJECT, what, _describe(name, ups), advise_repair("", words))
