"""Reads the key of a step, which is all that journals and the history keep of it."""

from __future__ import annotations

from typing import NamedTuple

from states.machines.all_tables import STEP_KINDS
from states.model.layer_names import plain_name
from states.model.step_definition import StepKind
from states.model.step_kinds import Action

RECOVERY_WORDS = ("worked on the split brain of {about} on {node}", "work on the split brain of {about} on {node}")


class RecordedStep(NamedTuple):
    """A step, as far as its key describes it. `subject`: its layer, else its resource."""

    kind: StepKind
    subject: str
    of_layer: bool

    @property
    def plain_kind(self) -> str:
        """The kind of the step, as a user reads it."""
        return f'the step "{self.kind.words}"'

    @property
    def history_words(self) -> tuple[str, str]:
        """What was done, and what could not be done. The steps around a recovery's discard are told as one."""
        return RECOVERY_WORDS if self.kind.of_recovery else self.kind.history_words

    @property
    def plain_subject(self) -> str:
        """The subject of the step, as a user reads it."""
        return plain_name(self.subject) if self.of_layer else self.subject or "the node"


def read_step_key(key: str) -> RecordedStep:
    """Parse what `Step.key` writes: ACTION:[PART:][RESOURCE:]NODE, with a dash for the blank in a layer's name. A kind
    that only another release has keeps its name."""
    action, *parts = key.split(":")[:-1] or [key]
    of_layer = bool(parts) and action in (Action.START_LAYER.value, Action.STOP_LAYER.value)
    return RecordedStep(
        STEP_KINDS.get(action) or StepKind(action, 0),
        parts[0].replace("-", " ", 1) if of_layer else "".join(parts[-1:]),
        of_layer,
    )
