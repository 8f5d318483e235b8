"""Why a take-over that the plan allows may fail. That withdraws the promise and raises an alarm, but forbids nothing."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.facts import ClusterFacts, NodeFacts
from states.model.installation import STALE_SECONDS, FailedTrial, Rehearsal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_repair
from states.rules.node_reachability import how_to_rename, is_renamed

NOT_READY = ProblemKind("not-ready", Severity.WARNING)
SILENT_SUPERVISOR = ProblemKind(NOT_READY.code, Severity.WARNING, must_last_seconds=180.0)
"""A supervisor renews no result while its node is too busy to be read, and a large copy can keep a node so for minutes."""
FIRST_RESULT_SECONDS = 600.0
"""After a boot."""
NO_RESULT = FailedTrial(
    "has a supervisor that does not work",
    f"it has reported no result of its trials for more than {STALE_SECONDS} s",
    "read `journalctl -u orchestrate-node` and `df / /run`, and type `systemctl restart orchestrate-node`",
)


def rehearsal_of(node: NodeFacts) -> Rehearsal | None:
    """Return the node's last rehearsal; None if no supervisor rehearses on the node."""
    return node.installation.rehearsal if node.installation and node.installation.supervisor_runs else None


def failed_trials(node: NodeFacts) -> tuple[FailedTrial, ...]:
    """Return the node's failed trials. A result that is no longer renewed counts as a failure, because the supervisor
    would have to take over."""
    if is_renamed(node):
        said = f"DRBD and the supervisors know it only as {node.name}"
        return (FailedTrial(f"is called {node.hostname} now", said, how_to_rename(node), freezes=True),)
    found = rehearsal_of(node)
    if found is None:
        return ()
    silent = node.uptime > FIRST_RESULT_SECONDS if found.age_seconds is None else found.age_seconds > STALE_SECONDS
    if not silent:
        return found.failures
    return (*found.failures, NO_RESULT)


def _failures_of_take_over(node: NodeFacts) -> list[FailedTrial]:
    return [one for one in failed_trials(node) if not one.at_boot]


def doubt_about_next_boot(node: NodeFacts) -> str:
    """Why this node may not serve again after a boot; "" if nothing shows that."""
    return next((f"{node.name} {one.what}: {one.said}" for one in failed_trials(node) if one.at_boot), "")


def doubt_about_take_over(node: NodeFacts) -> str:
    """Why this node may fail to take over; "" if it has rehearsed that, or is not asked to."""
    if failures := _failures_of_take_over(node):
        return f"{node.name} {failures[0].what}: {failures[0].said}"
    return f"{node.name} is still checking that it can take over" if is_still_checking(node) else ""


def is_still_checking(node: NodeFacts) -> bool:
    """Whether the node's first rehearsal is still running, with no failure so far that affects a take-over."""
    found = rehearsal_of(node)
    return found is not None and not found.complete and not _failures_of_take_over(node)


def doubt_about_going_on(node: NodeFacts) -> str:
    """Why this Primary may stay frozen without its peer."""
    return next((f"{node.name} {one.what}: {one.said}" for one in failed_trials(node) if one.freezes), "")


def rehearsal_problems(facts: ClusterFacts, kept: frozenset[str] = frozenset()) -> Iterator[Problem]:
    """Yield one problem for each node with failed trials. It names the first failure, which often causes the others.
    `kept`: nodes in maintenance."""
    for node in (one for one in facts.nodes if one.name not in kept):
        for first in (_failures_of_take_over(node) or failed_trials(node))[:1]:
            repair = advise_repair(node.name, f"on {node.name}, {first.task}", UP)
            advice = repair if first.task else Advice(f"to repair {node.name}", UP)
            when = "after its next boot" if first.at_boot else "without its peer"
            what = f"{node.name} may not serve {when}, because it {first.what}"
            yield Problem(SILENT_SUPERVISOR if first is NO_RESULT else NOT_READY, node.name, what, first.said, advice)


def why_settings_differ(facts: ClusterFacts) -> str:
    """Say whether the nodes differ in their cluster.toml or in their program; "" if in neither. A node that was away
    during an `up` would serve with the earlier version."""
    found = [node.installation for node in facts.nodes if node.installation]
    if len({one.settings_digest for one in found} - {""}) > 1:
        return "the nodes have different versions of cluster.toml"
    if len({one.program_digest for one in found} - {""}) > 1:
        return "the nodes have different versions of `orchestrate`"
    return ""
