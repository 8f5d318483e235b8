"""The probes for thin pools and for versions. Only one of the two for pools raises the alarms of a pair."""

from __future__ import annotations

from functools import partial

from orchestrator.config import Config
from orchestrator.node_call import ask_each
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects.versions.full_copy import full_copy_findings
from orchestrator.subjects.versions.paths import as_typed
from orchestrator.subjects.versions.reports import (
    possibly_thin_disks,
    read_reports,
    read_room_readings,
    read_urgent_reports,
)
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.durations import format_utc
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RunLedger
from states.model.installation import Installed
from states.model.problem import Problem
from states.model.state_enums import Role
from states.rules.jobs import refuse_erasing_without_other_copy
from states.subjects.ransomware.incident import merge_incidents
from states.subjects.ransomware.problems import RANSOMWARE, ransomware_problem
from states.subjects.versions.problems import (
    NO_NEW_VERSIONS,
    THIN_POOL_FULL,
    VERSION_KINDS,
    VERSIONS_LOST,
    VERSIONS_SHORT,
    WRITES_STOPPED,
    GuardReport,
    cut_off_problem,
    describe_reach,
    describe_writable,
    inactive_pool_problem,
    marked_version_problem,
    missed_version_problems,
    pool_problem,
    reach_problem,
    stopped_problem,
    unguarded_problem,
    version_problems,
)


def _has_unguarded_volumes(config: Config) -> bool:
    return config.versions is None and any(possibly_thin_disks(config, node) for node in config.storage_nodes)


def _has_versions(config: Config, _facts: ClusterFacts) -> bool:
    return config.versions is not None


def _has_settings(node: NodeFacts) -> bool:
    return node.installation is not None and node.installation.settings is Installed.SAME


async def _ask_pools(question: Question) -> Answer:
    if not _has_unguarded_volumes(question.config):
        return Answer()
    answers = await read_reports(question.config, question.remote.transport, question.reachable)
    pools = (pool for answer in answers.values() for pool in answer.pools)
    return Answer(filter(None, map(pool_problem, pools)), frozenset(question.config.storage_nodes) - answers.keys())


async def _ask_room_for_copy(question: Question) -> Answer:
    return Answer(await full_copy_findings(question.config, question.remote.transport, question.reachable))


def _missed_versions(question: Question, resource: str, reports: list[GuardReport]) -> list[Problem]:
    uptimes = {one.node: question.facts.node(one.node).uptime for one in reports}
    if not (found := list(missed_version_problems(reports, question.now, uptimes))):
        return []
    pair = worst_pair(question.facts, question.config.wanted_resource_state(resource), RunLedger())
    return found if pair.is_connected_and_in_sync else []  # a copy that is behind has its own alarm


def _inactive_pool(question: Question, resource: str, report: GuardReport) -> Problem:
    wanted = question.config.wanted_resource_state(resource)
    refused = refuse_erasing_without_other_copy(question.facts, wanted, report.node)
    return inactive_pool_problem(report, has_other_copy=refused is None)


async def _ask_versions(question: Question) -> Answer:
    config, resource = question.config, versioned_resource(question.config)
    if config.versions is None:
        return Answer()
    answers = await read_reports(config, question.remote.transport, question.reachable)
    reports = [answer.report for answer in answers.values() if answer.report is not None]
    nodes = (question.facts.node(name) for name, answer in answers.items() if answer.report is None)
    found = [
        *(_inactive_pool(question, resource, one) for one in reports if one.activation_failure),
        *version_problems(resource, reports, question.now, config.versions.every_hours),
        *filter(None, [marked_version_problem(resource, reports, format_utc)]),
        *filter(None, [cut_off_problem(resource, reports, partial(as_typed, config))]),
        *_missed_versions(question, resource, reports),
        *filter(None, [reach_problem(resource, reports, question.now, config.versions.wanted_seconds, format_utc)]),
        *(unguarded_problem(one.name, is_installed=_has_settings(one)) for one in nodes if one.side(resource).attached),
        *filter(None, (pool_problem(pool) for answer in answers.values() for pool in answer.pools)),
    ]
    unreported = set(question.running) - {one.node for one in reports}
    # only the guard of a node that serves takes versions, and may be the only one that has stopped the writes
    may_serve = any(
        name not in question.reachable or question.facts.node(name).side(resource).role is Role.PRIMARY
        for name in unreported
    )
    silent = {*config.storage_nodes} - answers.keys() | {*([resource] if may_serve or not reports else [])}
    of_guard = VERSIONS_LOST.code, NO_NEW_VERSIONS.code
    problems = question.keep_raised(found, lambda one: one.code in of_guard and one.about in unreported)
    sentences = tuple(filter(None, (describe_reach(reports, question.now), describe_writable(reports))))
    oldest = min((at for one in reports for at in one.versions), default=None)
    writable = min((one.writable_bytes for one in reports if one.writable_bytes is not None), default=None)
    figures = {"oldest": oldest, "wanted_seconds": config.versions.wanted_seconds, "writable_bytes": writable}
    return Answer(problems, frozenset(silent), activities=sentences, figures={"versions": figures} if reports else {})


async def _ask_stops(question: Question) -> Answer:
    resource = versioned_resource(question.config)
    if not resource:
        return Answer()
    asked = [node for node in question.reachable if node in question.config.storage_nodes]
    answers = await read_urgent_reports(question.remote.transport, asked)
    reports = [one for one in answers.values() if one is not None]
    incidents = merge_incidents(incident for one in reports for incident in one.incidents)
    locked_out = {node: one.locked_out if one else frozenset() for node, one in answers.items()}
    alarm = ransomware_problem(resource, incidents, locked_out, format_utc)
    found = filter(None, (alarm, stopped_problem(resource, reports)))
    return Answer(found, frozenset([resource] if set(question.running) - answers.keys() or not answers else ()))


async def _ask_room_readings(question: Question) -> Answer:
    if question.config.versions is None or not question.may_repair:
        return Answer()
    nodes = [node for node in question.reachable if node in question.config.storage_nodes]
    readings = await ask_each(nodes, partial(read_room_readings, question.remote.transport))
    by_time = {row[0]: row for rows in readings.values() for row in rows}
    return Answer(figures={"room": sorted(by_time.values())})


PROBES = (
    Probe("room for a full copy", _ask_room_for_copy, slow=True),
    Probe(
        "thin pools",
        _ask_pools,
        AlarmRule(
            (THIN_POOL_FULL,),
            lambda config, _: config.supervise.policy != "off" and _has_unguarded_volumes(config),
            every_seconds=120,
            first_after_seconds=30,
        ),
    ),
    Probe(
        "versions",
        _ask_versions,
        AlarmRule(
            (THIN_POOL_FULL, VERSIONS_SHORT, *VERSION_KINDS),
            _has_versions,
            every_seconds=60,
            must_last_seconds=15,  # the guard may just be starting, or deleting old versions
            first_after_seconds=15,
            while_raised_seconds=20,
        ),
    ),
    Probe("stopped writes", _ask_stops, AlarmRule((RANSOMWARE, WRITES_STOPPED), _has_versions, every_seconds=5)),
    Probe("room over time", _ask_room_readings, AlarmRule((), _has_versions, every_seconds=900), slow=True),
)
