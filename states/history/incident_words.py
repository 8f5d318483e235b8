"""An incident in sentences: what failed, what clients got, what was done and by whom, and whether data was at risk.

The terminal, the page and the report print the same sentences. Each of them adds the times in its own way.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from itertools import chain, groupby, pairwise

from attrs import frozen

from states.health.data_safety import CopiesState
from states.health.serving_summary import list_names
from states.history.incidents import FLICKER_SECONDS, NOT_SERVED, History, Incident, IncidentKind
from states.history.periods import Period, ServiceLevel
from states.history.records import Condition, Deed, DeedKind, JobEnd, alarm_without_age
from states.model.job import JobKind
from states.model.problem import Severity
from states.model.size_format import format_span

CAUSE_SECONDS = 3.0
"""A node that is lost so soon after the beginning is the cause."""
FENCE_AFTER_LOSS_SECONDS = 120.0
"""A node that fences its peer so soon after it was missed has not been away, because a boot and a start take longer."""
MAX_EVENTS = 40
KIND_WORDS = {
    IncidentKind.OUTAGE: "Outage",
    IncidentKind.COPIES_DIFFER: "Copies differ",
    IncidentKind.CRITICAL: "Critical",
    IncidentKind.UNKNOWN: "Not known",
    IncidentKind.PLANNED: "Planned",
    IncidentKind.NO_SPARE: "No spare",
    IncidentKind.WARNING: "Warning",
    IncidentKind.NOTICE: "Notice",
}
DEED_WORDS = {
    DeedKind.FENCE: "{by} had {node} switched off.",
    DeedKind.FENCE_ACK: "{by} confirmed that {node} has no power.",
    DeedKind.NODE_FENCE: "{about}",
    DeedKind.CONSENT: "{by} agreed that {node} loses its changes of {about}.",
    DeedKind.MAINTENANCE: "{node} was put into maintenance: {about}.",
}
UNKNOWN_NOW = "Whether clients are served is not known."
SPLIT = "Each node went on with its own data."
JOB_END_WORDS = {
    JobEnd.UNKNOWN: "still runs, or was killed",
    JobEnd.DONE: "took {span}",
    JobEnd.FAILED: "failed after {span}",
    JobEnd.INTERRUPTED: "was interrupted after {span}",
    JobEnd.LEFT_TO_NODE: "was started on {node}",
}
SERIOUS_DEEDS = (DeedKind.FENCE, DeedKind.NODE_FENCE, DeedKind.FENCE_ACK, DeedKind.CONSENT)


@frozen
class Event:
    """One line of an incident."""

    at: float
    words: str


def format_availability(part: float) -> str:
    """Format a fraction as a percentage. It is never rounded up, so that only a time without an outage has 100 %."""
    return "100 %" if part == 1 else f"{math.floor(part * 1e5) / 1e3:.3f} %"


def summarize_history(history: History) -> str:
    """Summarize the outages and the availability, and how long the service was stopped on purpose, unknown or
    unwatched."""
    part, count = history.availability, len(history.outages)
    planned, unknown, unwatched = map(
        history.seconds, (ServiceLevel.PLANNED, ServiceLevel.UNKNOWN, ServiceLevel.UNWATCHED)
    )
    if part is None and not planned and not unknown:
        return "No supervisor has recorded anything about this time."
    lasted = "at least " * any(one.may_be_longer for one in history.outages)
    lasted += format_span(history.seconds(ServiceLevel.OUTAGE))
    found = [
        "No outage." if not count else f"1 outage of {lasted}." if count == 1 else f"{count} outages, {lasted} in all."
    ]
    if part is not None:
        found.append(f"Availability: {format_availability(part)}.")
    for seconds, words in ((planned, "Stopped on purpose"), (unknown, "Not known"), (unwatched, "Not watched")):
        if seconds >= 1:
            found.append(f"{words}: {format_span(seconds)}.")
    return " ".join(found)


# -- the summary of an incident ----------------------------------------------------------------------------------------


def describe_cause(incident: Incident) -> str:
    """Say what failed, or who began the incident."""
    if incident.kind is IncidentKind.PLANNED and (drill := incident.periods[0].drill) is not None:
        return describe_drill(drill)
    seen = [(one.start, one.condition) for one in incident.periods if one.condition is not None]
    if not seen:
        return f"Alarm: {incident.alarm}." if incident.alarm else next(_deed_events(incident.deeds)).words
    began, first = seen[0]
    if leaving := {name: None for at, one in seen if at <= began + CAUSE_SECONDS for name in one.leaving}:
        return f"{list_names(tuple(leaving))} {'was' if len(leaving) == 1 else 'were'} shut down."
    if incident.began_on_purpose:
        asked = [one for one in incident.deeds if one.what in (DeedKind.COMMAND, DeedKind.MAINTENANCE)]
        asked = [one for one in asked if one.at <= began + CAUSE_SECONDS and one.about]
        if asked:
            return _describe_deed(asked[-1])
        return (
            "A command was at work."
            if first.command or not first.marked
            else f"{list_names(first.marked)}: maintenance."
        )
    noticed = incident.periods[0].end if first.writes_waited else began
    lost = {name: None for at, one in seen if at <= noticed + CAUSE_SECONDS for name in one.lost}
    fence = next((one for one in incident.deeds if one.what is DeedKind.NODE_FENCE), None)
    if fence is not None and fence.by in lost and fence.at - began <= FENCE_AFTER_LOSS_SECONDS:
        lost = {fence.node: None}  # the supervisor that has missed the survivor ran on the victim
    if lost:
        gone = incident.outages or fence or any(one.off for _, one in seen)
        return f"{list_names(lost)} {'could not be reached' if not gone else 'was lost' if len(lost) == 1 else 'were lost'}."
    if diskless := {name: None for at, one in seen if at <= began + CAUSE_SECONDS for name in one.diskless}:
        return f"DRBD lost its disk on {list_names(diskless)}."
    if incident.copies_differed and noticed > began:  # the wait for the peer was the lesser trouble
        return SPLIT
    old = incident.before.condition.alarms if incident.before and incident.before.condition else ()
    alarms = [alarm for at, one in seen if at <= began + CAUSE_SECONDS for alarm in _new_alarms(old, one)]
    if first.why or alarms:
        return first.why or f"{alarms[0]}."
    if first.idle and first.copies is CopiesState.EQUAL:
        return f"{list_names(first.idle)} did not serve."
    return SPLIT if incident.copies_differed else "The replication was interrupted."


def _new_alarms(old: Iterable[str], new: Condition) -> list[str]:
    known = set(map(alarm_without_age, old))
    return [one for one in new.alarms if alarm_without_age(one) not in known]


def describe_clients(incident: Incident) -> str:
    """Say whether and when clients were served; "" if the incident says nothing about that."""
    outages = incident.outages
    if not outages:
        unknown = sum(one.seconds for one in incident.periods if one.service is ServiceLevel.UNKNOWN)
        if incident.ongoing and incident.periods:
            return "Clients are served." if incident.periods[-1].service is ServiceLevel.SERVED else UNKNOWN_NOW
        if unknown >= FLICKER_SECONDS:
            return f"For {format_span(unknown)} it is not known whether clients were served."
        return "Clients were served all the time." if incident.periods else ""
    if outages[-1].ongoing:
        return f"{_who_waits(incident.periods[-1:])} are not served."
    lasted = "" if all(one.exact for one in outages) else "about "
    lasted = "at least " if any(one.may_be_longer for one in outages) else lasted
    lasted += format_span(sum(one.end - one.start for one in outages))
    times = 1 + sum(one.end < other.start for one, other in pairwise(outages))
    words = f"{_who_waits(incident.periods)} were not served {f'for {lasted}' if times == 1 else f'{times} times, for {lasted} in all'}"
    served = [one for one in (*incident.periods, incident.after) if one and one.start >= outages[-1].end]
    nodes = next((one.condition.nodes for one in served if one.condition and one.condition.nodes), ())
    before = incident.before.condition.nodes if incident.before and incident.before.condition else ()
    if not nodes or not before or set(before) <= set(nodes):
        return f"{words}."
    return f"{words}, until {list_names(nodes)} {'went on alone' if set(nodes) < set(before) else 'took over'}."


def _who_waits(periods: Iterable[Period]) -> str:
    """Name the clients that were not served: all clients, unless those of some addresses were served all the time."""
    each = [one.condition.unserved if one.condition else () for one in periods if one.service in NOT_SERVED]
    return f"Clients of {list_names(chain.from_iterable(each))}" if each and all(each) else "Clients"


def describe_data(incident: Incident) -> str:
    """Say whether data was at risk; "" if the incident says nothing about that."""
    seen = [(one.seconds, one.condition) for one in incident.periods if one.condition is not None]
    if not seen:
        return ""
    consents = [one.node for one in incident.deeds if one.what is DeedKind.CONSENT]
    chosen = f" The changes of {list_names(consents)} were chosen to be discarded." if consents else ""
    for states, past, present in (
        ((CopiesState.DIFFER,), "The copies had different data for {span}.", "The copies have different data."),
        ((CopiesState.NONE,), "No node had a good copy for {span}.", "No node has a good copy."),
        (
            (CopiesState.ONE, CopiesState.COPYING),
            "For {span}, only {nodes} had the newest data.",
            "Only {nodes} has the newest data.",
        ),
        ((CopiesState.APART,), "The copies were not connected for {span}.", "The copies are not connected."),
        ((CopiesState.UNKNOWN,), "The copies could not be compared for {span}.", "The copies cannot be compared."),
    ):
        found = [(seconds, one) for seconds, one in seen if one.copies in states]
        if found and (CopiesState.DIFFER not in states or incident.copies_differed):
            now = incident.ongoing and seen[-1][1].copies in states
            holders = {one.newest for _, one in (found[-1:] if now else found) if one.newest}
            nodes = list_names(holders.pop()) if len(holders) == 1 else "one node"
            span = format_span(sum(seconds for seconds, _ in found))
            return (present if now else past).format(span=span, nodes=nodes) + chosen
    return f"The copies of the data stayed the same.{chosen}"


def describe_loss(incident: Incident) -> str:
    """Say that an outage has lost nothing. A node that had gone on without a confirmed write would be in split brain
    with the other one, so this is certain only once both copies are the same again."""
    last = incident.after.condition if incident.after else None
    has_discarded = incident.copies_differed or any(one.what is DeedKind.CONSENT for one in incident.deeds)
    if not any(not one.planned for one in incident.outages) or has_discarded:
        return ""
    if last is not None and last.copies is CopiesState.EQUAL and not incident.ongoing:
        return "No confirmed write was lost."
    return "Whether a write was lost is known when both copies are the same again."


def describe_actors(incident: Incident) -> str:
    """Summarize what people and supervisors did. `incident_events` lists each deed."""
    said = [_describe_deed(one) for one in incident.deeds if one.what in SERIOUS_DEEDS]
    typed = [_describe_deed(one) for one in incident.deeds if one.what is DeedKind.COMMAND]
    steps = [one for one in incident.deeds if one.what is DeedKind.STEP]
    hosts = dict.fromkeys(one.by for one in steps) if incident.periods or incident.alarm else {}
    repaired = [_summarize_steps(host, [one for one in steps if one.by == host]) for host in hosts]
    cause = describe_cause(incident)
    return " ".join(one for one in dict.fromkeys((*said, *typed[:3], *repaired)) if one != cause)


def _name_of_kind(deed: Deed) -> str:
    """Return a name that is the same for steps which are told together."""
    return deed.step.history_words[0].replace("{do}", deed.step.plain_kind)


def _summarize_steps(host: str, steps: list[Deed]) -> str:
    """Summarize a supervisor's steps in one sentence, with one clause for each kind of step."""
    kinds: dict[str, list[Deed]] = {}
    for one in steps:
        kinds.setdefault(_name_of_kind(one), []).append(one)
    clauses = []
    for run in kinds.values():
        names = list(dict.fromkeys(one.step.plain_subject for one in run))
        many = "what runs on DRBD" if run[0].step.of_layer else f"{len(names)} resources"
        about = list_names(names) if len(names) <= 2 else many
        words = run[0].step.history_words[0]
        clauses.append(words.format(do=run[0].step.plain_kind, about=about, node=list_names(one.node for one in run)))
    return f"The supervisor on {host} {list_names(clauses)}."


