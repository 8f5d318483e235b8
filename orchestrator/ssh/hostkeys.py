"""Reads known_hosts, and explains what is wrong if a node's host key does not match.

Whether a key is trusted is decided by asyncssh alone; this module gives it the file's entries and afterwards explains.
asyncssh says the same of an unknown and of a changed key, so we look ourselves, line by line, with its matcher.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import asyncssh
from attrs import frozen

from orchestrator.ssh.connection_settings import Target


@frozen
class OfferedHostKey:
    """The key a node showed, and the IP address it showed it from ("" through a proxy)."""

    key: asyncssh.SSHKey
    address: str


@frozen
class KnownHosts:
    """The contents of the known_hosts files. `lines`: each with its file and its number there."""

    paths: tuple[Path, ...]
    lines: tuple[tuple[Path, int, str], ...]

    @classmethod
    def read_files(cls, paths: tuple[Path, ...]) -> KnownHosts:
        """Raises OSError. Read anew for every connection: a mended file counts at once. None yet is an empty one."""
        lines: list[tuple[Path, int, str]] = []
        for path in paths:
            with suppress(FileNotFoundError):
                text = path.read_text(errors="replace")
                lines += ((path, number, line) for number, line in enumerate(text.splitlines(), 1))
        return cls(paths, tuple(lines))

    def to_asyncssh(self) -> asyncssh.SSHKnownHosts:
        """For asyncssh. A line it cannot read is skipped: it can only make fewer keys trusted, except for a @revoked
        line, which is why such a line is an error. Raises ValueError."""
        known = asyncssh.SSHKnownHosts()
        for path, number, line in self.lines:
            try:
                known.load(line)
            except ValueError as error:
                if line.lstrip().startswith("@revoked"):
                    raise ValueError(f"{path} line {number}: {error}") from error
        return known

    def find_matching_lines(self, target: Target, address: str = "") -> list[tuple[Path, int]]:
        """The files and numbers of the lines that match `target`, counted from 1."""
        port = None if target.port == 22 else target.port
        host = target.key_alias or target.address
        return [(path, number) for path, number, line in self.lines if _line_matches_host(line, host, address, port)]

    def explain_untrusted_key(self, target: Target, offered: OfferedHostKey | None) -> str:
        """Explain why `target` is not trusted (its key is unknown, changed or revoked), and what to type."""
        lines = self.find_matching_lines(target, offered.address if offered else "")
        shown = (
            f"shows {_key_type_and_fingerprint(offered.key)}" if offered else "shows no key of a type recorded there"
        )
        if not lines:
            return (
                f"the host key of {target.name} is not known yet. {self._file_for_new_keys} has no entry for "
                f"{target.known_hosts_name}. The node {shown}. Compare that on the node's console. To accept it: "
                f"{self._command_to_accept_key(target)}"
            )
        places = ", ".join(f"{path} line {number}" for path, number in lines)
        return (
            f"the host key of {target.name} has CHANGED or was revoked. {target.known_hosts_name} {shown}, which is "
            f"not the key in {places}. Either the node was reinstalled, or another machine answers in its place. If it "
            f"was reinstalled: ssh-keygen -f {lines[0][0]} -R '{target.known_hosts_name}', then: "
            f"{self._command_to_accept_key(target)}"
        )

    @property
    def _file_for_new_keys(self) -> Path:
        """Where ssh adds new keys."""
        return self.paths[0] if self.paths else Path("~/.ssh/known_hosts").expanduser()

    def _command_to_accept_key(self, target: Target) -> str:
        """How to log in by hand. What ssh's own configuration says needs no option."""
        left = target.left_open or frozenset()
        known = "" if "known_hosts" in left else f" -o UserKnownHostsFile={self._file_for_new_keys}"
        proxy = None if "proxy_command" in left else target.proxy_command
        through = f" -o ProxyCommand='{proxy}'" if proxy else ""
        port = "" if "port" in left else f" -p {target.port}"
        return f"ssh{known}{through}{port} {target.user}@{target.alias or target.address} true"


def _line_matches_host(line: str, host: str, address: str, port: int | None) -> bool:
    try:
        return any(asyncssh.SSHKnownHosts(line).match(host, address, port))
    except ValueError:
        return False  # an unreadable line matches no host


def _key_type_and_fingerprint(key: asyncssh.SSHKey) -> str:
    return f"{key.get_algorithm()} {key.get_fingerprint()}"
