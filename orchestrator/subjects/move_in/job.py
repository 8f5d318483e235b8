"""The job that copies an old server's files. The node that serves runs `on_node.py`."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from functools import partial

from attrs import field, frozen

from orchestrator.errors import ConfigError, failure
from orchestrator.node import look
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node_call import NodeShell, complaint_of, output_of, run_program
from orchestrator.node_program import node_program_argv
from orchestrator.remote_command import CommandEffect
from orchestrator.run.job import JobSite, running_job
from orchestrator.subjects.contents.node_programs import follow_on_node
from orchestrator.subjects.contents.trees import look_at_trees
from orchestrator.subjects.shares.section import SHARES_GID, STATE_FOLDER
from orchestrator.subjects.versions.paths import PathInMount
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.requests import MOVE_IN
from states.model.job import JobKind

ON_NODE = "orchestrator.subjects.move_in.on_node"
SHARE = re.compile(r"(?:smb:)?[/\\]{2}([\w.:-]+[/\\].+)", re.DOTALL)
LOGIN = re.compile(r"(?:\w[\w.-]*@)?(?:\w[\w.-]*|\[[\da-fA-F:.]+\]):(?!:).+", re.DOTALL)
PACKAGES = {"rsync": "rsync", "mount.cifs": "cifs-utils"}
INSTALL_SECONDS = 1800.0


@frozen
class Source:
    """`place`: "/FOLDER" on the node, "LOGIN:/FOLDER", or "//SERVER/SHARE". `user`: for a share."""

    place: str
    user: str = ""
    password: str = field(default="", repr=False)

    @property
    def is_share(self) -> bool:
        """Whether it is read over SMB, which brings no owners and rights."""
        return self.place.startswith("//")

    @property
    def is_login(self) -> bool:
        """Whether it is read over SSH."""
        return not self.place.startswith("/")


def parse_source(text: str, user: str) -> Source:
    """Raises ConfigError."""
    if share := SHARE.fullmatch(text):
        if "," in user:
            raise ConfigError("--user cannot have a comma")
        return Source("//" + share[1].replace("\\", "/"), user)
    if not (text.startswith("/") or LOGIN.fullmatch(text)):
        raise ConfigError(
            f"{text!r} is no source.\n"
            "  Type USER@SERVER:/FOLDER, //SERVER/SHARE, or the whole path of a folder on the node that serves"
        )
    if user:
        raise ConfigError("--user is for a share.\n  With SSH, type USER@SERVER:/FOLDER")
    return Source(text)


@frozen
class Copied:
    """`found`: names at the source. `newer_here`: files that were left, because they are newer on the pair.
    `spared`, `own_rights` and `converted`: see `source_list.py`, `own_rights.py` and `apple_double.py`. `errors`: the
    first ones, if some files could not be copied."""

    found: int = 0
    copied: int = 0
    deleted: int = 0
    spared: int = 0
    newer_here: int = 0
    own_rights: int = 0
    converted: int = 0
    errors: Sequence[str] = ()


async def move_in(site: JobSite, source: Source, target: PathInMount, show: Callable[[int, int], None]) -> Copied:
    """Raises LeaseHeldError and StepFailedError."""
    config, transport = site.remote.config, site.remote.transport
    node = (await look_at_trees(config, transport)).require_live(target.mount).node
    await _require_programs(site, node, ["rsync", *["mount.cifs"] * source.is_share])
    arguments = source.place, target.typed, *(("--user", source.user) if source.user else ())
    job = site.new_job(JobKind.MOVE_IN, node, arguments=arguments)
    resource = config.above_drbd[target.mount].resource
    async with running_job(site, job, await look_at_all_nodes(site.remote), resource) as running:

        def on_progress(done: int, total: int) -> None:
            running.leaves_work = running.leaves_work or done > 0
            running.show_percent(100 * done / total)
            show(done, total)

        request = {
            "source": source.place,
            "user": source.user,
            "gid": SHARES_GID,
            "has_streams": bool(config.samba.streams),
            "password_file": await _send_password(site, node, source),
        }
        place = {"mount": target.mount_path, "names": target.names, "state_folder": STATE_FOLDER}
        argv = node_program_argv(ON_NODE, "copy", json.dumps(request | place))
        copy = partial(follow_on_node, transport, node, "copy the files", argv, CommandEffect.IDEMPOTENT, on_progress)
        return Copied(**await running.take(MOVE_IN, node, copy))


async def _require_programs(site: JobSite, node: str, programs: list[str]) -> None:
    shell = NodeShell(site.remote.transport, node, f"{look.SCRIPT}\n{read_scripts('subjects/preparation/steps.sh')}")
    said = await shell.call("look for rsync", "sh", "-c", 'for one; do command -v "$one" || :; done', "sh", *programs)
    if not (missing := [PACKAGES[one] for one in programs if f"/{one}\n" not in said]):
        return
    if not site.remote.config.prepare.packages:
        raise failure(
            "Nothing is copied", f"{node} lacks {' and '.join(missing)}", "install that, and type the same again"
        )
    site.watch.show_message(f"Installing {' and '.join(missing)} on {node}.")
    await shell.call("install that", "install_packages", "", *missing, limit=INSTALL_SECONDS)


async def _send_password(site: JobSite, node: str, source: Source) -> str:
    """Return the file in the node's memory that has it, or "". On a command line, every user of the node would see it."""
    if not source.password:
        return ""
    argv, stdin = node_program_argv(ON_NODE, "keep_password"), source.password.encode(errors="surrogateescape")
    outcome = await run_program(
        site.remote.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=60, stdin=stdin
    )
    if not (said := output_of(outcome)):
        raise failure(f"{node} could not take the password", complaint_of(outcome), "type the same again")
    return said.split()[-1]
