"""Where both nodes serve, finds settings of a running unit with which neither node has started it."""

from __future__ import annotations

from itertools import chain

from orchestrator.subjects.rehearsal.node_calls import TrialRunner
from orchestrator.subjects.rehearsal.trials import units_of_layers
from states.diagnosis.formatting import join_with_and
from states.subjects.rehearsal.facts import FailedTrial


async def find_changed_units(runner: TrialRunner, node: str, peer: str) -> FailedTrial | None:
    """Return a failure if a unit's files have changed since it started and differ from the peer's. A change that was
    made on both nodes is taken to be meant, as an update is."""
    units = tuple(chain.from_iterable(units_of_layers(runner.config, node)))
    changed = await runner.read_dependencies(node, [("print_files_changed_since_start", *units)])
    theirs = await runner.read_dependencies(peer, [("print_unit_files", *units)]) if changed else None
    if (
        not changed
        or theirs is None
        or not (names := sorted(one for one in changed if changed[one] != theirs.get(one)))
    ):
        return None
    return FailedTrial(
        "has never started with its present settings",
        f"it differs from {peer} in {join_with_and(names[:4])}",
        f"make that the same as on {peer}. If it has to differ, try it: stop this node with `orchestrate down --node {node}`",
        at_boot=True,
    )