def summarize_incident(incident: Incident) -> list[str]:
    """The sentences that follow the cause."""
    return [
        words for say in (describe_clients, describe_actors, describe_data, describe_loss) if (words := say(incident))
    ]


def describe_drill(deed: Deed) -> str:
    """Return the sentence with the result of a drill."""
    return f"Drill, {deed.about}."


def describe_past_job(job: Deed) -> str:
    """Say in one sentence who has started a job, and how it has ended."""
    name = next((kind.words for kind in JobKind if kind.value == job.about), f"the job {job.about}")
    end = JOB_END_WORDS[job.end].format(span=format_span(max(job.until - job.at, 0)), node=job.node)
    return f"{name[0].upper()}{name[1:]} ({job.by}) {end}."


def describe_verify(deed: Deed) -> str:
    """Return the sentence that says what a verify found."""
    found = f"{deed.blocks} blocks of 4 KiB that differ" if deed.blocks else "no difference"
    return f"The verify of {deed.about} on {deed.node} found {found}."


# -- the course of an incident -----------------------------------------------------------------------------------------


def incident_events(incident: Incident) -> list[Event]:
    """Return the events of an incident, oldest first. Of a very long incident, only the beginning and the end are
    kept."""
    periods = [*incident.periods, *([incident.after] if incident.after else [])]
    found = [*_deed_events(incident.deeds)]
    last = incident.before.condition if incident.before else None
    for before, one in zip([incident.before, *periods], periods, strict=False):
        found += [Event(one.start, words) for words in _describe_change(before, one, last)]
        last = one.condition or last
    if incident.alarm and not incident.ongoing:
        found.append(Event(incident.end, "The alarm was last seen."))
    found.sort(key=lambda one: one.at)
    if len(found) <= MAX_EVENTS:
        return found
    half = MAX_EVENTS // 2
    return [*found[:half], Event(found[half].at, f"{len(found) - 2 * half} more events follow."), *found[-half:]]


