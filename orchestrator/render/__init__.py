"""What people look at: plans, status tables, journals, and a run's progress. Colour and bars only on a terminal."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable, Iterator
from enum import Enum
from functools import partial
from typing import TextIO

from rich.console import Console
from rich.table import Table
from rich.text import Text

from orchestrator.advised import as_typed
from orchestrator.config import Config
from orchestrator.config.digest import digest_of
from orchestrator.render.advice import advice_lines
from orchestrator.run.journal import Intent, Record
from orchestrator.wrapped import by_sentence, wrapped
from states.advice.copies import diagnose_worst, links_of
from states.advice.finding import Finding, Weight
from states.advice.quorum import quorum_in_words, tie_in_words
from states.advice.served import Answer, served, why_unreachable
from states.advice.services import TAKE_OVER, UNWATCHED, stopped_by
from states.amounts import size_words
from states.diagnosis import Cause, Diagnosis
from states.diagnosis.words import until
from states.facts import ClusterFacts, FencingFact, NodeFacts, Side
from states.goal import Direction, Ledger, Wanted
from states.machines.pair import Pair, inflated
from states.machines.quorum import tie_breaker_is_primary
from states.machines.resource import classify
from states.machines.standing import layer_state, serving
from states.planning.next_step import next_step
from states.planning.plan import Plan
from states.planning.remarks import About, promise_withdrawn, remarks
from states.remedy import Advice
from states.rules.config import unfit
from states.rules.managers import manager_of
from states.rules.unasked import maintained
from states.stacks import Stack
from states.supervision import Supervision, supervision
from states.vocabulary import Layer
from states.volumes import by_volume
from states.watch.tone import CALM, GOOD, Tone, tone
from states.watch.watchful import is_lowest

STYLES = {Tone.WELL: "green", Tone.BAD: "bold red", Tone.BETWEEN: "yellow"}


def console(stream: TextIO, kind: type[Console] = Console) -> Console:
    """A console that wraps nothing away when it is not a terminal."""
    return kind(file=stream, width=None if stream.isatty() else 200, highlight=False, markup=False, soft_wrap=not stream.isatty())


def say(out: Console, text: str, style: str = "") -> None:
    """Print a sentence. On a terminal its lines are broken between words; elsewhere it stays one line, for `grep`."""
    text = as_typed(text)
    out.print(wrapped(text, out.width) if out.is_terminal else text, style=style, soft_wrap=True)


def style_of(state: Enum) -> str:
    """The colour of a state: well, bad, or in between."""
    return STYLES[tone(state)]


INDENT = " " * 4
ROOMY = 90
"""Columns of a terminal in which a resource's row has room for blanks around its words."""


# -- status ------------------------------------------------------------------------------------------------------------

def draw_status(config: Config, facts: ClusterFacts, stream: TextIO, *, why: bool = False) -> None:
    """What was seen, and the next step."""
    draw_seen(config, facts, stream, why=why)
    draw_advice(next_step(config.goal(Direction.UP), facts), stream)


def draw_advice(advice: Advice | None, stream: TextIO) -> None:
    """The next step, if there is one. A command prints it last."""
    out = console(stream)
    for line in advice_lines(advice) if advice is not None else ():
        say(out, line, "bold")


def draw_seen(config: Config, facts: ClusterFacts, stream: TextIO, *, why: bool = False) -> None:
    """Whether files are served, then tables of what was seen, then what is wrong. `why`: also what each diagnosis rests on."""
    out = console(stream)
    goal = config.goal(Direction.UP)
    stack = None if goal.stack is None else serving(goal, facts)
    answer = served(goal, facts)
    say(out, answer.summary, "bold" if answer.answer is Answer.YES else "bold red")
    out.print(_resource_table(config, facts, roomy=out.width >= ROOMY))
    if stack is not None:
        out.print(_stack_table(stack, facts))
        say(out, *_fencing_words(config, facts))
    watching = supervision_of(config, facts)
    if watching.watched is not None:
        say(out, watching.sentence, "yellow" if watching.same_file is False else "")
    for name in config.resource:
        _draw_trouble(config, facts, name, out, why=why)
    for remark in remarks(goal, facts):
        until = f"; {remark.advice}" if remark.kind is About.RESOURCE else ""  # `up` does not do that, so it is not the next step
        say(out, f"{remark.words}{until}", "bold red" if remark.kind is About.GUARD else "yellow")
    for node in facts.nodes if stack is not None else ():
        for fencing in node.fencing:
            say(out, _waits_for_fencing(node, fencing), "bold red")
    silent = {Layer.DOWN, *([Layer.UNKNOWN] if config.service else [])}  # the disk of a Secondary cannot be read
    for node in facts.nodes:
        above = set() if why or stack is None else {
            placed.name for placed in stack.layers
            if node.reachable and (layer_state(stack, facts, placed, node.name).state is Layer.UP or (
                node.layer(placed.name).state in silent and not is_lowest(goal, stack, facts, placed, node)))}
        _draw_node(node, above, out)


