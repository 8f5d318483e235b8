"""The set-up that `test_rooms.py` shares with other tests."""

from __future__ import annotations

import ast


def named(path, *, only_at_top=False):
    """The full names that a file imports, also for type checkers only."""
    tree = ast.parse(path.read_text())
    for node in tree.body if only_at_top else ast.walk(tree):
        if isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
