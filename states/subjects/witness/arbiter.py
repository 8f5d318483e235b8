"""The witness decides: a node goes on alone when it has won the round."""

from __future__ import annotations

from collections.abc import Iterator

from states.machines.layer_state import node_to_run_service
from states.model.arbiter import Arbiter, ArbiterWords
from states.model.copy_age import has_served_alone, has_ticket
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.fencing_arbiter import Failover, FencingArbiter
from states.model.goal import RunState, Step, WantedResource
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import Role
from states.model.witness import RoundOutcome
from states.subjects.witness import problems
from states.subjects.witness.plan import next_round_step


class _Witness(FencingArbiter):
    alarms = staticmethod(problems.witness_alarms)
    findings = staticmethod(problems.set_up_findings)

    def classify_lost_peer(
        self, run: RunState, wanted: WantedResource, node: NodeFacts, peer: str
    ) -> Iterator[Failover]:
        """Yield the failover states that apply to a lost peer. The node that served last need not ask the witness: it
        had won, or its peer knows that its own copy is old. A standby asks even if a person has declared its peer off,
        because only the witness knows whether the peer has written alone."""
        goal, side = run.goal, node.side(wanted.name)
        if goal.degraded and all(has_served_alone(node.side(one.name)) for one in goal.resources if one.needs_ticket):
            yield Failover.UNSEEN
        if peer in run.facts.nodes_fenced:
            standby = side.role is Role.SECONDARY and has_ticket(node, wanted.name)
            asks = standby and node.witness.has_open_round and not goal.risks_old_data
        else:
            asks = node_to_run_service(goal, run.facts, wanted) == peer
        if goal.degraded and asks:
            yield Failover.STUCK if side.connected else Failover.LOST

    def advice_after_failure(self, peer: str) -> Advice:
        task = ManualTask(ManualTaskKind.MAKE_REACHABLE, f"bring back {peer}, or the witness", peer)
        return Advice(command=STATUS, first=task)

    def upkeep_step(self, run: RunState, resource: str) -> Step | None:
        return next_round_step(run.goal, run.facts, resource)

    def winners_wait_seconds(self, node: NodeFacts) -> float:
        return node.witness.wait_seconds

    def after_asking(self, node: NodeFacts, *, answered: bool = True) -> NodeFacts:
        own = node.witness
        won = own.has_won or (answered and self.would_grant(node))
        return evolve(node, witness=evolve(own, outcome=RoundOutcome.WON) if won else evolve(own, round=""))

    def would_grant(self, node: NodeFacts) -> bool:
        return node.witness.has_won or (node.witness.has_open_round and node.witness.answers)

    def why_ticket_is_void(self, node: NodeFacts, peer: NodeFacts | None = None) -> str:
        undecided = peer is not None and peer.witness.has_open_round and peer.witness.round == node.witness.round
        return "" if node.witness.has_won or undecided else "it has not won at the witness"

    def why_unavailable(self, facts: ClusterFacts) -> str:
        return trouble.what if (trouble := problems.why_unavailable(facts)) else ""

    def frozen_io_advice(self, node: str, peer: str, resource: str) -> Advice:
        words = f"IO waits for {peer}, or for the witness. Bring one of them back. If you cannot, switch {peer} off"
        return Advice(
            "when it has no power",
            orchestrate_command("fence-ack", peer),
            cost=self.words.wrongly_called_off.format(peer=peer),
            first=ManualTask(ManualTaskKind.DECIDE, words, peer),
        )


WITNESS: Arbiter = _Witness(
    "witness",
    ArbiterWords(
        by="by the witness",
        how_to_fence=(
            "If the witness does not answer either, make sure that {peer} has no power. Then: `orchestrate fence-ack "
            "{peer}`."
        ),
        take_over="If a node is lost, the other one asks the witness, and takes over if it wins.",
        take_over_unsupervised="If a node is lost, the other one takes over only if a supervisor runs with this file.",
        waits="{node} waits for {peer}, or for the witness",
        no_error_yet="the witness has reported no error yet",
        bring_back="switch {peer} on, or repair the network to it",
        overrule="switch {peer} on, or repair the network to it; then: orchestrate up",
        fenced="{peer} has lost, and resets itself",
        wrongly_called_off="If {peer} has taken over in the meantime, the two will have a split brain",
        device="the witness",
    ),
    is_automatic=True,
    shuts_out=True,
    seconds_to_answer=0.5,
)
