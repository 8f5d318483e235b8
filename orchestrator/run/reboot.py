"""Reboots a node and waits until it is back. That is so when it answers with another boot id; no exit code shows it."""

from __future__ import annotations

from collections.abc import Iterable

import anyio

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.layers.profiles import profile_named_in_config
from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import call_node
from orchestrator.remote_command import CommandEffect
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited
from states.health.next_kernel import NextKernel, leaking_kernel_finding, next_kernel_finding
from states.model.goal import RefusalKind, Refused

POLL_SECONDS = 1.0
"""Seconds between two looks at a node that boots: nothing there can tell us yet."""


async def refuse_unfit_boot(remote: NodeScriptRunner, nodes: Iterable[str]) -> None:
    """Raises RefusedError if one of these nodes would boot a kernel without DRBD, with another generation of it, or
    with GFS2's leak."""
    for kernel in await fetch_next_kernels(remote, nodes):
        if found := next_kernel_finding(kernel):
            seen = f"{found.what}: {found.evidence}"
            raise RefusedError(Refused("boots-with-drbd", f"reboot {kernel.node}", seen, found.advice))
        require_no_leak(kernel, f"reboot {kernel.node}")


def require_no_leak(kernel: NextKernel, what: str) -> None:
    """Raises RefusedError if this kernel would bring GFS2's leak to its node. `what` is then refused."""
    if found := leaking_kernel_finding(kernel):
        raise RefusedError(Refused("kernel-leaks", what, f"{found.what}: {found.evidence}", found.advice))


async def reboot_and_wait(remote: NodeScriptRunner, node: str, guard: str) -> None:
    """Reboot one node and wait until it answers with a new boot id. `guard`: shell text that can prevent the reboot.

    Raises RefusedError if that takes longer than `boot_timeout`, if the node has no boot id to compare, or if
    it would come back without its DRBD. Raises StepFailedError if it refuses."""
    facts = (await remote.look_at_node(node)).facts
    before = facts.boot_id
    if not facts.reachable or not before:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"reboot {node}",
                f"{node} cannot be reached: {facts.why}",
                f"make {node} reachable",
                RefusalKind.UNREACHABLE,
            )
        )
    await refuse_unfit_boot(remote, (node,))
    command = profile_named_in_config(remote.config).reboot_command
    outcome = await call_node(remote.transport, node, guard, command, effect=CommandEffect.IDEMPOTENT)
    if isinstance(outcome, CommandExited) and 0 < outcome.code < 128:  # otherwise the reboot may have ended the session
        raise StepFailedError(f"reboot {node}: {decode_and_sanitize(outcome.stderr).strip() or f'exit {outcome.code}'}")
    limit = remote.config.cluster.boot_timeout
    with anyio.move_on_after(limit):
        while True:
            facts = (await remote.look_at_node(node)).facts
            if facts.reachable and facts.boot_id != before:
                return
            await anyio.sleep(POLL_SECONDS)
    raise RefusedError(
        Refused(
            "deadline",
            f"reboot {node}",
            f"{node} did not come back within {limit:.0f} s (cluster.boot_timeout)",
            f"look at the console of {node}",
            RefusalKind.DEADLINE,
        )
    )
