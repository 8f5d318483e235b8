"""Copies of ssh's configuration files that asyncssh can read.

asyncssh refuses a whole file for what ssh accepts: a comment behind a value, a time such as `1m`, a condition of Match
that it does not know. The copies are in memory, and have only the options that `orchestrator.ssh.openssh_config` uses.
"""

from __future__ import annotations

import ctypes
import os
import re
import shlex
import socket
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path

FILES = frozenset({"identityfile", "certificatefile", "identityagent", "userknownhostsfile", "globalknownhostsfile"})
"""We expand their % and $. asyncssh does it at the end of every file, before a later one names the user or the host."""
USED = FILES | {
    "host",
    "match",
    "include",
    "hostname",
    "port",
    "user",
    "tag",
    "proxyjump",
    "proxycommand",
    "hostkeyalias",
    "identitiesonly",
}
CONDITIONS = frozenset({"all", "host", "originalhost", "user", "localuser", "exec", "tagged"})
"""Of Match, those that asyncssh can evaluate everywhere. `final` is decided here."""
MASK_EXPANSIONS = str.maketrans({"%": "\x01", "$": "\x02"})
UNMASK_EXPANSIONS = str.maketrans({"\x01": "%", "\x02": "$"})
PROXY_COMMAND_MARK = "|"
"""Marks a ProxyCommand among the values of ProxyJump. Of these two options, the one that comes first counts."""
DEPTH = 16  # files that include one another; as in ssh

MFD_CLOEXEC = 1


def _file_in_memory() -> int:
    """It needs no room on a disk, which may be full. conda's Python lacks `os.memfd_create`. Raises OSError."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"ssh_config", MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


class SshConfigShim:
    """Copies of configuration files, with the same lines at the same numbers. They are gone when `held` is closed.

    `tokens` are for the commands of `Match exec`. Without them, blocks whose command needs some are left out, and
    `waiting` is True: the files have to be read again when the host and the user are known.

    `wants_final`: a block is for ssh's second pass. Copies that are made while `final` is set are those of that pass.
    """

    def __init__(self, held: ExitStack, tokens: Mapping[str, str] | None) -> None:
        self.notes: list[str] = []
        self.waiting = False
        self.wants_final = False
        self.final = False
        self._tokens = tokens
        self._held = held
        self._originals: dict[str, Path] = {}

    def restore_original_paths(self, text: str) -> str:
        """Replace the path of each copy in a message with the path of its original."""
        return re.sub(r"/proc/self/fd/\d+", lambda found: str(self._originals.get(found[0], found[0])), text)

    def make_compatible_copy(self, path: Path, folder: Path, depth: int = 0) -> str:
        """Make a copy of a configuration file that asyncssh can read, and return the copy's path. Relative names in
        Include start at `folder`. Raises OSError and ValueError."""
        if depth > DEPTH:
            raise ValueError(f"{path}: too many files include one another (Include)")
        lines = enumerate(path.read_text(errors="replace").split("\n"), 1)
        text = "\n".join(self._rewrite_line(line, f"{path} line {number}", folder, depth) for number, line in lines)
        copy = _file_in_memory()
        self._held.callback(os.close, copy)
        with os.fdopen(os.dup(copy), "w", errors="replace") as file:  # in the locale's encoding, as asyncssh reads it
            file.write(text)
        name = f"/proc/self/fd/{copy}"
        self._originals[name] = path
        return name

    def _rewrite_line(self, line: str, place: str, folder: Path, depth: int) -> str:
        """A line as asyncssh can read it; "" if we do not use its option."""
        split = re.fullmatch(r"\s*(\w+)(?:\s*=\s*|\s+)(.*?)\s*", line)
        option = split[1].lower() if split is not None else ""
        if split is None or option not in USED:
            return ""
        if option == "proxycommand":
            return f"ProxyJump {shlex.quote(split[2] if split[2].lower() == 'none' else PROXY_COMMAND_MARK + split[2])}"
        without_comment = re.match(r'(?:"[^"]*"|(?<=\S)#|[^"#]|"(?=[^"]*$))*', split[2])
        value = without_comment[0] if without_comment is not None else ""
        if option == "include":
            return self._rewrite_include_line(_split_shell_words(value, place), folder, depth)
        if option == "match":
            return self._rewrite_match_line(_split_shell_words(value, place), place)
        if option == "host":
            return self._rewrite_host_line(_split_shell_words(value, place))
        if option == "port" and value.strip()[:1].isalpha():
            with suppress(OSError):  # asyncssh names the line of a port that does not exist
                value = str(socket.getservbyname(value.strip(), "tcp"))
        return f"{option} {value.translate(MASK_EXPANSIONS) if option in FILES else value}"

    def _rewrite_host_line(self, patterns: list[str]) -> str:
        """Rewrite a Host line without the patterns that contain a comma. For ssh a comma is a part of a pattern, so
        that no host matches it. The second pass compares with the name after HostName."""
        kept = [one for one in patterns if "," not in one] or ["!*"]
        return f"Match host {shlex.quote(','.join(kept))}" if self.final else f"Host {shlex.join(kept)}"

    def _rewrite_include_line(self, patterns: list[str], folder: Path, depth: int) -> str:
        found = []
        for pattern in patterns:
            whole = folder / Path(pattern).expanduser()
            found += sorted(
                one
                for one in Path(whole.anchor).glob(str(whole.relative_to(whole.anchor)))
                if one.is_file() and os.access(one, os.R_OK)
            )
        return (
            " ".join(("Include", *(self.make_compatible_copy(one, folder, depth + 1) for one in found)))
            if found
            else ""
        )

    def _rewrite_match_line(self, words: list[str], place: str) -> str:
        """Rewrite a Match line without `final`. A block with a condition that cannot be evaluated is left out."""
        kept = []
        while words:
            word = words.pop(0)
            condition = word.removeprefix("!").lower()
            if condition == "final":
                self.wants_final = True
                if word.startswith("!") is self.final:
                    return "Host !*"
                continue
            if condition not in CONDITIONS or (condition != "all" and not words):
                self.notes += [] if self.final else [f"{place} is not used, because of its condition {word!r}"]
                return "Host !*"
            kept += [word] if condition == "all" else [word, words.pop(0)]
            if condition == "exec":
                if "%" in kept[-1] and self._tokens is None:
                    self.waiting = True
                    return "Host !*"
                kept[-1] = _escape_match_command(expand_percent_tokens(kept[-1], self._tokens or {}))
        return f"Match {shlex.join(kept or ['all'])}"


def _escape_match_command(command: str) -> str:
    """Return an equivalent shell command without = and %. asyncssh splits the words of Match at =, and from 2.26 on
    expands %."""
    if "=" not in command and "%" not in command:
        return command
    in_octal = re.sub(r"[=%\\]", lambda found: f"\\{ord(found[0]):03o}", command)
    return f'eval "$(printf -- {shlex.quote(in_octal)})"'


def expand_percent_tokens(text: str, tokens: Mapping[str, str]) -> str:
    """Replace the % tokens in the text with their values. Unknown tokens stay."""
    return re.sub("%(.)", lambda found: tokens.get(found[1], found[0]), text)


def _split_shell_words(text: str, place: str) -> list[str]:
    try:
        return shlex.split(text)
    except ValueError as error:
        raise ValueError(f"{place}: {error}") from error
