"""Rule one-destructive-in-flight: a node carries out one destructive step at a time, ours or one that an earlier run
left."""

from __future__ import annotations

from states.model.facts import ClusterFacts
from states.model.goal import ReadySteps, RunLedger, Step, Waiting, wait_for_answers

CLAIM_DEADLINE_SECONDS = 400.0
"""Seconds that a run waits for a step of an earlier run. By then its node has ended that step, unless its disk still
works. Only the wait ends."""


def wait_for_running_steps(steps: tuple[Step, ...], facts: ClusterFacts, ledger: RunLedger) -> Waiting:
    """What all these steps wait for: our own that is under way, or one that an earlier run left running."""
    for step in steps:
        running = [claim for claim in facts.node(step.node).claims if claim.running]
        if running and not ledger.in_flight:
            why = f"{running[0].step} of {running[0].resource} is still running on {step.node}"
            return Waiting(
                "claim_ends",
                why,
                CLAIM_DEADLINE_SECONDS,
                step.resource,
                (step.node,),
                step.layer if not step.resource else "",
            )
    return wait_for_answers()


def limit_destructive_steps_per_node(steps: tuple[Step, ...], facts: ClusterFacts, ledger: RunLedger) -> ReadySteps:
    """Rule one-destructive-in-flight: the node carries out one at a time, and would turn a second one away."""
    busy = {key.node for key in ledger.in_flight - ledger.ended if key.destructive}
    busy |= {node.name for node in facts.nodes if any(claim.running for claim in node.claims)}
    allowed: list[Step] = []
    later: list[Step] = []
    for step in steps:
        if step.destructive and step.node in busy:
            continue
        taken = step.destructive and any(one.destructive and one.node == step.node for one in allowed)
        (later if taken else allowed).append(step)
    return ReadySteps(tuple(allowed), tuple(later))
