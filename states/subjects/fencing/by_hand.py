"""A person decides: with `fence-ack`, or without any fencing by DRBD's own commands."""

from __future__ import annotations

from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.subjects.fencing.arbiter import Arbiter, ArbiterWords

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
