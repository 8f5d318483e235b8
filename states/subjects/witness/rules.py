"""Rules that keep two nodes from both winning at the witness (`states.model.witness`)."""

from __future__ import annotations

from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import DiskState, Layer, Role
from states.model.witness import GIVEN_ROUND, RoundOutcome
from states.model.write_guards import describe_quorum_fencing_drift
from states.rules.rule_context_and_violation import RuleContext, SafetyRule
from states.subjects.witness.steps import GIVE_ROUND, JOIN_ROUND, OPEN_ROUND, Round

Found = tuple[str, Advice] | None
WAIT = Advice(command=STATUS, first=ManualTask(ManualTaskKind.WAIT, "wait until both nodes are connected and UpToDate"))
WHY_NO_ROUND = {
    RoundOutcome.LOST: "{other} has won at the witness, so it may have written alone",
    RoundOutcome.FORGOTTEN: "the witness has forgotten who has won, so {other} may have written alone",
    RoundOutcome.OPEN: "{node} is not registered at the witness, so {other} may have written alone",
}


def _sides_of_node(asked: RuleContext, name: str) -> list[ResourceOnNode]:
    """Return the node's volumes of every resource that needs a ticket, because one round decides for all resources."""
    node = (asked.whole or asked.facts).node(name)
    return [one for wanted in asked.goal.resources if wanted.needs_ticket for one in node.side(wanted.name).each]


def _refuse_round_while_apart(asked: RuleContext) -> Found:
    """Refuse to change the round unless both nodes are connected and set up to ask the witness. A node that writes
    alone must keep what it has won, and its peer must not get a chance to win. A round that both can win also needs
    equal copies, because it makes an old ticket count again."""
    for name in asked.wanted.nodes:
        node, sides = asked.facts.node(name), _sides_of_node(asked, name)
        if not node.reachable or not all(side.connected for side in sides):
            return f"{name} does not say that it is connected", WAIT
        drifted = any(
            describe_quorum_fencing_drift(node.side(one.name), one) for one in asked.goal.resources if one.needs_ticket
        )
        if drifted or node.layer("files").state is not Layer.UP:
            apply = Advice(command=UP)
            return f"DRBD on {name} does not ask the witness yet", apply
        equal = all(side.disk is side.peer_disk is DiskState.UP_TO_DATE for side in sides)
        if asked.step.kind in (OPEN_ROUND, JOIN_ROUND) and not equal:
            return f"{name} does not say that both copies are UpToDate", WAIT
    return None


def _refuse_second_round(asked: RuleContext) -> Found:
    other = asked.peer_side.node
    theirs = asked.facts.node(other).witness.round
    if asked.step.kind is JOIN_ROUND:
        shared = theirs == asked.step.arguments(Round).name and theirs not in ("", GIVEN_ROUND)
        return None if shared else (f"{other} does not have that registration", Advice(command=UP))
    if theirs:
        return f"{other} still relies on the witness, so both could win", Advice(command=UP)
    serves = asked.own_side.role is Role.PRIMARY and all(
        side.disk is DiskState.UP_TO_DATE for side in _sides_of_node(asked, asked.step.node)
    )
    if asked.step.kind is GIVE_ROUND and not serves:
        return f"{asked.step.node} is not a Primary with an UpToDate disk", WAIT
    return None


def _refuse_take_over_without_round(asked: RuleContext) -> Found:
    node, other = asked.step.node, asked.peer_side.node
    own = asked.facts.node(node).witness
    if own.has_open_round or own.has_won:
        return None
    task = ManualTask(ManualTaskKind.MAKE_REACHABLE, f"switch {other} on, or repair the network to it", other)
    return WHY_NO_ROUND[own.outcome].format(node=node, other=other), Advice(command=UP, first=task)


def _refuse_agent_in_place_of_witness(asked: RuleContext) -> Found:
    """Refuse a fence agent where a witness decides. The other node may have won and written alone, and switching it off
    would not bring those writes to this node."""
    if not asked.wanted.arbiter.shuts_out:
        return None
    return "only the witness decides which node goes on", Advice(command=orchestrate_command("up", "--degraded"))


def _refuse_shutting_out_while_primary(asked: RuleContext) -> Found:
    """Refuse to record the peer as shut out while this node is Primary. The handler of a frozen Primary would take that
    record for a person's confirmation."""
    primary = any(side.role is Role.PRIMARY for side in _sides_of_node(asked, asked.step.node))
    return (f"{asked.step.node} is Primary", Advice(command=STATUS)) if primary else None


RULES: tuple[SafetyRule, ...] = (
    SafetyRule("round-needs-connection", _refuse_round_while_apart),
    SafetyRule("one-round", _refuse_second_round),
    SafetyRule("take-over-needs-round", _refuse_take_over_without_round),
    SafetyRule("witness-decides", _refuse_agent_in_place_of_witness),
    SafetyRule("shut-out-after-boot", _refuse_shutting_out_while_primary),
)
