"""The driver for clusters with a [witness]: what it reads from a look, and the mistakes that it finds in
cluster.toml."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import Config
from orchestrator.config.validate_on_nodes import HOST
from orchestrator.subjects.fencing.arbiter_driver import ArbiterDriver
from orchestrator.subjects.witness.files import enrolment_digest, guard_digest, handler_text, witness_of
from orchestrator.text.output_sections import parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.installation import Installed
from states.model.witness import (
    GuardFacts,
    RoundOutcome,
    WatchdogKind,
    WatchdogLimit,
    WitnessFault,
    WitnessOnNode,
)


def witness_problems(config: Config) -> Iterator[str]:
    """What is wrong, each as `key: what was expected`."""
    witness = witness_of(config)
    expected = {
        "address": ("a host name or an IP address", re.fullmatch(HOST, witness.address)),
        "address_on_nodes": ("a host name or an IP address", re.fullmatch(f"({HOST})?", witness.address_on_nodes)),
        "user": ("a user name", re.fullmatch(r"\w[\w.@-]*", witness.user, re.ASCII)),
        "watchdog": ('"auto", "none" or a path below /dev', re.fullmatch(r"auto|none|/dev/[\w/-]+", witness.watchdog)),
    }
    for key, (words, fits) in expected.items():
        if not fits:
            yield f"witness.{key}: {words} was expected, found {getattr(witness, key)!r}"
    if why := _why_witness_cannot_decide(config):
        yield f"witness: {why}"


def _why_witness_cannot_decide(config: Config) -> str:
    if config.has_gfs2:
        return (
            "it cannot be used with a [filesystem.NAME]. A node that has lost still holds locks of GFS2, so it has to "
            "be switched off. Use fence agents"
        )
    if not config.has_services:
        return "it needs a [service.NAME], because it decides which node serves"
    if len(config.node) > 2:
        return "a third node votes already. Remove that node, or the witness"
    if not config.supervise.on_nodes:
        return "it needs on_nodes = true in [supervise], because the nodes themselves ask it"
    unfrozen = (one.resource for one in config.service.values() if one.resource in config.resource)
    name = next((name for name in unfrozen if not config.needs_tickets(name)), "")
    return name and f'it needs protocol = "C" in [resource.{name}], without a quorum and without fencing = "dont-care"'


# Reads from a look a node's round, its last try of the witness, and its guard. `look.sh` prints them.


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


WITNESS_DRIVER = ArbiterDriver(
    handler=handler_text,
    summary=lambda config: "the witness {0.user}@{0.address} decides which node goes on".format(witness_of(config)),
    problems=witness_problems,
    look_script=read_scripts("subjects/witness/look.sh"),
    parsers={"witness": witness_facts},
)
