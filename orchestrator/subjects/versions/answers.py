"""How a program on a node answers `run_on_node`. Each line is JSON, and the last one has the result."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any


class NodeError(Exception):
    """Something has failed on this node. The message is for the user."""


def say(**words: object) -> None:
    """Print one JSON line of the answer."""
    print(json.dumps(words), flush=True)


def answer(command: Callable[..., Any], request: str) -> int:
    """Call a command, print its result or its error, and return the exit code. `request`: its arguments in JSON, or
    @FILE."""
    try:
        say(result=command(**json.loads(Path(request[1:]).read_text() if request.startswith("@") else request)))
    except NodeError as error:
        say(error=str(error))
    except OSError as error:  # a call on a descriptor has its number as the file's name
        said = ": ".join(one for one in (error.filename, error.strerror) if isinstance(one, str))
        say(error=said or str(error))
    return 0
