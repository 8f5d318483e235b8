"""The machine of each part that `up` keeps in place beside the layers, such as the flusher or the quotas.

No layer needs such a part. So its steps come after the pair serves, and hold no lease that a take-over would wait for.
"""

from __future__ import annotations

from enum import Enum

from attrs import frozen

from states.model.change import CONSENT_RULE, Change
from states.model.goal import Step
from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row, choose_row
from states.model.step_definition import job_step

MOUNT_RULE = "mount-answers"


class PartState(Enum):
    """How a part on one node compares with cluster.toml."""

    MISSING = "Missing"
    DIFFERENT = "Different"
    STOPPED = "Stopped"
    UNWANTED = "Unwanted"
    AS_WANTED = "AsWanted"


@frozen
class Difference:
    """One part on one node that is not as cluster.toml says. `changes`: what its step does. `mount`: the file system
    that the step writes to, if any."""

    node: str
    state: PartState
    changes: tuple[Change, ...]
    mount: str = ""

    @classmethod
    def of(cls, node: str, state: PartState, words: str) -> Difference:
        """Return the difference whose step makes one change to the node itself, and needs no consent."""
        return cls(node, state, (Change(words),))

    @property
    def words(self) -> str:
        """The sentences of all its changes."""
        return " ".join(one.words for one in self.changes)


_RULES = (MOUNT_RULE, CONSENT_RULE)
SET_UP_PART = job_step("set-up-part", plain_name="set up", stage="", takes=Difference, rules=_RULES)
REMOVE_PART = job_step("remove-part", plain_name="remove", stage="", takes=Difference, rules=_RULES)

P, US, EACH = PartState, TransitionTrigger.US, OnNodes.EACH
# fmt: off
TABLE = (
    #   event           from         to           by  step         on
    Row("install_part", P.MISSING,   P.AS_WANTED, US, SET_UP_PART, EACH, because="it is missing"),
    Row("renew_part",   P.DIFFERENT, P.AS_WANTED, US, SET_UP_PART, EACH, because="it is not as cluster.toml and this release say"),
    Row("start_part",   P.STOPPED,   P.AS_WANTED, US, SET_UP_PART, EACH, because="it does not run"),
    Row("remove_part",  P.UNWANTED,  P.AS_WANTED, US, REMOVE_PART, EACH, because="cluster.toml does not have it"),
)
# fmt: on


def step_for_part(name: str, difference: Difference, resource: str) -> Step:
    """Return the step that the table has for this difference. Raises ValueError for a part that is as wanted."""
    row = choose_row(TABLE, difference.state)
    if row is None:
        raise ValueError(f"{name} on {difference.node} needs no step")
    part = f"{name} in {difference.mount}" if difference.mount else name
    return Step.from_row(row, difference.node, resource, part=part, args=difference)