def _describe_change(before: Period | None, period: Period, last: Condition | None) -> Iterator[str]:
    """Yield a sentence for each change at the beginning of a period. `last`: the last condition before this period."""
    new, was = period.condition, before.service if before else ServiceLevel.UNWATCHED
    if new is None:
        if period.seconds >= FLICKER_SECONDS:
            yield "No supervisor watches."
    else:
        host, paused = (
            new.watch.partition(" ")[0],
            before is not None and before.condition is None and before.seconds >= FLICKER_SECONDS,
        )
        if last is not None and (paused or last.watch.partition(" ")[0] != host):
            yield f"The supervisor on {host} begins to watch."
        yield from _describe_node_changes(last or Condition(0, "", 0, new.served), new)
    if period.service in NOT_SERVED and was not in NOT_SERVED:
        yield f"{_who_waits([period])} are not served."
    elif new is not None and new.unserved and period.service in NOT_SERVED:
        if last is None or last.unserved != new.unserved:
            yield f"Only the clients of {list_names(new.unserved)} are not served."
    elif (
        period.service is ServiceLevel.UNKNOWN and was is not ServiceLevel.UNKNOWN and period.seconds >= FLICKER_SECONDS
    ):
        yield UNKNOWN_NOW
    elif new is not None and new.nodes and (last is None or last.nodes != new.nodes or was in NOT_SERVED):
        yield f"Clients are served by {list_names(new.nodes)}."


