"""The set-up that `test_write_definition.py` shares with other tests."""

from __future__ import annotations

import subprocess
from pathlib import Path

from orchestrator.node import look, steps

DRBDADM = """#!/bin/sh
echo "$*" >>$0.calls
case $* in *"{bad}"*) echo "r0.res:3: Parse error"; exit 10 ;; esac >&2
"""


def define(folder: Path, bad: str, *words: str) -> subprocess.CompletedProcess[str]:
    """One `define` on a machine whose /etc/drbd.d is `folder`, and whose drbdadm refuses what has `bad` in its
    words."""
    tool = folder / "drbdadm"
    tool.write_text(DRBDADM.replace("{bad}", bad))
    tool.chmod(0o755)
    script = f'{look.SCRIPT}\n{steps.SCRIPT}\nold=no adm={tool}\ndefine "$@"'.replace(
        "/etc/drbd.d", str(folder / "drbd.d")
    )
    call = ["sh", "-c", script, "sh", f"{folder}/drbd.d/{words[0]}.res", *words]
    return subprocess.run(call, capture_output=True, text=True, timeout=20, check=False)