def _resource_table(config: Config, facts: ClusterFacts, *, roomy: bool) -> Table:
    """Each resource's state, then both sides."""
    padding = 1 if roomy else 0  # both sides' names have to be whole
    table = Table(title=f"cluster {config.cluster.name}", title_justify="left", title_style="bold", padding=(0, padding))
    for heading in ("resource", "state", "node", "role", "disk", "connection", "out of sync"):
        table.add_column(heading, overflow="fold")
    for name in config.resource:
        wanted = config.wanted(name)
        state = classify(links_of(facts, wanted)[0])
        for number, node in enumerate(wanted.nodes):
            side = facts.node(node).side(name)
            links = [side.towards([peer]) for peer in wanted.nodes if peer != node]
            link = ", ".join(dict.fromkeys(map(_link_words, links)))
            table.add_row(
                name if number == 0 else "", Text(state.value, style_of(state)) if number == 0 else "", side.node,
                side.role.value, side.disk.value, link, "?" if side.out_of_sync is None else size_words(side.out_of_sync) + inflated(side),
            )
        if wanted.tie_breaker:
            role = "Primary" if tie_breaker_is_primary(facts, wanted) else "tie-breaker"
            table.add_row("", "", wanted.tie_breaker, role, "none", tie_in_words(facts, wanted), "-")
    return table


def _link_words(side: Side) -> str:
    return side.replication.value if side.connected and side.replication.value != "Established" else side.connection.value


def _draw_trouble(config: Config, facts: ClusterFacts, name: str, out: Console, *, why: bool) -> None:
    """Print what is wrong with a resource."""
    manager = manager_of(facts, name)
    if manager is not None:
        say(out, f"{manager}: `orchestrate` looks at it and changes nothing\n    {manager.what_to_type()}", "yellow")
    defined = unfit(facts, config.wanted(name))
    if defined is not None and not config.wanted(name).copies:
        say(out, defined.seen, "yellow")
    for words in quorum_in_words(facts, config.wanted(name)):
        say(out, words, "bold red")
    found = diagnose_worst(facts, config.wanted(name))
    _draw_diagnosis(name, found, out, why=why)
    for words in volumes_in_words(facts, config.wanted(name)):
        say(out, f"    {words}", "yellow")


def volumes_in_words(facts: ClusterFacts, wanted: Wanted) -> Iterator[str]:
    """Each volume that is not well, if others are in another state."""
    pairs = [Pair.of(view, wanted, Ledger()) for view in by_volume(facts, wanted.name)]
    if len({classify(pair) for pair in pairs}) == 1:
        return
    for pair in pairs:
        if classify(pair) not in GOOD:
            left = [f" ({size_words(side.out_of_sync)} out of sync)" if side.out_of_sync else "" for side in pair.sides]
            sides = [f"{side.node} {side.disk.value}{dirty}" for side, dirty in zip(pair.sides, left, strict=True)]
            yield f"volume {pair.sides[0].volume} is {classify(pair).value}: {', '.join(sides)}"


def _draw_diagnosis(name: str, found: Diagnosis, out: Console, *, why: bool) -> None:
    """What is wrong in one sentence; nothing where nothing is wrong."""
    if found.kind is not Cause.HEALTHY:
        say(out, f"{name}: {found.kind.value}: {found.summary}", "yellow" if found.kind in CALM else "bold red")
    if why:
        for line in found.evidence:
            say(out, f"    {line}")


def _stack_table(stack: Stack, facts: ClusterFacts) -> Table:
    """Layers x nodes, lowest first."""
    table = Table()
    table.add_column("layer")
    for node in stack.nodes:
        table.add_column(node)
    for placed in stack.layers:
        cells = []
        for node in stack.nodes:
            fact = layer_state(stack, facts, placed, node)
            unseen = node not in placed.nodes or not facts.node(node).reachable
            cells.append(Text("-" if node not in placed.nodes else "not seen") if unseen else Text(fact.state.value, style_of(fact.state)))
            if placed.name == "samba" and not unseen and facts.node(node).sessions is not None:
                cells[-1].append(f", {facts.node(node).sessions} sessions", "default")
        table.add_row(placed.name, *cells)
    return table


