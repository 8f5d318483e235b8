"""Joins orchestrate-fence, the program that DRBD and the lock manager call when they lose a node."""

from __future__ import annotations

from functools import cache

from orchestrator.node.strip_comments import strip_shell_comments
from orchestrator.text.read_shell_scripts import read_scripts

HEAD = """\
#!/bin/sh
# orchestrate-fence keeps a lost node from writing. Written by orchestrate.
# Its source, with comments, is in orchestrator/subjects/fencing/handler.
"""


@cache
def join_handler(*arbiter_files: str, settings: str = "") -> str:
    """Return the handler's script: the common files around those of one arbiter. The comments are left out, because
    every look reads the program."""
    names = ("common", "power", "stop_locks", "flap", "shared_file_system", "service")
    common = (f"subjects/fencing/handler/{name}.sh" for name in names)
    script = read_scripts(*common, *arbiter_files, "subjects/fencing/handler/modes.sh")
    return HEAD + settings + strip_shell_comments(script)
