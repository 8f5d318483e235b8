"""The calls for the steps of a recovery. The victim's changes are saved by this machine, so that step has none."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.drbd.step_call import StepCall, pair_call, peers_of_step, yes_or_no
from orchestrator.layers.node_file import files_as_shell_arguments
from orchestrator.layers.profiles import profile_named_in_config
from orchestrator.subjects.fencing.files import FENCE_FOLDER
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from states.model.consent import RecoveryRecord
from states.subjects.splitbrain import steps as kinds


def fence_file_arguments(config: Config, node: str) -> tuple[str, ...]:
    """The files with which this node switches another one off, as arguments of `write_files` on the node."""
    files = profile_named_in_config(config).files(config, node)
    return files_as_shell_arguments(
        file for file in files if file.path == FENCE_PATH or file.path.startswith(FENCE_FOLDER)
    )


_RECORD = pair_call(lambda out: ["record", out.step.resource, out.step.arguments(RecoveryRecord).to_line()])
PACEMAKER_SCRIPTS = ("subjects/splitbrain/pacemaker.sh",)
CALLS = {
    kinds.RECORD_CONSENT: _RECORD,
    kinds.RECORD_ARCHIVE: _RECORD,
    # blocks that are not counted may be marked, and would be lost
    kinds.DISCARD: pair_call(
        lambda out: ["discard", *out.device, out.step.identifiers, yes_or_no(out.link.out_of_sync == 0)],
        peers=peers_of_step,
        is_clean=lambda side: side.out_of_sync == 0,
    ),
    kinds.DISCARD_COPY: pair_call(
        lambda out: ["discard_copy", *out.device, out.step.identifiers],
        scripts=("subjects/splitbrain/discard_copy.sh",),
    ),
    kinds.FORGET: pair_call(lambda out: ["forget", out.step.resource]),
    kinds.PAUSE_MANAGER: pair_call(
        lambda out: ["pause_pacemaker", out.step.resource, out.step.arguments(kinds.ManagedAs).name],
        scripts=PACEMAKER_SCRIPTS,
    ),
    kinds.RESUME_MANAGER: pair_call(
        lambda out: ["resume_pacemaker", out.step.resource, out.step.arguments(kinds.ManagedAs).name, out.device[1]],
        scripts=PACEMAKER_SCRIPTS,
    ),
    kinds.POWER_CYCLE: StepCall(
        lambda out: ["power_cycle", out.step.victim, *fence_file_arguments(out.config, out.step.node)], asks_agent=True
    ),
}
