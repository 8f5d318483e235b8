"""One decision for a resource with three copies from the decisions about its links.

Each link is decided as a pair. A node takes a step only if all of its links ask for it, so no link alone makes a
Primary, declares a disk good, or takes a node down. A connection is about one link, and only one link connects at a
time: the next one is compared afterwards.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache

from states.handshake import HandshakeVerdict
from states.machines.resource import row_of_event, worst_pair
from states.machines.resource_pair import lacks_backing_device
from states.model.fast_evolve import evolve
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.quorum import is_primary_without_quorum
from states.model.state_enums import Direction, DiskState, ReplicationState, Role
from states.model.step_kinds import Action
from states.model.three_copies_as_pairs import facts_narrowed_to_node_pair
from states.planning.merge_decisions import merge_part_decisions, ready_steps_of
from states.planning.step_safety_gate import refuse_if_rule_violated
from states.rules.invariants import START_NEWER_NODE_ADVICE

Ask = Callable[[RunState, WantedResource], Decision]
"""Decides about a link as if it were the whole resource."""
Answers = list[tuple[WantedResource, Decision]]
_NOTHING = Step(Action.VERIFY, "", "")


def decide_across_node_pairs(run: RunState, wanted: WantedResource, ask: Ask) -> Decision:
    """What one link is refused, no other is prepared for."""
    dark = [name for name in wanted.nodes if not run.facts.node(name).reachable]
    dark = dark or [name for name in wanted.nodes if lacks_backing_device(run.facts.node(name).side(wanted.name))]
    if len(dark) == 1 and run.goal.direction is Direction.UP and wanted.on_no_quorum:
        return _decide_without_lost_node(run, wanted, dark[0], ask)
    first = current_or_next_primary(run, wanted)
    short = _pair_to_connect_first(run, wanted)
    answer = ask(*narrow_run_to_node_pair(run, short, "")) if short is not None else None
    if answer is not None and not isinstance(answer, GoalReached | Refused):
        return answer
    answers: Answers = []
    for link in sorted(wanted.node_pair_links, key=lambda one: first not in one.nodes):
        part, one = narrow_run_to_node_pair(run, link, first)
        busy = any(not isinstance(answer, GoalReached) for _, answer in answers)
        if (
            busy
            and first not in link.nodes
            and run.goal.direction is Direction.UP
            and worst_pair(part.facts, one, run.ledger).is_connected
        ):
            # both get their data from the first node: until that has ended, what they are to each other says nothing
            continue
        answers.append((one, _delay_promote_until_resync(part, one, ask(part, one))))
    return _merge_node_pair_decisions(run, wanted, answers)


def _pair_to_connect_first(run: RunState, wanted: WantedResource) -> WantedResource | None:
    """The link that has to come first, because only it shows that a node is merely behind. Its other link would copy
    the whole disk, and cannot tell what that loses. So it is after a recovery, for a node that had the victim's data
    (seen on 9.2.18)."""
    pairs = (
        [worst_pair(facts_narrowed_to_node_pair(run.facts, link), link, run.ledger) for link in wanted.node_pair_links]
        if run.goal.direction is Direction.UP
        else []
    )
    for long in [
        pair
        for pair in pairs
        if not pair.is_connected and pair.predicted_handshake.verdict is HandshakeVerdict.FULL_SYNC
    ]:
        source, target = long.sides[::-1] if long.predicted_handshake.source else long.sides
        short = next(pair for pair in pairs if source.node not in pair.wanted.nodes)
        at = short.wanted.nodes.index(target.node)
        ready = (
            all(side.attached for side in short.sides)
            and long.predicted_handshake.losers
            and short.predicted_handshake.source == 1 - at
        )
        if ready or short.sides[at].replication in (ReplicationState.WF_BITMAP_T, ReplicationState.SYNC_TARGET):
            return short.wanted
    return None


def _delay_promote_until_resync(run: RunState, link: WantedResource, answer: Decision) -> Decision:
    """A node that has missed the end of a resync begins it once more, although both have the same data. DRBD refuses
    that connection for good if the target has become Primary meanwhile (seen on 9.2.18)."""
    early = (
        [step.node for step in answer.steps if step.kind is Action.PROMOTE_ALONE]
        if isinstance(answer, ReadySteps)
        else []
    )
    if (
        not early
        or worst_pair(run.facts, link, run.ledger).predicted_handshake.rules[link.nodes.index(early[0])]
        != "sync-target-peer-missed-finish"
    ):
        return answer
    return Waiting("peer_found", "both sides look for each other", link.connect_deadline, link.name, link.nodes)


def current_or_next_primary(run: RunState, wanted: WantedResource) -> str:
    """The node that is Primary, or is to be: one that has quorum, if any has."""
    sides = [run.facts.node(name).side(wanted.name) for name in wanted.nodes if run.facts.node(name).reachable]
    primaries = [side.node for side in sorted(sides, key=is_primary_without_quorum) if side.role is Role.PRIMARY]
    heard = [link.peer for side in sides for link in side.several_peers if link.peer_role is Role.PRIMARY]
    chosen = dict(run.ledger.chosen).get(wanted.name, "")
    idle = [
        side.node
        for side in sorted(sides, key=lambda side: bool(side.configured) and not side.volume.quorum)
        if not lacks_backing_device(side)
    ]
    return next(iter((*primaries, *heard, *filter(None, (wanted.to, chosen)), *idle, *wanted.nodes)))


def narrow_run_to_node_pair(run: RunState, link: WantedResource, first: str) -> tuple[RunState, WantedResource]:
    """The run as this link sees it."""
    link = _node_pair_with_primary_first(link, first)
    return evolve(
        run, facts=facts_narrowed_to_node_pair(run.facts, link), goal=evolve(run.goal, resources=(link,))
    ), link


@lru_cache(1024)
def _node_pair_with_primary_first(link: WantedResource, first: str) -> WantedResource:
    """The link with the first node in front; without a Primary, if it is between the two others."""
    if first not in link.nodes:
        return evolve(link, primaries=0)
    return evolve(link, nodes=(first, next(name for name in link.nodes if name != first)))


def _merge_node_pair_decisions(run: RunState, wanted: WantedResource, answers: Answers) -> Decision:
    found = [answer for _, answer in answers]
    merged = merge_part_decisions(found, _steps_all_node_pairs_agree_on(answers))
    merged = merged or next((answer for answer in found if isinstance(answer, Waiting)), None)
    if merged is not None:
        return merged
    if run.ledger.in_flight:
        return wait_for_answers(wanted.name)
    asked = ", ".join(dict.fromkeys(step.description for step in ready_steps_of(found)))
    return Refused(
        "all-links-agree",
        f"{run.goal.direction.value} {wanted.name}",
        f"its connections need different steps: {asked}",
        "to see the state of each connection: orchestrate status",
    )


def _steps_all_node_pairs_agree_on(answers: Answers) -> tuple[Step, ...]:
    """The steps that all links of their node ask for; and those that connect one link. A link that is cut asks for a
    promotion alone, which is the same if another link agrees."""
    asked = [(link, answer.steps if isinstance(answer, ReadySteps) else ()) for link, answer in answers]
    steps: dict[str, Step] = {}
    connecting: set[str] = set()
    for link, mine in asked:
        for step in mine:
            keys = [
                {
                    evolve(one, kind=Action.PROMOTE).key if one.kind is Action.PROMOTE_ALONE else one.key
                    for one in others
                }
                for other, others in asked
                if step.node in other.nodes
            ]
            new = step.kind is not Action.FORCE_PRIMARY or all(
                one.kind is step.kind for _, others in asked for one in others or (_NOTHING,)
            )
            if not step.peer and new and all(step.key in known for known in keys):
                steps.setdefault(step.key, step)
        connects = [step for step in mine if step.peer]
        if connects and connecting.isdisjoint(link.nodes):
            connecting |= set(link.nodes)
            steps |= {step.key: step for step in connects}
    return tuple(steps.values())


# -- one node cannot be seen -------------------------------------------------------------------------------------------


def _decide_without_lost_node(run: RunState, wanted: WantedResource, dark: str, ask: Ask) -> Decision:
    """The two others go on: every confirmed write is on one of them, and DRBD's quorum keeps the third one from writing
    alone."""
    first = current_or_next_primary(run, wanted)
    link = next(one for one in wanted.node_pair_links if dark not in one.nodes)
    answer = ask(*narrow_run_to_node_pair(run, link, first))
    if isinstance(answer, ReadySteps):
        steps = tuple(
            step.with_row(row_of_event("promote")) if step.kind is Action.PROMOTE_ALONE else step
            for step in answer.steps
        )
        return _refuse_if_unsafe_without_third(
            run, wanted, dark, ReadySteps(_steps_all_node_pairs_agree_on([(link, ReadySteps(steps))]))
        )
    if isinstance(answer, Waiting) and all(
        side.disk is DiskState.OUTDATED for side in run.facts.resource_sides(wanted.name, link.nodes)
    ):
        return Refused(
            "unknown-is-not-down",
            f"up {wanted.name}",
            f"the disks of {' and '.join(link.nodes)} are Outdated, and {dark} may have newer data",
            START_NEWER_NODE_ADVICE,
            RefusalKind.UNREACHABLE,
        )
    if not isinstance(answer, GoalReached):
        return answer
    node = run.facts.node(dark)
    seen = f"{dark} cannot be reached: {node.why}"
    if node.reachable:
        seen = f"its disk on {dark} cannot be used: {node.side(wanted.name).volume.signature}"
    if run.goal.unasked or run.goal.degraded:
        return GoalReached((*answer.warnings, f"{seen}. If another node is lost, {wanted.name} stops"))
    mend, kind = (
        ("Replace the disk", RefusalKind.FAILED)
        if node.reachable
        else (f"Make {dark} reachable", RefusalKind.UNREACHABLE)
    )
    return Refused(
        "unknown-is-not-down",
        f"up {wanted.name} on {dark}",
        seen,
        f"{wanted.name} works without it until another node is lost. {mend}, then run the same command again",
        kind,
    )


def _refuse_if_unsafe_without_third(run: RunState, wanted: WantedResource, dark: str, answer: ReadySteps) -> Decision:
    """The steps, if none of them could be wrong because of what the third node has."""
    for step in answer.steps:
        if step.destructive:
            return Refused(
                "unknown-is-not-down",
                step.description,
                f"{dark} cannot be reached, and may have the data",
                f"make {dark} reachable",
                RefusalKind.UNREACHABLE,
            )
        if step.kind is Action.PROMOTE and not step.identifiers and not run.facts.node(step.node).fresh:
            return FreshFactsNeeded((step.node,), "it has to be known which copy is newer")
        refused = refuse_if_rule_violated(run, wanted, step)
        if refused is not None:
            return refused
    return answer
