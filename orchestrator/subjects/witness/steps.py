"""Each step about the witness as a call of `steps.sh` or of the fencing program, and the files that are sent before it."""

from __future__ import annotations

from anyio import to_thread

from orchestrator.config import Config
from orchestrator.drbd.step_call import OutgoingStep, StepCall
from orchestrator.errors import StepFailedError
from orchestrator.subjects.installation import steps as installation
from orchestrator.subjects.installation.archive import PackedFile, pack
from orchestrator.subjects.witness.files import (
    admit_script,
    authorized_lines,
    enrolment_digest,
    guard_digest,
    guard_files,
    login_files,
    witness_of,
)
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.transport import CommandExited
from states.model.installation import NodeLogin, logins_digest
from states.model.witness import GIVEN_ROUND
from states.subjects.installation.steps import node_logins
from states.subjects.witness import steps as kinds
from states.subjects.witness.installation import END_WITNESS, ENROL, START_GUARD

ADMIT_SECONDS = 60.0
SCRIPTS = ("subjects/witness/round.sh", "subjects/witness/steps.sh")
INSTALLING = (*installation.SCRIPTS, *SCRIPTS)


def _resources(out: OutgoingStep) -> str:
    return " ".join(filter(out.config.needs_tickets, out.config.resource))


def _wait(out: OutgoingStep) -> str:
    return str(out.step.arguments(kinds.Round).wait_seconds)


async def _enrolment_archive(out: OutgoingStep) -> bytes:
    """This machine first logs in to the witness, and admits the nodes. Raises StepFailedError if it cannot."""
    logins = node_logins(out.sender.facts)
    to_paste = PackedFile("witness_lines", "".join(f"{line}\n" for line in authorized_lines(logins)).encode())
    return pack([*login_files(out.config, await _admit_nodes(out.config, logins)), to_paste])


async def _admit_nodes(config: Config, logins: list[NodeLogin]) -> str:
    """Returns the witness's host key, which this machine has checked."""
    from orchestrator.config.ssh_settings import device_target, ssh_identity, ssh_timing
    from orchestrator.ssh import SshTransport

    device = witness_of(config)
    target = device_target(config, "the witness", device.address, device.port, device.user)
    async with SshTransport([target], ssh_identity(config), ssh_timing(config)) as transport:
        outcome, host_key = await transport.run_plain_script(target.name, admit_script(logins), ADMIT_SECONDS)
    if isinstance(outcome, CommandExited) and outcome.code == 0:
        return host_key
    raise StepFailedError(f"the nodes' keys cannot be put on the witness {target.user}@{target.address}: {outcome}")


CALLS = {
    kinds.LEAVE_ROUND: StepCall(lambda out: ["change_round", _resources(out), ""], SCRIPTS),
    kinds.OPEN_ROUND: StepCall(lambda out: ["open_round", _resources(out), _wait(out)], SCRIPTS),
    kinds.JOIN_ROUND: StepCall(
        lambda out: ["change_round", _resources(out), out.step.arguments(kinds.Round).name, "open", _wait(out)], SCRIPTS
    ),
    kinds.GIVE_ROUND: StepCall(lambda out: ["change_round", _resources(out), GIVEN_ROUND, "won", _wait(out)], SCRIPTS),
    kinds.ASK_WITNESS: StepCall(
        lambda out: [FENCE_PATH, "--ask-witness", out.step.victim, *(("force",) if out.step.forced else ())]
    ),
    kinds.SHUT_OUT: StepCall(lambda out: [FENCE_PATH, "--shut-out", out.step.victim]),
    START_GUARD: StepCall(
        lambda out: ["start_guard", installation.owner_words(out.config), guard_digest(out.config, out.step.node)],
        INSTALLING,
        lambda out: to_thread.run_sync(pack, guard_files(out.config, out.step.node)),
    ),
    ENROL: StepCall(
        lambda out: [
            "enrol",
            installation.owner_words(out.config),
            enrolment_digest(out.config, logins_digest(node_logins(out.sender.facts))),
        ],
        INSTALLING,
        _enrolment_archive,
    ),
    END_WITNESS: StepCall(lambda _: ["remove_witness"], INSTALLING),
}
