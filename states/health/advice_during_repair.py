"""Advises waiting in place of an `up` that would only interrupt a supervisor's repairs."""

from __future__ import annotations

from states.health.what_if import Forecaster
from states.model.remedy import STATUS, UP, Advice, ManualTask, ManualTaskKind
from states.model.supervisor_status import SUPERVISOR_SUFFIX

WAIT_FOR_REPAIR = Advice(
    command=STATUS, first=ManualTask(ManualTaskKind.WAIT, "wait a minute, because the supervisor is repairing the pair")
)


def leave_up_to_supervisor(advice: Advice | None, pair: Forecaster) -> Advice | None:
    """Replace the advice to run `up` with the advice to wait, if a supervisor is repairing the pair. The advice stays
    if the supervisor has alarms of its own, or another cluster.toml than the reader."""
    if advice is None or advice.first is not None or advice.cost or advice.command not in (UP, (*UP, "--degraded")):
        return advice
    has_lease = [
        node.lease_holder == leader.holder + SUPERVISOR_SUFFIX
        for node in pair.facts.nodes
        if node.reachable and (leader := node.watcher) and leader.digest == pair.digest and not leader.alarms
    ]
    return WAIT_FOR_REPAIR if any(has_lease) or (has_lease and _is_between_repairs(pair)) else advice


def _is_between_repairs(pair: Forecaster) -> bool:
    """Whether all nodes answer, and a repair is due. A repair gives the lease back before each long wait, so the return
    of a node takes several."""
    return all(node.reachable for node in pair.facts.nodes) and pair.is_repair_due()
