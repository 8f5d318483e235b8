"""Installs on the nodes what `on_nodes` and `hand_over` ask for, keeps it current, and removes it again.

Only `up` does that, and last, so that clients never wait for it.
"""

from __future__ import annotations

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Decision, Goal, RefusalKind, Refused, RunState, Step
from states.model.installation import Installation
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind
from states.model.state_table import Row, choose_row
from states.planning.step_safety_gate import admit_steps
from states.rules.rule_context_and_violation import advise_install_or_repair
from states.subjects.fencing.all_arbiters import INSTALLERS
from states.subjects.installation.steps import TABLE, ForCluster, setup_state


def decide_installation(run: RunState) -> Decision | None:
    """The next steps; None if every node that answers has what it should have."""
    goal, facts = run.goal, run.facts
    if not goal.applies_config:
        return None
    steps = []
    for node in facts.nodes:
        if node.installation is None:
            continue
        refused = _refuse_unfit_node(goal, node, node.installation)
        if refused is not None:
            return refused
        if (row := _next_row(goal, facts, node, node.installation)) is not None:
            steps.append(Step.from_row(row, node.name, goal.resources[0].name, args=ForCluster(goal.cluster)))
    return admit_steps(run, goal.resources[0], steps) if steps else None


def _refuse_unfit_node(goal: Goal, node: NodeFacts, found: Installation) -> Refused | None:
    what = f"install orchestrate on {node.name}"
    if found.lacks:
        by_hand = Advice(
            command=UP, first=ManualTask(ManualTaskKind.REPAIR_NODE, f"install what {node.name} lacks", node.name)
        )
        seen = f"{node.name} lacks {', '.join(found.lacks)}"
        seen += " (Python has to be 3.11 or newer)" if "python3" in found.lacks else ""
        return Refused("layer-failed", what, seen, advise_install_or_repair(node, by_hand), RefusalKind.FAILED)
    ours = found.cluster in ("", goal.cluster) or any(map(goal.resources.find, found.resources))
    if ours or not goal.hand_over:
        return None
    words = f"write the resources of {goal.cluster} and {found.cluster} into one cluster.toml"
    return Refused(
        "other-cluster-toml",
        what,
        f"{node.name} has the supervisor or the hand-over of cluster {found.cluster}, and can have only one",
        Advice(first=ManualTask(ManualTaskKind.EDIT_CONFIG, words)),
    )


def _next_row(goal: Goal, facts: ClusterFacts, node: NodeFacts, found: Installation) -> Row | None:
    """A former arbiter is removed first. The present one is set up last, so that it holds nothing else back while it
    is away."""
    rows = {one: find(goal, facts, node, in_use=one is goal.arbiter) for one, find in INSTALLERS.items()}
    present = rows.pop(goal.arbiter, None)
    return (
        next(filter(None, rows.values()), None)
        or choose_row(TABLE, setup_state(goal, facts, node.name, found))
        or present
    )
