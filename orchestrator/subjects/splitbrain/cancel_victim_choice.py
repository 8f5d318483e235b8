"""Withdraws a victim that was chosen by mistake, as long as none of its changes were discarded."""

from __future__ import annotations

from attrs import evolve

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.step_context import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import StepExecutor
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused, RunLedger, Step, WantedResource
from states.model.state_enums import Recovery
from states.rules.node_reachability import refuse_unreachable_node
from states.subjects.splitbrain import steps as kinds
from states.subjects.splitbrain.rules import refuse_late_victim_withdrawal
from states.subjects.splitbrain.steps import ManagedAs
from states.subjects.splitbrain.table import ON_REQUEST


async def withdraw_victim(
    remote: NodeScriptRunner,
    journal: Journal,
    goal: Goal,
    wanted: WantedResource,
    holder: str,
    run_id: str,
    watch: ProgressListener,
) -> tuple[str, ...]:
    """Delete the record of the victim on both nodes, and return the nodes that were named there. Raises RefusedError (a
    node cannot be reached, or the discard has begun), StepFailedError, LeaseHeldError and JournalError."""
    what = f"withdraw the victim of {wanted.name}"
    async with hold_lease(remote, holder, watch) as (tenure, facts):
        missing = refuse_unreachable_node(goal, facts, wanted)
        if missing is not None:
            raise RefusedError(evolve(missing, what=what))
        violation = refuse_late_victim_withdrawal(facts, wanted)
        if violation is not None:
            raise RefusedError(Refused("one-victim", what, *violation))
        executor = StepExecutor(remote, journal, goal, holder, run_id)
        named = {
            node: record.consent.victim
            for node in wanted.nodes
            if (record := facts.node(node).recovery_record(wanted.name)) is not None
        }
        victims = frozenset(named.values())
        # first the side that may be down
        paused = sorted(_paused_pacemaker_resources(facts, wanted), key=lambda one: one[0] not in victims)
        steps = [
            Step.on_request(
                ON_REQUEST, Recovery.CONSENTED, kinds.RESUME_MANAGER, node, wanted.name, args=ManagedAs(called)
            )
            for node, called in paused
        ]
        steps += [Step.on_request(ON_REQUEST, Recovery.ASSESSED, kinds.FORGET, node, wanted.name) for node in named]
        for step in steps:
            node = step.node
            sent = await executor.send_steps(
                (step,), StepContext(remote.config, facts, ""), RunLedger(), tenure.epochs[node], watch.on_step_sent
            )
            result = next(iter(sent.answer.results), None)
            if result is None or result.code != 0:
                said = sent.answer.facts.why if result is None else f"exit {result.code}: {result.text}"
                raise StepFailedError(f"{what}: {node}: {said}\n  next: type the same command again")
        return tuple(dict.fromkeys(named.values()))


def _paused_pacemaker_resources(facts: ClusterFacts, wanted: WantedResource) -> list[tuple[str, str]]:
    """Nodes that have on record that the recovery paused Pacemaker, and the resource's name there."""
    return [
        (node, fact.called)
        for node in wanted.nodes
        for fact in facts.node(node).managers
        if fact.ours and fact.resource == wanted.name
    ]
