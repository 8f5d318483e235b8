"""Takes a version: one freeze, and a snapshot on each node that has every write. The script on the nodes is `take.sh`.

It holds no lease, so no take-over waits for it. A snapshot becomes a version only if its node has stayed in sync.
"""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Awaitable, Callable, Iterable, Mapping

import anyio
from attrs import frozen

from orchestrator.abilities.recovery.backup import look_again
from orchestrator.abilities.recovery.freeze import FREEZE_SECONDS, WHEN_LESS_BUSY, while_frozen
from orchestrator.abilities.recovery.freeze import SCRIPT as FREEZE_SCRIPT
from orchestrator.abilities.versions import places
from orchestrator.abilities.versions.reports import read_reports
from orchestrator.abilities.versions.settings import GuardSettings
from orchestrator.config.validate_versions import versioned_resource
from orchestrator.errors import RefusedError, StepFailedError, failure
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import NodeShell, ask_each
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.abilities.versions.schedule import is_due
from states.abilities.versions.take import choose_trim, nodes_for_version
from states.model.facts import ClusterFacts
from states.model.goal import Refused
from states.rules.backup import primary_nodes, stayed_in_sync

SCRIPT = f"{FREEZE_SCRIPT}\n{read_scripts('abilities/versions/take.sh')}"
TRIM_SECONDS = 6 * 3600.0
FILES = ("CHANGED_FILE", "TAKING_FILE", "LVM_SETTINGS_FILE", "LVM_LOCK_FILE", "CHANGING_LOCK_FILE", "LAST_FILE")


@frozen
class TakenVersion:
    """A version that was taken. `left_out`: why each other node has not got it."""

    at: int
    nodes: tuple[str, ...]
    left_out: Mapping[str, str]
    frozen_seconds: float


def node_shell(transport: Transport, node: str) -> NodeShell:
    """Return a shell on the node that has the functions of `take.sh`."""
    known = {name.lower(): getattr(places, name) for name in FILES}
    known["notes"] = places.NOTES_DIR / f"freeze.{secrets.token_hex(8)}"
    lines = (f"{name}={shlex.quote(str(path))}" for name, path in known.items())
    return NodeShell(transport, node, "\n".join((*lines, SCRIPT)))


async def _failures_on(nodes: Iterable[str], call: Callable[[str], Awaitable[object]]) -> dict[str, StepFailedError]:
    async def attempt(node: str) -> StepFailedError | None:
        try:
            await call(node)
        except StepFailedError as error:
            return error
        return None

    return {node: error for node, error in (await ask_each(nodes, attempt)).items() if error is not None}


async def take_version(
    remote: NodeScriptRunner,
    settings: GuardSettings,
    facts: ClusterFacts,
    note: Callable[[str], None],
    *,
    if_due: bool = False,
) -> TakenVersion | None:
    """Take a version on each node that can get it. Return None if `if_due` is set and no version is due. Raises
    RefusedError, and StepFailedError if no node has got the version."""
    wanted = remote.config.wanted_resource_state(versioned_resource(remote.config))
    answers = await read_reports(remote.config, remote.transport, (one.name for one in facts.nodes if one.reachable))
    reports = {node: answer.report for node, answer in answers.items() if answer.report is not None}
    chosen = nodes_for_version(facts, wanted, reports)
    if isinstance(chosen, Refused):
        raise RefusedError(chosen)
    shells = {node: node_shell(remote.transport, node) for node in wanted.nodes}
    for primary in (shells[node] for node in primary_nodes(facts, wanted)):
        try:
            clock, used = await _begin(primary, settings)
            lasts = [one.last for one in reports.values()]  # the highest one may come from a wrong clock
            if if_due and not all(is_due(last, clock, settings.rules.every_hours) for last in lasts):
                return None
            if not used:
                continue
            trims = choose_trim(reports.values(), chosen, sum(used.values()), clock)
            if isinstance(trims, Refused):
                raise RefusedError(trims)
            if trims:
                note("Giving the free room of the file system back to the pools.")
                await _trim(primary, used, note, is_needed=all(last is None for last in lasts))
                clock, used = await _begin(primary, settings)
            return await _Take(remote, settings, shells, clock + (clock in lasts)).run(
                facts, primary, list(used), dict(chosen)
            )
        finally:
            with anyio.CancelScope(shield=True):  # the node also thaws by itself
                await _failures_on([primary.node], lambda node: shells[node].call("thaw", "end", limit=30))
    raise failure("No version was taken", "no node has the file system mounted", "orchestrate status")