FENCED_BY = {"agent": "by agent", "manual": "by hand", "quorum": "by DRBD's quorum"}


def supervision_of(config: Config, facts: ClusterFacts) -> Supervision:
    """Whether a supervisor watches, and with this very file."""
    return supervision([node.watcher for node in facts.nodes if node.reachable], digest_of(config))


def _fencing_words(config: Config, facts: ClusterFacts) -> tuple[str, str]:
    """How lost nodes are dealt with, and the style of that. It is said every time, so that nobody relies on fencing that is not there."""
    how = stopped_by(config.goal(Direction.UP)) if config.service else config.fencing
    words = (TAKE_OVER if config.service else {
        "agent": "Fencing: by agent.", "none": "NO FENCING: if the nodes lose contact, both go on writing, and their data differ.",
        "manual": "Fencing: by hand. If the nodes lose contact, both stop until you have switched one off and confirmed that.",
    })[how]
    watching = supervision_of(config, facts)
    unwatched = bool(config.service) and how != "manual" and (not watching.watched or watching.same_file is False)
    if unwatched:
        words = UNWATCHED[how]
    if not all(facts.node(name).reachable for name in config.storage) and how != "none":
        words = f"Fencing: {FENCED_BY[how]}."  # what to do now is the next step
    words = promise_withdrawn(config.goal(Direction.UP), facts) or words
    if facts.off:
        words += f" Known to be off: {', '.join(sorted(facts.off))}."
    return words, "" if how in ("agent", "quorum") and not unwatched else "bold yellow"


def _waits_for_fencing(node: NodeFacts, fencing: FencingFact) -> str:
    why = f": {fencing.said}" if fencing.said else ""
    return f"{node.name} waits until {fencing.victim} is off, {_since(node, fencing.since)}{why}"


def _since(node: NodeFacts, uptime: float) -> str:
    """A moment of a node's own clock, as people here count."""
    seconds = max(0.0, node.ended - uptime)
    return f"since {dt.datetime.now(dt.UTC) - dt.timedelta(seconds=seconds):%H:%M:%S} UTC ({seconds:.0f} s)"


def _draw_node(node: NodeFacts, above: set[str], out: Console) -> None:
    """What is wrong with one node. `above`: layers that are down only because a lower one is: the table shows them."""
    if not node.reachable:
        say(out, f"{node.name} cannot be reached: {by_sentence(why_unreachable(node), INDENT)}", "bold red")
        return
    kept = maintained(ClusterFacts((node,)), (node.name,))
    if kept is not None:
        say(out, f"{kept[0]}, so the supervisor repairs nothing there\n    {kept[1]}", "yellow")
    for fact in node.layers:
        if fact.state is not Layer.UP and fact.name not in above:
            when = "" if fact.since is None else f" {_since(node, fact.since)}"
            say(out, f"{node.name}: {fact.name} is {fact.state.value}{when}: {fact.detail}", "yellow")
    if node.unwatched:
        say(out, f"{node.name} also runs {', '.join(node.unwatched)}, which is not watched, because cluster.toml does not name it")
    for claim in node.claims:
        if claim.code is None:
            what = "is still running" if claim.running else "was interrupted, and its outcome is not known"
            say(out, f"{node.name}: {claim.step} of {claim.resource} ({claim.op_id}) {what}", "yellow")


# -- check -------------------------------------------------------------------------------------------------------------

WEIGHTS = {Weight.DANGER: "bold red", Weight.PROBLEM: "yellow", Weight.NOTE: ""}


def draw_what_next(config: Config, facts: ClusterFacts, stream: TextIO) -> None:
    """The end of `check`: whether a supervisor watches, and the next step that `status` gives."""
    watching = supervision_of(config, facts)
    if watching.watched is not None:
        say(console(stream), watching.sentence)
    draw_advice(next_step(config.goal(Direction.UP), facts), stream)


def draw_findings(found: tuple[Finding, ...], stream: TextIO) -> None:
    """Three lines each: what, what was seen, what to do."""
    out = console(stream)
    if not found:
        out.print("nothing found", style="green")
    for one in found:
        say(out, f"{one.weight.value}: {one.where}: {one.what}", WEIGHTS[one.weight])
        say(out, f"    seen: {one.evidence}")
        say(out, f"    do:   {by_sentence(one.remedy, ' ' * 10)}")


# -- plan --------------------------------------------------------------------------------------------------------------

