"""Which of several supervisors should lead, if the nodes run one each. The order is fixed, and there is no election.

Safety does not depend on it, because the lease keeps runs apart. It only puts the lead where it survives the loss of
the node that serves, so that a take-over need not wait for a lock to run out.
"""

from __future__ import annotations

from attrs import evolve

from states.diagnosis.formatting import join_with_and
from states.model.facts import ClusterFacts
from states.model.installation import Installed
from states.model.remedy import UP, Advice
from states.model.state_enums import Role
from states.model.supervisor_status import SupervisorIdentity, SupervisorStatus, describe_supervisor_status
from states.rules.jobs import seen_nightly_job

LEAVING_UNSEEN, ELSEWHERE, STANDING_BY, SERVING, LEAVING = range(5)
"""Places of a supervisor, the best first. LEAVING_UNSEEN: its node shuts down, and the leader has no login there. It
may get no new one, so only the node's own supervisor can move the service."""


def rank_of_host(facts: ClusterFacts, host: str) -> int:
    """Return the rank of a supervisor on `host`. A lower rank has the better claim to lead."""
    node = next((one for one in facts.nodes if one.name == host and (one.sides or not one.reachable)), None)
    if node is None:
        return ELSEWHERE
    if node.leaving:
        return LEAVING_UNSEEN if node.watcher is None and not node.watcher_logged_in else LEAVING
    return SERVING if any(side.role is Role.PRIMARY for _, side in node.sides) else STANDING_BY


def is_lead_free(facts: ClusterFacts) -> bool:
    """Whether a node answers, and no supervisor holds the lock on any node that answers."""
    return any(node.reachable for node in facts.nodes) and not facts.leaders


def is_leader_only_late(facts: ClusterFacts, host: str) -> bool:
    """Whether a leader whose lock has run out is still logged in, while the other node's supervisor runs. On a busy
    node, that supervisor may just be late with renewing the lock."""
    others = (node.installation for node in facts.nodes if node.name != host)
    return (
        all(node.reachable and not node.leaving for node in facts.nodes)
        and any(node.watcher_logged_in for node in facts.nodes)
        and any(one is not None and one.supervisor_runs for one in others)
    )


def leader_to_replace(facts: ClusterFacts, host: str, digest: str) -> SupervisorIdentity | None:
    """Return the leader that a supervisor on `host` should take the lead from, or None. A supervisor with another
    cluster.toml only observes, and no supervisor interrupts a repair or a command. The nightly update runs in the
    leader, so only a shutdown takes the lead from it."""
    leaders = facts.leaders
    if len(leaders) != 1 or any(node.lease_holder for node in facts.nodes):
        return None
    nightly = seen_nightly_job(facts)
    if nightly is not None and nightly.has_holder and not any(node.leaving for node in facts.nodes):
        return None
    (leader,) = leaders
    if any(node.name == leader.host and not node.reachable for node in facts.nodes):
        return None  # the leader sees a node that this supervisor does not see
    better = rank_of_host(facts, host) < rank_of_host(facts, leader.host)
    return leader if better and leader.digest == digest else None


def _was_restarted(facts: ClusterFacts, leader: SupervisorIdentity | None, digest: str) -> bool:
    """Whether a new process has replaced this leader with another cluster.toml, so that only its lock is left."""
    if leader is None or leader.digest in ("", digest):
        return False
    found = next((node.installation for node in facts.nodes if node.name == leader.host), None)
    return found is not None and found.settings is Installed.SAME and found.supervisor_pid not in ("", leader.pid)


def supervisor_status_of_nodes(facts: ClusterFacts, digest: str) -> SupervisorStatus:
    """Whether a supervisor watches. `digest`: of the asker's cluster.toml."""
    watchers = (node.watcher for node in facts.nodes if node.reachable)
    found = describe_supervisor_status(
        [None if _was_restarted(facts, one, digest) else one for one in watchers], digest
    )
    own = [node.name for node in facts.nodes if node.installation is not None and node.installation.supervisor_runs]
    if own and not found.watched:
        return SupervisorStatus(
            True, None, f"A supervisor runs on {join_with_and(own)}, and is about to start watching."
        )
    leads_on_node = any(one.host in own for one in facts.leaders)
    if leads_on_node and found.same_file is False:
        return evolve(found, advice=Advice("to give the nodes this cluster.toml", UP))
    return found
