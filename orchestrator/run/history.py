"""The file in which a cluster's history is kept, here and on the nodes."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path

from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import is_supervisor_holder
from orchestrator.remote_command import Command, CommandEffect, builtin_command
from orchestrator.run.journal import STATE, encode_line, node_supervisor_journal, parse_line_if_intact
from orchestrator.text.sanitize import CONTROL, decode_and_sanitize
from orchestrator.transport import CommandExited, Transport
from states.history.records import Deed, DeedKind, HistoryRecord, SignOfLife, record_from_json, record_to_json

# The history that a supervisor keeps beside its journal, in lines like the journal's.
#
# The file has two parts of FULL_BYTES at most. Nothing is decided by a history, so a damaged line is skipped.


FULL_BYTES = 1 << 20
"""Some 5,000 records, or 300 incidents."""


def _printable(text: str) -> str:
    return CONTROL.sub("\ufffd", text.encode(errors="replace").decode()).replace("\n", " ")


def as_stored(record: HistoryRecord) -> HistoryRecord | None:
    """The record as every reader will get it, so that its copies are equal."""
    return record_from_json(record_to_json(record), _printable)


def encode_history(records: Iterable[HistoryRecord]) -> bytes:
    """One line for each record."""
    return b"".join(encode_line(record_to_json(one)) for one in records)


def parse_history(data: bytes) -> list[HistoryRecord]:
    """The records of all lines that are whole, and that this version understands."""
    return [record for line in data.splitlines(keepends=True) if (record := _parse_line(line)) is not None]


def _parse_line(line: bytes) -> HistoryRecord | None:
    try:
        found = parse_line_if_intact(line)
    except (ValueError, RecursionError):  # the checksum is right, and the rest is no JSON
        return None
    return record_from_json(found, _printable) if isinstance(found, dict) else None


def history_paths(journal: Path) -> tuple[Path, Path, Path]:
    """The older part, the newer part, and the file with the supervisor's last sign of life."""
    return journal.with_suffix(".history.old"), journal.with_suffix(".history"), journal.with_suffix(".alive")


def read_history(journal: Path) -> list[HistoryRecord]:
    """All records beside a journal; none if there are no files. Raises OSError."""
    found = []
    for path in history_paths(journal):
        try:
            found += parse_history(path.read_bytes())
        except FileNotFoundError:
            continue
    return found


def append_history(journal: Path, records: Iterable[HistoryRecord]) -> None:
    """Add records, without waiting for the disk. Raises OSError."""
    older, newer, _ = history_paths(journal)
    if newer.exists() and newer.stat().st_size >= FULL_BYTES:
        newer.replace(older)
    with open(newer, "a+b", opener=_open_for_owner) as file:
        size = file.tell()
        torn = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"
        file.write(b"\n" * torn + encode_history(records))


def write_sign_of_life(journal: Path, sign: SignOfLife) -> None:
    """Overwrite the last one in place, so that a reader always finds a line. Raises OSError."""
    handle = _open_for_owner(str(history_paths(journal)[2]), os.O_WRONLY | os.O_CREAT)
    try:
        os.write(handle, encode_history((sign,)))
    finally:
        os.close(handle)


def flush_history(journal: Path) -> None:
    """Wait until all of it is on the disk. Raises OSError."""
    for path in history_paths(journal)[1:]:
        if path.exists():
            with path.open("rb") as file:
                os.fdatasync(file.fileno())