def _describe_node_changes(old: Condition, new: Condition) -> Iterator[str]:
    yield from (f"{name} no longer answers." for name in new.lost if name not in old.lost)
    yield from (
        f"{name} is {'shut out' if new.shut_out else 'known to be off'}." for name in new.off if name not in old.off
    )
    yield from (f"{name} answers again." for name in old.lost if name not in new.lost)
    arrived = (one.partition(" ") for one in new.addresses if one not in old.addresses and old.watch)
    yield from (f"{node} has {address} now." for address, _, node in arrived)
    yield from (f"{name} loses its disk." for name in new.diskless if name not in old.diskless)
    for alarm in _new_alarms(old.alarms, new):
        yield f"{'Critical alarm' if new.severity_of(alarm) is Severity.CRITICAL else 'Alarm'}: {alarm}."
    words = {
        CopiesState.DIFFER: "The copies have different data.",
        CopiesState.COPYING: "A resync begins.",
        CopiesState.EQUAL: "The copies are the same again.",
    }
    if new.copies is not old.copies and new.copies in words:
        yield words[new.copies]


def _deed_events(deeds: Iterable[Deed]) -> Iterator[Event]:
    """Yield the events for these deeds. Steps of one kind that follow each other on one node are one line."""
    for _, group in groupby(deeds, lambda one: (one.what, one.by, one.node, _name_of_kind(one))):
        run = list(group)
        if run[0].what in (DeedKind.STEP, DeedKind.FAILED_STEP):
            yield Event(run[0].at, _describe_steps(run))
        else:
            yield from (Event(one.at, _describe_deed(one)) for one in run)


def _describe_steps(steps: list[Deed]) -> str:
    first = steps[0]
    do, failed = first.step, first.what is DeedKind.FAILED_STEP
    names = (one.step.plain_subject for one in steps)
    words = do.history_words[failed].format(do=first.step.plain_kind, about=list_names(names), node=first.node)
    again = len(steps) // len({one.about for one in steps})
    return f"The supervisor {'could not ' * failed}{words}{f' ({again} times)' if again > 1 else ''}."


def _describe_deed(deed: Deed) -> str:
    if deed.what is DeedKind.MAINTENANCE and not deed.about:
        return f"{deed.node} is no longer left alone."
    return DEED_WORDS.get(deed.what, '{by} typed "orchestrate {about}".').format(
        by=deed.by, node=deed.node, about=deed.about
    )
