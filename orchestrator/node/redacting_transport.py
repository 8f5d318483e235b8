"""Removes secrets from the output of tools on the nodes. For example, drbdadm prints the whole command line that
failed, with the shared secret.

The output of every node's tools passes through `RedactingTransport`. The part of a look that is compared with
cluster.toml keeps its secrets, because it is never shown.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import cache
from html import escape

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.config.without_secrets import url_queries
from orchestrator.remote_command import Command
from orchestrator.text.read_shell_scripts import PACKAGE
from orchestrator.text.redact import HIDDEN, redact_secrets
from orchestrator.transport import (
    CommandExited,
    CommandNotSent,
    Outcome,
    OutcomeUnknown,
    OutputByteStream,
    OutputLineStream,
    Transport,
)

MIN_SECRET_CHARACTERS = 4
"""Characters. A shorter secret is hidden only where its name stands before it: else it would be found in every other
word."""
SHOWN_SECTIONS = re.compile(rb"^==(?:step |fencing$).*?(?=^==(?!step )|\Z)", re.MULTILINE | re.DOTALL)
"""Parts of a look or of a batch of steps that people are shown: what a step's tool said, and what a fence agent did."""

QUOTING = r"""['"\\]+"""

KEY_OF_THE_NODES = re.compile(r'\bwrite_authkey [\w+/=]{8,}|\bshared-secret\s+"?\w{32,}"?;')
"""The key of corosync, or the secret of DRBD, on its way to a node. Neither need stand in cluster.toml."""


@cache
def _all_shell_script_text() -> str:
    """Return the text of all shell scripts that run on nodes. A password that is a word in there, such as "admin",
    would send every command by stdin, which is slower."""
    return "".join(path.read_text("utf-8") for path in PACKAGE.rglob("*.sh"))


@cache
def _patterns_in_scripts(texts: tuple[str, ...]) -> tuple[re.Pattern[str], ...]:
    """Return patterns that find these texts in a script, however often they were quoted. Texts that occur in our own
    scripts are left out."""
    return tuple(
        re.compile(QUOTING.join(map(re.escape, re.split(QUOTING, one))))
        for one in texts
        if one not in _all_shell_script_text()
    )


@frozen(repr=False)
class SecretRedactor:
    """The secrets of a cluster.toml, the longest first. `private`: further texts that no list of processes may show."""

    known: tuple[str, ...] = ()
    private: tuple[str, ...] = ()

    @classmethod
    def from_config(cls, config: Config) -> SecretRedactor:
        """Collect the secrets of a cluster.toml: shared secrets, whatever a fence agent is given for a password, the
        queries of checks, the URLs of [supervise.alerts], and the secrets of [backup]."""
        fences = [
            one.options
            for node in config.node.values()
            if node.fence is not None
            for one in node.fence.configured_devices.values()
        ]
        found = {section.shared_secret for section in config.resource.values()}
        passwords = {
            (name, value)
            for options in fences
            for name, value in options.items()
            if re.search("pass|secret|key|token|community", name)
        }
        # with its name, a password is found even if it is short, or a word of our scripts
        private = {f'shared-secret "{one}"' for one in found if one}
        private |= {
            text for name, one in passwords for text in (f"{name}={one}", f'{name}="{escape(one, quote=False)}"')
        }
        private |= {line for one in config.service.values() for line in (*one.check.commands, *one.trials)}
        found |= {value for _, value in passwords} | set(url_queries(config))
        alerts = config.supervise.alerts
        found |= {alerts.webhook, alerts.heartbeat, *alerts.apprise}
        found |= {one for section in config.backup_places.values() for one in section.secrets}
        found |= {shlex.quote(one) for one in found}
        return cls(
            tuple(sorted((one for one in found if len(one) >= MIN_SECRET_CHARACTERS), key=len, reverse=True)),
            tuple(sorted(private)),
        )

    def redact_text(self, text: str) -> str:
        """Return the text without the known secrets, and without anything that looks like a secret."""
        for secret in self.known:
            text = text.replace(secret, HIDDEN)
        return redact_secrets(text)

    def move_secrets_to_stdin(self, command: Command) -> Command:
        """Move a script that contains secrets from the command's arguments to its stdin, because every user of the node
        can read the arguments."""
        script = command.argv[2] if len(command.argv) > 2 else ""
        told = (
            any(one.search(script) for one in _patterns_in_scripts((*self.known, *self.private)))
            or KEY_OF_THE_NODES.search(script) is not None
        )
        return command.with_script_on_stdin() if told else command

    def redact_bytes(self, data: bytes) -> bytes:
        """Remove the secrets from the output of a tool. Bytes that are no text stay as they are."""
        return self.redact_text(data.decode(errors="surrogateescape")).encode(errors="surrogateescape")

    def redact_outcome(self, outcome: Outcome) -> Outcome:
        """Remove the secrets from the parts of an outcome that people may be shown."""
        if isinstance(outcome, CommandNotSent):
            return outcome
        failed = not isinstance(outcome, CommandExited) or outcome.code != 0
        stdout = (
            self.redact_bytes(outcome.stdout)
            if failed
            else SHOWN_SECTIONS.sub(lambda found: self.redact_bytes(found[0]), outcome.stdout)
        )
        if isinstance(outcome, OutcomeUnknown):
            return evolve(outcome, stdout=stdout)
        return evolve(outcome, stdout=stdout, stderr=self.redact_bytes(outcome.stderr))


