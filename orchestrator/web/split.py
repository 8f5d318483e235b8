"""A split brain on the page: both sides, what each has changed and since when, what each choice loses, and the command for it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from attrs import frozen

from orchestrator.recovery.seen import every_choice
from orchestrator.supervisor.tell.metrics import Shown
from orchestrator.web.document import steps, typed
from orchestrator.web.drawing import nodes
from states.alarm import AGAIN
from states.facts import ClusterFacts
from states.planning.assessment import Assessment, Choice, SideView
from states.vocabulary import Role
from states.watch.picture import Picture

Document = dict[str, Any]


@frozen
class Clock:
    """The same moment twice: seconds since the epoch, and of this process's own clock, in which facts are dated."""

    wall: float
    own: float

    def at(self, own: float) -> float:
        """Seconds since the epoch of a moment of the own clock."""
        return self.wall - self.own + own


def splits(shown: Shown, now: Clock) -> list[Document]:
    """Every resource that is split. It takes a while, because what each choice would do is planned."""
    picture = shown.picture
    found = []
    serving = {node["name"] for node in nodes(shown) if node["serving"]}
    names = tuple(one.name for one in picture.goal.resources if not (one.copies and one.as_found))  # the others are only looked at
    for about in every_choice(picture.goal, picture.facts, names, shown.config.agents):
        if about.split and about.known:
            here = [side.node for side in about.sides if side.node in serving and (side.serves or picture.goal.stack is None)]
            found.append(_split(about, picture, now.at, lambda text: typed(text, shown.config)) | {"serving": here})
    return found


def _split(about: Assessment, picture: Picture, at: Callable[[float], float], whole: Callable[[str], str]) -> Document:
    nodes = tuple(side.node for side in about.sides)
    idle = [side.node for side in about.sides if side.role != Role.PRIMARY.value]  # a Primary may have written since it was seen
    return {
        "resource": about.resource, "since": _parted(picture.facts, about.resource, nodes, at) or picture.since(about.resource),
        "ancestor": about.ancestor, "sides": [_side(side) for side in about.sides],
        "harmless": about.harmless if about.harmless in idle else None,
        "agreed": about.agreed.consent.victim if about.agreed is not None else None,
        "command": whole(about.command), "look": whole(f"orchestrate recover-splitbrain {about.resource} --plan"),
        "beside": list(about.beside),
        "choices": [_choice(about, choice, next(node for node in nodes if node != choice.victim), whole) for choice in about.choices],
    }


def _side(side: SideView) -> Document:
    return {"node": side.node, "role": side.role, "disk": side.disk, "changed": side.changed, "remark": side.remark.strip(" ()"),
            "volumes": [{"number": one.number, "changed": one.changed, "remark": one.remark.strip(" ()")} for one in side.volumes]}


def _choice(about: Assessment, choice: Choice, keep: str, whole: Callable[[str], str]) -> Document:
    """Keep one side, and lose what the other one changed."""
    refused = choice.refused if not choice.by_hand_first else None
    return {"keep": keep, "victim": choice.victim, "loses": choice.loses, "hangs": list(choice.hangs),
            "refused": "" if refused is None else refused.evidence,
            "remedy": [] if refused is None else steps(refused.remedy.replace(AGAIN, "its command appears here"), whole),
            "command": whole(about.choosing(choice))}


def _parted(facts: ClusterFacts, resource: str, nodes: tuple[str, ...], at: Callable[[float], float]) -> float | None:
    """When the two were last seen to part, by the kernel log of a node that still has it."""
    for node in map(facts.node, nodes):
        link = node.side(resource).link
        when = link.parted_at if link is not None else None
        if when is not None:
            return round(at(node.seen_at - (node.uptime - when)))
    return None
