"""Compares the accounts of the nodes."""

from __future__ import annotations

from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question, is_watched
from orchestrator.subjects.users.node_calls import AccountNodes
from orchestrator.subjects.users.spread import can_read_mounts, compare_accounts, reachable_storage_nodes
from states.model.problem import Problem
from states.subjects.users.problems import (
    ACCOUNT_CONFLICT,
    ACCOUNTS_BEHIND,
    ACCOUNTS_EXPORTED,
    ACCOUNTS_UNTRUSTED,
    ACCOUNTS_WENT_BACK,
    account_problems,
)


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


PROBES = (
    Probe(
        "accounts",
        _ask_accounts,
        AlarmRule(
            (ACCOUNT_CONFLICT, ACCOUNTS_BEHIND, ACCOUNTS_EXPORTED, ACCOUNTS_UNTRUSTED, ACCOUNTS_WENT_BACK),
            lambda config, facts: is_watched(config, facts) and bool(config.server_name),
            every_seconds=None,
            must_last_seconds=20,  # `orchestrate user` may be at work, or a node may just be failing
            first_after_seconds=20,  # a supervisor that has just begun to lead may have to take over
        ),
    ),
)
