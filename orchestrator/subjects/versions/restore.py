"""The job that restores files from a version. The node copies them with `copy_back.py`."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from attrs import frozen

from orchestrator.run.job import JobSite, RowWork, running_job
from orchestrator.subjects.versions.copy_back import CHANGED, DELETED, FAILED
from orchestrator.subjects.versions.node_commands import run_on_node
from orchestrator.subjects.versions.pair import VersionedPair, look_at_versions
from orchestrator.subjects.versions.paths import PathInMount, format_time
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.take import take_version
from orchestrator.subjects.versions.validate import versioned_resource
from states.model.job import JobKind
from states.subjects.versions.table import RESTORE, restore_state

NAME_WEIGHT_BYTES = 16 << 10
"""For the time left, looking at a name counts as much as writing so many bytes."""
Changes = dict[str, Any]
"""`copy_back.Changes`, as the node has sent them."""


def destroys(changes: Changes) -> bool:
    """Whether a file is overwritten or deleted."""
    return any(kind in changes["counts"] for kind in (CHANGED, DELETED))


def weight_of(changes: Changes) -> int:
    """Return how much work these changes are."""
    return int(changes["written_bytes"] + changes["seen"] * NAME_WEIGHT_BYTES)


@frozen
class RestoreRequest:
    """What is to come back from the version `at`. `deletes`: also what that version lacks. `discards`: the owner gives
    up what is overwritten, and all later versions. `with_hidden`: hidden paths come back, too. `with_old_rights`: so do
    owners and ACLs."""

    source: PathInMount
    target: PathInMount
    at: int
    deletes: bool
    discards: bool
    with_hidden: bool = False
    with_old_rights: bool = False

    @property
    def arguments(self) -> tuple[str, ...]:
        """The words with which the command finishes this restore."""
        source, target = (place.typed for place in (self.source, self.target))
        words = [source, "--at", format_time(self.at)]
        words += ["--to", target] if self.target != self.source else []
        words += ["--with-hidden"] * self.with_hidden + ["--old-rights"] * self.with_old_rights
        return (*words, *["--delete"] * self.deletes, *["--discard-newer"] * self.discards)

    async def compare(self, pair: VersionedPair) -> Changes:
        """Return what the restore would change. Raises StepFailedError."""
        return await self._call(pair, lambda _: None, writes=False)

    async def carry_out(
        self, site: JobSite, settings: GuardSettings, plan: Changes, show: Callable[[int, int], None]
    ) -> Changes:
        """Restore the files, and return what was changed. `plan`: from `compare`. `show` gets the work that is done,
        and all of it. Raises RefusedError, LeaseHeldError and StepFailedError."""
        pair = await look_at_versions(site.remote)
        node, newer, done = pair.serving_node(self.at), [at for at in pair.versions if at > self.at], Changes()
        newer = [at for at in newer if at not in pair.kept]

        # clients have gone on working since the plan, and no version keeps that work
        spares: dict[str, int] = {"only_adds": not destroys(plan)}

        async def keep_present() -> None:
            if taken := await take_version(site, settings, pair.facts):
                spares["kept_at"] = taken.at
                site.watch.show_message(f"The files as they are now stay in the version of {format_time(taken.at)}.")

        def on_progress(so_far: Changes) -> None:
            show(weight_of(so_far), weight_of(plan))
            running.show_percent(100 * weight_of(so_far) / max(weight_of(plan), 1))

        async def copy_back() -> None:
            running.leaves_work = True
            done.update(await self._call(pair, on_progress, writes=True, **spares))
            running.has_left_files_out = FAILED in done["counts"]

        works = {
            "delete_newer": RowWork(node, partial(pair.on_each, "delete versions", "delete", versions=newer)),
            "keep_present": RowWork(node, keep_present),
            "copy_back": RowWork(node, copy_back),
        }
        state = restore_state(discards=self.discards, has_newer=bool(newer), destroys=destroys(plan))
        job = site.new_job(JobKind.RESTORE, node, arguments=self.arguments)
        async with running_job(site, job, pair.facts, versioned_resource(site.remote.config)) as running:
            await running.follow(RESTORE, state, None, works)
        return done

    def _error_as_typed(self, error: str) -> str:
        path, _, why = error.rpartition(": ")
        for place in (self.source, self.target):
            if path and "/".join((*place.names, "")).startswith(f"{path}/"):
                return f"{place.as_typed(path)}: {why}"
        return error

    async def _call(
        self, pair: VersionedPair, progress: Callable[[dict[str, int]], None], *, writes: bool, **more: int
    ) -> Changes:
        more |= {"with_hidden": self.with_hidden, "with_old_rights": self.with_old_rights}
        changes: Changes = await run_on_node(
            pair.remote.transport,
            pair.serving_node(self.at),
            "restore the files" if writes else "compare the files",
            "restore",
            progress,
            "correct that, and type the same again. To read how: orchestrate explain versions",
            self._error_as_typed,
            mount=self.source.mount,
            at=self.at,
            source=self.source.names,
            target=self.target.names,
            deletes=self.deletes,
            writes=writes,
            **more,
        )
        return changes | {"listed": [(kind, self.target.as_typed(path), why) for kind, path, why in changes["listed"]]}
