"""The set-up that `test_scripts.py` shares with other tests."""

from __future__ import annotations

import subprocess

from orchestrator.layers.profiles import SERVICE_PROFILE
from orchestrator.node import look, steps
from orchestrator.text.read_shell_scripts import shorten_script

SCRIPT = shorten_script(
    "\n".join((look.SCRIPT, *SERVICE_PROFILE.look_scripts, steps.SCRIPT, *SERVICE_PROFILE.act_scripts))
)


def run(*argv, code=0):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=30)
    assert done.returncode == code, (argv[-1][-200:], done.stdout, done.stderr)
    return done.stdout
