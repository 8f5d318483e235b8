"""The kinds of problem of nodes, resources and layers, and how an alarm is stored."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from states.model.problem import ClientsOf, Depth, LayerOnNode, Problem, ProblemKind, Scope, Severity

NOTICE, WARNING, CRITICAL = Severity.NOTICE, Severity.WARNING, Severity.CRITICAL

NODE_UNREACHABLE = ProblemKind(
    "node-unreachable",
    WARNING,
    immediate=True,
    reboot_explains=Scope.NODE,
    take_over_ends=True,
    implied_in_history=True,
    depth=Depth.NODE,
)
NODE_SLOW = ProblemKind("node-slow", WARNING, reboot_explains=Scope.NODE, implied_in_history=True, depth=Depth.NODE)
NODE_OFF = ProblemKind(
    "node-off", WARNING, immediate=True, reboot_explains=Scope.NODE, implied_in_history=True, depth=Depth.NODE
)
FENCING = ProblemKind(
    "fencing", CRITICAL, immediate=True, take_over_ends=True, implied_in_history=True, depth=Depth.NODE
)
NO_SUPERVISOR = ProblemKind("no-supervisor", WARNING, reboot_explains=Scope.NODE)
NO_GUARD = ProblemKind("no-guard", WARNING, reboot_explains=Scope.NODE)

SPLIT_BRAIN = ProblemKind("split-brain", CRITICAL, immediate=True, in_maintenance=True, depth=Depth.COPIES)
DIVERGED = ProblemKind(
    "diverged", CRITICAL, immediate=True, must_last_seconds=2.0, in_maintenance=True, depth=Depth.COPIES
)
"""Two Primaries that part look so until the events of both have arrived."""
UNRELATED = ProblemKind("unrelated", CRITICAL, immediate=True, in_maintenance=True, depth=Depth.COPIES)
SUSPECT = ProblemKind("suspect", CRITICAL, immediate=True, in_maintenance=True, depth=Depth.COPIES)
FROZEN = ProblemKind(
    "frozen", CRITICAL, immediate=True, take_over_ends=True, implied_in_history=True, depth=Depth.COPIES
)
UNGUARDED = ProblemKind("unguarded", CRITICAL, immediate=True)
NOT_SERVED = ProblemKind("not-served", CRITICAL, implied_in_history=True, depth=Depth.COPIES)
DEGRADED = ProblemKind("degraded", WARNING, reboot_explains=Scope.RESOURCE, implied_in_history=True, depth=Depth.COPIES)
NOT_WHOLE = ProblemKind(
    "not-whole", WARNING, reboot_explains=Scope.RESOURCE, implied_in_history=True, depth=Depth.COPIES
)
UNSEEN = ProblemKind("unseen", WARNING, reboot_explains=Scope.RESOURCE, implied_in_history=True, depth=Depth.COPIES)
STAND_ALONE = ProblemKind("stand-alone", WARNING, reboot_explains=Scope.RESOURCE, depth=Depth.COPIES)
ONE_PRIMARY = ProblemKind("one-primary", WARNING, reboot_explains=Scope.RESOURCE, depth=Depth.COPIES)
NO_TIE_BREAKER = ProblemKind("no-tie-breaker", WARNING, reboot_explains=Scope.RESOURCE)
REFUSED = ProblemKind("refused", WARNING, reboot_explains=Scope.RESOURCE, depth=Depth.LAYER)
SYNCING = ProblemKind("syncing", NOTICE, reboot_explains=Scope.RESOURCE, depth=Depth.COPIES)
SYNC_STALLED = ProblemKind("sync-stalled", WARNING, depth=Depth.COPIES)

LAYER_DOWN = ProblemKind("layer-down", WARNING, reboot_explains=Scope.LAYER, depth=Depth.LAYER)
LAYER_STARTING = ProblemKind("layer-starting", NOTICE, reboot_explains=Scope.LAYER, depth=Depth.LAYER)
LAYER_UNSEEN = ProblemKind("layer-unseen", WARNING, reboot_explains=Scope.LAYER, depth=Depth.LAYER)
LAYER_FAILED = ProblemKind("layer-failed", WARNING, depth=Depth.LAYER)
LAYER_HUNG = ProblemKind("layer-hung", CRITICAL, immediate=True, take_over_ends=True, depth=Depth.LAYER)

_BY_CODE = {kind.code: kind for kind in tuple(globals().values()) if isinstance(kind, ProblemKind)}
KINDS_OF_STATES = frozenset(_BY_CODE.values()) - {NO_SUPERVISOR, NO_GUARD, UNGUARDED, REFUSED}
"""They say that a node, a resource or a layer is not in its wanted state."""


def alarm_to_record(alarm: Problem) -> dict[str, str]:
    """Convert an alarm into the record that alerts and their file contain."""
    return {
        "name": alarm.code,
        "about": alarm.about,
        "severity": alarm.severity.value,
        "what": alarm.what,
        "evidence": alarm.evidence,
        "remedy": alarm.remedy,
    }


def alarm_from_record(record: Mapping[str, Any]) -> Problem:
    """Restore an alarm that an earlier supervisor has stored, perhaps one of another release. Raises KeyError or
    ValueError if the record is damaged."""
    severity, about = Severity(record["severity"]), str(record["about"])
    kind = _BY_CODE.get(record["name"]) or ProblemKind(record["name"], severity)
    layer, _, node = about.rpartition(" on ")  # the name of a share may have that word, too
    subject = ClientsOf(about) if kind is NOT_SERVED else LayerOnNode(layer, node) if layer else about
    return Problem(kind, subject, record["what"], record["evidence"], record["remedy"], severity)
