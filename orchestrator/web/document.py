"""One cluster as the page gets it: the answers first, then alarms, the picture, and the last moves.

All of it follows from the picture that the metrics, the alerts and `watch` get, by the functions that `status` uses. Times are seconds
since the epoch, sizes KiB. What a cluster.toml or a node says is a string here, and text on the page.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from typing import Any

from orchestrator.config import Config
from orchestrator.node.lease import yields
from orchestrator.supervisor.tell.metrics import Board, Shown
from orchestrator.web.drawing import nodes, resources
from orchestrator.wrapped import pieces
from states.advice.copied import Copies, copied
from states.advice.copies import diagnose_worst
from states.advice.served import Answer, served
from states.alarm import Alarm, Severity
from states.watch.outage import is_outage
from states.watch.picture import Picture
from states.watch.tone import tone
from states.watch.watchful import STATUS

Document = dict[str, Any]

MOVES = 60
"""Moves that are sent."""
ONE_AT_A_TIME = frozenset({"up", "down", "restart", "move", "recover-splitbrain", "verify"})
"""Commands that take the lease of the cluster."""
NOT_YET = ("unseen", "It is not watched now.", "")
NEEDS = {Severity.CRITICAL: "now", Severity.WARNING: "soon", Severity.NOTICE: "busy"}
"""How soon somebody has to come, as docs/alarms.md says it."""


def at_work(picture: Picture) -> str:
    """Who changes the cluster now: "repair" (a supervisor), "command" (typed by somebody), or "" (nobody)."""
    holders = [holder for _, holder in picture.leases if holder]
    if picture.doing.startswith("repairing") or any(map(yields, holders)):
        return "repair"
    return "command" if holders else ""


def waits(command: str) -> bool:
    """The command would only wait, or be refused, while somebody else changes the cluster."""
    program, _, rest = command.partition(" ")
    return program == "orchestrate" and rest.partition(" ")[0] in ONE_AT_A_TIME and "--plan" not in rest


def need(picture: Picture) -> str:
    """Whether somebody has to come: "now", "soon", "busy" (it moves by itself), "rest" (it was stopped on purpose), or "well"."""
    worst = min(picture.alarms, key=_weight, default=None)
    if worst is not None:
        return NEEDS[worst.severity]
    data = copied(picture.goal, picture.facts).copies
    if at_work(picture) == "repair" or data is Copies.COPYING:
        return "busy"
    if data is not Copies.EQUAL and not picture.maintenance:
        return "now" if data is Copies.DIFFER else "soon"
    wanted = any(one.primaries for one in picture.goal.resources)
    if not wanted or served(picture.goal, picture.facts).answer is Answer.YES:
        return "well"
    return "rest" if picture.maintenance else "busy"  # an alarm comes as soon as it is certain


def absence(board: Board, name: str) -> tuple[str, str, str]:
    """Of a cluster without a picture: how soon somebody has to come, why it is not watched, and what to do."""
    alarm = board.unwatched.get(name)
    if alarm is not None:
        return "now", f"Not watched: {alarm.evidence}", alarm.remedy
    return "unseen", board.standing_by.get(name, NOT_YET[1]), ""


def row(name: str, shown: Shown | None, absent: tuple[str, str, str] = NOT_YET) -> Document:
    """One line of the list of clusters. `absent`: see `absence`."""
    if shown is None:
        return {"name": name, "need": absent[0], "served": "unknown", "copies": "unknown", "words": absent[1]}
    picture = shown.picture
    files, data = served(picture.goal, picture.facts), copied(picture.goal, picture.facts)
    worst = min(picture.alarms, key=_weight, default=None)
    percent = min((int(one.percent) for _, one in picture.progress), default=None)
    words = files.summary if worst is None or worst.severity is Severity.NOTICE else worst.what
    words = next((one.what for one in picture.alarms if is_outage(one)), words)
    return {"name": name, "need": need(picture), "served": files.answer.value, "copies": data.copies.value, "words": words,
            "percent": percent}


def parts(name: str, shown: Shown | None, absent: tuple[str, str, str] = NOT_YET) -> Document:
    """All of one cluster but its split brains, by parts that change on their own."""
    if shown is None:
        return {"head": {"name": name, "need": absent[0], **({} if absent == NOT_YET else {"why": absent[1], "remedy": absent[2]})}}
    picture = shown.picture
    return {
        "head": _head(shown), "alarms": [_alarm(shown, alarm) for alarm in sorted(picture.alarms, key=_weight)],
        "nodes": nodes(shown), "resources": resources(shown), "moves": list(_moves(picture)),
    }


def _weight(alarm: Alarm) -> int:
    return tuple(NEEDS).index(alarm.severity)


def _head(shown: Shown) -> Document:
    """Are files served, is the data safe, and does anybody see to it?"""
    picture = shown.picture
    files, data = served(picture.goal, picture.facts), copied(picture.goal, picture.facts)
    since = [shown.times.serving[node] for node in files.nodes if node in shown.times.serving]
    return {
        "name": picture.cluster, "need": need(picture), "served": files.answer.value, "served_words": files.summary,
        "served_since": min(since, default=None), "began": shown.times.began,
        "copies": data.copies.value, "copies_words": data.summary, "doing": picture.doing,
        "at_work": at_work(picture),
    }


def _alarm(shown: Shown, alarm: Alarm) -> Document:
    """`held`: who is at work, if its command cannot be typed now or will not be needed."""
    text = _remedy(shown.picture, alarm)
    remedy = steps(text, lambda command: typed(command, shown.config))
    commands, work = [piece for piece, is_typed in pieces(text) if is_typed], at_work(shown.picture)
    mended = work == "repair" and alarm.severity is not Severity.CRITICAL
    held = work if mended or (commands and all(map(waits, commands))) else ""
    return {"key": alarm.key, "about": alarm.about, "severity": alarm.severity.value, "what": alarm.what, "evidence": alarm.evidence,
            "remedy": remedy, "held": held, "since": shown.times.alarms.get(alarm.key)}


def steps(remedy: str, whole: Callable[[str], str]) -> list[Document]:
    """What to do, in pieces: what is said, and what is typed. `whole`: names the cluster in a command."""
    return [{"type": whole(piece)} if is_typed else {"say": piece} for piece, is_typed in pieces(remedy)]


def _remedy(picture: Picture, alarm: Alarm) -> str:
    """What to type. Where that is `status`, which this page is, it is what helps next."""
    if alarm.remedy != STATUS:
        return alarm.remedy
    wanted = next((one for one in picture.goal.resources if one.name == alarm.about), None)
    found = diagnose_worst(picture.facts, wanted).type_next if wanted is not None else ""
    return found or ("" if alarm.severity is Severity.NOTICE else "orchestrate plan")


def typed(command: str, config: Config) -> str:
    """The command with the file that it is about, so that it works in every folder."""
    program, _, rest = command.partition(" ")
    return command if program != "orchestrate" else f"orchestrate -c {shlex.quote(str(config.path.absolute()))} {rest}"


def _moves(picture: Picture) -> Iterator[Document]:
    """The last moves, the newest first."""
    seen = [move for move in picture.moves if move.before is not None]
    for move in seen[:-MOVES - 1:-1]:
        yield {**move.document(), "tone": tone(move.after).value}
