"""The one list of probes. What a look shows needs none: `states/health/assessment.py` judges that.

`check` asks all of them. `status`, the plugin and `watch` ask those that are not slow. The leading supervisor asks
those with an alarm rule.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

import anyio
from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import OrchestrateError
from orchestrator.node.next_kernel import fetch_next_kernels
from orchestrator.node.resync_readings import measure_resync_limits, running_resyncs
from orchestrator.probes.clocks import CLOCKS, wary_of_clocks
from orchestrator.probes.left_out import LEFT_OUT
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question, is_watched
from orchestrator.subjects.backup import probe as backup_probe
from orchestrator.subjects.ctdb import probe as ctdb_probe
from orchestrator.subjects.disk import probe as disk_probe
from orchestrator.subjects.flusher import probe as flusher_probe
from orchestrator.subjects.gfs2 import probe as gfs2_probe
from orchestrator.subjects.preparation import probe as preparation_probe
from orchestrator.subjects.quotas import probe as quotas_probe
from orchestrator.subjects.shares import probe as shares_probe
from orchestrator.subjects.smart import probe as smart_probe
from orchestrator.subjects.symptoms import probe as symptoms_probe
from orchestrator.subjects.updates import probe as updates_probe
from orchestrator.subjects.ups import probe as ups_probe
from orchestrator.subjects.users import probe as users_probe
from orchestrator.subjects.verify import probe as verify_probe
from orchestrator.subjects.versions import probe as versions_probe
from states.health.next_kernel import NEXT_KERNEL, leaking_kernel_finding, next_kernel_finding
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice
from states.watch.resync_limit import RESYNC_SLOW


async def _ask_next_kernel(question: Question) -> Answer:
    kernels = await fetch_next_kernels(question.remote, question.reachable)
    silent = frozenset(question.config.node_names) - {one.node for one in kernels}
    return Answer(filter(None, (next_kernel_finding(one) or leaking_kernel_finding(one) for one in kernels)), silent)


async def _ask_resync_limits(question: Question) -> Answer:
    """Measure what limits the resyncs that run. An alarm begins only for a long resync, and then lasts to its end."""
    limits, section = await measure_resync_limits(question.remote, question.facts), question.config.supervise
    if question.thorough:
        return Answer(one.problem for one in limits)
    raised = {one.about for one in question.raised}
    found = (
        evolve(one.problem, what=f"{one.resource}: {one.what}")
        for one in limits
        if (one.is_long or one.resource in raised) and section.resources.get(one.resource, section.policy) != "off"
    )
    running = frozenset(name for name, *_ in running_resyncs(question.facts))
    return Answer(found, running - {one.resource for one in limits})


async def _ask_set_up(question: Question) -> Answer:
    from orchestrator.probes.set_up import set_up_findings  # `status` must not wait for what only `check` needs

    return Answer(await set_up_findings(question.remote, question.facts))


def _is_in_maintenance(facts: ClusterFacts) -> bool:
    return any(node.maintenance for node in facts.nodes)


_PLAIN_PROBES: tuple[Probe, ...] = (
    *symptoms_probe.PROBES,
    *preparation_probe.PROBES,
    *disk_probe.PROBES,
    *smart_probe.PROBES,
    *verify_probe.PROBES,
    *gfs2_probe.PROBES,
    *ctdb_probe.PROBES,
    *shares_probe.PROBES,
    *flusher_probe.PROBES,
    *users_probe.PROBES,
    *versions_probe.PROBES,
    *quotas_probe.PROBES,
    *backup_probe.PROBES,
    *updates_probe.PROBES,
    *ups_probe.PROBES,
    Probe(
        "next kernel",
        _ask_next_kernel,
        AlarmRule(
            (NEXT_KERNEL,),
            is_watched,
            every_seconds=None,
            must_last_seconds=120,  # a package manager builds the module after it has unpacked the kernel
            while_raised_seconds=120,
        ),
    ),
    Probe(
        "resync limit",
        _ask_resync_limits,
        AlarmRule(
            (RESYNC_SLOW,),
            lambda _, facts: any(running_resyncs(facts)) and not _is_in_maintenance(facts),
            every_seconds=30,
            must_last_seconds=30,
            first_after_seconds=30,
        ),
        slow=True,
    ),
    CLOCKS,
    LEFT_OUT,
    Probe("set-up", _ask_set_up, slow=True),
)
PROBES = tuple(map(wary_of_clocks, _PLAIN_PROBES))


NOT_CHECKED = ProblemKind("not-checked", Severity.NOTICE)


@frozen
class Probed:
    """The combined result of the probes. `unanswered`: the probes that may have missed an alarm, because they have no
    answer of a node that runs. `problems` then has the note NOT_CHECKED, which also names probes without alarms.
    `activities`: as in `Answer`."""

    problems: tuple[Problem, ...]
    unanswered: tuple[str, ...]
    activities: tuple[str, ...] = ()


async def ask_probes(question: Question, limit: float = math.inf) -> tuple[Problem, ...]:
    """Ask the probes as `collect_answers` does, and return only their problems."""
    return (await collect_answers(question, limit)).problems


async def collect_answers(question: Question, limit: float = math.inf) -> Probed:
    """Ask all probes once, at the same time. The slow ones are asked only for a thorough question. `limit`: seconds
    after which a probe is left out."""
    asked, running = [probe for probe in PROBES if question.thorough or not probe.slow], frozenset(question.running)
    answers = {probe.name: Answer(unheard=running) for probe in asked}
    failed: list[OrchestrateError] = []
    question = evolve(question, remote=question.remote.in_turns())

    async def ask(probe: Probe) -> None:
        try:
            answers[probe.name] = await probe.ask(question)
        except OrchestrateError as error:  # carried out of the group whole
            failed.append(error)

    with anyio.move_on_after(limit):
        async with anyio.create_task_group() as group:
            for probe in asked:
                group.start_soon(ask, probe)
    if failed:
        raise failed[0]
    missed = [one for one in asked if answers[one.name].unheard & running]
    notes = [_not_checked_note(missed)] if missed else []
    return Probed(
        (*(one for answer in answers.values() for one in answer.problems), *notes),
        tuple(one.name for one in missed if one.alarm and one.alarm.applies(question.config, question.facts)),
        tuple(one for answer in answers.values() for one in answer.activities),
    )


def _not_checked_note(missed: Iterable[Probe]) -> Problem:
    """Return the note that these probes have no result. It names no node, because a probe that was cut off does not
    tell which one it has waited for."""
    return Problem(
        NOT_CHECKED,
        "probes",
        "not everything was checked, because a node did not answer",
        f"there is no result for: {', '.join(one.name for one in missed)}",
        Advice("to ask again", CHECK),
    )


def gaps_among(probed: Iterable[Problem]) -> tuple[Problem, ...]:
    """The note that not everything was checked, if it is there. It is no alarm, but no output may hide it."""
    return tuple(one for one in probed if one.kind is NOT_CHECKED)


def alarms_among(probed: Iterable[Problem], config: Config, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Those problems of probes for which a supervisor raises an alarm if they last."""
    rules, found = (probe.alarm for probe in PROBES if probe.alarm is not None), tuple(probed)
    applying = (rule for rule in rules if rule.applies(config, facts))
    return tuple(one for rule in applying for one in rule.without_excused(found, config, facts))