class _RedactedLineStream:
    """Followed lines without secrets."""

    def __init__(self, lines: OutputLineStream, secrets: SecretRedactor) -> None:
        self._lines, self._secrets = lines, secrets

    @property
    def why_ended(self) -> CommandNotSent | OutcomeUnknown | None:
        """See OutputLineStream."""
        return self._lines.why_ended

    def __aiter__(self) -> AsyncIterator[str]:
        return self

    async def __anext__(self) -> str:
        line = await self._lines.__anext__()
        return self._secrets.redact_text(line) if line.startswith("[") else line  # a log's; the others are events


class _RedactedByteStream:
    """Pulled bytes as they are; the end of stderr without secrets."""

    def __init__(self, pulled: OutputByteStream, secrets: SecretRedactor) -> None:
        self._pulled, self._secrets = pulled, secrets

    @property
    def outcome(self) -> Outcome | None:
        """See OutputByteStream."""
        return None if self._pulled.outcome is None else self._secrets.redact_outcome(self._pulled.outcome)

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self

    async def __anext__(self) -> bytes:
        return await self._pulled.__anext__()


class RedactingTransport:
    """A Transport that hands on what another one brings, without the secrets of this cluster."""

    def __init__(self, transport: Transport, secrets: SecretRedactor) -> None:
        self._transport, self._secrets = transport, secrets

    async def run(self, command: Command) -> Outcome:
        """See Transport."""
        return self._secrets.redact_outcome(await self._transport.run(self._secrets.move_secrets_to_stdin(command)))

    @asynccontextmanager
    async def _follow_redacted(self, command: Command) -> AsyncIterator[OutputLineStream]:
        async with self._transport.stream_lines(command) as lines:
            yield _RedactedLineStream(lines, self._secrets)

    def stream_lines(self, command: Command) -> AbstractAsyncContextManager[OutputLineStream]:
        """See Transport."""
        return self._follow_redacted(command)

    @asynccontextmanager
    async def _pull_redacted(self, command: Command, most: int) -> AsyncIterator[OutputByteStream]:
        async with self._transport.stream_bytes(command, most) as pulled:
            yield _RedactedByteStream(pulled, self._secrets)

    def stream_bytes(self, command: Command, most: int) -> AbstractAsyncContextManager[OutputByteStream]:
        """See Transport."""
        return self._pull_redacted(command, most)

    async def aclose(self) -> None:
        """See Transport."""
        await self._transport.aclose()