def draw_plan(plan: Plan, stream: TextIO) -> None:
    """The items in order, each with the numbers of those it needs and the reason for it."""
    out = console(stream)
    number = {item.key: place for place, item in enumerate(plan.items, 1)}
    if not plan.items and plan.refused is None:
        out.print("nothing to do")
    if plan.items:
        table = Table(box=None, pad_edge=False)
        for heading in ("#", "after", "node", "what", "because"):
            table.add_column(heading, justify="right" if heading == "#" else "left")
        for item in plan.items:
            after = ",".join(str(number[key]) for key in item.needs)
            danger = bool(item.step and item.step.destructive)
            words = f"{item.resource}: {item.what}" + (" (cannot be undone)" if danger else "")
            table.add_row(str(number[item.key]), after, item.node or "both", Text(words, "bold" if danger else ""), item.because)
        out.print(table)
    for warning in plan.warnings:
        say(out, f"warning: {warning}", "yellow")


# -- journal -----------------------------------------------------------------------------------------------------------

def draw_journal(records: Iterable[Record], unfinished: tuple[Intent, ...], stream: TextIO) -> None:
    """Print one line for each record. Steps whose outcome is not known are repeated at the end."""
    out = console(stream)
    show = out.print if out.is_terminal else partial(print, file=stream)  # the same text in a tenth of the time
    empty = True
    for record in records:
        at = dt.datetime.fromtimestamp(record["at"], dt.UTC).strftime("%Y-%m-%d %H:%M:%S")
        show(f"{at}  {_words(record)}")
        empty = False
    if empty:
        out.print("The journal is empty: no command has changed anything from this machine.")
    for intent in unfinished:
        out.print(f"outcome not known: {intent.key} ({intent.op}) on {intent.node}", style="bold yellow")


def _words(record: Record) -> str:
    match record["kind"]:
        case "run":
            return f"run {record['run']}: {record['goal']}"
        case "intent":
            return f"  intent   {record['key']} ({record['effect']}): {record['because']}"
        case "outcome" if record["said"] == "exited":
            told = f": {record['text']}" if record.get("text") else ""
            return f"  outcome  {record['key']}: exit {record['code']} after {record['ended'] - record['began']:.2f} s on the node{told}"
        case "outcome":
            return f"  outcome  {record['key']}: {record['said']}: {record.get('why') or record.get('text', '')}"
        case "moved":
            mark = " (no row of the table: a surprise)" if record["surprise"] else f" ({record['event']})"
            return f"  moved    {record['resource']}: {record['from'] or '-'} -> {record['to']}{mark}"
        case "looked":
            return f"  looked   {record['node']}: {record['state']}{': ' + record['why'] if record['why'] else ''}"
        case "known":
            return f"  known    {record['resource']} on {record['node']}: {record['identifiers']}"
        case "marked":
            return f"  marked   {record['node']}: {record['text'] or 'no longer in maintenance'}"
        case "awaits":
            return f"  waits    {_awaited(record)}"
        case "came":
            return f"  waited   {_awaited(record)}, for {record['waited']:.2f} s"
        case "end":
            return f"end {record['run']}: {record['said']}"
        case _:
            return _words_of_a_command(record)


def _awaited(record: Record) -> str:
    resource = record["resource"]
    return f"{resource}: until {until(record['event'])}" if resource else f"until {until(record['event'], 'a layer')}"


def _words_of_a_command(record: Record) -> str:
    """What single commands write down beside a run; of a kind that is not known here, all of it."""
    match record["kind"]:
        case "assessed":
            return f"shown {record['resource']}: {'split brain' if record['split'] else 'no split brain'}, token {record['token']}"
        case "consent":
            return f"agreed {record['resource']}: {record['victim']} loses its changes (token {record['token']}), says {record['by']}"
        case "fence":
            return f"fence {record['node']}: switched off from {record['told'][0]}, typed by {record['by']}"
        case "fence-ack":
            return f"fence-ack {record['node']}: it has no power, says {record['by']}"
        case "reported":
            return f"report of {record['resource']}: {record['place']}"
        case "verified":
            ended = f"{record['blocks']} blocks differ" if record["finished"] else "broken off"
            return f"  verified {record['resource']} on {record['node']}: {ended}"
        case "repairing":
            return f"  repairs  {record['resource']}: blocks of {record['node']} that differ are saved, then overwritten"
        case "kept":
            return f"  kept     {record['resource']}: blocks of {record['node']} in {record['place']}"
        case kind:
            return f"  {kind} " + " ".join(f"{key}={value}" for key, value in record.items() if key not in ("at", "kind", "run"))
