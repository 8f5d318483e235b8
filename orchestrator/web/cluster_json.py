"""One cluster as the page gets it: the answers first, then alarms, the picture, and the last moves.

All of it follows from the picture that the metrics, the alerts and `watch` get, by the functions that `status` uses.
Times are seconds since the epoch, sizes KiB. What a cluster.toml or a node says is a string here, and text on the page.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from typing import Any

from attrs import asdict, evolve, frozen

from orchestrator.config import Config
from orchestrator.drbd.forecasts import build_forecaster, repair_policies
from orchestrator.node.job_record import describe_job
from orchestrator.node.lease import is_supervisor_holder
from orchestrator.node.records import drill_to_json
from orchestrator.render.addresses import describe_move, places_of_clients
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot, SnapshotBoard
from orchestrator.supervisor.observe.condition_tracker import moving_addresses
from orchestrator.text.wrap_text import split_prose_and_commands
from orchestrator.web.history_json import history_to_json
from orchestrator.web.topology_json import nodes_to_json, resources_to_json, serving_since_to_json
from states.health.data_safety import CopiesState
from states.health.outage_alarms import STATUS_ADVICE
from states.health.problem_kinds import NOT_SERVED
from states.health.room import file_system_rooms
from states.health.serving_summary import ServingState, is_out_of_sight, list_names
from states.health.take_over_readiness import TakeOver, TakeOverReadiness, describe_deciding_device
from states.health.worst_node_pair import diagnose_worst_node_pair
from states.history.incident_words import KIND_WORDS
from states.history.incidents import History, IncidentKind
from states.history.records import Condition, Served
from states.machines.addresses import recorded_move
from states.model.facts import ClusterFacts
from states.model.layer_names import machine_label
from states.model.problem import Problem, Severity, causes_first
from states.rules.jobs import unfinished_jobs
from states.watch.alarm_timing import nodes_in_reboot
from states.watch.cluster_condition import condition_of
from states.watch.cluster_health import lacks_promised_take_over, outage_outlook
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.state_colours import health_colour_of_state

Document = dict[str, Any]

MAX_STATE_CHANGES = 60
"""Moves that are sent."""
MAX_TOLD_INCIDENTS = 50
"""Incidents that are sent with their words. The time line has all of them."""
LEASE_COMMANDS = frozenset({"up", "down", "restart", "move", "recover-splitbrain", "verify"})
"""Commands that take the lease of the cluster."""
UNWATCHED_STATUS = ("unseen", "It is not watched now.", "")
ONLY_AFTER_LOGIN = (
    "This names people or files, so it is shown only if the page has a password. `orchestrate status` shows it."
)
URGENCY_BY_SEVERITY = {Severity.CRITICAL: "now", Severity.WARNING: "soon", Severity.NOTICE: "busy"}
"""How soon somebody has to come, as docs/reference/alarms.md says it."""


@frozen
class WallAndMonotonicTime:
    """The same moment twice: seconds since the epoch, and of this process's own clock, in which facts are dated."""

    wall: float
    own: float

    def to_wall_time(self, own: float) -> float:
        """Seconds since the epoch of a moment of the own clock."""
        return self.wall - self.own + own


def who_is_changing_cluster(snapshot: ClusterSnapshot) -> str:
    """Who changes the cluster now: "repair" (a supervisor), "command" (typed by somebody), or "" (nobody)."""
    holders = [holder for _, holder in snapshot.leases if holder]
    if snapshot.repairing or any(map(is_supervisor_holder, holders)):
        return "repair"
    return "command" if holders else ""


def command_needs_lease(command: str) -> bool:
    """Whether the command takes the cluster's lease, and so would wait or be refused while another run changes the
    cluster."""
    program, _, rest = command.partition(" ")
    return program == "orchestrate" and rest.partition(" ")[0] in LEASE_COMMANDS and "--plan" not in rest


