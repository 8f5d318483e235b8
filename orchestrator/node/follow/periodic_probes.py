"""Small scripts that a follower runs, for changes that nothing announces and that need a program to be seen.

A probe decides nothing. When its sign changes, or it stops answering, the node gets a look, and the look changes the
state. So a sign has only what matters: a step of fullness, not a number of blocks that differs every time.
"""

from __future__ import annotations

import shlex

from attrs import frozen

from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from states.model.fullness import ROOM_STEP_PERCENT

SERVICE_FUNCTIONS = strip_shell_comments(
    read_scripts("subjects/service/look_mount.sh", "subjects/service/look_signs.sh")
)


@frozen
class PeriodicProbe:
    """A script that a follower runs from time to time. `name`: one word, unique on its node. `script`: it sets `$sign`,
    and has every function that it calls. `inputs`: a call of `probe_inputs.sh`, which is made every `every` seconds.
    The script runs if these inputs have changed, and at least every five minutes. It runs beside the follower, so it
    may hang; it pauses while a run has just taken the lease."""

    name: str
    script: str
    inputs: str
    every: int


def sign_script(*call: str) -> str:
    """A script that calls one function of `look_signs.sh`."""
    return f"{SERVICE_FUNCTIONS}\n{shlex.join(call)}"


def room_probe(name: str, mount: str, inputs: str, *unusable_kib: str) -> PeriodicProbe:
    """The probe that notices a change of the free space of a mount."""
    return PeriodicProbe(name, sign_script("room_sign", mount, str(ROOM_STEP_PERCENT), *unusable_kib), inputs, 5)
