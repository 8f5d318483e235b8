"""An arbiter decides which node may go on alone when the two have lost each other. A cluster has one."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import field, frozen

from states.model.facts import ClusterFacts, NodeFacts
from states.model.problem import Problem
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command


@frozen
class ArbiterWords:
    """What people are told. {node} is the node that is left, and {peer} the one that is lost."""

    by: str  # follows "Fencing:"
    how_to_fence: str = "Switch {peer} off by hand. When it has no power: `orchestrate fence-ack {peer}`."
    take_over: str = (
        "If a node is lost, the other one takes over only after you have confirmed that the lost one has no power."
    )
    take_over_unsupervised: str = ""
    both_serve: str = ""  # what follows on the loss of one of two Primaries
    both_serve_warning: str = ""
    waits: str = "{node} waits until {peer} is off"
    no_error_yet: str = "the fence agent has reported no error yet"
    bring_back: str = "switch {peer} on"
    overrule: str = "only if you want to switch {peer} off: orchestrate fence {peer}"
    fenced: str = "{peer} was switched off, and DRBD has to notice that"
    wrongly_called_off: str = "If {peer} is still running, both nodes will write, and data will be lost"
    device: str = ""  # a further machine that it needs


@frozen
class Arbiter:
    """The methods say what holds if a lost node has to be off, and a person confirms that."""

    name: str
    words: ArbiterWords = field(eq=False, repr=False)
    has_handler: bool = True  # the nodes have the script that `fence` and `fence-ack` run
    is_automatic: bool = False  # a take-over needs no person
    switches_off: bool = False  # it cuts the loser's power
    shuts_out: bool = False  # the loser keeps its power, cannot write, and withdraws its service by itself
    seconds_to_answer: float = 3.0  # what a forecast assumes

    @property
    def fences(self) -> bool:
        """A node can ask it to keep the other one from writing."""
        return self.switches_off or self.shuts_out

    def would_grant(self, node: NodeFacts) -> bool:
        """If this node asked now, it could go on alone without a person."""
        return self.is_automatic

    def winners_wait_seconds(self, node: NodeFacts) -> float:
        """How long this node would wait for the loser to withdraw."""
        return 0.0

    def after_asking(self, node: NodeFacts, *, answered: bool = True) -> NodeFacts:
        """The node with the record that it would have of the arbiter's answer."""
        return node

    def why_ticket_is_void(self, node: NodeFacts, peer: NodeFacts | None = None) -> str:
        """Why the other node may have written alone although this one has a ticket; "" if it cannot have. `peer`: the
        other node, if its word counts."""
        return ""

    def why_unavailable(self, facts: ClusterFacts) -> str:
        """What is seen to keep it from deciding; "" if nothing is."""
        return ""

    def alarms(self, facts: ClusterFacts, kept: frozenset[str]) -> Iterable[Problem]:
        """What a supervisor reports of it. `kept`: nodes in maintenance, or shutting down."""
        return ()

    def findings(self, facts: ClusterFacts) -> Iterable[Problem]:
        """What `check` reports of it."""
        return ()

    def frozen_io_advice(self, node: str, peer: str, resource: str) -> Advice:
        """What to do while the IO of a node waits for a peer that does not answer."""
        words = f"IO waits until {peer} is known to be off. Switch {peer} off by hand"
        task = ManualTask(ManualTaskKind.SWITCH_OFF, words, peer)
        return Advice("when it has no power", orchestrate_command("fence-ack", peer), first=task)


BY_HAND = Arbiter(
    "manual",
    ArbiterWords(
        by="by hand",
        both_serve="If a node is lost, the other one waits until you have confirmed that the lost node has no power.",
        both_serve_warning=(
            "fencing is by hand: if the nodes lose each other, both stop until you type `orchestrate fence-ack NODE`"
        ),
    ),
)


class _NoArbiter(Arbiter):
    def frozen_io_advice(self, node: str, peer: str, resource: str) -> Advice:
        task = ManualTask(ManualTaskKind.SWITCH_OFF, f"switch {peer} off", peer)
        return Advice("when it has no power", ("drbdadm", "resume-io", resource), node, first=task)


NO_ARBITER: Arbiter = _NoArbiter(
    "none",
    ArbiterWords(
        by="by hand",
        how_to_fence=(
            "If {peer} is off, switch it on. If it hangs, switch it off and on. Without fencing, `orchestrate` cannot "
            "continue while {peer} is unreachable"
        ),
        both_serve="There is no fencing: if the nodes lose contact, both go on writing.",
        both_serve_warning="there is no fencing (accept_no_fencing): if the nodes lose each other, both go on writing",
    ),
    has_handler=False,
)