async def _trim(primary: NodeShell, mounts: Iterable[str], note: Callable[[str], None], *, is_needed: bool) -> None:
    """Trim the file systems. A failure raises StepFailedError only if the trim `is_needed`, because a trim that always
    fails would prevent every version."""
    try:
        await primary.call("trim its file system", "trim", *mounts, limit=TRIM_SECONDS)
    except StepFailedError as error:
        if is_needed:
            raise
        note(f"warning: {_without_advice(error)}")


def _without_advice(error: StepFailedError) -> str:
    return " ".join(str(error).partition("\n  next:")[0].split())


async def _begin(primary: NodeShell, settings: GuardSettings) -> tuple[int, dict[str, int]]:
    """The node's time, and the used bytes of each file system that it has mounted."""
    clock, *lines = (
        await primary.call("list its mounts", "begin", *(one.path for one in settings.mounts))
    ).splitlines()
    return int(clock), {where: int(used) for used, where in (line.split(maxsplit=1) for line in lines)}


@frozen
class _Take:
    remote: NodeScriptRunner
    settings: GuardSettings
    shells: Mapping[str, NodeShell]
    at: int

    def _name(self, node: str) -> str:
        return places.snapshot_name(self.settings.volumes[node], self.at)

    async def _wait_for_lvm(self, node: str) -> None:
        await self.shells[node].call("take a snapshot", "wait_for_lvm", self.settings.volumes[node])

    async def _snapshot(self, node: str) -> None:
        words = self.settings.volumes[node], self._name(node) + places.UNFINISHED
        await self.shells[node].call("take a snapshot", "snapshot", *words)

    async def run(
        self, facts: ClusterFacts, primary: NodeShell, mounts: list[str], why_not: dict[str, str]
    ) -> TakenVersion:
        """Take the snapshots during one freeze, and make a version of each whose node has stayed in sync. `why_not`:
        for each node, "" if it is to get the version."""
        wanted = self.remote.config.wanted_resource_state(versioned_resource(self.remote.config))
        first = next(one.name for one in self.settings.mounts if one.path in mounts)
        nodes = tuple(node for node, why in why_not.items() if not why)
        failed = await _failures_on(nodes, self._wait_for_lvm)
        unfinished = [node for node in nodes if node not in failed]
        if not unfinished:
            raise failed[nodes[0]]

        async def snapshot_all() -> None:
            failed.update(await _failures_on(unfinished, self._snapshot))

        async def finish(node: str) -> None:
            if not stayed_in_sync(facts, after, wanted, node):
                raise failure(
                    "The snapshot may lack writes", "the connection or a role has changed", "type the same again"
                )
            words = self._name(node) + places.UNFINISHED, self._name(node), str(self.at)
            await self.shells[node].call(
                "finish the version", "finish", *words, str(places.version_folder(first, self.at))
            )
            unfinished.remove(node)

        try:
            seconds = await while_frozen(primary, mounts, FREEZE_SECONDS, snapshot_all, WHEN_LESS_BUSY)
            after = await look_again(self.remote, facts)
            failed |= await _failures_on([node for node in nodes if node not in failed], finish)
        finally:
            with anyio.CancelScope(shield=True):  # a guard also finds such a snapshot by itself
                await _failures_on(
                    unfinished, lambda node: self.shells[node].call("tidy", "give_up_snapshot", limit=30)
                )
        if len(failed) == len(nodes):
            raise failed[nodes[0]]
        why_not |= {node: _without_advice(error) for node, error in failed.items()}
        got = tuple(node for node in nodes if node not in failed)
        return TakenVersion(self.at, got, {node: why for node, why in why_not.items() if why}, seconds)
