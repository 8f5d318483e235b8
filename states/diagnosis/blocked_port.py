"""A firewall that `up` leaves to its owner, and that keeps the two sides apart."""

from __future__ import annotations

from states.diagnosis.sayings import open_port
from states.facts import ClusterFacts
from states.goal import Do, Kind, Refused, Run, Wanted
from states.vocabulary import Layer

ONE_ATTEMPT_SECONDS = 15.0
"""DRBD tries to connect every 10 s (connect-int). A rule that was misread as a block lets one of these attempts through."""


def blocked_by_owner(facts: ClusterFacts, wanted: Wanted) -> bool:
    """Both firewalls block the peer, and `up` would not open them. With one open side, DRBD connects in that direction."""
    return "port" not in wanted.layers and all(facts.node(name).layer("port").state is Layer.DOWN for name in wanted.nodes)


def refuse_blocked(run: Run, wanted: Wanted) -> Refused | None:
    """Refuse to wait for sides that have tried in vain since before this run."""
    just_told = any(key.startswith(f"{Do.CONNECT.value}:") for key, _ in run.ledger.sent)
    if just_told or not blocked_by_owner(run.facts, wanted):
        return None
    node = run.facts.node(wanted.nodes[0])
    return Refused("deadline", f"connect {wanted.name}", f"the firewall of {node.name} blocks the other node: {node.layer('port').detail}",
                   open_port(node), Kind.DEADLINE)
