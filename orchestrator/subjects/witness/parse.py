"""Reads from a look a node's round, its last try of the witness, and its guard. `look.sh` prints them."""

from __future__ import annotations

from orchestrator.config.sections import Config
from orchestrator.subjects.witness.files import enrolment_digest, guard_digest
from orchestrator.text.output_sections import parse_seconds
from states.subjects.installation.facts import Installed
from states.subjects.witness.facts import (
    GuardFacts,
    RoundOutcome,
    WatchdogKind,
    WatchdogLimit,
    WitnessFault,
    WitnessOnNode,
)

OUTCOMES = {one.value: one for one in RoundOutcome}
WATCHDOGS = {one.value: one for one in WatchdogKind}
LIMITS = {f"+{one.value}": one for one in WatchdogLimit}
FAULTS = {one.value: one for one in WitnessFault}


def witness_facts(said: dict[str, str], config: Config, node: str) -> WitnessOnNode:
    """`said`: the rest of each line by its first word."""
    name, outcome, wait = _words(said.get("round", ""), 3)
    state, rest = _words(said.get("witness", ""), 2)
    watched = "witness-runs" in said
    boot_id, route, habit = _words(rest if state == "answers" else "", 3)
    stopped = "its unit orchestrate-witness does not run" if "enrolled" in said else ""
    wished = config.witness is not None
    return WitnessOnNode(
        name,
        OUTCOMES.get(outcome, RoundOutcome.FORGOTTEN) if name else RoundOutcome.OPEN,
        parse_seconds(wait),
        watched and state == "answers",
        (rest if state in FAULTS else "") if watched or not state else stopped,
        boot_id,
        route == "through-peer",
        _guard(said.get("guard", "")) if "guard-runs" in said else None,
        _compare(said.get("guarded"), guard_digest(config, node) if wished else ""),
        _compare(said.get("enrolled"), enrolment_digest(config, said.get("admits", "")) if wished else ""),
        FAULTS.get(state, WitnessFault.SILENT),
        habit == "rewrites-keys",
    )


def _guard(text: str) -> GuardFacts | None:
    kind, seconds, note = _words(text, 3)
    word, rest = _words(note, 2)
    limit = LIMITS.get(word)
    return (
        GuardFacts(WATCHDOGS[kind], parse_seconds(seconds), rest if limit else note, limit)
        if kind in WATCHDOGS
        else None
    )


def _compare(digest: str | None, expected: str) -> Installed:
    return Installed.NO if digest is None else Installed.SAME if digest == expected else Installed.OTHER


def _words(text: str, count: int) -> list[str]:
    """Exactly so many. The last one is the rest of the text."""
    return [*text.split(maxsplit=count - 1), *[""] * count][:count]
