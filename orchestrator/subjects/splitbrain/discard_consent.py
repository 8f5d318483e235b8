"""Asks for the consent to discard one node's changes, and takes a choice back."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import evolve, field, frozen

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import StepExecutor
from states.model.consent import NOTHING_CHANGED, Consent, RecoveryRecord
from states.model.facts import ClusterFacts
from states.model.goal import Goal, Refused, RunLedger, Step, WantedResource
from states.model.size_format import format_size
from states.model.state_enums import Recovery
from states.rules.node_reachability import refuse_unreachable_node
from states.subjects.splitbrain import steps as kinds
from states.subjects.splitbrain.assessment import SplitBrainAssessment, build_consent
from states.subjects.splitbrain.rules import refuse_late_victim_withdrawal
from states.subjects.splitbrain.steps import ManagedAs
from states.subjects.splitbrain.table import ON_REQUEST


@frozen
class OperatorChoice:
    """What the operator chose. `victim`: None if none was named. `shown`: the token that was given with `--shown`.
    `told`: for each resource, the token that `--plan` showed last on this machine."""

    by: str
    victim: str | None = None
    shown: str | None = None
    told: Mapping[str, str] = field(factory=dict)


def decide_consents(
    goal: Goal, facts: ClusterFacts, found: tuple[SplitBrainAssessment, ...], said: OperatorChoice, *, one: bool
) -> tuple[Consent, ...]:
    """Return the consent for each resource that is split, or whose recovery has begun. Raises RefusedError if a human
    has to decide."""
    consents = []
    for each in found:
        if each.agreed is not None and _is_consent_still_wanted(each, each.agreed, said.victim):
            consents.append(each.agreed.consent)  # an earlier run's
        elif each.split:
            consents.append(_new_consent(goal, facts, each, said))
        else:
            refuse_if_split_unknown(goal, facts, each)
            if one:
                raise RefusedError(_not_split_refusal(each))
    return tuple(consents)


def _is_consent_still_wanted(each: SplitBrainAssessment, record: RecoveryRecord, victim: str | None) -> bool:
    """True if the consent on record is still wanted. An operator's choice replaces one that was made without a human.
    Raises RefusedError if the operator names another victim, and the first one's changes are discarded already."""
    loser = record.consent.victim
    if victim in (None, loser):
        return victim is None or not each.split or record.consent.by != NOTHING_CHANGED
    if not each.split:
        seen = (
            f"{loser} was the victim, and its changes are discarded already; archive: "
            f"{record.saved or 'none, it had changed nothing'}"
        )
        raise RefusedError(
            Refused(
                "one-victim",
                f"recover {each.resource}",
                seen,
                f"to continue with that: `orchestrate recover-splitbrain {each.resource}`",
            )
        )
    return False


def refuse_if_split_unknown(goal: Goal, facts: ClusterFacts, each: SplitBrainAssessment) -> None:
    """Raises RefusedError if a node cannot be reached, so that nobody knows whether it is split brain."""
    missing = next(
        (refuse_unreachable_node(goal, facts, one) for one in goal.resources if one.name == each.resource), None
    )
    if missing is not None and not each.known:
        raise RefusedError(evolve(missing, what=f"recover {each.resource}"))


def _not_split_refusal(each: SplitBrainAssessment) -> Refused:
    found = "it is not split brain" if each.known else "whether it is split brain is not known"
    sides = "; ".join(
        f"{side.node} {side.role}/{side.disk}, {side.connection}, identifiers {side.identifiers}" for side in each.sides
    )
    return Refused(
        "no-discard-without-consent",
        f"recover {each.resource}",
        f"{found}: {each.why}; {sides}",
        each.type_next or "nothing: there is nothing to repair. `orchestrate status` shows its state",
    )


def _new_consent(goal: Goal, facts: ClusterFacts, each: SplitBrainAssessment, said: OperatorChoice) -> Consent:
    """Make a new consent. It needs no human if one side has changed nothing. Otherwise it needs an operator who has
    seen exactly this state."""
    what = f"recover {each.resource}"
    by = NOTHING_CHANGED if said.victim is None and each.harmless is not None else said.by
    chosen = said.victim or each.harmless
    if chosen is None:
        sides = "; ".join(
            f"{side.node} changed {format_size(side.changed)}{side.crash_overcount_note}"
            f"{f' so far, but {side.serves}' if side.serves else ''}"
            for side in each.sides
        )
        raise RefusedError(
            Refused(
                "no-discard-without-consent",
                what,
                f"both nodes may have changes: {sides}",
                f"choose the node that loses its changes. To see each choice, with its command: "
                f"orchestrate recover-splitbrain {each.resource} --plan",
            )
        )
    if said.victim is not None:
        _refuse_unless_plan_seen(each, said)
    choice = next(one for one in each.choices if one.victim == chosen)
    if choice.refusal is not None:
        raise RefusedError(choice.refusal)
    consent = build_consent(goal, facts, each.resource, chosen, by)
    if consent is None:
        raise RefusedError(
            Refused(
                "fresh-facts", what, "the identifiers of one node could not be read", "look again: `orchestrate status`"
            )
        )
    return consent


def _refuse_unless_plan_seen(each: SplitBrainAssessment, said: OperatorChoice) -> None:
    """Raises RefusedError unless the operator has seen with --plan, here or on another machine, what is there now."""
    last = said.shown or said.told.get(each.resource)
    again = f"orchestrate recover-splitbrain {each.resource} --plan"
    if last is None:
        raise RefusedError(
            Refused(
                "no-discard-without-consent",
                f"recover {each.resource}",
                "you have not seen yet what would be lost",
                f"look at `{again}`, then type the same command again",
            )
        )
    if grown := each.growth_since(last, said.victim or "") if last.startswith(each.token) else "":
        raise RefusedError(
            Refused("no-discard-without-consent", f"recover {each.resource}", grown, f"look again: `{again}`")
        )
    if last.partition("-")[0] != each.token:
        now = "; ".join(f"{side.node} {side.identifiers}" for side in each.sides)
        raise RefusedError(
            Refused(
                "no-discard-without-consent",
                f"recover {each.resource}",
                f"the data have changed since you looked (token {last} was shown, now it is {each.token}: {now})",
                f"look again: `{again}`",
            )
        )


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
