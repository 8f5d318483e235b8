"""Types a command in a folder with the files of a release, at a fixed time."""

import os
import subprocess
import sys

LATER = 1798370000.0
PROGRAM = f"import time; time.time = lambda: {LATER}; from orchestrator.cli import main; main()"


def typed(folder, *words):
    argv, env = [sys.executable, "-c", PROGRAM, *words], os.environ | {"TZ": "UTC"}
    return subprocess.run(argv, cwd=folder, env=env, capture_output=True, text=True, check=True).stdout