def urgency_level(shown: PublishedSnapshot) -> str:
    """Whether somebody has to come: "now", "soon", "busy" (it moves by itself), "maintenance" (it serves, and nothing
    is repaired), "rest" (it was stopped on purpose), or "well". Only a cluster that the plugin calls OK is well."""
    snapshot = shown.snapshot
    worst = max(snapshot.alarms, key=lambda one: one.severity.rank, default=None)
    if worst is not None:
        return URGENCY_BY_SEVERITY[worst.severity]
    data = snapshot.health.data.copies
    if who_is_changing_cluster(snapshot) == "repair" or data is CopiesState.COPYING or nodes_in_reboot(snapshot.facts):
        return "busy"
    if data is not CopiesState.EQUAL and not snapshot.maintenance:
        return "now" if data is CopiesState.DIFFER else "soon"
    wanted = any(one.primaries for one in snapshot.goal.resources)
    if wanted and snapshot.health.serving.answer is not ServingState.YES:
        return "rest" if snapshot.maintenance else "busy"  # an alarm comes as soon as it is certain
    if snapshot.maintenance:
        return "maintenance"
    readiness = shown.readiness() if snapshot.goal.on_nodes else None
    if readiness is not None and lacks_promised_take_over(repair_policies(shown.config), snapshot.goal, readiness):
        return "busy" if readiness.pending else "soon"
    return "well" if trouble_kind(shown) is None else "busy"


def unwatched_cluster_status(board: SnapshotBoard, name: str) -> tuple[str, str, str]:
    """Return the urgency, the reason and the remedy for a cluster that has no snapshot."""
    alarm = board.unwatched.get(name)
    if alarm is not None:
        return "now", f"Not watched: {alarm.evidence}", alarm.remedy
    return "unseen", board.standing_by.get(name, UNWATCHED_STATUS[1]), ""


def cluster_list_row(
    name: str, shown: PublishedSnapshot | None, absent: tuple[str, str, str] = UNWATCHED_STATUS
) -> Document:
    """One line of the list of clusters. `absent`: see `unwatched_cluster_status`."""
    if shown is None:
        return {"name": name, "need": absent[0], "served": "unknown", "copies": "unknown", "words": absent[1]}
    snapshot = shown.snapshot
    files, data = snapshot.health.serving, snapshot.health.data
    worst = max(snapshot.alarms, key=lambda one: one.severity.rank, default=None)
    percent = min((int(one.percent) for _, one in snapshot.progress), default=None)
    words = _served_words(shown) if worst is None or worst.severity is Severity.NOTICE else worst.what
    words = next((one.what for one in snapshot.alarms if one.is_outage), words)
    if snapshot.maintenance:
        words = f"In maintenance: {list_names(sorted(snapshot.maintenance))}. {words}"
    return {
        "name": name,
        "need": urgency_level(shown),
        "served": files.answer.value,
        "copies": data.copies.value,
        "words": words,
        "percent": percent,
        **_trouble_json(shown),
    }


def _condition(shown: PublishedSnapshot) -> Condition:
    """Return the cluster's current condition, as the history records it."""
    return condition_of(shown.snapshot, command=False, addresses=moving_addresses(shown.config))


def _served_words(shown: PublishedSnapshot) -> str:
    """Return the sentences on whether clients are served, with unserved addresses first. The summary names those only
    if a check of the address has failed."""
    summary = shown.snapshot.health.serving.summary
    waiting = (f"Clients of {one} are not served." for one in _condition(shown).unserved)
    return " ".join((*(one for one in waiting if one not in summary), summary))


def trouble_kind(shown: PublishedSnapshot) -> IncidentKind | None:
    """What is wrong now, in the words of the history; None if clients are served and the next fault is survived."""
    snapshot, condition = shown.snapshot, _condition(shown)
    served, copies = condition.served, condition.copies
    alarmed = any(one.kind is NOT_SERVED for one in snapshot.alarms)
    if is_out_of_sight(snapshot.facts) and not alarmed:
        return IncidentKind.UNKNOWN
    if served not in (Served.YES, Served.UNKNOWN):
        wanted = snapshot.maintenance or who_is_changing_cluster(snapshot) == "command"
        return IncidentKind.PLANNED if wanted and not alarmed and served is not Served.LOST else IncidentKind.OUTAGE
    if copies is CopiesState.DIFFER:
        return IncidentKind.COPIES_DIFFER
    if served is Served.UNKNOWN:
        return IncidentKind.UNKNOWN
    whole = copies is CopiesState.EQUAL and not condition.lost and not condition.idle
    return None if whole else IncidentKind.NO_SPARE


