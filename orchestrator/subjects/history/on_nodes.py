"""The copy of a cluster's history on each node. Whichever supervisor leads adds to it, so the next one finds it there.

It has the lines and the two parts of `history_file`. Nothing waits for the node's disk, because IO may be frozen there.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from orchestrator.errors import OrchestrateError
from orchestrator.node.lease import is_supervisor_holder
from orchestrator.remote_command import Command, CommandEffect, builtin_command
from orchestrator.run.journal_places import STATE, node_supervisor_journal
from orchestrator.subjects.history.file import FULL_BYTES, as_stored, encode_history, history_paths, parse_history
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport
from states.subjects.history.records import Deed, DeedKind, HistoryRecord, SignOfLife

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
