"""Single steps that a person asks for, and that no plan has."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step


class Request(Enum):
    """Whether a request was carried out."""

    ASKED = "Asked"
    DONE = "Done"


def _row(name: str, because: str, rules: tuple[str, ...] = (), doing: str = "") -> Row:
    kind, event = job_step(name, rules=rules), name.replace("-", "_")
    return Row(
        event, Request.ASKED, Request.DONE, TransitionTrigger.US, kind, OnNodes.ONE, because=because, doing=doing
    )


DELETE_VERSIONS = _row("delete-versions", "the owner has given them up")
RESUME_WRITES = _row("resume-writes", "the owner has agreed to lose the oldest versions")
DECIDE_ON_DAMAGE = _row("decide-on-damage", "the owner has restored the damaged files, or has accepted them")
PUT_BACK = _row("put-back", "a recovery has saved these files", ("write-where-primary",), "getting the files")
TAKE_FROM_BIN = _row("take-from-bin", "the owner wants these files back", ("write-where-primary",))
EMPTY_BIN = _row("empty-bin", "the owner gives these deleted files up", ("write-where-primary",))
MOVE_IN = _row("move-in", "the owner wants the files of an old server", doing="copying the old server's files")
COMPARE_FILES = _row("compare-files", "the owner has to see what each side of a split brain has")
JOIN_DOMAIN = _row("join-domain", "cluster.toml names a domain")
TABLE = (
    DELETE_VERSIONS,
    RESUME_WRITES,
    DECIDE_ON_DAMAGE,
    PUT_BACK,
    TAKE_FROM_BIN,
    EMPTY_BIN,
    MOVE_IN,
    COMPARE_FILES,
    JOIN_DOMAIN,
)