def _trouble_json(shown: PublishedSnapshot) -> Document:
    """Return the JSON fields on the current trouble. `trouble_since` comes from the history, so it can be older than
    this supervisor. `last_outage`: when the last finished outage began."""
    kind = trouble_kind(shown)
    history = shown.recent.history(shown.snapshot.at) if shown.recent is not None else None
    incidents, outages = (history.incidents, history.outages) if history is not None else ((), [])
    now = next((one for one in incidents if one.ongoing and one.periods), None)
    since = None if now is None else next((one.start for one in now.outages if one.ongoing), now.start)
    return {
        "trouble": kind and kind.value,
        "trouble_label": kind and KIND_WORDS[kind],
        "trouble_since": kind and since,
        "last_outage": max((one.start for one in outages if not one.ongoing), default=None),
    }


def history_section(shown: PublishedSnapshot, history: History) -> Document:
    """The last 30 days, and the command that makes a report of them."""
    command = command_with_config_path("orchestrate history --html report.html", shown.config)
    return {**history_to_json(history, MAX_TOLD_INCIDENTS), "command": command}


def cluster_page_sections(
    name: str,
    shown: PublishedSnapshot | None,
    absent: tuple[str, str, str] = UNWATCHED_STATUS,
    *,
    has_login: bool = False,
) -> Document:
    """All of one cluster but its split brains and its history, by parts that change on their own. Names of people and
    files are only for somebody who `has_login`."""
    if shown is None:
        return {
            "head": {
                "name": name,
                "need": absent[0],
                **({} if absent == UNWATCHED_STATUS else {"why": absent[1], "remedy": absent[2]}),
            }
        }
    snapshot, readiness = shown.snapshot, shown.readiness()
    by_hand = readiness is not None and readiness.answer is TakeOver.BY_HAND
    return {
        "head": _cluster_header_json(shown, readiness),
        "alarms": [
            _alarm_to_json(shown, one if has_login else _without_names(one)) for one in causes_first(snapshot.alarms)
        ],
        "figures": snapshot.figures,
        "nodes": [one | {"by_hand": by_hand} for one in nodes_to_json(shown, readiness.ready if readiness else ())],
        "resources": resources_to_json(shown),
        "moves": list(_recent_state_changes(snapshot)),
    }


def _without_names(alarm: Problem) -> Problem:
    if alarm.kind.has_private_advice:
        alarm = evolve(alarm, advice=STATUS_ADVICE)
    return evolve(alarm, evidence=ONLY_AFTER_LOGIN) if alarm.kind.is_private else alarm


def describe_jobs(facts: ClusterFacts) -> str:
    """Return what the page says of the jobs that run or were interrupted."""
    return " ".join(map(describe_job, unfinished_jobs(facts)))


