"""Turns a step into the shell command that carries it out on a node."""

from __future__ import annotations

import shlex

from orchestrator.config import Config
from orchestrator.drbd import steps as drbd
from orchestrator.drbd.step_call import OutgoingStep, StepCall
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.remote_command import Command, CommandEffect
from orchestrator.subjects.drift import steps as drift_steps
from orchestrator.subjects.fencing import steps as fencing_steps
from orchestrator.subjects.growth import steps as growth_steps
from orchestrator.subjects.installation import steps as installation_steps
from orchestrator.subjects.preparation import steps as preparation_steps
from orchestrator.subjects.splitbrain import steps as splitbrain_steps
from orchestrator.subjects.upgrade import steps as upgrade_steps
from orchestrator.subjects.witness import steps as witness_steps
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.goal import Step
from states.model.profiles import layer_spec_by_name
from states.model.step_definition import StepKind

SCRIPT = "\n".join((read_scripts("node/lease.sh", "firewall/act.sh"), drbd.SCRIPT, read_scripts("node/records.sh")))
"""The functions that act on a node of any cluster. Those of a profile follow them."""
CALLS: dict[StepKind, StepCall] = {
    **drbd.CALLS,
    **preparation_steps.CALLS,
    **growth_steps.CALLS,
    **drift_steps.CALLS,
    **splitbrain_steps.CALLS,
    **upgrade_steps.CALLS,
    **fencing_steps.CALLS,
    **witness_steps.CALLS,
    **installation_steps.CALLS,
}
"""How each kind of step is carried out."""
UPLOAD_SECONDS = 600.0


def step_shell_command(step: Step, sender: StepContext, op_id: str) -> str:
    """The shell words that carry out one step; DESTRUCTIVE ones are claimed under `op_id` first."""
    words = step_argv(step, sender)
    if step.destructive:
        words = ["once", op_id, step.kind.value, step.claim_subject, *words]
    return shlex.join(words)


def step_argv(step: Step, sender: StepContext) -> list[str]:
    """The function on the node for one step, with its arguments."""
    return CALLS[step.kind].argv(OutgoingStep(step, sender))


def store_upload_command(node: str, archive: bytes) -> Command:
    """Return the command that stores an archive where the next step unpacks it."""
    store = "umask 077; rm -f {UPLOAD_FILE}; cat >{UPLOAD_FILE}".format_map(RECORD_PATHS)
    return Command(node, ("sh", "-c", store), CommandEffect.IDEMPOTENT, UPLOAD_SECONDS, stdin=archive)


def step_timeout_seconds(step: Step, config: Config) -> float:
    """Seconds the step may take on the node."""
    own = step.kind.timeout_seconds if step.resource else layer_spec_by_name(step.layer).deadline
    return own + (config.fence_timeout_seconds(step.victim) if CALLS[step.kind].asks_agent else 0.0)
