"""Fence agents decide: a node goes on alone when it has switched the other one off."""

from __future__ import annotations

from collections.abc import Iterator

from states.machines.layer_state import node_to_run_service
from states.model.arbiter import ArbiterWords
from states.model.copy_age import has_served_alone
from states.model.facts import NodeFacts
from states.model.fencing_arbiter import Failover, FencingArbiter
from states.model.goal import RunState, Step, WantedResource
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import Role
from states.subjects.fencing.steps import ASK_POWER

ASK_POWER_AGAIN_SECONDS = 20.0


class _Agents(FencingArbiter):
    def classify_lost_peer(
        self, run: RunState, wanted: WantedResource, node: NodeFacts, peer: str
    ) -> Iterator[Failover]:
        """After a boot, the node that served last only asks the power switch, because its peer may be starting, too."""
        goal, side = run.goal, node.side(wanted.name)
        may_ask = (
            goal.on_nodes and goal.unasked and goal.arbiter.switches_off and not _has_just_asked(run, wanted, node)
        )
        if may_ask and has_served_alone(side) and side.role is not Role.PRIMARY:
            yield Failover.UNSEEN
        if (
            goal.fences
            and peer not in goal.skipped_off_nodes(run.facts)
            and node_to_run_service(goal, run.facts, wanted) == peer
        ):
            yield Failover.LOST

    def advice_after_failure(self, peer: str) -> Advice:
        task = ManualTask(ManualTaskKind.SWITCH_OFF, f"switch {peer} off by hand", peer)
        return Advice(command=orchestrate_command("fence-ack", peer), first=task)

    def frozen_io_advice(self, node: str, peer: str, resource: str) -> Advice:
        return Advice(
            f"IO waits until {peer} is known to be off. To switch {peer} off", orchestrate_command("fence", peer)
        )


def _has_just_asked(run: RunState, wanted: WantedResource, node: NodeFacts) -> bool:
    lately = node.power_asked is not None and node.uptime - node.power_asked < ASK_POWER_AGAIN_SECONDS
    return lately or run.ledger.uptime_when_sent(Step(ASK_POWER, node.name, wanted.name).key) is not None


AGENTS: FencingArbiter = _Agents(
    "agent",
    ArbiterWords(
        by="by agent",
        how_to_fence=(
            "To switch {peer} off: `orchestrate fence {peer}`. If {peer} has no power already: `orchestrate fence-ack "
            "{peer}`."
        ),
        take_over="If a node is lost, `orchestrate supervise` switches it off, and the other one takes over.",
        take_over_unsupervised=(
            "If a node is lost, the other one takes over only if `orchestrate supervise` runs with this file."
        ),
        both_serve="If a node is lost, the other one goes on by itself.",
    ),
    is_automatic=True,
    switches_off=True,
)
