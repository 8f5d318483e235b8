"""A firewall that `up` leaves to its owner, and that keeps the two sides apart."""

from __future__ import annotations

from states.diagnosis.cause_explanations import open_port_advice
from states.model.facts import ClusterFacts
from states.model.goal import RefusalKind, Refused, RunState, WantedResource
from states.model.state_enums import Layer
from states.model.step_kinds import Action

ONE_ATTEMPT_SECONDS = 15.0
"""DRBD tries to connect every 10 s (connect-int). A rule that was misread as a block lets one of these attempts
through."""


def both_unmanaged_firewalls_block(facts: ClusterFacts, wanted: WantedResource) -> bool:
    """Both firewalls block the peer, and `up` would not open them. With one open side, DRBD connects in that
    direction."""
    return "port" not in wanted.layers and all(
        facts.node(name).layer("port").state is Layer.DOWN for name in wanted.nodes
    )


def refuse_if_firewalls_block(run: RunState, wanted: WantedResource) -> Refused | None:
    """Refuse to wait for sides that have tried in vain since before this run."""
    just_told = any(key.action is Action.CONNECT for key, _ in run.ledger.sent)
    if just_told or not both_unmanaged_firewalls_block(run.facts, wanted):
        return None
    node = run.facts.node(wanted.nodes[0])
    return Refused(
        "deadline",
        f"connect {wanted.name}",
        f"the firewall of {node.name} blocks the other node: {node.layer('port').detail}",
        open_port_advice(node),
        RefusalKind.DEADLINE,
    )
