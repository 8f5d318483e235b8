"""Runs one program of this folder, and prints its result as JSON."""

from __future__ import annotations

import json
import sys
from importlib import import_module


def main(program: str, request: str = "") -> None:
    """`request`: the arguments of the program's function `run`. Without it, they are on stdin."""
    run = import_module(f"{__package__}.{program}").run
    try:
        print(json.dumps({"result": run(**json.loads(request or sys.stdin.read()))}))
    except Exception as error:  # noqa: BLE001 - the caller shows it to the owner
        sys.exit(str(error) or repr(error))
