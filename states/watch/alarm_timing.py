"""When a problem becomes an alarm, and when that alarm ends. Times are monotonic seconds."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from enum import Enum

from attrs import Factory, define, evolve, frozen

from states.health.assessment import Assessment
from states.health.data_safety import CopiesState
from states.health.problem_kinds import FROZEN, LAYER_DOWN, NODE_SLOW, NODE_UNREACHABLE, NOT_SERVED, SUSPECT, UNSEEN
from states.health.room import is_still_nearly_full
from states.health.self_repair import SelfRepair, has_node_just_returned
from states.health.take_over_readiness import (
    WAIT_FOR_ARBITER,
    may_arbiter_end_freeze,
    soften_alarms_during_take_over,
    take_over_to_promise,
    wait_for_take_over,
)
from states.machines.machine_health import healthy_resources_and_layers
from states.machines.resource import worst_pair
from states.machines.resource_pair import current_uuids_differ
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import Goal, RunLedger, RunState
from states.model.installation import BACK, RebootNote
from states.model.job import ROLLING_KINDS
from states.model.problem import LayerOnNode, Problem, Scope
from states.model.remedy import ManualTask
from states.model.state_enums import DiskState, Node, Resource, Role
from states.planning.during_resync import may_disk_be_late
from states.planning.repair.plan import FLAPPING, REPAIR, RepairPolicies, SupervisorDecision
from states.planning.waiting_advice import cluster_fences_by_itself
from states.rules.jobs import seen_job
from states.rules.node_reachability import evidence_node_is_running
from states.watch.cluster_snapshot import ClusterSnapshot
from states.watch.supervisor_decision import REPAIR_FAILED

# A node that reboots tells the other one first. What follows from the reboot alone is then no alarm, for a while.


AWAY_SECONDS = 720.0
"""For a shutdown, and a boot of ten minutes."""
REJOIN_SECONDS = 120.0
"""From the first answer after the boot until the pair is whole."""
SETTLE_SECONDS = 30.0
"""For which the last look at the node that has taken over may still be from before the move."""


def nodes_in_reboot(facts: ClusterFacts) -> set[str]:
    """From the start of their shutdown, which can be seen before the note is, until they have rejoined."""
    noted = {note.node for keeper, note in _notes(facts) if _is_in_force(facts, keeper, note)}
    return noted | {node.name for node in facts.nodes if node.leaving}


def may_hand_over(facts: ClusterFacts, resource: str) -> bool:
    """A node reboots, and the clients do not have to wait for its boot because the other copy is whole."""
    away = nodes_in_reboot(facts)
    disks = [node.side(resource).disk for node in facts.nodes if node.name not in away]
    return bool(away) and (not disks or DiskState.UP_TO_DATE in disks)


def is_explained_by_reboot(facts: ClusterFacts, alarm: Problem) -> bool:
    """The alarm only says that a node shuts down, is away after it has announced its reboot, or is still rejoining."""
    away, scope, subject = nodes_in_reboot(facts), alarm.kind.reboot_explains, alarm.subject
    return bool(away) and (
        (scope is Scope.NODE and subject in away)
        or (scope is Scope.LAYER and isinstance(subject, LayerOnNode) and subject.node in away)
        or (scope is Scope.RESOURCE and any(node.has_resource(alarm.about) for node in facts.nodes))
    )


def may_predate_hand_over(facts: ClusterFacts, alarm: Problem) -> bool:
    """The alarm is about a layer that the move at a reboot may just have started."""
    return alarm.kind.reboot_explains is Scope.LAYER and bool(nodes_in_reboot(facts))


def note_changes(goal: Goal, facts: ClusterFacts) -> Iterator[tuple[str, RebootNote, RebootNote | None]]:
    """Each node whose note is out of date, that note, and its successor. So a node that is lost just after its
    reboot is missed at once."""
    for keeper, note in _notes(facts):
        node = facts.node(note.node)
        if not _is_in_force(facts, keeper, note) or (note.boot_id == BACK and _has_rejoined(goal, facts)):
            yield keeper.name, note, None
        elif node.reachable and note.boot_id not in (BACK, node.boot_id):
            yield keeper.name, note, RebootNote(note.node, BACK, keeper.uptime)


def _notes(facts: ClusterFacts) -> Iterator[tuple[NodeFacts, RebootNote]]:
    for keeper in facts.nodes:
        note = keeper.installation.reboot_note if keeper.installation is not None else None
        if note is not None and any(node.name == note.node for node in facts.nodes):
            yield keeper, note


def _is_in_force(facts: ClusterFacts, keeper: NodeFacts, note: RebootNote) -> bool:
    if note.boot_id == BACK:
        return facts.node(note.node).reachable and keeper.uptime - note.since < REJOIN_SECONDS
    return keeper.uptime - note.since < AWAY_SECONDS


def _has_rejoined(goal: Goal, facts: ClusterFacts) -> bool:
    whole = healthy_resources_and_layers(RunState(goal, facts)) >= {one.name for one in goal.resources}
    return (
        whole
        and all(node.fresh for node in facts.nodes)
        and not any(is_explained_by_reboot(facts, alarm) for alarm in Assessment(goal, facts).problems)
    )


MAX_ALARM_HOLD_SECONDS = 300.0
"""Seconds after which an alarm is raised even while a command runs. No step of a command takes so long."""
OUTAGE_SECONDS, TYPED_OUTAGE_SECONDS = 10.0, 60.0
"""For which clients are not served before that is an alarm. The second one: while a command such as `move` is at
work, or a node that reboots hands over."""
SLOW_NODE_SECONDS = 180.0
"""For which a node that runs does not answer before that is an alarm. A backup can keep a small node silent for more
than a minute, and all that a person could do then is wait."""
RECONNECT_SECONDS = 20.0
"""For which a node that runs cannot be reached before that is an alarm. After a boot, DRBD can connect before SSH is
tried again."""
GROWING_SECONDS = 20.0
"""For which marked blocks are taken for those of a `drbdadm resize`, whose resync is about to start."""
TAKE_OVER_SECONDS = 60.0
"""After which a take-over that is still not finished needs a person."""
BETWEEN_REPAIRS_SECONDS = 30.0
"""For which a supervisor may wait between two repairs, such as for a connection, and still counts as at work."""


@define(eq=False)
class LastingProblems:
    """The alarms of one probe. A problem becomes an alarm when every answer for `must_last_seconds` had it, and the
    alarm ends with the first answer that lacks it. `alarms`: at first those of an earlier supervisor. `quiet_seconds`:
    by the code of a problem that comes and goes, for how long the answers have to lack it."""

    must_last_seconds: float
    alarms: tuple[Problem, ...] = ()
    quiet_seconds: Mapping[str, float] = Factory(dict)
    _first_seen: dict[tuple[str, str], float] = Factory(dict)
    _gone_since: dict[str, float] = Factory(dict)

    @property
    def has_unconfirmed(self) -> bool:
        """Whether the last answer had a problem that is no alarm yet."""
        return bool({key for key, _ in self._first_seen} - {one.key for one in self.alarms})

    def take_answer(self, found: Iterable[Problem], silent: Collection[str], now: float) -> None:
        """Update the alarms from one answer of the probe. `silent`: subjects of which the answer says nothing, so that
        their alarms stay. Of several problems with one key, the worst counts."""
        worst = {one.key: one for one in sorted(found, key=lambda one: one.severity.rank)}
        seen = {(one.key, one.cause): one for one in worst.values()}
        self._first_seen = {name: self._first_seen.get(name, now) for name in seen}
        raised = {one.key: one for one in self.alarms}
        self._gone_since = {key: self._gone_since.get(key, now) for key in raised if key not in worst}
        standing = {
            key: one
            for key, one in raised.items()
            if one.about in silent or now < self._gone_since.get(key, now) + self.quiet_seconds.get(one.code, 0.0)
        }
        for name, one in seen.items():
            before = raised.get(one.key)
            if now >= self._first_seen[name] + self.must_last_seconds or (before and before.cause == one.cause):
                standing[one.key] = one
            elif before is not None:
                standing[one.key] = before
        self.alarms = tuple(standing.values())


@frozen
class Moment:
    """One evaluation of a supervisor. `command`: a typed command holds the lease. `unsettled`: a command or a repair is
    at work, or a node was not looked at yet, so a problem may pass by itself."""

    health: Assessment
    decision: SupervisorDecision
    now: float
    command: bool = False
    unsettled: bool = False


@define(eq=False)
class AlarmTimer:
    """Remembers since when each problem is seen, and until when a take-over may go on without a person."""

    policies: RepairPolicies
    _first_seen: dict[tuple[str, str], float] = Factory(dict)
    _take_over_deadline: float | None = None
    _repair: SelfRepair = Factory(SelfRepair)
    _repair_seen_at: float = 0.0

    def standing_alarms(
        self,
        moment: Moment,
        raised: Mapping[str, Problem],
        *,
        certain: tuple[Problem, ...] = (),
        confirmed: tuple[Problem, ...] = (),
        outage_age: float = 0.0,
    ) -> dict[str, Problem]:
        """Return the alarms that are active now, by their keys. `raised`: those that were active before. `certain`:
        problems of listeners, which have their own delays. `confirmed`: problems that a repair has seen under the
        lease. `outage_age`: for how long an earlier supervisor has seen an outage."""
        seen, unclear = self._softened(moment, moment.decision.alarms), moment.decision.unclear
        self._first_seen = {
            (code, about): since
            for (code, about), since in self._first_seen.items()
            if code == NOT_SERVED.code and about in unclear
        } | {
            (one.code, one.about): self._first_seen.get(
                (one.code, one.about), moment.now - (outage_age if one.is_outage else 0.0)
            )
            for one in seen
        }
        due = [one for one in seen if one.key in raised or self._is_due(moment, one)]
        waiting = {one.about for one in seen if one not in due and not one.is_outage}
        confirmed = tuple(one for one in confirmed if not _is_about_late_disk(moment.health.facts, one))
        standing: dict[str, Problem] = {}
        for one in (
            *due,
            *certain,
            *(one for one in self._softened(moment, confirmed) if not (one.is_outage or one.kind.must_last_seconds)),
            *(one for one in raised.values() if _may_still_hold(moment, one, waiting)),
        ):
            standing.setdefault(one.key, one)
        return standing

    def _is_due(self, moment: Moment, alarm: Problem) -> bool:
        """Whether a problem is to be raised as an alarm now. An outage is raised when it has lasted, also during a
        repair. Other alarms wait while they may be premature, or for a delay of their kind."""
        facts, age = moment.health.facts, moment.now - self._first_seen[alarm.code, alarm.about]
        if is_explained_by_reboot(facts, alarm) or (may_predate_hand_over(facts, alarm) and age < SETTLE_SECONDS):
            return False
        if alarm.kind is LAYER_DOWN and _is_rolling(facts):
            return False  # such as a new Samba, which waits for the other node's turn
        if alarm.is_outage:
            planned = moment.command or may_hand_over(facts, alarm.about)
            return age >= (TYPED_OUTAGE_SECONDS if planned else OUTAGE_SECONDS)
        if alarm.kind is FROZEN and cluster_fences_by_itself(moment.health.goal):
            return age >= OUTAGE_SECONDS  # DRBD freezes before anybody knows which node is lost
        if alarm.kind.must_last_seconds:
            return age >= alarm.kind.must_last_seconds
        if _is_about_late_disk(facts, alarm):
            return age > MAX_ALARM_HOLD_SECONDS
        if alarm.kind is NODE_UNREACHABLE and evidence_node_is_running(facts, alarm.about):
            return age >= RECONNECT_SECONDS
        if alarm.kind is NODE_SLOW:
            return age >= SLOW_NODE_SECONDS
        suspect = moment.health.goal.resources.find(alarm.about) if alarm.kind is SUSPECT else None
        if suspect is not None and not current_uuids_differ(worst_pair(facts, suspect, RunLedger())):
            return age >= GROWING_SECONDS
        return not moment.unsettled or alarm.kind.immediate or age > MAX_ALARM_HOLD_SECONDS

    def _softened(self, moment: Moment, alarms: tuple[Problem, ...]) -> tuple[Problem, ...]:
        """Soften the alarms while the pair repairs itself."""
        return evolve(self._repair_under_way(moment), take_over=self._take_over_under_way(moment)).soften(alarms)

    def _repair_under_way(self, moment: Moment) -> SelfRepair:
        """Return what the last repair takes care of, unless it has failed or has ended a while ago."""
        decision = moment.decision
        if any(one.kind is REPAIR_FAILED for one in decision.alarms):
            self._repair = SelfRepair()
        elif decision.repair is not None:
            self._repair, self._repair_seen_at = (
                SelfRepair.by_supervisor(decision.repair.goal, decision.refused),
                moment.now,
            )
        elif moment.now > self._repair_seen_at + BETWEEN_REPAIRS_SECONDS:
            self._repair = SelfRepair()
        elif moment.unsettled or moment.health.data.copies is CopiesState.COPYING:
            self._repair_seen_at = moment.now
        given_up = {one.about for one in decision.alarms if one.kind is FLAPPING}
        reconnects = has_node_just_returned(moment.health.facts)
        return evolve(self._repair, leaves=self._repair.leaves | given_up, reconnects=reconnects).with_refusals(
            decision.refused
        )

    def _take_over_under_way(self, moment: Moment) -> ManualTask | None:
        """Return the task to wait while a lost node is being replaced automatically. Once the take-over stops or is
        overdue, a person is needed."""
        goal, facts = moment.health.goal, moment.health.facts
        if (nodes := take_over_to_promise(goal, facts)) is not None:
            task, goes_on = wait_for_take_over(*nodes), self._goes_on_by_itself(moment, facts.node(nodes[1]))
        elif may_arbiter_end_freeze(goal, facts):
            task, goes_on = WAIT_FOR_ARBITER, True
        else:
            if all(node.reachable for node in facts.nodes):
                self._take_over_deadline = None
            return None
        if not goes_on:
            self._take_over_deadline = moment.now
        elif self._take_over_deadline is None:
            self._take_over_deadline = moment.now + TAKE_OVER_SECONDS
        return task if moment.now < self._take_over_deadline else None

    def _goes_on_by_itself(self, moment: Moment, successor: NodeFacts) -> bool:
        """Whether this supervisor, DRBD's handler or the lock manager is at work on the take-over."""
        goal, decision = moment.health.goal, moment.decision
        at_work = moment.unsettled or decision.repair is not None or bool(decision.look)
        allowed = all(self.policies.of_resource(one.name) == REPAIR for one in goal.resources)
        repairs = at_work and allowed and not any(one.kind is REPAIR_FAILED for one in decision.alarms)
        asks_arbiter = bool(successor.fencing) or any(side.suspended for _, side in successor.sides)
        return repairs or asks_arbiter or cluster_fences_by_itself(goal)


