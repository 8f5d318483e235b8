"""Whether clients are served: what the other node hears at an address of a service or of ctdb, and what follows from it.

One answer proves little. The node that asks may be cut off itself, the service may be starting, and a check may be
wrong. So a fault is acted on only if it lasts, the asking node hears a third machine, and the check is known to work.
While the processors of either node are saturated, an answer may take much longer before it counts as missing.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from enum import Enum

from attrs import evolve, field, frozen

from states.model.clients_network import advise_network_repair, nodes_cut_off
from states.model.facts import ClusterFacts, LayerFact
from states.model.goal import Goal, WantedResource
from states.model.profiles import NO_STACK, PlacedLayer
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.state_enums import Layer, Role

FAILED_ROUNDS_LIMIT = 3
"""Rounds in a row that have to fail before a supervisor believes them."""
PATIENT, VERY_PATIENT = 2, 12
"""The time limit of the round that decides is so many times that of the others. The second: if a node is busy."""
ADDRESS_CHECK = "address"
"""Stands among the checks that have passed, once anything has answered at the address."""


class CheckOutcome(Enum):
    """What came of one check."""

    PASSED = "passed"
    REFUSED = "refused"  # the node answered, and nothing listens or the answer is wrong
    HUNG = "hung"  # the node accepted the connection, and the program said nothing
    SILENT = "silent"  # no connection
    FAILED = "failed"  # a command ended with an error
    NOT_ASKED = "not-asked"  # the asking node lacks a program


NO_CONNECTION = (CheckOutcome.REFUSED, CheckOutcome.SILENT)


@frozen
class CheckReply:
    """The result of one check. `check`: its name for people. `said`: what is wrong, as the rest of a sentence.
    `automatic`: cluster.toml does not name it. `late`: its time limit ran out."""

    check: str
    heard: CheckOutcome
    said: str = ""
    automatic: bool = False
    late: bool = False


@frozen
class CheckRoute:
    """The node that serves a service, and the one that asks it. `of_ctdb`: `service` is one of ctdb's addresses."""

    service: str
    resource: str
    server: str
    asker: str
    of_ctdb: bool = False


@frozen
class CheckRound:
    """All checks of a service, asked once. `pinged`: the address answered a ping. `unresolved`: no machine claims it on
    the link, which no firewall explains. `neighbour_answered`: a third machine answered on the same interface. `age`: seconds
    since the youngest unit started. `busy`: the processors of the asking or the serving node were saturated.
    `patience`: by which the time limit of cluster.toml was multiplied."""

    route: CheckRoute
    address: str
    replies: tuple[CheckReply, ...] = ()
    pinged: bool = False
    unresolved: bool = False
    neighbour_answered: bool = False
    age: float = math.inf
    busy: bool = False
    patience: int = 1

    @property
    def is_explained_by_load(self) -> bool:
        """Whether load may explain the failure: a node is busy, the address answers, and checks have failed only by
        their time limit. False for a round that had the longest time limit."""
        bad = [one for one in self.replies if one.heard not in (CheckOutcome.PASSED, CheckOutcome.NOT_ASKED)]
        only_late = bool(bad) and all(one.late for one in bad)
        return self.busy and self.patience < VERY_PATIENT and self.address_answered and only_late

    @property
    def address_answered(self) -> bool:
        """Whether anything answered at the address."""
        return self.pinged or any(
            one.heard in (CheckOutcome.PASSED, CheckOutcome.REFUSED, CheckOutcome.HUNG) for one in self.replies
        )


class RepairAction(Enum):
    """What a supervisor may do about failing checks."""

    NONE = "none"
    RESTART = "restart"  # and move, if that does not help
    MOVE = "move"


@frozen
class ServiceFault:
    """A service that clients cannot use. `state`: Failed; Starting; or Unknown, if the checks cannot be asked. `at`:
    when the last round began, seconds. `silent`: nothing has answered at the address. `closed_seconds`: for how long
    no connection has come about."""

    route: CheckRoute
    state: Layer
    words: str
    cure: RepairAction = RepairAction.NONE
    at: float = 0.0
    silent: bool = False
    closed_seconds: float = 0.0


def layers_moving_with_service(goal: Goal, resource: str) -> tuple[PlacedLayer, ...]:
    """The layers of a service that run on one node, lowest first."""
    return tuple(
        one for one in (goal.stack or NO_STACK).layers_on_resource(resource) if one.spec.single and one.spec.stop
    )


