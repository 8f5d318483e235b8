"""What people type who have not looked a command up."""

from __future__ import annotations

SECOND_SPELLINGS = {
    ("backup", "now"): ("backups", "now"),
    ("backup", "run"): ("backups", "now"),
    ("backups", "run"): ("backups", "now"),
    ("backup", "list"): ("backups", "list"),
    ("backup", "stop"): ("backups", "stop"),
    ("backup", "sheet"): ("backups", "sheet"),
    ("backup", "restore"): ("backups", "restore"),
    ("backup", "find"): ("backups", "find"),
    ("splitbrain", "recover"): ("recover-splitbrain",),
    ("splitbrain", "repair"): ("recover-splitbrain",),
    ("recover", "splitbrain"): ("recover-splitbrain",),
}
"""Two words that can mean only one thing, with the words that they stand for."""
ANSWERS = {
    "restore": """What do you want back?
  A file or folder, from a previous version: orchestrate versions restore PATH
  A file or folder, from the backup: orchestrate backups restore PATH
  Files that were saved at a split brain: orchestrate splitbrain put-back ARCHIVE
  The whole pair, on blank servers: orchestrate explain fire"""
}


def usual_spelling(words: list[str]) -> list[str]:
    """Return a command's words with a second spelling replaced. With `--` or `--remove`, the word behind `backup` is the
    name of a resource."""
    names_resource = words[:1] == ["backup"] and ("--" in words or "--remove" in words)
    if len(words) < 2 or names_resource:
        return words
    return [*SECOND_SPELLINGS.get((words[0], words[1]), words[:2]), *words[2:]]
