"""Sends trials to a node, behind the scripts of the real steps, and reads what they print."""

from __future__ import annotations

import hashlib
import re
import shlex
from collections.abc import Iterable, Sequence
from functools import cache

from attrs import frozen

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node import look, next_kernel
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.node_call import call_node, run_program
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.rehearsal.trials import Trial
from orchestrator.text.output_sections import BUSY_LINE
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts, strip_shell_comments
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, Outcome, Transport

LIMIT_SECONDS, BUSY_LIMIT_SECONDS = 60.0, 300.0
"""The second one is for another attempt, if the time ran out on a node whose processors are saturated."""
MOST_SAID_CHARACTERS = 300
RESULT = re.compile(r"^==trial (\d+)\n(.*?)^==code \1 (\d+)$", re.MULTILINE | re.DOTALL)


@cache
def _functions() -> str:
    of_steps = ("node/lease.sh", "subjects/service/look_mount.sh", "subjects/service/look.sh")
    of_users = ("subjects/users/accounts.sh", "subjects/users/act.sh", "subjects/shares/closed_folders.sh")
    own = read_scripts(
        "subjects/disk/trial.sh",
        *(f"subjects/rehearsal/{name}.sh" for name in ("trials", "units", "ctdb", "next_boot", "dependencies")),
    )
    smbd = shlex.quote(read_scripts("subjects/rehearsal/sandboxed_smbd.sh"))
    shared = map(strip_shell_comments, (look.SCRIPT, read_scripts(*of_steps, *of_users)))
    return "\n".join((*shared, own, f"smbd_script={smbd} program_folder={shlex.quote(str(PACKAGE.parent))}"))


@frozen
class TrialRunner:
    """Runs trials on a node. It uses the transport of the real steps, and so their user and their environment."""

    config: Config
    transport: Transport

    async def run_trials(self, node: str, trials: Sequence[Trial]) -> dict[Trial, str] | None:
        """Run the trials, and return why each one failed; "" for one that passed. Trials after one that hangs are
        missing. None if a command or a repair interrupted the trials."""
        calls, limit = [("trial", str(at), *one.call) for at, one in enumerate(trials)], LIMIT_SECONDS
        if any(one.call[0] == "try_modules" for one in trials):
            calls.insert(0, ("export", f"next_kernel={await self._next_kernel(node)}"))
        outcome = await self._run(node, calls)
        if _has_timed_out(outcome) and BUSY_LINE in _printed(await self._run(node, [("say_if_busy",)])).splitlines():
            limit = BUSY_LIMIT_SECONDS
            outcome = await self._run(node, calls, limit)
        text = _printed(outcome)
        if "\n==interrupted\n" in text:
            return None
        found = {
            trials[int(at)]: "" if code == "0" else self._last_words(said) or f"its trial has ended with {code}"
            for at, said, code in RESULT.findall(text)
        }
        hangs = _has_timed_out(outcome)
        why = f"its trial has not ended within {limit:.0f} s" if hangs else self._last_words(str(outcome))
        return found | dict.fromkeys(trials[len(found) :][:1], why)

    async def read_dependencies(self, node: str, calls: Sequence[Call]) -> dict[str, str] | None:
        """Run these calls of `dependencies.sh`, and return a digest of each thing that they print. None if the answer
        is incomplete."""
        text = _printed(await self._run(node, (*calls, ("say", "printed"))))
        found: dict[str, list[str]] = {}
        for name, line in re.findall(r"^([^\t\n]+)\t(.*)$", text, re.MULTILINE):
            found.setdefault(name, []).append(line)
        digests = {name: hashlib.sha256(repr(lines).encode()).hexdigest()[:16] for name, lines in found.items()}
        return digests if text.endswith("\n==printed\n") else None

    async def _next_kernel(self, node: str) -> str:
        """Return the release of the kernel that the node boots next; "" if the node did not report it."""
        script = f"{look.SCRIPT}\n{next_kernel.SCRIPT}\nlook_next_kernel ''"
        outcome = await call_node(self.transport, node, script, limit=LIMIT_SECONDS)
        found = next_kernel.parse_next_kernel(node, _printed(outcome))
        return "" if found is None else found.release

    async def _run(self, node: str, calls: Iterable[Call], limit: float = LIMIT_SECONDS) -> Outcome:
        mounts = "\n".join(one.mount for one in self.config.service.values() if one.mount)
        lines = (_functions(), f"replicated={shlex.quote(mounts)}", "which_generation", *map(shlex.join, calls))
        argv = ("sh", "-c", "\n".join(lines))
        return await run_program(self.transport, node, argv, effect=CommandEffect.IDEMPOTENT, limit=limit)

    def _last_words(self, said: str) -> str:
        lines = [" ".join(line.split()).rstrip(".") for line in said.splitlines() if line.strip()]
        return SecretRedactor.from_config(self.config).redact_text("; ".join(lines[-3:]))[:MOST_SAID_CHARACTERS]


def _has_timed_out(outcome: Outcome) -> bool:
    return isinstance(outcome, CommandExited) and outcome.code in (124, 137)


def _printed(outcome: Outcome) -> str:
    return "" if isinstance(outcome, CommandNotSent) else decode_and_sanitize(outcome.stdout)
