"""Whether clients are served: what the other node hears at a service's address, and what follows from that.

One answer proves little. The node that asks may be cut off itself, the service may be starting, and a check may be wrong. So a fault is
acted on only if it lasts, the asking node hears a third machine, and the check is known to work.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from enum import Enum

from attrs import evolve, field, frozen

from states.facts import ClusterFacts, LayerFact
from states.goal import Goal, Wanted
from states.remedy import STATUS, Advice, ByHand, Task, ours
from states.stacks import NO_STACK, Placed
from states.vocabulary import Layer, Role

FAILED_ROUNDS = 3
"""Rounds in a row that have to fail before a supervisor believes them."""
ADDRESS = "address"
"""Stands among the checks that have passed, once anything has answered at the address."""


class Heard(Enum):
    """What came of one check."""

    PASSED = "passed"
    REFUSED = "refused"      # the node answered, and nothing listens or the answer is wrong
    HUNG = "hung"            # the node accepted the connection, and the program said nothing
    SILENT = "silent"        # no connection
    FAILED = "failed"        # a command ended with an error
    NOT_ASKED = "not-asked"  # the asking node lacks a program


@frozen
class Reply:
    """`check`: its name for people. `said`: what is wrong, as the rest of a sentence. `automatic`: cluster.toml does not name it."""

    check: str
    heard: Heard
    said: str = ""
    automatic: bool = False


@frozen
class Route:
    """The node that serves a service, and the one that asks it."""

    service: str
    resource: str
    server: str
    asker: str


@frozen
class Round:
    """All checks of a service, asked once. `pinged`: the address answered a ping. `unresolved`: no machine claims it on the link, which no
    firewall explains. `witness`: a third machine answered on the same interface. `age`: seconds since the youngest unit started."""

    route: Route
    address: str
    replies: tuple[Reply, ...] = ()
    pinged: bool = False
    unresolved: bool = False
    witness: bool = False
    age: float = math.inf

    @property
    def reached(self) -> bool:
        """Something answered at the address."""
        return self.pinged or any(one.heard in (Heard.PASSED, Heard.REFUSED, Heard.HUNG) for one in self.replies)


class Cure(Enum):
    """What a supervisor may do about failing checks."""

    NONE = "none"
    RESTART = "restart"  # and move, if that does not help
    MOVE = "move"


@frozen
class Failing:
    """A service that clients cannot use. `state`: Failed; Starting; or Unknown, if the checks cannot be asked. `at`: when the last round
    began, seconds."""

    route: Route
    state: Layer
    words: str
    cure: Cure = Cure.NONE
    at: float = 0.0


def moving_layers(goal: Goal, resource: str) -> tuple[Placed, ...]:
    """The layers of a service that run on one node, lowest first."""
    return tuple(one for one in (goal.stack or NO_STACK).on(resource) if one.spec.single and one.spec.stop)


def route_of(goal: Goal, facts: ClusterFacts, service: str, wanted: Wanted) -> Route | None:
    """Who asks whom. None unless one node runs all of the service, or cannot be looked at and is the Primary of the other one's DRBD."""
    for server, asker in (wanted.nodes[:2], wanted.nodes[1::-1]):
        there, here = facts.node(server), facts.node(asker)
        side = here.side(wanted.name)
        runs = all(there.layer(one.name).state is Layer.UP for one in moving_layers(goal, wanted.name))
        behind = not there.reachable and side.connected and side.peer_role is Role.PRIMARY
        if here.reachable and side.role is not Role.PRIMARY and (runs or behind):
            return Route(service, wanted.name, server, asker)
    return None


