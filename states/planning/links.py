"""One decision for a resource with three copies from the decisions about its links.

Each link is decided as a pair. A node takes a step only if all of its links ask for it, so no link alone makes a Primary, declares a disk
good, or takes a node down. A connection is about one link, and only one link connects at a time: the next one is compared afterwards.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache

from states.evolve import evolve
from states.goal import Decision, Direction, Do, Kind, Look, Reached, Refused, Run, Step, Steps, Waiting, Wanted
from states.handshake import Verdict
from states.links import between
from states.machines.pair import Pair, no_device
from states.machines.quorum import lacks_quorum
from states.machines.recovery import case_of, stage
from states.rules.invariants import START_THE_OTHER, judge
from states.vocabulary import DiskState, Recovery, ReplicationState, Role

Ask = Callable[[Run, Wanted], Decision]
"""Decides about a link as if it were the whole resource."""
Answers = list[tuple[Wanted, Decision]]
_NOTHING = Step(Do.VERIFY, "", "")


def decide_links(run: Run, wanted: Wanted, ask: Ask) -> Decision:
    """What one link is refused, no other is prepared for. A recovery has its link to itself, until both nodes have the same data."""
    case = case_of(run, wanted)
    if case is not None and stage(case) is not Recovery.RESTORED:
        return ask(*_about(run, case.pair.wanted, ""))
    if case is not None:
        run = evolve(run, goal=evolve(run.goal, consents=()))
    dark = [name for name in wanted.nodes if not run.facts.node(name).reachable]
    dark = dark or [name for name in wanted.nodes if no_device(run.facts.node(name).side(wanted.name))]
    if len(dark) == 1 and run.goal.direction is Direction.UP and wanted.on_no_quorum:
        return _without(run, wanted, dark[0], ask)
    first = leader(run, wanted)
    short = _short_way(run, wanted)
    answer = ask(*_about(run, short, "")) if short is not None else None
    if answer is not None and not isinstance(answer, Reached | Refused):
        return answer
    answers: Answers = []
    for link in sorted(wanted.links, key=lambda one: first not in one.nodes):
        part, one = _about(run, link, first)
        busy = any(not isinstance(answer, Reached) for _, answer in answers)
        if busy and first not in link.nodes and run.goal.direction is Direction.UP and Pair.of(part.facts, one, run.ledger).met:
            continue  # both get their data from the first node: until that has ended, what they are to each other says nothing
        answers.append((one, _not_before_its_resync(part, one, ask(part, one))))
    return _merged(run, wanted, answers)


def _short_way(run: Run, wanted: Wanted) -> Wanted | None:
    """The link that has to come first, because only it shows that a node is merely behind. Its other link would copy the whole disk, and
    cannot tell what that loses. So it is after a recovery, for a node that had the victim's data (seen on 9.2.18)."""
    pairs = [Pair.of(between(run.facts, link), link, run.ledger) for link in wanted.links] if run.goal.direction is Direction.UP else []
    for long in [pair for pair in pairs if not pair.met and pair.prediction.verdict is Verdict.FULL_SYNC]:
        source, target = long.sides[::-1] if long.prediction.source else long.sides
        short = next(pair for pair in pairs if source.node not in pair.wanted.nodes)
        at = short.wanted.nodes.index(target.node)
        ready = all(side.attached for side in short.sides) and long.prediction.losers and short.prediction.source == 1 - at
        if ready or short.sides[at].replication in (ReplicationState.WF_BITMAP_T, ReplicationState.SYNC_TARGET):
            return short.wanted
    return None


def _not_before_its_resync(run: Run, link: Wanted, answer: Decision) -> Decision:
    """A node that has missed the end of a resync begins it once more, although both have the same data. DRBD refuses that connection for
    good if the target has become Primary meanwhile (seen on 9.2.18)."""
    early = [step.node for step in answer.steps if step.do is Do.PROMOTE_ALONE] if isinstance(answer, Steps) else []
    if not early or Pair.of(run.facts, link, run.ledger).prediction.rules[link.nodes.index(early[0])] != "sync-target-peer-missed-finish":
        return answer
    return Waiting("peer_found", "both sides look for each other", link.connect_deadline, link.name, link.nodes)


def leader(run: Run, wanted: Wanted) -> str:
    """The node that is Primary, or is to be: one that has quorum, if any has."""
    sides = [run.facts.node(name).side(wanted.name) for name in wanted.nodes if run.facts.node(name).reachable]
    primaries = [side.node for side in sorted(sides, key=lacks_quorum) if side.role is Role.PRIMARY]
    heard = [link.peer for side in sides for link in side.links if link.peer_role is Role.PRIMARY]
    chosen = dict(run.ledger.chosen).get(wanted.name, "")
    idle = [side.node for side in sorted(sides, key=lambda side: bool(side.configured) and not side.quorum) if not no_device(side)]
    return next(iter((*primaries, *heard, *filter(None, (wanted.to, chosen)), *idle, *wanted.nodes)))


def _about(run: Run, link: Wanted, first: str) -> tuple[Run, Wanted]:
    """The run as this link sees it."""
    link = _served(link, first)
    return evolve(run, facts=between(run.facts, link), goal=evolve(run.goal, resources=(link,))), link


