"""A split brain on the page: both sides, what each has changed and since when, what each choice loses, and the command
for it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from orchestrator.subjects.splitbrain.assess import assess_resources
from orchestrator.supervisor.listeners.metrics import PublishedSnapshot
from orchestrator.web.cluster_json import WallAndMonotonicTime, command_with_config_path, remedy_text_and_commands
from orchestrator.web.topology_json import nodes_to_json
from states.model.facts import ClusterFacts
from states.model.remedy import RUN_AGAIN_TEXT
from states.model.state_enums import Role
from states.rules.config_safety_rules import is_only_watched
from states.subjects.splitbrain.assessment import SideSummary, SplitBrainAssessment, VictimOption
from states.watch.cluster_snapshot import ClusterSnapshot

Document = dict[str, Any]


def page_parts(shown: PublishedSnapshot, now: WallAndMonotonicTime) -> Document:
    """This subject's parts of a cluster's page. They are asked for only when the facts have changed."""
    return {"splits": split_brains_to_json(shown, now)}


def split_brains_to_json(shown: PublishedSnapshot, now: WallAndMonotonicTime) -> list[Document]:
    """Every resource that is split. It takes a while, because what each choice would do is planned."""
    snapshot = shown.snapshot
    found = []
    serving = {node["name"] for node in nodes_to_json(shown) if node["serving"]}
    names = tuple(one.name for one in snapshot.goal.resources if not is_only_watched(snapshot.facts, one))
    for about in assess_resources(snapshot.goal, snapshot.facts, names, shown.config.nodes_with_fence_agent):
        if about.split and about.known:
            here = [
                side.node
                for side in about.sides
                if side.node in serving and (side.serves or snapshot.goal.stack is None)
            ]
            found.append(
                _split_brain_to_json(
                    about, snapshot, now.to_wall_time, lambda text: command_with_config_path(text, shown.config)
                )
                | {"serving": here}
            )
    return found


def _split_brain_to_json(
    about: SplitBrainAssessment, snapshot: ClusterSnapshot, at: Callable[[float], float], whole: Callable[[str], str]
) -> Document:
    nodes = tuple(side.node for side in about.sides)
    # a Primary may have written since it was seen
    idle = [side.node for side in about.sides if side.role != Role.PRIMARY.value]
    return {
        "resource": about.resource,
        "since": _last_disconnect_time(snapshot.facts, about.resource, nodes, at)
        or snapshot.last_state_change_time(about.resource),
        "ancestor": about.ancestor,
        "sides": [_side_to_json(side) for side in about.sides],
        "harmless": about.harmless if about.harmless in idle else None,
        "agreed": about.agreed.consent.victim if about.agreed is not None else None,
        "command": whole(about.recovery_command),
        "look": whole(f"orchestrate recover-splitbrain {about.resource} --plan"),
        "beside": list(about.beside),
        "choices": [
            _victim_choice_to_json(about, choice, next(node for node in nodes if node != choice.victim), whole)
            for choice in about.choices
        ],
    }


def _side_to_json(side: SideSummary) -> Document:
    return {
        "node": side.node,
        "role": side.role,
        "disk": side.disk,
        "changed": side.changed,
        "remark": side.crash_overcount_note.strip(" ()"),
        "volumes": [
            {"number": one.number, "changed": one.changed, "remark": one.crash_overcount_note.strip(" ()")}
            for one in side.volumes
        ],
    }


def _victim_choice_to_json(
    about: SplitBrainAssessment, choice: VictimOption, keep: str, whole: Callable[[str], str]
) -> Document:
    """Keep one side, and lose what the other one changed."""
    refused = choice.refusal if not choice.needs_manual_power_cycle else None
    return {
        "keep": keep,
        "victim": choice.victim,
        "loses": choice.loses,
        "hangs": list(choice.hangs),
        "refused": "" if refused is None else refused.evidence,
        "remedy": []
        if refused is None
        else remedy_text_and_commands(refused.remedy.replace(RUN_AGAIN_TEXT, "its command appears here"), whole),
        "command": whole(about.command_for_choice(choice)),
    }


def _last_disconnect_time(
    facts: ClusterFacts, resource: str, nodes: tuple[str, ...], at: Callable[[float], float]
) -> float | None:
    """When the two were last seen to part, by the kernel log of a node that still has it."""
    for node in map(facts.node, nodes):
        link = node.side(resource).peer_device.log
        when = link.parted_at if link is not None else None
        if when is not None:
            return round(at(node.seen_at - (node.uptime - when)))
    return None