def soften_for_onlooker(
    policies: RepairPolicies, snapshot: ClusterSnapshot, alarms: tuple[Problem, ...]
) -> tuple[Problem, ...]:
    """Soften the alarms for an observer that only watches, and has just seen a node go or DRBD freeze. The pair gets
    the same time for its take-over that a supervisor gives it."""
    goal = snapshot.goal
    repairs = goal.on_nodes and all(policies.of_resource(one.name) == REPAIR for one in goal.resources)
    nodes = take_over_to_promise(goal, snapshot.facts)
    is_automatic = cluster_fences_by_itself(goal) or (repairs and not snapshot.maintenance)
    if nodes and is_automatic and nodes[0] in _machines_that_became(Node.UNREACHABLE, snapshot, TAKE_OVER_SECONDS):
        return soften_alarms_during_take_over(alarms, wait_for_take_over(*nodes))
    if may_arbiter_end_freeze(goal, snapshot.facts) and _machines_that_became(
        Resource.FROZEN, snapshot, TAKE_OVER_SECONDS
    ):
        return soften_alarms_during_take_over(alarms, WAIT_FOR_ARBITER)
    return alarms


def _machines_that_became(state: Enum, snapshot: ClusterSnapshot, within_seconds: float) -> set[str]:
    recent = (one for one in snapshot.moves if one.before is not None and snapshot.at - one.at < within_seconds)
    return {one.machine for one in recent if one.after is state}


