"""What is sent to a node fits into one argument, and does the same without its comments."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.drbd import steps as drbd
from orchestrator.node.strip_comments import strip_shell_comments
from orchestrator.probes import look, service, stack
from orchestrator.probes.rhcs import layers
from orchestrator.stack import service as service_steps
from orchestrator.stack import steps as stack_steps
from orchestrator.stack.rhcs import steps as rhcs_steps

OF_A_SERVICE = (look, stack, service, drbd, stack_steps, service_steps)
MOST_BYTES = 100 * 1024
"""Of 128 KiB. The rest is for the steps, with the files that they write."""


def parsed(script):
    """The script as bash prints it again, which has no comments."""
    return subprocess.run(
        ["bash"], input=f"whole() {{\n{script}\n}}\ndeclare -f whole", capture_output=True, text=True, check=True
    ).stdout


@pytest.mark.parametrize("module", [*OF_A_SERVICE, layers, rhcs_steps], ids=lambda module: module.__name__)
def test_only_comments_are_left_out(module):
    assert parsed(strip_shell_comments(module.SCRIPT)) == parsed(module.SCRIPT)


def test_the_longest_script_leaves_room_for_its_steps():
    assert sum(len(strip_shell_comments(module.SCRIPT).encode()) for module in OF_A_SERVICE) < MOST_BYTES
