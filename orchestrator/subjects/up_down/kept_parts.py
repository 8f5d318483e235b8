"""The list of the parts that `up` keeps in place beside the layers, and the loop that does so."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial

from attrs import evolve, frozen

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.node_call import ask_each
from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.run.job import JobSite
from orchestrator.subjects.connections.part import CONNECTIONS
from orchestrator.subjects.discovery.files import ANNOUNCER
from orchestrator.subjects.exports.leftovers import LEFTOVER_EXPORTS
from orchestrator.subjects.fencing.drbd_helper import DRBD_HELPER
from orchestrator.subjects.flusher.install import FLUSHER
from orchestrator.subjects.gfs2.cache_limit import CACHE_LIMIT
from orchestrator.subjects.gfs2.write_cache import WRITE_THROUGH
from orchestrator.subjects.preparation.probe import SUDO_RULE
from orchestrator.subjects.quotas.part import QUOTAS
from orchestrator.subjects.setup.record import RECORD_OF_FILES
from orchestrator.subjects.shares.strangers import CLOSED_SAMBA
from orchestrator.subjects.shares.top_folders import TOP_FOLDERS
from orchestrator.subjects.updates.hold_back import HELD_UPDATES
from orchestrator.subjects.users.spread import ACCOUNTS
from states.machines.kept_part import Difference, step_for_part
from states.model.change import Change
from states.model.goal import Goal, Step

PARTS = (
    WRITE_THROUGH,
    ACCOUNTS,
    TOP_FOLDERS,
    CLOSED_SAMBA,
    FLUSHER,
    ANNOUNCER,
    CONNECTIONS,
    CACHE_LIMIT,
    DRBD_HELPER,
    HELD_UPDATES,
    LEFTOVER_EXPORTS,
    RECORD_OF_FILES,
)
"""In the order of their steps on each node, which come as soon as the pair serves."""
LAST_PARTS = (QUOTAS, SUDO_RULE)
"""A count of the files can last hours, and `up` may be root through that rule."""

SeenParts = Mapping[KeptPart, Answer]


async def look_at_parts(question: Question, parts: Iterable[KeptPart]) -> dict[KeptPart, Answer]:
    """Look at these parts at once."""
    named = {one.name: one for one in parts}
    answers = await ask_each(named, lambda name: named[name].look(question))
    return {named[name]: answer for name, answer in answers.items()}


def steps_for_parts(goal: Goal, seen: SeenParts) -> list[tuple[KeptPart, Step]]:
    """Return the step for each difference, with its part."""
    resource = goal.resources[0].name
    return [(part, step_for_part(part.name, one, resource)) for part in seen for one in seen[part].differences]


@frozen
class KeptParts:
    """`changes`: those that a look has confirmed."""

    changes: tuple[Change, ...] = ()
    warnings: tuple[str, ...] = ()
    sent: int = 0


async def keep_parts(
    site: JobSite, goal: Goal, question: Question, seen: SeenParts, show_count: Callable[[str, int, int], None]
) -> KeptParts:
    """End each difference, and look again. A step that fails or is refused is only a warning, because the pair serves
    without it. Raises JournalError."""
    steps, failed = steps_for_parts(goal, seen), dict[str, str]()
    if not steps:
        return KeptParts(warnings=_warnings(seen))
    executor = site.begin_run("parts", goal)

    async def change(node: str) -> None:
        for part, step in (one for one in steps if one[1].node == node):
            work = partial(part.apply, PartWork(site, question.facts, step.arguments(Difference), show_count))
            site.watch.on_step_sent(step)
            try:
                await executor.carry_out(step, question.facts, work)
            except RefusedError as error:
                failed[step.key] = str(error)
            except StepFailedError as error:
                failed[step.key] = f"could not {step.description}: {error}"

    await ask_each(dict.fromkeys(step.node for _, step in steps), change)
    site.journal.write({"run": executor.run_id, "kind": "end", "said": "done", "code": 0}, note=True)
    after = await look_at_parts(evolve(question, after_change=True), dict.fromkeys(part for part, _ in steps))
    left = {step.key for _, step in steps_for_parts(goal, after)} | failed.keys()
    changes = (one for _, step in steps if step.key not in left for one in step.arguments(Difference).changes)
    return KeptParts(tuple(changes), (*failed.values(), *_warnings({**seen, **after})), len(steps))


def _warnings(seen: SeenParts) -> tuple[str, ...]:
    return tuple(one.warning for answer in seen.values() for one in answer.problems)
