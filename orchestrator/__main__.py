"""`orchestrate` and `python -m orchestrator`."""

from __future__ import annotations

import gc
import sys

OBJECTS_BETWEEN_COLLECTIONS = 100_000
"""Imports make many objects and little garbage. With Python's 700, the search for it takes a tenth of the start."""


def main() -> None:
    """Run the command line as a process of its own."""
    if "supervise" not in sys.argv:  # it runs for months, and would keep the memory
        gc.set_threshold(OBJECTS_BETWEEN_COLLECTIONS)
    from orchestrator import cli

    try:
        cli.main()
    finally:
        gc.freeze()  # otherwise Python looks through all objects once more before it ends


if __name__ == "__main__":
    main()
