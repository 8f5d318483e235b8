"""What a plan is for, in the few words that stand before `orchestrate up` in a piece of advice."""

from __future__ import annotations

from collections.abc import Callable

from states.diagnosis.words import both
from states.goal import Do, Step
from states.planning.plan import Plan

PROMOTES = frozenset({Do.PROMOTE, Do.PROMOTE_ALONE})
OF_WHAT_RUNS = {
    Do.RETIRE: "stop what cluster.toml no longer names", Do.ADJUST: "put the wished settings into force",
    Do.RECORD_SERVICE: "record on the nodes what each service is made of",
}
SHOWN = 3
"""Names in one list. More are counted."""


def purpose(found: Plan) -> str:
    """The furthest that a plan with steps gets. One that ends before its goal says so."""
    steps = [item.step for item in found.items if item.step is not None]
    said = _furthest(steps)
    return f"to {said}" if found.refused is None else f"to {said}, and to learn what is needed after that"


def _furthest(steps: list[Step]) -> str:
    promoted = [step for step in steps if step.do in PROMOTES]
    started = [step for step in steps if step.do is Do.START_LAYER and not step.resource]
    connected = [step for step in steps if step.do is Do.CONNECT]
    if promoted:
        nodes = dict.fromkeys(step.node for step in promoted)
        each = (f"{_listed([step for step in promoted if step.node == node], _resource)} Primary on {node}" for node in nodes)
        same = len({(step.resource, step.node) for step in promoted}) == len(nodes) * len({step.resource for step in promoted})
        roles = f"{_listed(promoted, _resource)} Primary on {both(nodes)}" if same else both(each)
        return f"make {roles}{', and to start what uses it' if started else ''}"
    if connected:
        return f"connect {_listed(connected, _resource)}"
    kind = next((do for do in OF_WHAT_RUNS if any(step.do is do for step in steps)), None)
    if kind is not None and (kind is Do.RETIRE or not started):
        return OF_WHAT_RUNS[kind]
    if len({step.layer for step in started}) > 1:
        return f"start what is not running on {_listed(started, lambda step: step.node)}"
    if steps[-1].do is Do.NOTE_USE:
        return f"record on {steps[-1].node} that its disk is in use below DRBD"
    return (started or steps)[-1].words


def _resource(step: Step) -> str:
    return step.resource


def _listed(steps: list[Step], name: Callable[[Step], str]) -> str:
    names = list(dict.fromkeys(map(name, steps)))
    return both(names if len(names) <= SHOWN else [*names[:SHOWN - 1], f"{len(names) - SHOWN + 1} more"])