def choose_checker_and_server_nodes(
    goal: Goal, facts: ClusterFacts, service: str, wanted: WantedResource
) -> CheckRoute | None:
    """Choose the node that asks the checks of a service, and the node that is asked. None unless one node runs all of
    the service, or cannot be looked at and is the Primary of the other one's DRBD, or is late and may serve."""
    if not (goal.stack or NO_STACK).profile.fails_over:
        return _route_to_address_of_ctdb(facts, service, wanted)
    for server, asker in (wanted.nodes[:2], wanted.nodes[1::-1]):
        there, here = facts.node(server), facts.node(asker)
        side = here.side(wanted.name)
        runs = all(there.layer(one.name).state is Layer.UP for one in layers_moving_with_service(goal, wanted.name))
        behind = not there.reachable and side.connected and side.peer_role is Role.PRIMARY
        may_serve = there.late and not side.connected and server not in facts.nodes_fenced
        if here.reachable and side.role is not Role.PRIMARY and (runs or behind or may_serve):
            return CheckRoute(service, wanted.name, server, asker)
    return None


def _route_to_address_of_ctdb(facts: ClusterFacts, address: str, wanted: WantedResource) -> CheckRoute | None:
    """Choose the node that asks at one of ctdb's addresses, and the node that has the address. A node that cannot be
    looked at is taken to have the addresses that the other one lacks. A node that is cut off asks nothing."""
    for server, asker in (wanted.nodes[:2], wanted.nodes[1::-1]):
        there, here = facts.node(server), facts.node(asker).layer("addresses")
        unseen = not there.reachable and here.state is Layer.UP and server not in facts.nodes_fenced
        can_ask = facts.node(asker).reachable and address not in here.held and asker not in nodes_cut_off(facts)
        if can_ask and (unseen or address in there.layer("addresses").held):
            return CheckRoute(address, wanted.name, server, asker, of_ctdb=True)
    return None


def is_server_lost(facts: ClusterFacts, route: CheckRoute) -> bool:
    """Whether the serving node cannot be looked at and shows no sign of life. The node's own alarm reports that, so a
    silent address is no further fault."""
    return not facts.node(route.server).reachable and not facts.sign_of_life(route.server)


@frozen
class CheckHistory:
    """The rounds of one service so far. `passed`: each check that has worked, with the node that asked. `well_at`: when
    all of them last passed. `failures`: rounds in a row that failed. `slow`: the last one of those may have failed only
    because a node was busy."""

    passed: frozenset[tuple[str, str]] = frozenset()
    well_at: float = -math.inf
    failures: int = 0
    last: ServiceFault | None = None
    slow: bool = False

    @property
    def next_patience(self) -> int:
        """The factor for the time limit of the next round. Waiting longer does not help an address that is silent."""
        if self.slow and self.failures >= FAILED_ROUNDS_LIMIT - 1:
            return VERY_PATIENT
        decides = self.failures == FAILED_ROUNDS_LIMIT - 1
        return PATIENT if decides and self.last is not None and self.last.cure is not RepairAction.MOVE else 1

    @property
    def lasting_fault(self) -> ServiceFault | None:
        """The fault, once it has lasted."""
        return self.last if self.failures >= FAILED_ROUNDS_LIMIT else None

    def with_failures_reset(self) -> CheckHistory:
        """Return the history without its failed rounds. They do not count any more if the service does not run, or if
        somebody works on it."""
        return evolve(self, failures=0, last=None, slow=False)

    def with_round(self, found: CheckRound, grace: float, at: float, *, dark: bool) -> CheckHistory:
        """Return the history with one more round, which began at `at`. `dark`: the server cannot be looked at."""
        asker = found.route.asker
        good = [one.check for one in found.replies if one.heard is CheckOutcome.PASSED] + [
            ADDRESS_CHECK
        ] * found.address_answered
        known = evolve(self, passed=self.passed | {(asker, check) for check in good})
        starting = found.age < grace and self.well_at < at - found.age
        fault = (
            self._fault_from_replies(found, starting=starting)
            if found.address_answered
            else self._fault_from_no_answer(found, dark=dark)
        )
        if fault is None:
            return evolve(known.with_failures_reset(), well_at=at)
        last = self.last
        same = (
            last is not None
            and last.route == found.route
            and (last.state is Layer.UNKNOWN) is (fault.state is Layer.UNKNOWN)
        )
        if same and found.is_explained_by_load and self.failures >= FAILED_ROUNDS_LIMIT - 1:
            return evolve(known, slow=True)  # it decides nothing, and is no ground for another repair
        fault = evolve(fault, at=at, silent=not found.address_answered)
        if same and last is not None and all(one.heard in NO_CONNECTION for one in found.replies):
            fault = evolve(fault, closed_seconds=last.closed_seconds + at - last.at)
        slow = found.is_explained_by_load or (found.busy and found.patience == VERY_PATIENT)
        return evolve(known, failures=self.failures + 1 if same else 1, last=fault, slow=slow)

    def _fault_from_replies(self, found: CheckRound, *, starting: bool) -> ServiceFault | None:
        route = found.route
        bad = [one for one in found.replies if one.heard not in (CheckOutcome.PASSED, CheckOutcome.NOT_ASKED)]
        proved = [one for one in bad if one.heard is CheckOutcome.HUNG or (route.asker, one.check) in self.passed]
        shown = proved or [one for one in bad if not one.automatic]
        if not shown:
            lacking = next(
                (one for one in found.replies if one.heard is CheckOutcome.NOT_ASKED and not one.automatic), None
            )
            return None if lacking is None else ServiceFault(route, Layer.UNKNOWN, f"{lacking.check} {lacking.said}")
        words = f"{'; '.join(f'{one.check} {one.said}' for one in shown)} (asked from {route.asker})"
        if starting:
            return ServiceFault(route, Layer.STARTING, words)
        return ServiceFault(route, Layer.FAILED, words, RepairAction.RESTART if proved else RepairAction.NONE)

    def _fault_from_no_answer(self, found: CheckRound, *, dark: bool) -> ServiceFault | None:
        route = found.route
        words = f"{route.asker} gets no answer from {found.address}"
        proved = found.unresolved or (route.asker, ADDRESS_CHECK) in self.passed
        written = any(not one.automatic for one in found.replies)
        if found.neighbour_answered and proved:
            return ServiceFault(route, Layer.FAILED, f"{words}, although it reaches other machines", RepairAction.MOVE)
        if (dark and (proved or found.replies)) or (found.neighbour_answered and written):
            return ServiceFault(route, Layer.FAILED, words)
        return (
            ServiceFault(route, Layer.UNKNOWN, f"{words}, nor from another machine in that network")
            if written or proved
            else None
        )


