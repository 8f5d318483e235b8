"""The supervisors' verdict that all is well, which spares `status` its own look.

A supervisor on a node keeps it in a file for as long as it sees nothing wrong. Any doubt leaves no verdict, so bad news
always come from a fresh look.
"""

from __future__ import annotations

import json
import posixpath
import shlex
import time

import anyio
from attrs import asdict, evolve, frozen

from orchestrator import __version__
from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.config.supervise import ON_NODES_LOOK_SECONDS
from orchestrator.node_call import output_of
from orchestrator.remote_command import CommandEffect, builtin_command
from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport

OLDEST_SECONDS = ON_NODES_LOOK_SECONDS + 20.0
FIRST_ANSWER_SECONDS, SECOND_ANSWER_SECONDS = 5.0, 1.5
"""A node that is silent for longer gets the usual look, which finds out why."""
_RECORDS = "LEASE_FILE MAINTENANCE_FILE JOBS_DIR LAST_DIR VERIFIED_DIR DRILL_FILE DAMAGE_DIR BACKUPS_FILE ACCOUNTS_FILE"
SIGNS_OF_CHANGE = (
    *(RECORD_PATHS[name] for name in _RECORDS.split()),
    posixpath.dirname(RECORD_PATHS["UNDECIDED_FILE"]),
    PLACES["SETTINGS_FOLDER"],
)
"""Each command that acts, each job and a ransomware alarm change one of these. An older verdict does not count."""


@frozen
class StatusTexts:
    """What `status` prints: each line with its style. `plugin`: the line of `--plugin`, without its last values."""

    lines: tuple[tuple[str, str], ...]
    plugin: str


@frozen
class PublishedVerdict:
    """`about`: the release and the digest of cluster.toml. `essence`: a digest of what both supervisors must have seen.
    `looked`: the node's uptime at the oldest look, in seconds. `texts`: only the leader has them. `utc_offset`: of the times
    in them, in seconds. `age`: in seconds, when it was read."""

    about: str
    essence: str
    looked: float
    texts: StatusTexts | None
    utc_offset: int
    age: float = 0.0

    def to_json(self) -> str:
        """On one line."""
        return json.dumps(asdict(self))


def subject_of_verdict(config: Config) -> str:
    """A verdict counts only for the same release and the same cluster.toml."""
    return f"{__version__} {config_digest(config)}"


def own_utc_offset() -> int:
    """Of this machine's local time, in seconds."""
    return time.localtime().tm_gmtoff


def parse_verdict(said: str) -> PublishedVerdict | None:
    """Parse what `show_verdict` prints; None if that is nothing, or of another release."""
    uptime, _, text = said.strip().partition(" ")
    try:
        found = json.loads(text)
        texts = found.pop("texts")
        lines = texts and StatusTexts(tuple((str(line), str(style)) for line, style in texts["lines"]), texts["plugin"])
        verdict = PublishedVerdict(**found, texts=lines)
        return evolve(verdict, age=float(uptime) - verdict.looked)
    except (ValueError, TypeError, KeyError, AttributeError):
        return None


async def read_verdict(config: Config, transport: Transport) -> PublishedVerdict | None:
    """Return the leader's verdict, if each node has a fresh one, and they agree. Its age is that of the older one."""
    if not config.supervise.on_nodes or config.node_names != config.storage_nodes:
        return None
    script = f"{read_scripts('node/verdict.sh')}\nshow_verdict {shlex.join(SIGNS_OF_CHANGE)}"
    found = list[PublishedVerdict]()

    async def ask(node: str) -> None:
        outcome = await transport.run(builtin_command(node, script, (), CommandEffect.READ, FIRST_ANSWER_SECONDS))
        verdict, scope = parse_verdict(output_of(outcome) or ""), group.cancel_scope
        if verdict is None or verdict.about != subject_of_verdict(config) or not 0 <= verdict.age <= OLDEST_SECONDS:
            scope.deadline = min(
                scope.deadline, anyio.current_time() + SECOND_ANSWER_SECONDS * (output_of(outcome) is not None)
            )
            return
        found.append(verdict)
        scope.deadline = min(scope.deadline, anyio.current_time() + SECOND_ANSWER_SECONDS)

    async with anyio.create_task_group() as group:
        group.cancel_scope.deadline = anyio.current_time() + FIRST_ANSWER_SECONDS
        for name in config.node_names:
            group.start_soon(ask, name)
    leaders = [one for one in found if one.texts is not None]
    if len(found) < len(config.node_names) or len(leaders) != 1 or len({one.essence for one in found}) != 1:
        return None
    return evolve(leaders[0], age=max(one.age for one in found))
