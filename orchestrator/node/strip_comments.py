"""Scripts are sent without their comments, because Linux takes 128 KiB for one argument, and the steps need room in it,
too."""

from __future__ import annotations

import re
from functools import cache

WHOLE_LINE = re.compile(r"^[ \t]*#.*\n", re.MULTILINE)
BEHIND_CODE = re.compile(r"""^((?:[^'"#\n]|(?<=[${])#|'[^'\n]*'|"[^"\n]*")*) # .*$""", re.MULTILINE)
"""A comment behind code whose quotes are all closed."""


@cache
def strip_shell_comments(script: str) -> str:
    """The same functions. Only for our own scripts: a test holds that no line of theirs merely looks like a comment."""
    return BEHIND_CODE.sub(r"\1", WHOLE_LINE.sub("", script))


@cache
def shorten_script(script: str) -> str:
    """The same without empty lines, too. Not for a file that is installed, which would then differ from the node's."""
    return re.sub(r"\n\n+", "\n", strip_shell_comments(script))
