"""The first thing to know in an outage: does somebody have to act, and if not, how long will it take?"""

from __future__ import annotations

import math

from attrs import frozen

from states.health.outage_alarms import STATUS_ADVICE
from states.health.serving_summary import list_names
from states.health.what_if import Forecaster
from states.model.problem import Severity
from states.model.remedy import ManualTaskKind
from states.watch.cluster_snapshot import ClusterSnapshot

ROUNDING_SECONDS = 5


@frozen
class Outlook:
    """Whether a person has to act in an outage, and the sentence that says so. `must_act`: None while that is not
    known."""

    must_act: bool | None
    words: str


def outage_outlook(snapshot: ClusterSnapshot, forecaster: Forecaster, *, command_runs: bool = False) -> Outlook:
    """Say whether a person has to act, and if not, how long the outage will take. An alarm counts more than a forecast,
    because only the supervisor knows what has failed already. While a typed command runs, no other one would be
    accepted."""
    if command_runs:
        return Outlook(None, "A command is changing the pair. Wait until it has ended.")
    is_judged = all(node.fresh for node in snapshot.facts.nodes if node.reachable)  # else no next step is known yet
    critical = [one.advice for one in snapshot.alarms if one.severity is Severity.CRITICAL]
    tasks = [advice.first for advice in critical if is_judged or advice != STATUS_ADVICE]
    if any(task is None or task.kind is not ManualTaskKind.WAIT for task in tasks):
        return Outlook(True, "You have to act. The next step is below.")
    forecast = forecaster.end_of_outage() if snapshot.repairing else None
    if forecast is None or not forecast.seconds:
        return Outlook(None, "Wait a moment. An alarm will say if you have to act.")
    seconds = math.ceil(forecast.seconds / ROUNDING_SECONDS) * ROUNDING_SECONDS
    return Outlook(False, f"You need not act. {list_names(forecast.serving)} will serve in about {seconds} s.")
