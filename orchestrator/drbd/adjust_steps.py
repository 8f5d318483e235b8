"""The steps that bring what runs to what is wished, as calls into the far-side script `adjust.sh`."""

from __future__ import annotations

from orchestrator.layers.step_context import StepContext
from states.machines import drift
from states.model.config_drift import kernel_setting_differences
from states.model.goal import Step
from states.model.running_config import ADDRESS_SETTING, TIE_BREAKER_SETTING
from states.model.step_kinds import Action

ACTIONS = frozenset({*(row.step for row in drift.TABLE), Action.NOTE_GUARDS, Action.RECORD_SERVICE})
"""The kinds of steps that this module has calls for."""


def adjust_step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments."""
    if step.do is Action.COPY_GROWTH:
        minors = sender.config.resource_placement(step.resource, step.node).minors
        return ["part_to_copy", step.resource, *(map(str, minors) if step.says else ())]
    found = kernel_setting_differences(sender.facts.node(step.node).side(step.resource))
    if step.do is Action.LEAVE_ADDRESS:
        moved = next(one for one in found if (one.name, one.peer) == (ADDRESS_SETTING, step.peer))
        return ["leave_address", _peer_address(moved.runs), _peer_address(moved.wished), *moved.place]
    options: dict[tuple[str, ...], list[str]] = {}
    for one in (one for one in found if one.name in step.says.split()):
        # a tie-breaker comes last, when the quorum no longer needs its vote
        options.setdefault(one.place, []).extend(
            [] if one.name == TIE_BREAKER_SETTING else [f"--{one.name}={one.wished}"]
        )
    return ["in_turn", "\n".join(" ".join(("set_options", *place, *given)) for place, given in options.items())]


def _peer_address(ends: str) -> str:
    """The far address of "192.0.2.1:7789 to 192.0.2.2:7789"."""
    return ends.rpartition(" ")[2].rpartition(":")[0].strip("[]")
