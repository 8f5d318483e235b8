"""When the two sides of a resource may be compared block by block (`drbdadm verify`)."""

from __future__ import annotations

from states.machines.resource_pair import Pair
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_decision
from states.model.state_enums import DiskState, ReplicationState, Role
from states.model.verify_record import VerifyResult

BLOCKS_DIFFER = ProblemKind("blocks-differ", Severity.CRITICAL)


def blocks_differ_alarm(found: VerifyResult) -> Problem:
    """The alarm for a verify that found different blocks. It stays until a later verify finds none, whatever DRBD
    reports."""
    return Problem(
        BLOCKS_DIFFER,
        found.resource,
        f"the two copies of {found.resource} hold different data",
        f"the verify on {found.node} found {found.blocks} blocks of 4 KiB that differ",
        advise_decision(found.repair_instructions),
    )


def nodes_without_verify_alg(pair: Pair) -> list[str]:
    """The nodes whose connection has no algorithm to compare blocks with."""
    return [side.node for side in pair.sides if not dict(side.running).get("verify-alg")]


def why_verify_cannot_run(pair: Pair) -> tuple[str, str] | None:
    """Rule verify-at-rest: return what prevents a verify, and what to type next; None if nothing does."""
    if not pair.is_connected_and_in_sync or any(
        side.replication is not ReplicationState.ESTABLISHED for side in pair.sides
    ):
        seen = ", ".join(
            f"{side.node} {side.disk.value}, {side.connection.value}, {side.replication.value}" for side in pair.sides
        )
        return (
            seen,
            "wait until both nodes are connected and UpToDate, and nothing is copied or compared. To see that: "
            "orchestrate status",
        )
    if any(side.suspended for side in pair.sides):
        return "IO is suspended", "to see how to resume it: orchestrate status"
    lacking = nodes_without_verify_alg(pair)
    if lacking:
        mend = f'write verify_alg = "sha256" in [resource.{pair.wanted.name}], then: orchestrate up'
        return f"verify-alg is not set on {' and '.join(lacking)}", mend
    return None


def why_repair_cannot_run(pair: Pair, facts: ClusterFacts, bad: str, *, complete: bool) -> tuple[str, str] | None:
    """Rule repair-from-a-primary: return what prevents a repair, and what to type next; None if nothing does.
    Reconnecting `bad` has to copy the differing blocks from its peer, and those blocks have to be saved first.
    `complete`: it is known which blocks differ.

    DRBD copies marked blocks at a reconnection only if the Primary has taken a new identifier meanwhile. 8.4 does so
    when its peer goes (capture C07). DRBD 9 does so at the next request, and else forgets the marks (capture
    40-verify), so a repair reads from the device first.
    """
    good = next(side for side in pair.sides if side.node != bad)
    generations = {facts.node(side.node).generation for side in pair.sides}
    if pair.wanted.is_link or generations not in ({DrbdGeneration.V84}, {DrbdGeneration.V9}):
        return (
            "--repair works only with two copies, and with DRBD 8.4 on both nodes or DRBD 9 on both",
            f"copy what you need from {bad}; then: orchestrate explain 'suspect'",
        )
    if good.role is not Role.PRIMARY or good.disk is not DiskState.UP_TO_DATE:
        return (
            f"{good.node} is {good.role.value}/{good.disk.value}, and blocks are copied only from an UpToDate Primary",
            "first: orchestrate up",
        )
    if not complete:
        return (
            "the kernel log no longer lists the blocks that differ, so they cannot be saved first",
            "save the whole disk: orchestrate explain split-brain",
        )
    return None
