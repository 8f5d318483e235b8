"""What is sent to a node fits into one argument, and does the same without its comments."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.layers.profiles import PROFILES_BY_NAME, SERVICE_PROFILE
from orchestrator.node import look, steps
from orchestrator.text.read_shell_scripts import PACKAGE, shorten_script

OF_A_SERVICE = (look.SCRIPT, *SERVICE_PROFILE.look_scripts, steps.SCRIPT, *SERVICE_PROFILE.act_scripts)
OF_PROFILES = (script for one in PROFILES_BY_NAME.values() for script in (*one.look_scripts, *one.act_scripts))
SCRIPTS = tuple(dict.fromkeys((*OF_A_SERVICE, *OF_PROFILES)))
HANDLER = sorted((*PACKAGE.glob("subjects/fencing/handler/*.sh"), *PACKAGE.glob("subjects/witness/*.sh")))
SCRIPTS += tuple(path.read_text() for path in HANDLER)
MOST_BYTES = 122 * 1024
"""Of 128 KiB. The rest is for the steps, with the files that they write. A longer script is sent in pieces."""


def parsed(script):
    """The script as bash prints it again, which has no comments."""
    return subprocess.run(
        ["bash"], input=f"whole() {{\n{script}\n}}\ndeclare -f whole", capture_output=True, text=True, check=True
    ).stdout


@pytest.mark.parametrize("script", SCRIPTS, ids=range(len(SCRIPTS)))
def test_only_comments_are_left_out(script):
    assert parsed(shorten_script(script)) == parsed(script)


def test_the_longest_script_leaves_room_for_its_steps():
    assert sum(len(shorten_script(script).encode()) for script in OF_A_SERVICE) < MOST_BYTES
