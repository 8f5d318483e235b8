"""The advice after a call outside a run has failed."""

import anyio
import pytest

from orchestrator.errors import StepFailedError
from orchestrator.node_call import NodeShell
from orchestrator.subjects.backup.nodes import BackupNodes
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.users.node_calls import require_success
from orchestrator.transport import CommandExited, CommandNotSent, OutcomeUnknown, TransportFailure


class Answers:
    def __init__(self, outcome):
        self.outcome = outcome

    async def run(self, _command):
        return self.outcome


@pytest.mark.parametrize(
    "call",
    [
        lambda outcome: anyio.run(NodeShell(Answers(outcome), "nas02", "").call, "take the snapshot", "take"),
        lambda outcome: require_success("nas02", "add the user", outcome),
        lambda outcome: anyio.run(BackupNodes(Answers(outcome), BackupSection()).call, "nas02", "the backup", "x"),
    ],
)
@pytest.mark.parametrize(
    ("outcome", "task"),
    [
        (OutcomeUnknown(TransportFailure.LOST, "Server not responding to keepalive"), "switch nas02 on"),
        (CommandNotSent(TransportFailure.UNREACHABLE, "No route to host"), "switch nas02 on"),
        (CommandExited(1, b"", b"lvcreate: odd"), "(on nas02, remove the cause|correct what the quoted message names)"),
    ],
)
def test_the_owner_is_not_sent_to_the_log_of_a_node_that_is_gone(call, outcome, task):
    with pytest.raises(StepFailedError, match=f"next: {task}"):
        call(outcome)