@lru_cache(1024)
def _served(link: Wanted, first: str) -> Wanted:
    """The link with the first node in front; without a Primary, if it is between the two others."""
    if first not in link.nodes:
        return evolve(link, primaries=0)
    return evolve(link, nodes=(first, next(name for name in link.nodes if name != first)))


def _merged(run: Run, wanted: Wanted, answers: Answers) -> Decision:
    found = [answer for _, answer in answers]
    noes = sorted((answer for answer in found if isinstance(answer, Refused)), key=lambda one: one.kind is not Kind.RULE)
    look = next((answer for answer in found if isinstance(answer, Look)), None)
    if noes:
        return noes[0]
    if look is not None:
        return look
    steps = _agreed(answers)
    if steps:
        return Steps(steps)
    waits = [answer for answer in found if isinstance(answer, Waiting)]
    if waits:
        return waits[0]
    if all(isinstance(answer, Reached) for answer in found):
        return Reached(tuple(dict.fromkeys(text for answer in found if isinstance(answer, Reached) for text in answer.warnings)))
    if run.ledger.in_flight:
        return Waiting("answers", "steps are being carried out", None, wanted.name)
    asked = ", ".join(dict.fromkeys(step.words for answer in found if isinstance(answer, Steps) for step in answer.steps))
    return Refused("all-links-agree", f"{run.goal.direction.value} {wanted.name}", f"its connections need different steps: {asked}",
                   "to see the state of each connection: orchestrate status")


def _agreed(answers: Answers) -> tuple[Step, ...]:
    """The steps that all links of their node ask for; and those that connect one link. A link that is cut asks for a promotion alone, which
    is the same if another link agrees."""
    asked = [(link, answer.steps if isinstance(answer, Steps) else ()) for link, answer in answers]
    steps: dict[str, Step] = {}
    connecting: set[str] = set()
    for link, mine in asked:
        for step in mine:
            keys = [{evolve(one, do=Do.PROMOTE).key if one.do is Do.PROMOTE_ALONE else one.key for one in others}
                    for other, others in asked if step.node in other.nodes]
            new = step.do is not Do.FORCE_PRIMARY or all(one.do is step.do for _, others in asked for one in others or (_NOTHING,))
            if not step.peer and new and all(step.key in known for known in keys):
                steps.setdefault(step.key, step)
        connects = [step for step in mine if step.peer]
        if connects and connecting.isdisjoint(link.nodes):
            connecting |= set(link.nodes)
            steps |= {step.key: step for step in connects}
    return tuple(steps.values())


# -- one node cannot be seen -------------------------------------------------------------------------------------------

def _without(run: Run, wanted: Wanted, dark: str, ask: Ask) -> Decision:
    """The two others go on: every confirmed write is on one of them, and DRBD's quorum keeps the third one from writing alone."""
    first = leader(run, wanted)
    link = next(one for one in wanted.links if dark not in one.nodes)
    answer = ask(*_about(run, link, first))
    if isinstance(answer, Steps):
        steps = tuple(evolve(step, do=Do.PROMOTE) if step.do is Do.PROMOTE_ALONE else step for step in answer.steps)
        return _harmless(run, wanted, dark, Steps(_agreed([(link, Steps(steps))])))
    if isinstance(answer, Waiting) and all(side.disk is DiskState.OUTDATED for side in run.facts.sides(wanted.name, link.nodes)):
        return Refused("unknown-is-not-down", f"up {wanted.name}", f"the disks of {' and '.join(link.nodes)} are Outdated, and {dark} may "
                       "have newer data", START_THE_OTHER, Kind.UNREACHABLE)
    if not isinstance(answer, Reached):
        return answer
    node = run.facts.node(dark)
    seen = f"{dark} cannot be reached: {node.why}"
    if node.reachable:
        seen = f"its disk on {dark} cannot be used: {node.side(wanted.name).signature}"
    if run.goal.unasked or run.goal.degraded:
        return Reached((*answer.warnings, f"{seen}. If another node is lost, {wanted.name} stops"))
    mend, kind = ("Replace the disk", Kind.FAILED) if node.reachable else (f"Make {dark} reachable", Kind.UNREACHABLE)
    return Refused("unknown-is-not-down", f"up {wanted.name} on {dark}", seen,
                   f"{wanted.name} works without it until another node is lost. {mend}, then run the same command again", kind)


def _harmless(run: Run, wanted: Wanted, dark: str, answer: Steps) -> Decision:
    """The steps, if none of them could be wrong because of what the third node has."""
    for step in answer.steps:
        if step.destructive:
            return Refused("unknown-is-not-down", step.words, f"{dark} cannot be reached, and may have the data", f"make {dark} reachable",
                           Kind.UNREACHABLE)
        if step.do is Do.PROMOTE and not step.expect and not run.facts.node(step.node).fresh:
            return Look((step.node,), "the generation identifiers have to be read")
        violation = judge(run.facts, step, wanted, run.goal, ledger=run.ledger)
        if violation is not None:
            return violation.refuses(step)
    return answer
