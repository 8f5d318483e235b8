"""An assessment for people and for scripts."""

from __future__ import annotations

from typing import Any

from states.model.generation_identifiers import Identifiers
from states.subjects.splitbrain.assessment import SideSummary, SplitBrainAssessment, VictimOption


def _power_cycle_method(choice: VictimOption) -> str | None:
    """What power-cycles a hung victim first: "by hand" or "fence agent". None if that is not needed, or not
    possible."""
    if choice.needs_manual_power_cycle:
        return "by hand"
    return "fence agent" if choice.hangs and choice.refusal is None else None


def _volumes_as_json(side: SideSummary) -> dict[str, Any]:
    """What is said of each volume, where there are several."""
    volumes = [
        {
            "volume": one.number,
            "disk": one.disk,
            "size_kib": one.size,
            "changed_kib": one.changed,
            "inflated_by_crash": one.inflated,
            "identifiers": one.identifiers,
        }
        for one in side.volumes
    ]
    return {"volumes": volumes} if volumes else {}


def identifiers_from_json(document: dict[str, Any]) -> tuple[tuple[str, Identifiers], ...]:
    """What was shown of both sides, from the assessment as JSON. Raises ValueError if a side was not read."""
    found: list[tuple[str, str]] = []
    for side in document["sides"]:
        node, volumes = side["node"], side.get("volumes", ())
        found += [(f"{node}/{one['volume']}", one["identifiers"]) for one in volumes] or [(node, side["identifiers"])]
    return tuple((name, Identifiers.parse_without_flags(text)) for name, text in found)


def assessment_as_json(found: SplitBrainAssessment) -> dict[str, Any]:
    """An assessment as JSON. Sizes are KiB. None: not known."""
    return {
        "resource": found.resource,
        "split_brain": found.split if found.known else None,
        "why": found.why,
        "token": found.token,
        "common_ancestor": found.ancestor,
        "left_alone": found.alone,
        "harmless_victim": found.harmless,
        "under_way": {"victim": found.agreed.consent.victim, "archive": found.agreed.saved or None}
        if found.agreed is not None
        else None,
        **({"third": {"node": found.third, "same_data_as": found.twin or None}} if found.third else {}),
        "sides": [
            {
                "node": side.node,
                "role": side.role,
                "disk": side.disk,
                "connection": side.connection,
                "changed_kib": side.changed,
                "inflated_by_crash": side.inflated,
                "serves": side.serves or None,
                "identifiers": side.identifiers,
                **_volumes_as_json(side),
            }
            for side in found.sides
        ],
        "choices": [
            {
                "victim": choice.victim,
                "loses_kib": choice.loses,
                "refused": str(choice.refusal) if choice.refusal else None,
                "hangs": list(choice.hangs),
                "power_cycle": _power_cycle_method(choice),
                "steps": [
                    {"key": item.key, "what": item.what, "node": item.node or None, "needs": list(item.needs)}
                    for item in choice.plan.items
                ],
            }
            for choice in found.choices
        ],
    }