def history_of_onlooker(facts: ClusterFacts, found: CheckRound) -> CheckHistory:
    """Return the history that a command starts from. A command has never seen a check pass, so it cannot tell a fault
    from a firewall that only keeps the other node out. The leading supervisor can, and has then noted an alarm about
    that address or service."""
    route = found.route
    subject = route.service if route.of_ctdb else f"units {route.service} on {route.server}"
    noted = {one.about for node in facts.nodes if node.reachable and node.watcher for one in node.watcher.alarms}
    checks = (ADDRESS_CHECK, *(one.check for one in found.replies)) if subject in noted else ()
    return CheckHistory(frozenset((route.asker, check) for check in checks))


def layer_to_blame(goal: Goal, facts: ClusterFacts, one: ServiceFault) -> str:
    """The layer that shows the fault: the units, unless it is the address that is silent."""
    layers = {placed.spec.name: placed.name for placed in layers_moving_with_service(goal, one.route.resource)}
    silent = one.cure is RepairAction.MOVE or not facts.node(one.route.server).reachable
    return layers["address"] if silent else layers.get("units", layers["address"])


@frozen
class LayerWithFailedCheck(LayerFact):
    """A layer that a look sees Up, or cannot see, and whose checks fail. `up` would find nothing to do, so it brings
    its own advice."""

    advice: Advice = field(factory=Advice)


@frozen
class PartlyServingLayer(LayerWithFailedCheck):
    """A layer that fails to serve some of its addresses or shares. `unserved`: those that clients do not get, each with
    what was seen. They have alarms of their own."""

    unserved: tuple[tuple[str, str], ...] = ()


def facts_with_unserved(
    facts: ClusterFacts, node: str, layer: str, unserved: tuple[str, str], advice: Advice
) -> ClusterFacts:
    """Return the facts with one more address or share that clients do not get from this node."""
    fact = facts.node(node).layer(layer)
    all_unserved = (*(fact.unserved if isinstance(fact, PartlyServingLayer) else ()), unserved)
    detail = "; ".join(seen for _, seen in all_unserved)
    failed = PartlyServingLayer(
        layer,
        Layer.FAILED,
        detail,
        held=fact.held,
        moved=fact.moved,
        cut_off=fact.cut_off,
        advice=advice,
        unserved=all_unserved,
    )
    return facts.with_node(facts.node(node).with_layer(failed))


