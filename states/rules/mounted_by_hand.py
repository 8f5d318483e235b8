"""Finds what a person has mounted from a DRBD device that has layers. No step ends such a mount, and DRBD cannot become
Secondary below it."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity, SideOf
from states.model.remedy import Advice, advise_script
from states.model.state_enums import Layer
from states.rules.supervisor_limits import TAKEN_DOWN

MOUNTED_BY_HAND = ProblemKind("mounted-by-hand", Severity.WARNING)


def mounts_by_hand(goal: Goal, node: NodeFacts, resource: str) -> tuple[str, Advice] | None:
    """Return what was seen, and the command that ends it. While our own mount is up, further ones may be its bind mounts."""
    ours = [one for one in goal.stack.layers_on_resource(resource) if one.spec.name == "mount"] if goal.stack else []
    if not ours or not goal.mount_points or any(node.layer(one.name).state is Layer.UP for one in ours):
        return None
    mounts = (one.removeprefix("mount:") for one in reversed(node.side(resource).users) if one.startswith("mount:"))
    found = [one for one in mounts if not any(f"{one}/".startswith(f"{point}/") for point in goal.mount_points)]
    if not found:
        return None
    words, reason = ("umount", *found), "to free it"
    is_plain = "\\" not in "".join(found)  # mountinfo has \\040 for a blank
    formats = (shlex.quote(one.replace("%", "%%")) for one in found)
    script = "umount " + " ".join(f'"$(printf {one})"' for one in formats)
    advice = Advice(reason, words, node.name) if is_plain else advise_script(node.name, reason, script)
    return f"{resource} on {node.name} is mounted by hand, at {' and '.join(found)}", advice


def mounted_by_hand_problems(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """In a maintenance, such a mount is the owner's work."""
    for wanted in goal.resources:
        for name in (one for one in wanted.nodes if facts.node(one).maintenance in ("", TAKEN_DOWN)):
            if found := mounts_by_hand(goal, facts.node(name), wanted.name):
                seen = "cluster.toml has no such mount, and it keeps DRBD from becoming Secondary"
                yield Problem(MOUNTED_BY_HAND, SideOf(wanted.name, name), found[0], seen, found[1])
