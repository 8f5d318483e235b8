"""What would happen if something failed now. Each fault changes the facts as DRBD and its handler would, and the
supervisor's own decision and plan say the rest."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from attrs import Factory, frozen

from states.diagnosis.causes import has_lost_disk
from states.diagnosis.formatting import join_with_and
from states.diagnosis.take_over_doubts import (
    doubt_about_going_on,
    doubt_about_next_boot,
    doubt_about_take_over,
    is_still_checking,
    why_settings_differ,
)
from states.health.last_tests import last_drill
from states.health.service_status import service_statuses
from states.health.serving_summary import summarize_serving
from states.health.unfit_disks import has_failing_disk, unfit_disk_problems
from states.machines.addresses import unreached_node
from states.model.clients_network import nodes_cut_off
from states.model.connection_log import ConnectionLog
from states.model.drill_record import DrillResult
from states.model.facts import ClusterFacts, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RefusalKind, RunLedger
from states.model.per_volume_facts import map_volumes
from states.model.profiles import NO_STACK
from states.model.resource_on_node import ResourceOnNode
from states.model.service_checks import CheckRoute, RepairAction, ServiceFault
from states.model.state_enums import ConnectionState, DiskState, Layer, Node, ReplicationState, Role
from states.planning.plan import build_plan
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import FLAPPING, RepairPolicies, SupervisorDecision, decide_repair

STEP_SECONDS, SILENT_ADDRESS_SECONDS = 0.5, 20.0
"""What a step usually takes, and until three rounds of checks have failed."""
CUT_OFF_SECONDS = 20.0
"""Until the monitor events of both nodes have compared what they hear, and ctdb has moved the addresses."""


@frozen
class Forecast:
    """What would follow on one fault. `serving`: the nodes that serve afterwards; none if a person has to act first.
    `seconds`: about how long clients wait, None until then. `note`: why a person is needed, or what else to know.
    `doubted`: the plan needs no person, but `note` names something that may make it fail. `pending`: that is only a
    rehearsal which has not ended. `no_return`: why the node that dies may not serve again after its boot.
    `failing_disk`: the node that would have the only copy, if its disk is failing."""

    fault: str
    serving: tuple[str, ...]
    seconds: float | None
    note: str = ""
    doubted: bool = False
    pending: bool = False
    no_return: str = ""
    failing_disk: str = ""

    @property
    def needs_person(self) -> bool:
        """Whether nothing is served until a person acts."""
        return not self.serving

    @property
    def risk(self) -> str:
        """What endangers the data afterwards; "" if nothing is known."""
        return f"the only copy is then on the failing disk of {self.failing_disk}" if self.failing_disk else ""

    @property
    def sentence(self) -> str:
        """The forecast in one line."""
        if self.pending:
            return f"{self.note}. That can take minutes on a busy node. To see the result: `orchestrate status`"
        if self.doubted:
            return f"If {self.fault} now, clients may have no server: {self.note}."
        if self.seconds is None:
            return f"If {self.fault} now, nothing is served until you act: {self.note}."
        wait = f"after about {self.seconds:.0f} s" if self.seconds else "without a pause"
        serves = f"{join_with_and(self.serving)} serve{'s' * (len(self.serving) == 1)} {wait}"
        alone = f". But the failed node may not come back, because {self.no_return}" if self.no_return else ""
        frail = f". But {self.risk}" if self.risk else ""
        return f"If {self.fault} now, {serves}{frail}{alone}."


def describe_forecasts(forecasts: Sequence[Forecast]) -> str:
    """Describe each forecast in one sentence. A rehearsal that has not ended is named once."""
    pending = [one for one in forecasts if one.pending][:1]
    return " ".join(one.sentence for one in (*(one for one in forecasts if not one.pending), *pending))


@frozen
class Forecaster:
    """Forecasts what each fault would do to a pair. `digest`: of this cluster.toml; None if a supervisor with that file
    asks. `notice_seconds`: until DRBD, or the cluster, has lost a silent node. `shared_pauses`: where both nodes serve,
    the seconds that the settings make clients wait if each node dies."""

    goal: Goal
    facts: ClusterFacts
    policies: RepairPolicies
    digest: str | None
    notice_seconds: float
    shared_pauses: Mapping[str, float] = Factory(dict)

    @property
    def serving_nodes(self) -> tuple[str, ...]:
        """The nodes that serve now. Empty unless this is a pair with a stack, whose nodes both answer and do not both
        run the same service."""
        pair = self.goal.resources[0].nodes
        if self.goal.stack is None or len(pair) != 2 or not all(self.facts.node(name).reachable for name in pair):
            return ()
        twice = any(one.also for one in service_statuses(self.goal, self.facts))
        return () if twice else self.nodes_that_serve(self.facts)

    def all_faults(self) -> Iterator[Forecast]:
        """Yield a forecast for each fault that applies to this pair; nothing if no node serves."""
        serving = self.serving_nodes
        if not serving:
            return
        pair = sorted(self.goal.resources[0].nodes, key=lambda name: name not in serving)
        yield from map(self.node_dies, pair)
        yield self._replication_fails()
        yield from map(self._clients_cable_fails, filter(self._routes_to_addresses, serving))
        yield from (self._cable_fails_under_ctdb(name) for name in serving if self._can_have_addresses(name))
        yield from map(self._disk_fails, pair)
        if device := self.goal.arbiter.words.device:
            yield Forecast(f"{device} fails", serving, 0.0, "no node would take over until it is back")
            yield self._arbiter_fails_with(pair[1])
        if leaders := [one.host for one in self.facts.leaders]:
            left = self._is_supervised_without(leaders[0])
            note = "another one leads" if left else "nothing is repaired or taken over any more"
            yield Forecast("the supervisor ends", serving, 0.0, note)

    def node_dies(self, name: str) -> Forecast:
        """Forecast the death of a node: its kernel hangs, or it loses its power while its power switch still works."""
        facts = self._after_handlers(_without_node(_apart(self.facts), name))
        note = "if its fence agent answers" if self._waits_for_agent(name) and not self.goal.arbiter.shuts_out else ""
        survivor = self._peer_of(name)
        found = self._outcome(f"{name} dies", facts, self._pause_at_parting(survivor), name, note=note)
        if survivor in nodes_cut_off(self.facts):  # a plan would expect its addresses to start
            return Forecast(found.fault, (), None, f"{survivor} has lost the network of its clients")
        if survivor == unreached_node(self.facts):
            return Forecast(found.fault, (), None, f"they did not reach {survivor} when it last served", doubted=True)
        unfit = unfit_disk_problems(self.goal, self.facts)
        if seen := next((one.evidence for one in unfit if one.about == survivor), ""):
            return Forecast(found.fault, (), None, seen, doubted=True)
        if found.seconds is None:
            return found
        if self._is_frozen_at_parting(survivor) and (doubt := doubt_about_going_on(self.facts.node(survivor))):
            return Forecast(found.fault, (), None, doubt, doubted=True)
        if self._both_serve and (doubt := doubt_about_take_over(self.facts.node(survivor))):
            pending = is_still_checking(self.facts.node(survivor))
            return Forecast(found.fault, (), None, doubt, doubted=True, pending=pending)
        if self._both_serve and survivor not in self.serving_nodes:  # a plan would expect all of its starts to succeed
            return Forecast(found.fault, (), None, f"{survivor} does not serve yet", doubted=True)
        found = evolve(found, no_return=doubt_about_next_boot(self.facts.node(name)))
        found = evolve(found, failing_disk=survivor if has_failing_disk(self.facts.node(survivor)) else "")
        measured = self._measured_pause(name) if name in self.serving_nodes else None
        return found if measured is None else evolve(found, seconds=measured + self._lock_recovery(survivor))

    def _lock_recovery(self, survivor: str) -> int:
        """The seconds that the locks of the files which are cached now add to a take-over."""
        return max((one.lock_recovery_seconds for one in self.facts.node(survivor).layers), default=0)

    def _measured_pause(self, name: str) -> float | None:
        """Estimate the clients' pause from the last drill; None unless that drill passed. Only a drill shows how long
        this pair's agents, journal and units take. The figure is corrected, because the drill may have crashed the
        other node, which is fenced sooner or later than this one, and because the timeouts may have been raised
        since."""
        drill = last_drill(self.facts)
        if drill is None or drill.result is not DrillResult.PASSED or drill.pause_seconds is None:
            return None
        own = self.shared_pauses.get(name, 0.0)
        timeouts = self.notice_seconds + self.goal.arbiter.winners_wait_seconds(self.facts.node(self._peer_of(name)))
        return max(timeouts, drill.pause_seconds + own - self.shared_pauses.get(drill.crashed, own))

    @property
    def _both_serve(self) -> bool:
        return self.goal.stack is not None and not self.goal.stack.profile.fails_over

    @property
    def is_supervised(self) -> bool:
        """Whether a supervisor with this cluster.toml runs."""
        return self._is_supervised_without("")

    @property
    def repairs_everything(self) -> bool:
        """Whether no policy keeps a supervisor from a repair."""
        return self.policies == RepairPolicies()

    def supervisors_decision(self) -> SupervisorDecision:
        """What a supervisor would decide with the facts as they are."""
        return decide_repair(self.policies, self.goal, self.facts, RunLedger(), RepairHistory(), 0.0, "", ())

    def is_repair_due(self) -> bool:
        """Whether a supervisor runs, has not given up a repair, and would begin one with the facts as they are."""
        leaders = filter(None, (node.watcher for node in self.facts.nodes if node.reachable))
        if any(alarm.code == FLAPPING.code for one in leaders for alarm in one.alarms) or not self.is_supervised:
            return False
        repair = self.supervisors_decision().repair
        return repair is not None and build_plan(repair.goal, self.facts).refused is None

    def end_of_outage(self) -> Forecast:
        """Forecast how the supervisor ends the present outage, if nothing else fails."""
        lost = next((name for name in self.goal.resources[0].nodes if not self.facts.node(name).reachable), "")
        return self._outcome("nothing else fails", self.facts, 0.0, lost)

    def _arbiter_fails_with(self, name: str) -> Forecast:
        arbiter, left = self.goal.arbiter, self.facts.node(self._peer_of(name))
        fault = f"{name} and {arbiter.words.device} die at once"
        if arbiter.would_grant(arbiter.after_asking(left, answered=False)) and self.serving_nodes == (left.name,):
            return Forecast(fault, self.serving_nodes, self.notice_seconds)
        return Forecast(fault, (), None, f"{left.name} cannot tell that from being cut off")

    def _replication_fails(self) -> Forecast:
        fault, facts, winner = "the replication network fails", _apart(self.facts), self.serving_nodes[0]
        if all(one.fencing == "dont-care" for one in self.goal.resources):
            note = "the copies then differ" if len(self.serving_nodes) > 1 else "the other copy falls behind"
            return self._outcome(fault, facts, self.notice_seconds, note=note)
        if self._has_unfinished_copy(self._peer_of(winner)) and not self._is_frozen_at_parting(winner):
            return self._outcome(fault, facts, self.notice_seconds, note="the resync waits")
        if self.goal.on_nodes and all(one.needs_ticket for one in self.goal.resources):
            return self._outcome(fault, facts, self.notice_seconds + 1, note="the other copy is marked Outdated")
        loser = self._peer_of(winner)
        facts = self._after_handlers(_without_node(facts, loser))
        return self._outcome(fault, facts, self._pause_at_parting(winner), loser, note=f"{loser} is switched off")

    def _routes_to_addresses(self, name: str) -> list[CheckRoute]:
        """Return a route for each service of this node that has an address."""
        return [
            CheckRoute(placed.subject, placed.resource, name, self._peer_of(name))
            for placed in (self.goal.stack or NO_STACK).layers
            if placed.spec.name == "address" and self.facts.node(name).side(placed.resource).role is Role.PRIMARY
        ]

    def _clients_cable_fails(self, name: str) -> Forecast:
        routes = self._routes_to_addresses(name)
        failing = tuple(
            ServiceFault(route, Layer.FAILED, "its address is silent", RepairAction.MOVE) for route in routes
        )
        fault, facts = f"{name} loses the network of its clients", _without_node(self.facts, name)
        return self._outcome(fault, facts, SILENT_ADDRESS_SECONDS + self.notice_seconds, name, failing)

    def _can_have_addresses(self, name: str) -> bool:
        return self.facts.node(name).layer("addresses").state is Layer.UP

    def _cable_fails_under_ctdb(self, name: str) -> Forecast:
        """Forecast that a node under ctdb loses the network of its clients. ctdb's event script handles that, so it
        needs neither a supervisor nor an agent."""
        fault, other = f"{name} loses the network of its clients", self._peer_of(name)
        if not self._can_have_addresses(other):
            return Forecast(fault, (), None, f"{other} cannot take its addresses")
        if not self.facts.node(name).layer("addresses").held:
            return Forecast(fault, (other,), 0.0, "it has no address")
        return Forecast(fault, (other,), CUT_OFF_SECONDS, "its addresses move, and no node is fenced")

    def _disk_fails(self, name: str) -> Forecast:
        fault, other = f"the disk of {name} fails", self.facts.node(self._peer_of(name))
        if all(side.connected and side.disk is DiskState.UP_TO_DATE for _, side in other.sides):
            note, failing = f"only the disk of {other.name} is used", other.name if has_failing_disk(other) else ""
            return Forecast(fault, self.serving_nodes, 0.0, note, failing_disk=failing)
        if self.serving_nodes == (other.name,):
            return Forecast(fault, self.serving_nodes, 0.0)
        return Forecast(fault, (), None, f"{name} has the only good copy")

    def _outcome(
        self,
        fault: str,
        facts: ClusterFacts,
        seconds: float,
        lost: str = "",
        failing: tuple[ServiceFault, ...] = (),
        note: str = "",
    ) -> Forecast:
        """Let the supervisor decide, if one is left, and its repair run."""
        if serving := self.nodes_that_serve(facts):
            return Forecast(fault, serving, seconds, note)
        verdict = decide_repair(self.policies, self.goal, facts, RunLedger(), RepairHistory(), 0.0, "", failing)
        plan = None if verdict.repair is None else build_plan(verdict.repair.goal, facts)
        serving = () if plan is None else self.nodes_that_serve(plan.after)
        steps = [item.step for item in (plan.items if plan is not None else ()) if item.step is not None]
        arbiter, askers = self.goal.arbiter, [facts.node(step.node) for step in steps if step.kind.excludes_peer]
        if not serving or not all(map(arbiter.would_grant, askers)):
            return Forecast(fault, (), None, self._why_person_is_needed(facts, lost))
        if not self._is_supervised_without(lost):
            return Forecast(fault, (), None, "no supervisor with this cluster.toml would take over")
        doubts = (why_settings_differ(self.facts), *(doubt_about_take_over(self.facts.node(one)) for one in serving))
        if doubt := next(filter(None, doubts), ""):
            pending = not why_settings_differ(self.facts) and all(
                is_still_checking(self.facts.node(one)) for one in serving
            )
            return Forecast(fault, (), None, doubt, doubted=True, pending=pending)
        seconds += sum(arbiter.seconds_to_answer if step.kind.excludes_peer else STEP_SECONDS for step in steps)
        seconds += max(map(arbiter.winners_wait_seconds, askers), default=0.0)
        fate = f"{lost} is {'shut out' if arbiter.shuts_out else 'switched off'}" if askers else ""
        return Forecast(fault, serving, seconds, note or fate)

    def _why_person_is_needed(self, facts: ClusterFacts, lost: str) -> str:
        if lost and self._has_unfinished_copy(self._peer_of(lost)):
            return f"there is no second copy yet, so {lost} has to come back"
        sides = (side for one in self.goal.resources for side in self.facts.resource_sides(one.name, one.nodes))
        if diskless := next(filter(has_lost_disk, sides), None):
            return f"{diskless.node} has lost its disk"
        fences = self.goal.arbiter.fences
        if not fences and not all(one.on_no_quorum for one in self.goal.resources):
            return f"you have to confirm that {lost or 'a node'} has no power"
        if silent := self.goal.arbiter.why_unavailable(self.facts):
            return silent
        unasked = evolve(self.goal, unasked=True, degraded=True, fences=fences)
        refused = build_plan(unasked, facts).refused
        if lost and self.facts.node(survivor := self._peer_of(lost)).maintenance:
            return f"{survivor} is in maintenance, or was taken down"
        if lost and refused is not None and refused.kind is RefusalKind.UNREACHABLE:  # its words are about the present
            return f"{survivor} would wait until it is known that {lost} is off"
        return refused.evidence if refused is not None else "the supervisor is not allowed to repair that"

    def _has_unfinished_copy(self, name: str) -> bool:
        return any(side.disk is DiskState.INCONSISTENT for _, side in self.facts.node(name).sides)

    def nodes_that_serve(self, facts: ClusterFacts) -> tuple[str, ...]:
        """The nodes that serve with these facts; none unless all files are served."""
        summary = summarize_serving(evolve(self.goal, degraded=True), facts)
        nodes = summary.nodes or tuple(dict.fromkeys(one.node for one in service_statuses(self.goal, facts)))
        return nodes if summary.is_running else ()

    def _is_supervised_without(self, lost: str) -> bool:
        leads = (self.digest is None and not self.goal.on_nodes) or any(
            (self.digest is None or one.digest in ("", self.digest)) and (not lost or one.host != lost)
            for one in self.facts.leaders
        )
        return leads or any(
            node.name != lost and node.installation is not None and node.installation.supervisor_runs
            for node in self.facts.nodes
        )

    def _peer_of(self, name: str) -> str:
        return next(one for one in self.goal.resources[0].nodes if one != name)

    def _is_frozen_at_parting(self, node: str) -> bool:
        return any(
            one.fencing != "dont-care" and self.facts.node(node).side(one.name).role is Role.PRIMARY
            for one in self.goal.resources
            if self.facts.node(node).side(one.name).connected
            # DRBD does not fence a peer whose copy cannot be promoted
            and any(part.peer_disk is not DiskState.INCONSISTENT for part in self.facts.node(node).side(one.name).each)
        )

    def _waits_for_agent(self, lost: str) -> bool:
        voted = all(one.on_no_quorum for one in self.goal.resources)
        return self._is_frozen_at_parting(self._peer_of(lost)) or (lost in self.serving_nodes and not voted)

    def _pause_at_parting(self, survivor: str) -> float:
        answer = self.goal.arbiter.seconds_to_answer if self._is_frozen_at_parting(survivor) else 0.0
        lost = self._peer_of(survivor)
        measured = self._measured_pause(lost) if self._both_serve else None
        usual = measured or max(self.notice_seconds + answer, self.shared_pauses.get(lost, 0.0))
        return usual + self._lock_recovery(survivor)

    def _after_handlers(self, facts: ClusterFacts) -> ClusterFacts:
        """Return the facts after DRBD's fence handlers have run. A frozen Primary asks the arbiter, and waits for a
        person if the arbiter grants nothing."""
        arbiter = self.goal.arbiter
        for node in (
            one for one in facts.nodes if one.reachable and one.sides and self._is_frozen_at_parting(one.name)
        ):
            if arbiter.fences and arbiter.would_grant(node):
                facts = facts.with_node(evolve(arbiter.after_asking(node), off=(self._peer_of(node.name),)))
            else:
                facts = facts.with_node(_with_each_side(node, lambda side: evolve(side, suspended=True)))
        return facts


def _with_each_side(node: NodeFacts, change: Callable[[ResourceOnNode], ResourceOnNode]) -> NodeFacts:
    return evolve(node, sides=tuple((name, map_volumes(side, change)) for name, side in node.sides))


def _apart(facts: ClusterFacts) -> ClusterFacts:
    """Return the facts as if the two storage nodes had just lost their connection. Quorum stays only with a
    tie-breaker."""

    def parted(side: ResourceOnNode) -> ResourceOnNode:
        voted = side.tie is not None and side.tie.state is ConnectionState.CONNECTED
        return side.changed(
            connection=ConnectionState.CONNECTING,
            replication=ReplicationState.OFF,
            peer_role=Role.UNKNOWN,
            peer_disk=DiskState.UNKNOWN,
            log=ConnectionLog(saw_parting=True),
            quorum=side.volume.quorum and (voted or not side.on_no_quorum),
        )

    return ClusterFacts(
        tuple(_with_each_side(node, lambda side: parted(side) if side.connected else side) for node in facts.nodes)
    )


def _without_node(facts: ClusterFacts, name: str) -> ClusterFacts:
    return facts.with_node(NodeFacts(name, Node.UNREACHABLE, facts.node(name).seen_at, "it does not answer"))