def _is_rolling(facts: ClusterFacts) -> bool:
    """Whether a job stops and starts one node after the other. It holds no lease between its runs."""
    seen = seen_job(facts, *ROLLING_KINDS)
    return seen is not None and seen.has_holder


def _is_about_late_disk(facts: ClusterFacts, alarm: Problem) -> bool:
    return alarm.kind is UNSEEN and any(may_disk_be_late(node, alarm.about) for node in facts.nodes)


def _may_still_hold(moment: Moment, alarm: Problem, waiting: set[str]) -> bool:
    """Whether an alarm that is no longer seen has to stay. It stays if it is not known whether its cause is gone, or if
    the alarm that replaces it waits for a look. `waiting`: the subjects of the alarms that wait."""
    return not _is_disproved(moment.health, alarm) and (
        alarm.about in moment.decision.unclear
        or is_explained_by_reboot(moment.health.facts, alarm)
        or is_still_nearly_full(moment.health.goal, moment.health.facts, alarm)
        or (alarm.about in waiting and not alarm.kind.immediate)
    )


def _is_disproved(health: Assessment, alarm: Problem) -> bool:
    """Whether the alarm says that no node serves a resource although one does."""
    if alarm.is_outage and health.goal.stack is not None:
        return health.serving.is_running
    return alarm.kind is NOT_SERVED and any(node.side(alarm.about).role is Role.PRIMARY for node in health.facts.nodes)