def _facts_with_failed_addresses(facts: ClusterFacts, failing: list[ServiceFault]) -> ClusterFacts:
    """Return the facts with ctdb's failing addresses marked as unserved. An asker that hears nothing at all may be the
    one that is cut off. It is believed unless the other node has better evidence, because otherwise the whole network
    has failed."""
    proved = [one for one in failing if one.state is Layer.FAILED]
    unready = " and ".join(
        node.name
        for node in facts.nodes
        if node.reachable and node.layer("ctdb").state in (Layer.STARTING, Layer.FAILED)
    )
    for one in proved or [one for one in failing if one.silent]:
        server = one.route.server
        advice = advise_network_repair(server)
        if not one.silent:
            task = ManualTask(ManualTaskKind.REPAIR_NODE, f"repair smbd or the firewall on {server}", server)
            advice = Advice(command=STATUS, first=task)
        if one.state is Layer.FAILED and facts.node(server).reachable and server not in nodes_cut_off(facts):
            command = orchestrate_command("move", "--from", server)
            advice = Advice(f"to have {one.route.asker} serve all clients, until you have repaired {server}", command)
        if unready and not one.silent:
            advice = Advice(f"to wait for ctdb on {unready}, or restart it if it hangs", orchestrate_command("up"))
        facts = facts_with_unserved(facts, server, "addresses", (one.route.service, one.words), advice)
    return facts


def _advice_for_fault(goal: Goal, one: ServiceFault, *, dark: bool) -> Advice:
    service, server, asker = one.route.service, one.route.server, one.route.asker
    if one.state is Layer.STARTING:
        return Advice(
            command=STATUS, first=ManualTask(ManualTaskKind.WAIT, f"wait until {service} has started", server)
        )
    if dark and one.cure is RepairAction.MOVE and (goal.stack or NO_STACK).arbiter.switches_off:
        return Advice(f"to switch {server} off, so that {asker} can serve", orchestrate_command("fence", server))
    if dark:
        words = f"repair the network of {server}. If that takes long, switch {server} off, so that {asker} can serve"
        return Advice(command=STATUS, first=ManualTask(ManualTaskKind.REPAIR_NETWORK, words, server))
    if one.cure is RepairAction.NONE:
        return Advice(
            command=STATUS,
            first=ManualTask(
                ManualTaskKind.REPAIR_NODE,
                f"repair {service} on {server}, or correct [service.{service}.check] in cluster.toml",
                server,
            ),
        )
    return Advice(f"to start {service} on {asker}", orchestrate_command("move", service, "--to", asker))


def failed_check_advice(facts: ClusterFacts, about: str = "") -> Advice | None:
    """The next step for a service whose checks fail; None if none does. `about`: only of this "LAYER on NODE"."""
    found = (fact for node in facts.nodes for fact in node.layers if about in ("", f"{fact.name} on {node.name}"))
    return next((fact.advice for fact in found if isinstance(fact, LayerWithFailedCheck)), None)


def facts_with_failed_checks(goal: Goal, facts: ClusterFacts, failing: Iterable[ServiceFault]) -> ClusterFacts:
    """The facts as people are to see them: a service that runs and serves nobody is not Up."""
    faults = list(failing)
    facts = _facts_with_failed_addresses(facts, [one for one in faults if one.route.of_ctdb])
    for one in (one for one in faults if not one.route.of_ctdb):
        node, name = facts.node(one.route.server), layer_to_blame(goal, facts, one)
        fact = node.layer(name)
        if node.reachable and fact.state is not Layer.UP:
            continue
        if one.state is not Layer.UNKNOWN:
            advice = _advice_for_fault(goal, one, dark=not node.reachable)
            facts = facts.with_node(node.with_layer(LayerWithFailedCheck(name, one.state, one.words, advice=advice)))
        elif node.reachable:
            facts = facts.with_node(node.with_layer(evolve(fact, detail=f"{fact.detail}; not checked: {one.words}")))
    return facts


def facts_with_answering_addresses(facts: ClusterFacts, servers: Iterable[str]) -> ClusterFacts:
    """Return the facts with a sign of life for each of `servers` that could not be looked at. `servers`: nodes whose
    service's address has answered the other node."""
    for node in map(facts.node, servers):
        if not node.reachable and not node.heard:
            facts = facts.with_node(evolve(node, heard="the clients' address answers"))
    return facts


def why_lost_node_serves_nobody(facts: ClusterFacts, node: str, service: str) -> str:
    """Why no client is served by a node that cannot be looked at; "" if nothing shows that. The facts are those of
    `facts_with_failed_checks`."""
    seen = facts.node(node)
    fact = seen.layer(f"address {service}")
    return fact.detail if not seen.reachable and isinstance(fact, LayerWithFailedCheck) else ""
