"""The job that copies an old server's files. The node that serves runs `on_node/calls.py`."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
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
from orchestrator.subjects.move_in.on_node.calls import Request
from orchestrator.subjects.move_in.on_node.merge import CLOSED_FOLDERS, DELETED, REPLACED
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.paths import PathInMount, format_time
from orchestrator.subjects.versions.take import take_version
from orchestrator.text.read_shell_scripts import read_scripts
from states.machines.requests import MOVE_IN
from states.model.job import JobKind

ON_NODE = "orchestrator.subjects.move_in.on_node.calls"
SHARE = re.compile(r"(?:smb:)?[/\\]{2}([\w.:-]+[/\\].+)", re.DOTALL)
LOGIN = re.compile(r"(?:\w[\w.-]*@)?(?:\w[\w.-]*|\[[\da-fA-F:.]+\]):(?!:).+", re.DOTALL)
PACKAGES = {"rsync": "rsync", "mount.cifs": "cifs-utils", "rpcclient": "smbclient"}
INSTALL_SECONDS = 1800.0


@frozen
class Source:
    """`place`: "/FOLDER" on the node, "LOGIN:/FOLDER", or "//SERVER/SHARE". `user`: for a share."""

    place: str
    user: str = ""
    password: str = field(default="", repr=False)

    @property
    def is_share(self) -> bool:
        """Whether it is read over SMB."""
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
class Merged:
    """What a copy has done, or would do. `counts`: by the actions of `on_node/merge.py`. `names`: the first paths of each
    action, and the name that the old server's side of a conflict has got. `why_closed`: why no ACL could be read.
    `errors`: the first ones, if some files could not be copied."""

    counts: Mapping[str, int]
    names: Sequence[Sequence[str]]
    why_closed: str
    unknown_accounts: Sequence[str]
    errors: Sequence[str]

    def count(self, *actions: str) -> int:
        """Return how many files have one of these actions."""
        return sum(self.counts.get(one, 0) for one in actions)

    @property
    def destroys(self) -> bool:
        """Whether a file on the pair is replaced or deleted."""
        return bool(self.count(REPLACED, DELETED))


@frozen
class MoveIn:
    """`opens_unknown`: what has unknown rights gets those of its folder. `with_deleted`: what was deleted on the pair
    comes again."""

    source: Source
    target: PathInMount
    opens_unknown: bool = False
    with_deleted: bool = False

    async def preview(self, site: JobSite) -> Merged:
        """Return what the copy would do. It installs rsync if that is missing. Raises StepFailedError."""
        node = await self._serving_node(site)
        await _require_programs(site, node, ["rsync", *["mount.cifs", "rpcclient"] * self.source.is_share])
        return await self._call(site, node, "preview", lambda *_: None)

    async def carry_out(self, site: JobSite, plan: Merged, show: Callable[[int, int], None]) -> Merged:
        """Take a version if `plan` destroys a file, and copy. Raises RefusedError, LeaseHeldError and StepFailedError."""
        config, source, node = site.remote.config, self.source, await self._serving_node(site)
        facts, versions = await look_at_all_nodes(site.remote), guard_settings(config)
        if plan.destroys and versions is not None and (taken := await take_version(site, versions, facts)):
            site.watch.show_message(f"The files as they are now stay in the version of {format_time(taken.at)}.")
        options = *("--user", source.user) * bool(source.user), *["--open-unknown"] * self.opens_unknown
        arguments = source.place, self.target.typed, *options, *["--with-deleted"] * self.with_deleted
        job = site.new_job(JobKind.MOVE_IN, node, arguments=arguments)
        async with running_job(site, job, facts, config.above_drbd[self.target.mount].resource) as running:

            def on_progress(done: int, total: int) -> None:
                running.leaves_work = running.leaves_work or done > 0
                running.show_percent(100 * done / total)
                show(done, total)

            done = await running.take(MOVE_IN, node, partial(self._call, site, node, "copy", on_progress))
        if (
            done.count(CLOSED_FOLDERS) and versions is not None
        ):  # the recycle bin learns a folder's rights from the versions
            await take_version(site, versions, await look_at_all_nodes(site.remote))
        return done

    async def _serving_node(self, site: JobSite) -> str:
        return (await look_at_trees(site.remote.config, site.remote.transport)).require_live(self.target.mount).node

    async def _call(self, site: JobSite, node: str, word: str, show: Callable[[int, int], None]) -> Merged:
        request = Request(
            self.source.place,
            self.source.user,
            await _send_password(site, node, self.source),
            self.target.mount_path,
            list(self.target.names),
            STATE_FOLDER,
            bool(site.remote.config.samba.streams),
            self.opens_unknown,
            self.with_deleted,
        )
        argv = node_program_argv(ON_NODE, word, json.dumps(request._asdict()))
        effect = CommandEffect.IDEMPOTENT
        return Merged(**await follow_on_node(site.remote.transport, node, "copy the files", argv, effect, show))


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