def _open_for_owner(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


# The copy of a cluster's history on each node. Whichever supervisor leads adds to it, so the next one finds it there.
#
# It has the lines and the two parts of `history_file`. Nothing waits for the node's disk, because IO may be frozen
# there.


FOLDER = STATE / "history"
LIMIT_SECONDS = 10.0
RECENT_BYTES = 1 << 14
READ_SCRIPT = f"""\
most=$1; shift
for file in "$@"; do [ ! -e "$file" ] || tail -c "$most" "$file" || exit; echo; done
[ ! -r {STATE}/lease.who ] || {{ read -r who <{STATE}/lease.who; printf '==who %s\\n' "$who"; }}"""
"""Arguments: BYTES FILE..."""
PREPARE_SCRIPT = f"""\
format=1; [ ! -e {STATE}/format ] || read -r format <{STATE}/format
{{ [ "$format" = 1 ] || ! echo "the records in {STATE} have a newer format" >&2; }} && {{ [ -d {FOLDER} ] || mkdir -p {FOLDER}; }}"""
APPEND_SCRIPT = f"""{PREPARE_SCRIPT} || exit
umask 077
[ ! -e "$2" ] || [ "$(wc -c <"$2")" -lt {FULL_BYTES} ] || mv "$2" "$1" || exit
cat >>"$2\""""
"""Arguments: OLDER NEWER."""
SIGN_SCRIPT = f"""{PREPARE_SCRIPT} || return
[ -e "$1" ] || (umask 077; true >"$1") || return
printf '%s' "$2" 1<>"$1\""""
"""Arguments: FILE LINE."""
READ_SIGN_SCRIPT = """[ ! -e "$1" ] || { read -r sign <"$1"; printf '%s\\n' "$sign"; }"""
"""Argument: FILE."""
LAST_LEASE = re.compile(r"^==who (\S+) (\S+) (\S+) ([0-9]{1,11})$", re.MULTILINE)


class NodeHistoryError(OrchestrateError):
    """A node did not answer, or could not read or write its copy."""


def _paths_on_node(cluster: str) -> list[str]:
    return [str(path) for path in history_paths(FOLDER / f"{cluster}.jsonl")]


async def read_history_on_node(
    transport: Transport, node: str, cluster: str, *, recent: bool = False
) -> list[HistoryRecord]:
    """Read the node's copy, the history of a supervisor that runs there, and the command that last took the lease.
    `recent`: only the end of the copy. Raises NodeHistoryError."""
    own = map(str, history_paths(node_supervisor_journal(cluster)))
    files = _paths_on_node(cluster)[1:] if recent else [*_paths_on_node(cluster), *own]
    most = RECENT_BYTES if recent else 2 * FULL_BYTES
    output = await _run_script(transport, node, CommandEffect.READ, READ_SCRIPT, (str(most), *files))
    found = parse_history(output)
    lease = LAST_LEASE.search(decode_and_sanitize(output[-1000:]))
    if lease is not None and not is_supervisor_holder(lease[1]):
        typed = as_stored(Deed(float(lease[4]), DeedKind.COMMAND, lease[3], about=lease[2]))
        found += [typed] if typed is not None else []
    return found


async def append_history_on_node(
    transport: Transport, node: str, cluster: str, records: Iterable[HistoryRecord]
) -> None:
    """Add records to the node's copy. A record that is there twice counts once. Raises NodeHistoryError."""
    lines = b"\n" + encode_history(records)  # the last line there may be torn
    await _run_script(transport, node, CommandEffect.IDEMPOTENT, APPEND_SCRIPT, _paths_on_node(cluster)[:2], lines)


async def write_sign_of_life_on_node(transport: Transport, node: str, cluster: str, sign: SignOfLife) -> None:
    """Overwrite the last sign of life there. Raises NodeHistoryError."""
    words = (_paths_on_node(cluster)[2], encode_history((sign,)).decode())
    await _output_of(transport, builtin_command(node, SIGN_SCRIPT, words, CommandEffect.IDEMPOTENT, LIMIT_SECONDS))


async def read_sign_of_life_on_node(transport: Transport, node: str, cluster: str) -> list[HistoryRecord]:
    """Read the last sign of life on a node, if there is one. This costs the node no process. Raises
    NodeHistoryError."""
    command = builtin_command(node, READ_SIGN_SCRIPT, _paths_on_node(cluster)[2:], CommandEffect.READ, LIMIT_SECONDS)
    return parse_history(await _output_of(transport, command))


async def _run_script(
    transport: Transport,
    node: str,
    effect: CommandEffect,
    script: str,
    words: Iterable[str],
    stdin: bytes | None = None,
) -> bytes:
    argv = ("sh", "-c", script, "history", *words)
    return await _output_of(
        transport, Command(node, argv, effect, LIMIT_SECONDS, stdin=stdin, may_repeat=stdin is None)
    )


async def _output_of(transport: Transport, command: Command) -> bytes:
    outcome = await transport.run(command)
    if not isinstance(outcome, CommandExited) or outcome.code != 0:
        raise NodeHistoryError(str(outcome))
    return outcome.stdout
