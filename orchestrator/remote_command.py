"""What is asked of a node, as a value. Quoting happens here and nowhere else."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from enum import Enum

from attrs import evolve, field, frozen

RUN_STDIN_SCRIPT = 'script=$(cat); exec </dev/null; eval "$script"'
"""Runs the script that comes on stdin."""
LONGEST_WORD_BYTES = 128 * 1024 - 1
"""Linux starts no program with a longer argument."""
MOST_PIECES, PIECE_CHARACTERS = 8, LONGEST_WORD_BYTES // 4
RUN_PIECES_SCRIPT = 'eval "set --;$1$2$3$4$5$6$7$8"'


class CommandEffect(Enum):
    """What a command may do to a node; decides what may be done after its outcome is unknown."""

    READ = "read"
    IDEMPOTENT = "idempotent"
    DESTRUCTIVE = "destructive"


@frozen
class Command:
    """One command for one node.

    `limit` is in seconds and is kept on the far side (`timeout -k 5 LIMIT ...`): an SSH client that goes away does not
    stop what it started. `op_id` names a DESTRUCTIVE command for its claim on the node. `old_node`: its coreutils may
    be older than 8.5. `may_repeat`: it is sent every few seconds, and does no harm if it runs twice.
    `idle_limit`: its script ends itself after so many seconds without progress; 0 if only `limit` ends it.
    `only_builtins`: see `builtin_command`.
    """

    host: str
    argv: tuple[str, ...]
    effect: CommandEffect = CommandEffect.READ
    limit: float = 30.0
    op_id: str | None = None
    stdin: bytes | None = field(default=None, repr=False)
    old_node: bool = False
    may_repeat: bool = False
    idle_limit: float = 0.0
    only_builtins: bool = False

    def shell_command_line(self) -> str:
        """The far-side command line: bounded, and quoted for a POSIX shell."""
        return command_line_with_timeout(5, self.limit, self.argv, old_node=self.old_node)

    def with_script_in_pieces(self) -> Command:
        """Return the command with the script of `sh -c` split into a few arguments, if it is too long for one and fits
        into those. Any other command stays as it is."""
        script = self.argv[2] if len(self.argv) == 3 and self.argv[:2] == ("sh", "-c") else ""
        if not exceeds_argument_limit(script) or len(script) > MOST_PIECES * PIECE_CHARACTERS:
            return self
        pieces = (script[at : at + PIECE_CHARACTERS] for at in range(0, len(script), PIECE_CHARACTERS))
        return evolve(self, argv=("sh", "-c", RUN_PIECES_SCRIPT, "sh", *pieces))

    def with_script_on_stdin(self) -> Command:
        """Return the command with the script of `sh -c` on its stdin. Any other command stays as it is."""
        if self.argv[:2] != ("sh", "-c") or len(self.argv) < 3 or self.stdin is not None:
            return self
        return evolve(
            self,
            argv=("sh", "-c", RUN_STDIN_SCRIPT, *self.argv[3:]),
            stdin=self.argv[2].encode(errors="surrogateescape"),
        )


def builtin_command(host: str, script: str, words: Iterable[str], effect: CommandEffect, limit: float) -> Command:
    """Return the command for a script that is sent every few seconds. A warm shell runs the script itself, so that the
    node starts no process for it.

    No `timeout` can end it there, and later commands use the same shell. So the script must not wait for anything,
    ends with `return` and not with `exit`, and changes no setting of the shell, such as its umask."""
    argv = ("sh", "-c", f'builtins() {{\n{script}\n}}\nbuiltins "$@"', "sh", *words)
    return Command(host, argv, effect, limit, may_repeat=True, only_builtins=True)


def exceeds_argument_limit(word: str) -> bool:
    """True for a word that no program can be given."""
    return len(word.encode(errors="surrogateescape")) > LONGEST_WORD_BYTES


OLD_TIMEOUT_SCRIPT = 'timeout -k 1 1 true 2>/dev/null && exec timeout -k "$@"; shift; exec timeout "$@"'
"""coreutils before 8.5 know no `-k`: it is tried. There a command that ignores TERM lives on after its limit."""


def command_line_with_timeout(killed_after: float, limit: float, argv: tuple[str, ...], *, old_node: bool) -> str:
    """A command line that `timeout` ends, seconds; 0: no limit. `old_node`: it may not know how to kill."""
    words = (f"{killed_after:g}", f"{limit:g}", *argv)
    return shlex.join(("sh", "-c", OLD_TIMEOUT_SCRIPT, "sh", *words) if old_node else ("timeout", "-k", *words))