def _cluster_header_json(shown: PublishedSnapshot, readiness: TakeOverReadiness | None) -> Document:
    """Return the header of the page: whether files are served, whether the data is safe, and who is working on the
    cluster."""
    snapshot = shown.snapshot
    files, data = snapshot.health.serving, snapshot.health.data
    longest = min(shown.times.serving, key=shown.times.serving.__getitem__, default="")
    outlook = None
    if trouble_kind(shown) is IncidentKind.OUTAGE:
        forecaster = evolve(build_forecaster(shown.config, snapshot.facts), digest=None)
        command_runs = who_is_changing_cluster(snapshot) == "command"
        outlook = asdict(outage_outlook(snapshot, forecaster, command_runs=command_runs))
    moved = remedy_text_and_commands(
        describe_move(shown.config, snapshot.facts), lambda command: command_with_config_path(command, shown.config)
    )
    return {
        **({"moved": moved} if recorded_move(snapshot.facts).node else {}),
        "name": snapshot.cluster,
        "outlook": outlook,
        "sessions": sum(counts)
        if (counts := [one.sessions for one in snapshot.loads if one.sessions is not None])
        else None,
        "places": places_of_clients(shown.config),
        "device": describe_deciding_device(snapshot.goal, snapshot.facts),
        "need": urgency_level(shown),
        "served": files.answer.value,
        "served_words": _served_words(shown),
        "served_since": serving_since_to_json(shown, longest),
        "copies": data.copies.value,
        "copies_words": data.summary,
        "room": [
            {"name": one.name, "words": one.summary, "low": one.room.is_low, "at": shown.times.looked.get(one.node)}
            for one in file_system_rooms(snapshot.goal, snapshot.facts)
        ],
        "doing": snapshot.doing or describe_jobs(snapshot.facts).removesuffix("."),
        "at_work": who_is_changing_cluster(snapshot),
        "moves_by_itself": who_is_changing_cluster(snapshot) == "repair" or data.copies is CopiesState.COPYING,
        "take_over": readiness and {"answer": readiness.answer.value, "words": readiness.summary},
        "drill": drill_to_json(snapshot.health.tests.drill),
        "verified_at": snapshot.health.tests.verified_at,
        "last_success": dict(snapshot.health.tests.successes),
        **_trouble_json(shown),
    }


def _alarm_to_json(shown: PublishedSnapshot, alarm: Problem) -> Document:
    """Return an alarm as JSON. `held`: who is at work, if the alarm's command cannot be typed now or will not be
    needed."""
    text = _remedy_for_alarm(shown.snapshot, alarm)
    remedy = remedy_text_and_commands(text, lambda command: command_with_config_path(command, shown.config))
    commands, work = (
        [piece for piece, is_typed in split_prose_and_commands(text) if is_typed],
        who_is_changing_cluster(shown.snapshot),
    )
    mended = work == "repair" and alarm.severity is not Severity.CRITICAL
    held = work if mended or (commands and all(map(command_needs_lease, commands))) else ""
    return {
        "key": alarm.key,
        "about": alarm.about,
        "severity": alarm.severity.value,
        "what": alarm.what,
        "evidence": alarm.evidence,
        "remedy": remedy,
        "held": held,
        "since": shown.times.alarms.get(alarm.key),
    }


def remedy_text_and_commands(remedy: str, whole: Callable[[str], str]) -> list[Document]:
    """Split a remedy into pieces of prose and commands to type. `whole`: names the cluster in a command."""
    return [
        {"type": whole(piece)} if is_typed else {"say": piece} for piece, is_typed in split_prose_and_commands(remedy)
    ]


def _remedy_for_alarm(snapshot: ClusterSnapshot, alarm: Problem) -> str:
    """Return an alarm's remedy. Advice to run `status` is replaced by the next useful step, because the page shows the
    status already."""
    if alarm.advice != STATUS_ADVICE:
        return alarm.remedy
    wanted = next((one for one in snapshot.goal.resources if one.name == alarm.about), None)
    found = diagnose_worst_node_pair(snapshot.facts, wanted).advice_text if wanted is not None else ""
    return found or ("" if alarm.severity is Severity.NOTICE else "orchestrate plan")


def command_with_config_path(command: str, config: Config) -> str:
    """The command with the file that it is about, so that it works in every folder."""
    program, _, rest = command.partition(" ")
    return command if program != "orchestrate" else f"orchestrate -c {shlex.quote(str(config.path.absolute()))} {rest}"


def _recent_state_changes(snapshot: ClusterSnapshot) -> Iterator[Document]:
    """The last moves, the newest first."""
    seen = [move for move in snapshot.moves if move.before is not None]
    for move in seen[: -MAX_STATE_CHANGES - 1 : -1]:
        tone = health_colour_of_state(move.shown.after).value
        yield {**move.to_json_dict(), "label": machine_label(move.machine), "tone": tone}
