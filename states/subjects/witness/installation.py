"""What `up` installs on a node for the witness: kinds of steps, table and state."""

from __future__ import annotations

from enum import Enum

from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal
from states.model.installation import Installed
from states.model.state_enums import (
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row, choose_row
from states.model.step_effects import PlannedStep
from states.model.witness import NO_WITNESS, GuardFacts, WatchdogKind
from states.subjects.installation.steps import digest_if_all_logins_known, installing_kind


def _after_guard_start(planned: PlannedStep) -> ClusterFacts:
    found = planned.node.witness
    return planned.with_node(
        witness=evolve(found, guard_files=Installed.SAME, guard=found.guard or GuardFacts(WatchdogKind.NONE))
    )


START_GUARD = installing_kind("start-guard", 120, effect=_after_guard_start, plain_name="start the watchdog service")
ENROL = installing_kind(
    "enrol-at-witness",
    120,
    effect=lambda planned: planned.with_node(
        witness=evolve(planned.node.witness, enrolled=Installed.SAME, answers=True)
    ),
)
END_WITNESS = installing_kind("remove-witness", 120, effect=lambda planned: planned.with_node(witness=NO_WITNESS))


class Enrolment(Enum):
    """The first thing in which a node differs from cluster.toml."""

    NO_GUARD = "NoGuard"
    GUARDED = "Guarded"  # it withdraws a frozen service, and feeds a watchdog
    UNWANTED = "Unwanted"
    AS_WISHED = "AsWished"


E, US, EACH = Enrolment, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    Row("start_guard",      E.NO_GUARD, E.GUARDED,   US, START_GUARD, EACH, because="a node that has lost at the witness has to leave"),
    Row("enrol_at_witness", E.GUARDED,  E.AS_WISHED, US, ENROL,       EACH, because="the node has to be able to ask the witness"),
    Row("remove_witness",   E.UNWANTED, E.AS_WISHED, US, END_WITNESS, EACH, because="cluster.toml no longer has a [witness]"),
)
# fmt: on


def next_installation_row(goal: Goal, facts: ClusterFacts, node: NodeFacts, *, in_use: bool) -> Row | None:
    """What the node needs next. `in_use`: cluster.toml has a witness."""
    return choose_row(TABLE, enrolment_state(goal, facts, node, in_use=in_use))


def enrolment_state(goal: Goal, facts: ClusterFacts, node: NodeFacts, *, in_use: bool) -> Enrolment | None:
    """Return how far the node is set up for the witness. None if its installation is not known, or while a witness is
    in use and the node's supervisor does not run."""
    installed, found = node.installation, node.witness
    if installed is None or (in_use and not installed.supervisor_runs):
        return None
    if not in_use:
        return E.UNWANTED if installed.cluster == goal.cluster and found != NO_WITNESS else E.AS_WISHED
    if found.guard_files is not Installed.SAME or found.guard is None:
        return E.NO_GUARD
    enrolled = found.enrolled is Installed.SAME and found.answers
    return E.AS_WISHED if enrolled or not digest_if_all_logins_known(goal, facts) else E.GUARDED
