"""A failure on a node, as its caller and the record get it."""

from __future__ import annotations

import time
from typing import Any

SHORTEST_SECRET = 4
"""A shorter one would be found in every other word."""


def shorten(text: str, most: int) -> str:
    """Cut a text in the middle, because a path has its share at the start, and an error has its reason at the end."""
    return text if len(text) <= most else f"{text[: most // 2 - 2]}...{text[1 - most // 2 :]}"


class JobError(Exception):
    """A job or a call has failed. `stage`: a word of `states.subjects.backup.record.Stage`. `code`: restic's, or 0."""

    def __init__(self, stage: str, said: str, code: int = 0) -> None:
        super().__init__(said)
        self.stage, self.said, self.code = stage, said, code


def describe_failure(request: dict[str, Any], error: Exception, stage: str) -> dict[str, Any]:
    """Describe an error as the record stores it, with the secrets hidden. `stage`: for an error that names none."""
    known = error if isinstance(error, JobError) else JobError(stage, f"{type(error).__name__}: {error}")
    said = known.said.encode(errors="backslashreplace").decode()
    for secret in request["secrets"]:
        said = said.replace(secret, "(hidden)") if len(secret) >= SHORTEST_SECRET else said
    return {"at": time.time(), "node": request["node"], "stage": known.stage, "code": known.code, "said": said}
