"""`orchestrate clients`: who is connected, who has which file open, and freeing a file."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

import anyio
import click
from attrs import asdict, evolve, frozen

from orchestrator.advice_output import add_current_config_flag
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_to_nodes, read_config
from orchestrator.config import Config
from orchestrator.errors import ConfigError, StepFailedError, failure
from orchestrator.subjects.clients.choose import (
    Choice,
    absolute_path,
    choose_files,
    closed_with,
    end_session,
    is_user,
    owner_files_left,
    process_of,
    shown_path,
)
from orchestrator.subjects.clients.look import Clients, HeldFile, Session, look_at_clients
from orchestrator.subjects.versions.paths import format_time, parse_path
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.text.columns import align_columns
from orchestrator.text.sanitize import printable
from orchestrator.transport import Transport

MOST_FILES, NODE_UNREACHABLE = 50, 6
NFS3_ADVICE = """\
An NFSv3 lock cannot be ended from the server, and the kernel does not tell its client.
  End the program on the client, or restart that machine."""


@frozen
class _Question:
    """What was typed."""

    config: Config
    typed: str | None
    user: str | None

    @property
    def described_path(self) -> str:
        """The absolute path, if what was typed begins with a share or an export of cluster.toml; else ""."""
        if not (self.typed and served_folders(self.config)) or self.typed.startswith("/"):
            return ""
        try:
            place = parse_path(self.config, self.typed)
        except ConfigError:  # a share of the owner's smb.conf, or a part of a name
            return ""
        return "/".join((place.mount_path, *place.names))

    async def ask(self, transport: Transport) -> tuple[Clients, Choice]:
        """Return all clients, and the files that the question means."""
        path = self.described_path or absolute_path(self.typed or "", {})
        found = await look_at_clients(self.config, transport, path)
        if self.typed is None:
            choice = Choice(tuple(one for one in found.files if one.path not in found.folders.values()))
        else:
            for mount, real in found.real_mounts.items():
                if f"{path}/".startswith(f"{mount}/"):
                    path = real + path.removeprefix(mount)
                    break
            choice = choose_files(found, self.typed, path or absolute_path(self.typed, found.folders))
        files = (one for one in choice.files if self.user is None or is_user(one.session, self.user))
        return found, evolve(choice, files=tuple(files))

    async def connect_and_ask(self) -> tuple[Clients, Choice]:
        """The same over connections of its own."""
        async with connect_to_nodes(self.config, compare=False) as remote:
            return await run_with_busy_notice("asking the nodes", partial(self.ask, remote.transport))


@click.command()
@click.argument("path", required=False)
@click.option("--user", metavar="NAME", help="Only this user's sessions and files.")
@click.option("--free", is_flag=True, help="End the sessions that hold PATH. It shows what else that closes, and asks.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def clients(
    obj: dict[str, Path | None], path: str | None, user: str | None, free: bool, yes: bool, as_json: bool
) -> int:
    """Show who is connected to the nodes, and which files are open or locked. Only --free changes anything.

    PATH is a file or a folder, such as files/letters/offer.odt, or a part of a name. The exit code is 6 if a node could
    not be asked."""
    if free and not (path or "").strip():
        raise click.UsageError("--free needs the PATH of the file")
    question = _Question(read_config(obj), path, user)
    found, choice = anyio.run(question.connect_and_ask)
    if free:
        return _free(question, found, choice, yes=yes, as_json=as_json)
    holding = {one.session for one in choice.files}
    sessions = [one for one in found.sessions if (one in holding if path else user is None or is_user(one, user))]
    if as_json:
        click.echo(json.dumps({"sessions": list(map(_session_json, sessions))} | _files_json(found, choice.files)))
    else:
        click.echo("\n".join((*_overview(question, found, sessions, choice.files), *_unasked_lines(found))))
    return NODE_UNREACHABLE if found.unasked else 0


def _session_json(session: Session) -> dict[str, object]:
    told = {"user": session.user or None, "machine": session.machine or None, "node": session.node or None}
    return {"protocol": session.protocol, **told, "since": session.since, "shares": session.shares}


def _file_json(found: Clients, file: HeldFile) -> dict[str, object]:
    holder = {key: value for key, value in _session_json(file.session).items() if key != "shares"}
    path = shown_path(file.path, found.folders)
    return {"path": path, "locked": file.locked, "writes": file.writes, **holder, "since": file.since}


def _files_json(found: Clients, files: Sequence[HeldFile]) -> dict[str, object]:
    return {"files": [_file_json(found, one) for one in files], "not_asked": list(map(asdict, found.unasked))}


def _overview(
    question: _Question, found: Clients, sessions: Sequence[Session], files: Sequence[HeldFile]
) -> Iterator[str]:
    if len({one.node for one in found.unasked if not one.protocol}) == len(question.config.storage_nodes):
        return
    if question.typed is None:
        rows = [
            (one.user or "-", one.machine, one.protocol, one.node, _time(one.since), ", ".join(one.shares))
            for one in sessions
        ]
        nobody = f"{printable(question.user)} is not connected." if question.user else "No client is connected."
        yield _table(("USER", "MACHINE", "PROTOCOL", "NODE", "SINCE", "SHARES"), rows) if rows else nobody
        yield ""
    yield _file_table(found, files) if files else _nothing_open(question)
    if question.typed is not None and any(one.session.key for one in files):
        user = ("--user", question.user) if question.user else ()
        words = printable(shlex.join((question.typed, *user)))
        yield add_current_config_flag("To close it: orchestrate clients ") + f"{words} --free"


def _nothing_open(question: _Question) -> str:
    whose = f" of {printable(question.user)}" if question.user else ""
    return f"No open file{whose} matches {printable(question.typed)}." if question.typed else f"No file{whose} is open."


def _time(at: int | None) -> str:
    return "-" if at is None else format_time(at)[:-3]


def _table(headings: tuple[str, ...], rows: Sequence[tuple[str, ...]]) -> str:
    return align_columns([headings, *(tuple(map(printable, row)) for row in rows)])


def _file_table(found: Clients, files: Sequence[HeldFile]) -> str:
    rows = [
        (
            "locked" if one.locked else "writing" if one.writes else "reading",
            one.session.who or "an NFSv3 client",
            one.session.node,
            _time(one.since),
            shown_path(one.path, found.folders),
        )
        for one in files[:MOST_FILES]
    ]
    more = f"\nand {len(files) - MOST_FILES} more, which --json lists" if len(files) > MOST_FILES else ""
    return _table(("STATE", "HELD BY", "NODE", "SINCE", "FILE"), rows) + more


def _unasked_lines(found: Clients) -> Iterator[str]:
    for one in found.unasked:
        what = f"The {one.protocol} server of {one.node}" if one.protocol else one.node
        yield f"{what} could not be asked, so its clients may be missing: {printable(one.why)}"


def _free(question: _Question, found: Clients, choice: Choice, *, yes: bool, as_json: bool) -> int:
    say = partial(click.echo, err=as_json)
    files, others = choice.files, closed_with(found, choice.files)
    if choice.is_guess and len({one.inode or one.path for one in files}) > 1:
        say(_file_table(found, files))
        raise ConfigError(
            "several open files match, so nothing was closed.\n  Type the same with the whole path of one"
        )
    _require_reachable(found, files)
    agreed = {process_of(one.session) for one in files if one.session.key}
    if files:
        say(_file_table(found, files))
    if others:
        say(f"\nThese are closed, too:\n{_file_table(found, others)}")
    if agreed and not yes:
        who = ", ".join(sorted({printable(one.session.who) for one in files if one.session.key}))
        confirm_or_abort(f"Disconnect {who}? What is not saved there may be lost.")
    ended, left, owner_files = list[Session](), files, list[str]()
    if agreed:
        ended, (found, again), owner_files = anyio.run(_end_and_look, question, agreed)
        paths = {one.inode or one.path for one in files}
        left = tuple(one for one in again.files if not choice.is_guess or (one.inode or one.path) in paths)
    owner_files = [shown_path(one, found.folders) for one in owner_files]
    if as_json:
        done = {"free": not (left or found.unasked), "ended": list(map(_session_json, ended))}
        closed = {"also_closed": [_file_json(found, one) for one in others], "owner_files": owner_files}
        click.echo(json.dumps(done | closed | _files_json(found, left)))
    else:
        click.echo("\n".join((*_outcome(question, found, ended, left, owner_files), *_unasked_lines(found))))
    return StepFailedError.code if left else NODE_UNREACHABLE if found.unasked else 0


def _require_reachable(found: Clients, files: Sequence[HeldFile]) -> None:
    silent = {"": "its name is not known"} | {one.node: one.why for one in found.unasked if not one.protocol}
    if session := next((one.session for one in files if one.session.node in silent), None):
        what = f"{printable(session.who)} holds the file on {session.node or 'a node'}, which cannot be asked"
        raise failure(what, silent[session.node], "orchestrate status")


async def _end_and_look(
    question: _Question, agreed: set[tuple[str, str, str, str]]
) -> tuple[list[Session], tuple[Clients, Choice], list[str]]:
    """The question may have stood for long, and a process's number is used again. So it looks first."""
    async with connect_to_nodes(question.config, compare=False) as remote:

        async def work() -> tuple[list[Session], tuple[Clients, Choice], list[str]]:
            files = [
                one for one in (await question.ask(remote.transport))[1].files if process_of(one.session) in agreed
            ]
            ended = list(dict.fromkeys(one.session for one in files))
            for session in ended:
                await end_session(remote.transport, session)
            owner_files = await owner_files_left(remote.transport, ended[0].node, files) if ended else []
            return ended, await question.ask(remote.transport), owner_files

        return await run_with_busy_notice("ending the sessions", work)


def _outcome(
    question: _Question, found: Clients, ended: Sequence[Session], left: Sequence[HeldFile], owner_files: Sequence[str]
) -> Iterator[str]:
    yield from (f"Disconnected {printable(one.who)} from {one.node}." for one in ended)
    if not left:
        yield (
            f"{printable(question.typed or '')} is free."
            if ended and not (question.user or found.unasked)
            else _nothing_open(question)
        )
    if again := [one for one in left if one.session.key]:
        yield f"It is open again:\n{_file_table(found, again)}\nClose the program on that machine, or switch it off."
    if any(not one.session.key for one in left):
        yield NFS3_ADVICE
    for path in owner_files:
        yield f"An office program has left {printable(path)}. Delete it if the program still calls the file locked."