@frozen
class Record:
    """The rounds of one service so far. `passed`: each check that has worked, with the node that asked. `well_at`: when all of them last
    passed. `failures`: rounds in a row that failed."""

    passed: frozenset[tuple[str, str]] = frozenset()
    well_at: float = -math.inf
    failures: int = 0
    last: Failing | None = None

    @property
    def failing(self) -> Failing | None:
        """The fault, once it has lasted."""
        return self.last if self.failures >= FAILED_ROUNDS else None

    def paused(self) -> Record:
        """The service does not run, or somebody works on it: the rounds before do not count any more."""
        return evolve(self, failures=0, last=None)

    def after(self, found: Round, grace: float, at: float, *, dark: bool) -> Record:
        """With one more round, which began at `at`. `dark`: the server cannot be looked at."""
        asker = found.route.asker
        good = [one.check for one in found.replies if one.heard is Heard.PASSED] + [ADDRESS] * found.reached
        known = evolve(self, passed=self.passed | {(asker, check) for check in good})
        starting = found.age < grace and self.well_at < at - found.age
        fault = self._answered(found, starting=starting) if found.reached else self._silent(found, dark=dark)
        if fault is None:
            return evolve(known.paused(), well_at=at)
        last = self.last
        same = last is not None and last.route == found.route and (last.state is Layer.UNKNOWN) is (fault.state is Layer.UNKNOWN)
        return evolve(known, failures=self.failures + 1 if same else 1, last=evolve(fault, at=at))

    def _answered(self, found: Round, *, starting: bool) -> Failing | None:
        route = found.route
        bad = [one for one in found.replies if one.heard not in (Heard.PASSED, Heard.NOT_ASKED)]
        proved = [one for one in bad if one.heard is Heard.HUNG or (route.asker, one.check) in self.passed]
        shown = proved or [one for one in bad if not one.automatic]
        if not shown:
            lacking = next((one for one in found.replies if one.heard is Heard.NOT_ASKED and not one.automatic), None)
            return None if lacking is None else Failing(route, Layer.UNKNOWN, f"{lacking.check} {lacking.said}")
        words = f"{'; '.join(f'{one.check} {one.said}' for one in shown)} (asked from {route.asker})"
        if starting:
            return Failing(route, Layer.STARTING, words)
        return Failing(route, Layer.FAILED, words, Cure.RESTART if proved else Cure.NONE)

    def _silent(self, found: Round, *, dark: bool) -> Failing | None:
        route = found.route
        words = f"{route.asker} gets no answer from {found.address}"
        proved = found.unresolved or (route.asker, ADDRESS) in self.passed
        written = any(not one.automatic for one in found.replies)
        if found.witness and proved:
            return Failing(route, Layer.FAILED, f"{words}, although it reaches other machines", Cure.MOVE)
        if (dark and (proved or found.replies)) or (found.witness and written):
            return Failing(route, Layer.FAILED, words)
        return Failing(route, Layer.UNKNOWN, f"{words}, nor from another machine in that network") if written or proved else None


def layer_of(goal: Goal, facts: ClusterFacts, one: Failing) -> str:
    """The layer that shows the fault: the units, unless it is the address that is silent."""
    layers = {placed.spec.name: placed.name for placed in moving_layers(goal, one.route.resource)}
    silent = one.cure is Cure.MOVE or not facts.node(one.route.server).reachable
    return layers["address"] if silent else layers.get("units", layers["address"])


@frozen
class Unserved(LayerFact):
    """A layer that a look sees Up, or cannot see, and whose checks fail. `up` would find nothing to do, so it brings its own advice."""

    advice: Advice = field(factory=Advice)


def _advice(goal: Goal, one: Failing, *, dark: bool) -> Advice:
    service, server, asker = one.route.service, one.route.server, one.route.asker
    if one.state is Layer.STARTING:
        return Advice(command=STATUS, first=Task(ByHand.WAIT, f"wait until {service} has started", server))
    if dark and one.cure is Cure.MOVE and (goal.stack or NO_STACK).fencing == "agent":
        return Advice(f"to switch {server} off, so that {asker} can serve", ours("fence", server))
    if dark:
        words = f"repair the network of {server}. If that takes long, switch {server} off, so that {asker} can serve"
        return Advice(command=STATUS, first=Task(ByHand.REPAIR_NETWORK, words, server))
    if one.cure is Cure.NONE:
        return Advice(command=STATUS, first=Task(
            ByHand.REPAIR_NODE, f"repair {service} on {server}, or correct [service.{service}.check] in cluster.toml", server))
    return Advice(f"to start {service} on {asker}", ours("move", service, "--to", asker))


def first_aid(facts: ClusterFacts, about: str = "") -> Advice | None:
    """The next step for a service whose checks fail; None if none does. `about`: only of this "LAYER on NODE"."""
    found = (fact for node in facts.nodes for fact in node.layers if about in ("", f"{fact.name} on {node.name}"))
    return next((fact.advice for fact in found if isinstance(fact, Unserved)), None)


def with_checks(goal: Goal, facts: ClusterFacts, failing: Iterable[Failing]) -> ClusterFacts:
    """The facts as people are to see them: a service that runs and serves nobody is not Up."""
    for one in failing:
        node, name = facts.node(one.route.server), layer_of(goal, facts, one)
        fact = node.layer(name)
        if node.reachable and fact.state is not Layer.UP:
            continue
        if one.state is not Layer.UNKNOWN:
            advice = _advice(goal, one, dark=not node.reachable)
            facts = facts.replace(node.with_layer(Unserved(name, one.state, one.words, advice=advice)))
        elif node.reachable:
            facts = facts.replace(node.with_layer(evolve(fact, detail=f"{fact.detail}; not checked: {one.words}")))
    return facts


def deserted(facts: ClusterFacts, node: str, service: str) -> str:
    """Why no client is served by a node that cannot be looked at; "" if nothing shows that. The facts are those of `with_checks`."""
    seen = facts.node(node)
    fact = seen.layer(f"address {service}")
    return fact.detail if not seen.reachable and isinstance(fact, Unserved) else ""
