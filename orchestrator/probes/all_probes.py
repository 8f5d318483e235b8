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
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects import exported_by_subjects
from orchestrator.subjects.preparation.look import read_package_plan, read_preparation_plan
from orchestrator.subjects.symptoms.read import find_symptoms
from orchestrator.subjects.users.node_calls import AccountNodes
from orchestrator.subjects.users.spread import can_read_mounts, compare_accounts, reachable_storage_nodes
from orchestrator.subjects.verify.scheduler import verify_schedule_of
from states.health.next_kernel import NEXT_KERNEL, leaking_kernel_finding, next_kernel_finding
from states.health.unserved import SHARE_REFUSES
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import LayerOnNode, Problem, ProblemKind, Severity, SideOf
from states.model.remedy import CHECK, Advice
from states.subjects.preparation.plan import preparation_problems
from states.subjects.symptoms.problems import ALARM_KINDS as SYMPTOM_KINDS
from states.subjects.symptoms.problems import QUIET_SECONDS, is_explained_by_maintenance
from states.subjects.users.problems import (
    ACCOUNT_CONFLICT,
    ACCOUNTS_BEHIND,
    ACCOUNTS_EXPORTED,
    ACCOUNTS_UNTRUSTED,
    ACCOUNTS_WENT_BACK,
    account_problems,
)
from states.subjects.verify.record import VERIFY_OVERDUE, VerifyRecord, verify_overdue_alarm
from states.subjects.verify.rules import BLOCKS_DIFFER, blocks_differ_alarm
from states.watch.resync_limit import RESYNC_SLOW


async def _ask_symptoms(question: Question) -> Answer:
    """Ask the nodes for symptoms. A lost node keeps its own alarms, but not those of a resource, because the other node
    may go on without it."""
    config, facts = question.config, question.facts
    # a share that is open would be in the way of somebody who unmounts it
    spared = [node.name for node in facts.nodes if node.maintenance and question.may_repair]
    found = await find_symptoms(question.remote, facts, question.now, notes=question.thorough, spared=spared)
    unheard = set(question.running) - found.answered
    unseen = set(config.storage_nodes) - set(question.reachable) - facts.nodes_fenced

    def is_unchecked(alarm: Problem) -> bool:
        if not isinstance(alarm.subject, LayerOnNode | SideOf):
            return bool(unheard)
        if alarm.code != SHARE_REFUSES.code:
            return alarm.subject.node in unheard | unseen
        described = (*(f"share {name}" for name in config.share), *(f"export {name}" for name in config.export))
        is_described = any(alarm.about == f"{one} on {alarm.where}" for one in described)
        return is_described and alarm.subject.node in found.shares_untried | unseen

    return Answer(question.keep_raised(found.problems, is_unchecked), unheard=frozenset(unheard))


async def _ask_preparation(question: Question) -> Answer:
    nodes = question.facts.nodes
    if all(side.configured for node in nodes for _, side in node.sides) or len(question.reachable) < len(nodes):
        return Answer()
    read = read_package_plan if any(node.user for node in nodes) else read_preparation_plan
    return Answer(preparation_problems(await read(question.config, question.remote.transport)))


async def _ask_next_kernel(question: Question) -> Answer:
    kernels = await fetch_next_kernels(question.remote, question.reachable)
    silent = frozenset(question.config.node_names) - {one.node for one in kernels}
    return Answer(filter(None, (next_kernel_finding(one) or leaking_kernel_finding(one) for one in kernels)), silent)


async def _ask_accounts(question: Question) -> Answer:
    """Compare the accounts of the nodes. A supervisor first gives each node the accounts that it lacks."""
    section, nodes = question.config.supervise, AccountNodes(question.config, question.remote.transport)
    names = reachable_storage_nodes(nodes, question.facts)
    repairs = question.may_repair and section.layers.get("users", section.policy) == "repair"
    repaired = [name for name in names if repairs and not question.facts.node(name).maintenance]
    reads_mount = can_read_mounts(question.facts)
    found = await compare_accounts(nodes, names, repaired, reads_mount=reads_mount)
    silent = frozenset(question.config.node_names) - {one.node for one in found}
    failed = {one.node for one in found if one.error and not one.pending}

    def is_unchecked(alarm: Problem) -> bool:
        needs_mount = alarm.code in (ACCOUNTS_UNTRUSTED.code, ACCOUNTS_WENT_BACK.code)
        return not reads_mount if needs_mount else alarm.about in failed

    problems = (problem for one in found for problem in account_problems(one))
    return Answer(question.keep_raised(problems, is_unchecked), silent, silent if found else frozenset())


async def _ask_verifies(question: Question) -> Answer:
    """Report verifies that have found differing blocks, or are overdue. Starts nothing on a node."""
    config, facts, known = question.config, question.facts, question.read_verifies()
    if known.records is None:  # the journal may be out of date
        return Answer(silent=frozenset(config.resource))
    found: list[Problem | None] = [
        blocks_differ_alarm(one) for one in known.last_results(config.resource) if one.blocks
    ]
    for name in filter(config.supervise.verify_days_of, config.resource):
        wanted = config.wanted_resource_state(name)
        if not any(facts.node(node).maintenance for node in wanted.nodes):
            pair, record = worst_pair(facts, wanted, RunLedger()), known.records.get(name, VerifyRecord())
            schedule = verify_schedule_of(config, pair)
            found.append(verify_overdue_alarm(pair, schedule, record, question.now, known.failures.get(name, "")))
    return Answer(filter(None, found))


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


def _is_watched(config: Config, _facts: ClusterFacts) -> bool:
    return config.supervise.policy != "off"


def _is_in_maintenance(facts: ClusterFacts) -> bool:
    return any(node.maintenance for node in facts.nodes)


_PLAIN_PROBES: tuple[Probe, ...] = (
    Probe(
        "symptoms",
        _ask_symptoms,
        AlarmRule(
            SYMPTOM_KINDS,
            lambda config, facts: (
                _is_watched(config, facts) and not all(facts.node(name).maintenance for name in config.storage_nodes)
            ),
            every_seconds=120,
            must_last_seconds=20,
            first_after_seconds=120,
            while_raised_seconds=20,
            only_at_rest=True,
            quiet_seconds=QUIET_SECONDS,
            excuses=lambda config, facts, one: is_explained_by_maintenance(config.storage_nodes, facts, one),
        ),
    ),
    Probe("preparation", _ask_preparation),
    Probe(
        "next kernel",
        _ask_next_kernel,
        AlarmRule(
            (NEXT_KERNEL,),
            _is_watched,
            every_seconds=None,
            must_last_seconds=120,  # a package manager builds the module after it has unpacked the kernel
            while_raised_seconds=120,
        ),
    ),
    Probe(
        "accounts",
        _ask_accounts,
        AlarmRule(
            (ACCOUNT_CONFLICT, ACCOUNTS_BEHIND, ACCOUNTS_EXPORTED, ACCOUNTS_UNTRUSTED, ACCOUNTS_WENT_BACK),
            lambda config, facts: _is_watched(config, facts) and bool(config.server_name),
            every_seconds=None,
            must_last_seconds=20,  # `orchestrate user` may be at work, or a node may just be failing
            first_after_seconds=20,  # a supervisor that has just begun to lead may have to take over
        ),
    ),
    Probe("verifies", _ask_verifies, AlarmRule((BLOCKS_DIFFER, VERIFY_OVERDUE), lambda *_: True, every_seconds=5)),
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
    *(one for probes in exported_by_subjects("probe", "PROBES") for one in probes),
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
