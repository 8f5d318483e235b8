"""Asks a node's apt for updates, and has it fetch and install them. The script on the node is `apt.sh`."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

import anyio
from attrs import evolve

from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Outcome
from states.model.goal import RefusalKind, Refused
from states.subjects.updates.plan import SAME_ON_BOTH, NodeUpdates, why_not_automatic

SCRIPT = read_scripts("subjects/updates/apt.sh")
LOG = "/var/log/orchestrate-updates.log"
LOOK_SECONDS, WORK_SECONDS = 1800.0, 4 * 3600.0
PROGRESS_SECONDS = 3.0
NO_APT = 127
ShowPercent = Callable[[float], None]


async def look_for_updates(remote: NodeScriptRunner, node: str) -> NodeUpdates:
    """Renew the node's package lists, and return the updates that apt offers. Raises ConfigError, RefusedError and
    StepFailedError."""
    call = ("look_for_updates", *SAME_ON_BOTH)
    outcome = await call_node(remote.transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT, limit=LOOK_SECONDS)
    if isinstance(outcome, CommandExited) and outcome.code == NO_APT:
        raise ConfigError(
            f"{node} has no apt-get, and `update` knows no other package manager.\n"
            "  To update it by hand: orchestrate explain updates"
        )
    found = parse_updates(node, _output(outcome, node, "look for updates", is_logged=False))
    return evolve(found, reboot_due=found.reboot_due or await _boots_another_kernel(remote, node))


async def look_for_held_updates(remote: NodeScriptRunner, node: str, held: Sequence[str]) -> NodeUpdates:
    """As `look_for_updates`, for these packages and what they depend on. Also raises StepFailedError if automatic
    updates would have left one of them out anyway."""
    found = await look_for_updates(remote, node)
    only = tuple(f"{name}={version}" for name, version in found.new.items() if name in held)
    if not only:
        return NodeUpdates(node, installed=found.installed, unfinished=found.unfinished)
    calls = ("limit_updates", *only), ("look_at_limited_updates",)
    outcome = await call_node(remote.transport, node, SCRIPT, *calls, limit=LOOK_SECONDS)
    text = _output(outcome, node, "plan the updates", is_logged=False)
    said = OutputSections.parse(text)
    sources = dict(re.findall(r"^Inst ([^\s:]+)\S* (?:\[\S+\] )?\(\S+ (.*?) ?\[\w+\]\)", text, re.MULTILINE))
    if why := why_not_automatic(sources, said.get("release") or "", (said.get("left-out") or "").split(), held):
        raise StepFailedError(f"on {node}, {why}")
    return NodeUpdates(node, parse_updates(node, text).new, found.installed, unfinished=found.unfinished, only=only)


def parse_updates(node: str, text: str) -> NodeUpdates:
    """Parse the output of the shell function `look_for_updates`."""
    sections = OutputSections.parse(text)
    simulated = sections.get("simulated") or ""
    kept = re.search(r"(\d+) not upgraded\.", simulated)
    unfinished = re.findall(r"^ (\S+)", sections.get("unfinished") or "", re.MULTILINE)
    return NodeUpdates(
        node,
        dict(re.findall(r"^Inst ([^\s:]+)\S* (?:\[\S+\] )?\((\S+)", simulated, re.MULTILINE)),
        dict(re.findall(r"^([^\s:]+)\S*\t(\S+)$", sections.get("installed") or "", re.MULTILINE)),
        int(kept[1]) if kept else 0,
        ", ".join(unfinished),
        sections.get("reboot") is not None,
    )


async def download_updates(remote: NodeScriptRunner, node: str, show: ShowPercent, only: Sequence[str] = ()) -> None:
    """Download the node's updates without installing them. `only`: as in NodeUpdates. Raises RefusedError and
    StepFailedError."""
    _output(await _call_with_progress(remote, node, ("download_updates",), only, show), node, "download the updates")


async def install_updates(remote: NodeScriptRunner, updates: NodeUpdates, show: ShowPercent, guard: str = "") -> bool:
    """Install the updates, and return whether the node needs a reboot now. `guard`: shell text that can prevent the
    installation. Raises RefusedError and StepFailedError."""
    node, call = updates.node, ("install_updates", "reboot" if updates.needs_reboot else "")
    _output(await _call_with_progress(remote, node, call, updates.only, show, guard), node, "install the updates")
    marked = output_of(await call_node(remote.transport, node, SCRIPT, ("is_reboot_marked",))) is not None
    return marked or updates.needs_reboot or await _boots_another_kernel(remote, node)


async def _boots_another_kernel(remote: NodeScriptRunner, node: str) -> bool:
    return any(one.release != one.running for one in await fetch_next_kernels(remote, (node,)))


async def _call_with_progress(
    remote: NodeScriptRunner, node: str, call: tuple[str, ...], only: Sequence[str], show: ShowPercent, guard: str = ""
) -> Outcome:
    prefix = "pm" if call[0] == "install_updates" else "dl"  # an installation begins with a download of nothing

    async def follow() -> None:
        while True:
            await anyio.sleep(PROGRESS_SECONDS)  # apt writes its progress to a file, which announces nothing
            line = output_of(await call_node(remote.transport, node, SCRIPT, ("update_progress",))) or ""
            if found := re.match(rf"{prefix}status:.+?:(\d+(?:\.\d+)?):", line):
                show(float(found[1]))

    async with anyio.create_task_group() as group:
        group.start_soon(follow)
        calls = [("limit_updates", *only), call] if only else [call]
        outcome = await call_node(
            remote.transport, node, f"{SCRIPT}\n{guard}", *calls, effect=CommandEffect.IDEMPOTENT, limit=WORK_SECONDS
        )
        group.cancel_scope.cancel()
    return outcome


def _output(outcome: Outcome, node: str, what: str, *, is_logged: bool = True) -> str:
    if not isinstance(outcome, CommandExited):
        remedy = f"make {node} reachable, and type `orchestrate update` again"
        raise RefusedError(
            Refused("unknown-is-not-down", f"{what} on {node}", str(outcome), remedy, RefusalKind.UNREACHABLE)
        )
    text = decode_and_sanitize(outcome.stdout)
    if outcome.code:
        lines = (text + decode_and_sanitize(outcome.stderr)).strip().splitlines()
        whole = f"Its whole output is in {LOG}. " if is_logged else ""
        raise StepFailedError(
            f"{node} could not {what}.\n  seen: {' '.join(' '.join(lines[-6:]).split()) or f'exit {outcome.code}'}\n"
            f"  next: on {node}, correct what apt names. {whole}Then type `orchestrate update` again"
        )
    return text
