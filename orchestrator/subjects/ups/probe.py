"""Judges the UPS. If a supervisor asks, it also stops the pair on a low battery, and lets it serve again."""

from __future__ import annotations

from attrs import evolve

from orchestrator.errors import LeaseHeldError, RefusedError, StepFailedError
from orchestrator.node.lease import own_holder_id
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.run.journal import Journal
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.ups.nut import read_ups
from orchestrator.subjects.ups.section import UpsAddress, UpsSection
from orchestrator.subjects.ups.stop import PowerMarks
from states.model.supervisor_status import SUPERVISOR_SUFFIX
from states.subjects.ups.facts import Power, UpsReading
from states.subjects.ups.problems import (
    ALARM_KINDS,
    ON_BATTERY,
    UPS_NOT_READY,
    UPS_UNREACHABLE,
    readiness_problems,
    ups_problems,
)

JUST_BOOTED_SECONDS = 300.0


async def _read(section: UpsSection, address: UpsAddress) -> UpsReading:
    ups = await read_ups(address)
    return evolve(ups, flags=tuple(one for one in ups.flags if one not in section.tolerated))


async def _ask_readiness(question: Question) -> Answer:
    if (section := question.config.ups) is None or section.address is None:
        return Answer()
    found = readiness_problems(section.name, await _read(section, section.address), section.stop_early_seconds)
    return Answer(one for one in found if question.thorough or one.kind is UPS_NOT_READY)


async def _ask_ups(question: Question) -> Answer:
    config, facts, marks = question.config, question.facts, PowerMarks(question.remote.transport)
    if config.ups is None or config.ups.address is None:
        return Answer()
    ups, raised = await _read(config.ups, config.ups.address), {one.code for one in question.raised}
    power, failure = Power(ups, early_seconds=config.ups.stop_early_seconds), ""
    may_be_held = power.is_running_out or raised or any(node.maintenance for node in facts.nodes)
    stops = await marks.read(question.reachable if may_be_held else ())
    # the alarm of an earlier supervisor may be from before a blackout
    has_booted = all(facts.node(name).uptime < JUST_BOOTED_SECONDS for name in question.reachable)
    was_on_battery, is_silence_lasting = ON_BATTERY.code in raised and not has_booted, UPS_UNREACHABLE.code in raised
    power = evolve(power, was_on_battery=was_on_battery, is_silence_lasting=is_silence_lasting, stops=stops)
    stops_by_itself = config.ups.stop and config.supervise.policy == "repair"
    if question.journal is not None and (power.may_start or (stops_by_itself and (power.must_stop or stops))):
        failure = await _follow(question, question.journal, power)
        power = evolve(power, stops=await marks.read(question.reachable))
    is_watched = question.may_repair or any(node.watcher for node in facts.nodes)
    found = ups_problems(config.ups.name, power, stops_by_itself=stops_by_itself and is_watched, failure=failure)
    # whether the UPS can be asked matters only where the supervisor runs, which tells the commands
    told = (one for one in found if one.kind is not UPS_UNREACHABLE or question.may_repair or not is_watched)
    charge = None if ups.charge_percent is None else ups.charge_percent / 100
    figures = {"on_battery": ups.is_on_battery, "charge": charge, "seconds_left": ups.runtime_seconds}
    return Answer(told, figures={} if ups.why_silent else {"ups": [figures]})


async def _follow(question: Question, journal: Journal, power: Power) -> str:
    """Return why that has failed, or "". The next question tries again."""
    from orchestrator.run.job import JobSite
    from orchestrator.subjects.ups.stop import follow_power  # `status` must not wait for these

    holder = f"{own_holder_id()}-ups{SUPERVISOR_SUFFIX}"  # not that of a repair, so that the lease keeps them apart
    site = JobSite(question.remote, journal, SilentProgressListener(), holder, question.clock)
    try:
        await follow_power(site, question.facts, power)
    except (RefusedError, StepFailedError, LeaseHeldError) as error:
        return " ".join(str(error).split())
    return ""


PROBES = (
    Probe(
        "UPS",
        _ask_ups,
        AlarmRule(ALARM_KINDS, lambda config, _: config.ups is not None, every_seconds=5, must_last_seconds=5),
    ),
    Probe(
        "UPS ready",
        _ask_readiness,
        AlarmRule(
            (UPS_NOT_READY,),
            lambda config, _: config.ups is not None,
            every_seconds=60,
            must_last_seconds=120,  # a self-test of the UPS looks like a fault
        ),
    ),
)
