"""The calls for tickets, fence agents and a tie-breaker. Their functions are sent with every step."""

from __future__ import annotations

from orchestrator.config.sections import floating_ip_of_resource
from orchestrator.drbd.step_call import OutgoingStep, StepCall, pair_call
from states.model.copy_age import Ticket
from states.model.quorum import has_quorum_and_peer_io_fails
from states.model.state_enums import Role
from states.subjects.fencing import steps as kinds
from states.subjects.quorum.table import TIE, UNTIE


def _fence_peer(out: OutgoingStep) -> list[str]:
    """With the addresses of all services that the other node may be serving. A node that is outvoted, or that could
    not stop its service, serves no client although its kernel answers a ping."""
    step, config, node = out.step, out.config, out.node
    silent = config.needs_tickets(step.resource) and not step.forced and not out.link.connected
    addresses = (
        floating_ip_of_resource(config, name)
        for name in config.resource
        if node.side(name).role is not Role.PRIMARY
        and not step.forced
        and not has_quorum_and_peer_io_fails(node.side(name))
    )
    return ["fence_silent" if silent else "fence_lost", step.victim, step.resource, *filter(None, addresses)]


def _tie(out: OutgoingStep) -> list[str]:
    if out.step.node in out.config.quorum_only_nodes:
        return ["tie_breaker_up", out.step.resource]
    policy = out.config.no_quorum_policy(out.step.resource)
    return [
        "join_tie_breaker",
        out.step.resource,
        *(("--quorum=majority", f"--on-no-quorum={policy}") if policy else ()),
    ]


CALLS = {
    kinds.GIVE_TICKET: pair_call(
        lambda out: [
            "give_ticket",
            *out.device,
            str(out.link.identifiers or "-"),
            out.step.arguments(Ticket).words,
        ]
    ),
    kinds.ASK_POWER: StepCall(lambda out: ["ask_power", out.step.victim], asks_agent=True),
    kinds.FENCE_PEER: pair_call(_fence_peer, asks_agent=True),
    TIE: StepCall(_tie),
    UNTIE: StepCall(lambda out: ["tie_breaker_down", out.step.resource]),
}
