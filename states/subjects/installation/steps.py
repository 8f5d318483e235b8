"""What `up` installs on a node, its own supervisor and the hand-over before a shutdown: kinds of steps, table and state."""

from __future__ import annotations

from enum import Enum
from functools import partial
from typing import Any

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal
from states.model.installation import Installation, Installed, NodeLogin, admission_digest, logins_digest
from states.model.state_enums import (
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import NONE, Purpose, StepKind
from states.model.step_effects import PlannedStep


@frozen
class ForCluster:
    """The cluster that something is installed for."""

    name: str


def node_logins(facts: ClusterFacts) -> list[NodeLogin]:
    """The logins that are known."""
    return [one.installation.login for one in facts.nodes if one.installation and one.installation.login]


def needs_owners_login(facts: ClusterFacts) -> bool:
    """Whether a node may still log in to another one as the owner."""
    logins = node_logins(facts)
    admitted = {node.installation.admits if node.installation else "" for node in facts.nodes}
    return admitted != {admission_digest(logins)} or any(one.user != "root" and not one.has_account for one in logins)


def _installed(planned: PlannedStep, **changes: Any) -> ClusterFacts:
    cluster = planned.step.arguments(ForCluster).name
    return planned.with_node(
        installation=evolve(planned.node.installation or Installation(), cluster=cluster, **changes)
    )


def _after_copy(planned: PlannedStep) -> ClusterFacts:
    login = (planned.node.installation or Installation()).login
    keyed = login and evolve(login, public_key=login.public_key or "expected")
    return _installed(planned, program=Installed.SAME, settings=Installed.OTHER, login=keyed, python_gone="")


def _after_account(planned: PlannedStep) -> ClusterFacts:
    login = (planned.node.installation or Installation()).login
    return _installed(planned, needs_account=False, login=login and evolve(login, has_account=True))


def _after_removal(planned: PlannedStep) -> ClusterFacts:
    found = planned.node.installation or Installation()
    return planned.with_node(installation=Installation(found.cluster, found.resources, hand_over=found.hand_over))


installing_kind = partial(StepKind, acts_on=NONE, installs=True, takes=ForCluster, stage="Setting up the supervisors")
MAKE_ACCOUNT = installing_kind("make-account", 180, effect=_after_account)
COPY_PROGRAM = installing_kind("copy-program", 300, effect=_after_copy)  # Python compiles it on the node
ADMIT_NODES = installing_kind(
    "exchange-keys",
    60,
    effect=lambda planned: _installed(planned, admits=admission_digest(node_logins(planned.facts)), keys_gone_from=""),
)
RUN_SUPERVISOR = installing_kind(
    "start-supervisor",
    300,
    effect=partial(_installed, settings=Installed.SAME, supervisor_runs=True),
    purpose=Purpose.RUN_SUPERVISORS,
)
END_SUPERVISOR = installing_kind("remove-supervisor", 120, effect=_after_removal, purpose=Purpose.END_SUPERVISORS)
ARM_HAND_OVER = installing_kind("install-hand-over", 120, effect=partial(_installed, hand_over=Installed.SAME))
END_HAND_OVER = installing_kind("remove-hand-over", 120, effect=partial(_installed, hand_over=Installed.NO))


class Setup(Enum):
    """The first thing in which a node differs from cluster.toml."""

    NO_ACCOUNT = "NoAccount"
    NO_HAND_OVER = "NoHandOver"
    NO_PROGRAM = "NoProgram"
    COPIED = "Copied"  # it has the program, and a key of its own
    ADMITTED = "Admitted"  # the nodes know each other's keys
    UNWANTED_SUPERVISOR = "UnwantedSupervisor"
    UNWANTED_HAND_OVER = "UnwantedHandOver"
    AS_WISHED = "AsWished"


S, US, EACH = Setup, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    Row("make_account",      S.NO_ACCOUNT,          S.NO_HAND_OVER,       US, MAKE_ACCOUNT,   EACH, because="the nodes log in to each other with an account of their own"),
    Row("install_hand_over", S.NO_HAND_OVER,        S.NO_PROGRAM,         US, ARM_HAND_OVER,  EACH, because="a reboot is to stop everything in order"),
    Row("copy_program",      S.NO_PROGRAM,          S.COPIED,             US, COPY_PROGRAM,   EACH, because="the node is to run this version of `orchestrate`"),
    Row("exchange_keys",     S.COPIED,              S.ADMITTED,           US, ADMIT_NODES,    EACH, because="each supervisor logs in to every node"),
    Row("start_supervisor",  S.ADMITTED,            S.AS_WISHED,          US, RUN_SUPERVISOR, EACH, because="the node is to watch the pair with this cluster.toml"),
    Row("remove_supervisor", S.UNWANTED_SUPERVISOR, S.UNWANTED_HAND_OVER, US, END_SUPERVISOR, EACH, because="cluster.toml no longer says on_nodes = true"),
    Row("remove_hand_over",  S.UNWANTED_HAND_OVER,  S.AS_WISHED,          US, END_HAND_OVER,  EACH, because="cluster.toml no longer asks for it"),
)
# fmt: on

MACHINES = {"installation": TABLE}


def setup_state(goal: Goal, facts: ClusterFacts, name: str, found: Installation) -> Setup:
    """Return the first thing in which a node's installation differs from cluster.toml. A node without storage only
    admits the others. Nothing of another cluster is removed."""
    stores = name in goal.resources[0].nodes
    if found.needs_account:
        return S.NO_ACCOUNT
    if goal.hand_over and stores and (found.hand_over is not Installed.SAME or found.cluster != goal.cluster):
        return S.NO_HAND_OVER
    if goal.on_nodes:
        return _supervisor_state(goal, facts, found, stores=stores)
    if found.cluster != goal.cluster:
        return S.AS_WISHED
    if found.program is not Installed.NO or found.admits:
        return S.UNWANTED_SUPERVISOR
    return S.UNWANTED_HAND_OVER if found.hand_over is not Installed.NO and not goal.hand_over else S.AS_WISHED


def _supervisor_state(goal: Goal, facts: ClusterFacts, found: Installation, *, stores: bool) -> Setup:
    if stores and (found.program is not Installed.SAME or found.login is None or not found.login.public_key):
        return S.NO_PROGRAM
    seen = [node.installation or Installation() for node in facts.nodes if node.reachable]
    if any(one.needs_account for one in seen):
        return S.AS_WISHED  # until that node's login is known
    digest = digest_if_all_logins_known(goal, facts) and admission_digest(node_logins(facts))
    if digest and found.admits != digest:
        return S.COPIED
    # while a node is off, the keys stay as they are
    admitted = all(one.admits == digest if digest else one.admits for one in seen)
    current = found.settings is Installed.SAME and found.supervisor_runs
    return S.ADMITTED if stores and admitted and not current else S.AS_WISHED


def digest_if_all_logins_known(goal: Goal, facts: ClusterFacts) -> str:
    """Return the `logins_digest` of all nodes, or "" while a node is off or has no key yet."""
    logins = node_logins(facts)
    keyed = {one.node for one in logins if one.public_key}
    return logins_digest(logins) if len(logins) == len(facts.nodes) and keyed >= set(goal.resources[0].nodes) else ""
