"""What is wanted, what the run has already tried, and one step of the way: the values `decide` works on."""

from __future__ import annotations

from enum import Enum
from functools import lru_cache
from itertools import combinations
from typing import Any, TypeVar

from attrs import Factory, evolve, field, frozen

from states.model.arbiter import NO_ARBITER, Arbiter
from states.model.by_name import TupleByName
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.generation_identifiers import Identifiers
from states.model.layer_names import layer_id
from states.model.profiles import LayerStack, layer_spec_by_name
from states.model.remedy import Advice, as_advice
from states.model.resource_on_node import Settings
from states.model.running_config import ServiceRecord
from states.model.sizes import NO_SIZES, WantedSizes
from states.model.state_enums import Direction
from states.model.state_table import Row, choose_row
from states.model.step_definition import StepKey, StepKind

Args = TypeVar("Args")


@frozen
class WantedResource:
    """One DRBD resource as the configuration wants it. `nodes` have a copy of the data each; the first is promoted
    first.

    `net`: connection settings both sides must run. Deadlines and the stall limit are seconds.
    """

    name: str
    nodes: tuple[str, ...]
    primaries: int = 2
    skip_initial_sync: bool = False
    net: Settings = ()
    fencing: str = "dont-care"
    accept_no_fencing: bool = False
    accept_auto_discard: bool = False
    connect_deadline: float = 60.0
    stall_after: float = 60.0
    layers: tuple[str, ...] = ()
    repairs: bool = False  # a backing disk that was in use behind DRBD's back is mended where nothing is lost by it
    as_found: bool = False  # DRBD's own configuration on the nodes says what it is, and cluster.toml leaves it so
    is_link: bool = False  # its two nodes are a link of a resource with more than two copies
    unused_fence: bool = False  # a [node.NAME.fence] is written, and DRBD alone has no use for it
    volume: int | None = None  # the one of several volumes that a question is about
    tie_breaker: str = ""  # the node that has no disk and votes in DRBD's quorum
    on_no_quorum: str = ""  # what becomes of writes without quorum; "": no quorum is asked for
    to: str = ""  # the node that has to be its Primary, where somebody asked for one
    # cluster.toml says that the first node is promoted, even if the other one was Primary last
    prefers_first: bool = False
    forced: bool = False  # nothing that uses its service may keep it from leaving a node
    restart: str = ""  # a layer of its service that is stopped once, with all above it, and started again
    # the node that serves cannot be looked at, and the other one has found the service's address silent
    deserted: bool = False
    arbiter: Arbiter = NO_ARBITER  # the cluster's, if one node serves and DRBD freezes it until that has decided
    sizes: WantedSizes = NO_SIZES
    data_on: str = ""  # the node whose disk has data before the pair is made
    accept_mixed_sectors: bool = False
    upgrades: bool = False  # it goes to DRBD 9, so a node with 9 may meet one with 8.4

    @property
    def needs_ticket(self) -> bool:
        """Whether the other node needs a ticket to take over (`states.subjects.fencing.tickets`)."""
        return self.arbiter.fences

    def for_volume(self, number: int) -> WantedResource:
        """Return this resource, narrowed to one of its volumes."""
        return _cached_wanted_for_volume(self, number)

    @property
    def drbdadm_name(self) -> str:
        """Its name, or that of the volume that a question is about, as drbdadm knows them."""
        return self.name if self.volume is None else f"{self.name}/{self.volume}"

    @property
    def nodes_if_more_than_two(self) -> tuple[str, ...]:
        """All its nodes, if there are more than two."""
        return self.nodes if len(self.nodes) > 2 else ()

    @property
    def node_pair_links(self) -> tuple[WantedResource, ...]:
        """This resource once for each pair of its nodes, if it has more than two. DRBD compares and connects two nodes
        at a time."""
        return _cached_node_pair_links(self) if self.nodes_if_more_than_two else ()

    @property
    def peer_count(self) -> int:
        """The most peers for which new metadata has a bitmap."""
        return len(self.nodes) - 1 + bool(self.tie_breaker)

    def peer_of(self, node: str) -> str:
        """The other node, where a connection has to be named because the node has several; else ""."""
        return next(name for name in self.nodes if name != node) if self.is_link else ""

    def net_setting(self, name: str, default: str = "") -> str:
        """One connection setting as wanted."""
        return dict(self.net).get(name, default)


@lru_cache(1024)
def _cached_wanted_for_volume(wanted: WantedResource, number: int) -> WantedResource:
    return evolve(wanted, volume=number)  # one value, for whoever keeps what follows from it


@lru_cache(1024)
def _cached_node_pair_links(wanted: WantedResource) -> tuple[WantedResource, ...]:
    return tuple(evolve(wanted, nodes=nodes, is_link=True) for nodes in combinations(wanted.nodes, 2))


class WantedResources(TupleByName[WantedResource]):
    """What is wanted of each resource."""


@frozen
class Goal:
    """What one run is to reach.

    `stack`: the layers above DRBD, None where DRBD is all there is. `only`: nodes that take part, all if empty.
    `degraded`: nodes that were confirmed to be off need not be seen, and their peers may serve alone. `consents`: whose
    changes may go. `unasked`: no human asked for this run (rule nobody-asked). `left_alone`: machines that are left as they
    are, by their names: a resource, or "LAYER on NODE". `fences`: a node that served and is lost may be switched off,
    so that the other one takes over. `leaves_all_layers`: every layer is left as it is.
    """

    direction: Direction
    resources: WantedResources = field(converter=WantedResources)
    apply_config: bool = False
    stack: LayerStack | None = None
    only: frozenset[str] = field(default=frozenset())
    degraded: bool = False
    consents: tuple[Consent, ...] = ()
    unasked: bool = False
    left_alone: frozenset[str] = field(default=frozenset())
    fences: bool = False
    leaves_all_layers: bool = False
    # a person has decided that a node may start alone although nobody can know how old its copy is
    risks_old_data: bool = False
    cluster: str = ""  # its name; "" for a goal that is about a part of it, and says nothing about the rest
    configured_services: tuple[ServiceRecord, ...] = ()  # the parts of every service in cluster.toml
    on_nodes: bool = False  # the nodes with storage run a supervisor each
    hand_over: bool = False  # they stop their layers in order when they shut down
    replaces_config: bool = False  # also a cluster.toml that somebody else has given the nodes
    agreed: frozenset[str] = frozenset()  # the words of the changes to which the owner has agreed
    gives_up_restores: bool = False  # those that were interrupted
    leaves_installation: bool = False  # the nodes' program and cluster.toml stay as they are
    gives_way: str = ""  # on this node, the layers of `left_alone` are stopped before any layer starts
    empties: str | None = None  # the run only moves the addresses away from this node; "": it only gives them back
    mount_points: tuple[str, ...] = field(default=(), repr=False)  # those of cluster.toml

    @property
    def applies_config(self) -> bool:
        """Whether a run to this goal brings the nodes in line with all of cluster.toml."""
        is_partial = self.leaves_installation or self.only or self.consents or any(one.to for one in self.resources)
        return not (self.unasked or self.direction is Direction.DOWN or not self.cluster or is_partial)

    @property
    def wants_drbd_9(self) -> bool:
        """Whether nodes with DRBD 8.4 are to be upgraded."""
        return bool(self.resources) and self.resources[0].upgrades

    @property
    def arbiter(self) -> Arbiter:
        """The arbiter that decides whether a node may go on alone."""
        return NO_ARBITER if self.stack is None else self.stack.arbiter

    def leaves_layer_alone(self, layer: str, node: str) -> bool:
        """Whether this run leaves a layer on a node as it is, and does not start it."""
        return self.leaves_all_layers or f"{layer} on {node}" in self.left_alone

    def for_stopping_victim(self, node: str) -> Goal:
        """Return the goal that takes down only this node, so that its changes can be saved and discarded."""
        return evolve(self, direction=Direction.DOWN, only=frozenset({node}))

    def for_step(self, step: Step) -> Goal:
        """The goal this step serves: a split brain's victim is taken down on the way up, and an older Primary is made
        Secondary."""
        victims = {one.victim for one in self.consents}
        if self.direction is Direction.DOWN or not step.kind.stops:
            return self
        if step.node in victims:
            return self.for_stopping_victim(step.node)
        # what the other side carries goes on
        return evolve(self, only=frozenset({step.node})) if step.kind.demotes else self

    def participating_nodes(self, nodes: tuple[str, ...], facts: ClusterFacts) -> tuple[str, ...]:
        """Return the nodes among `nodes` that this run acts on."""
        gone = self.skipped_off_nodes(facts)
        return tuple(node for node in nodes if node not in gone and (not self.only or node in self.only))

    def skipped_off_nodes(self, facts: ClusterFacts) -> frozenset[str]:
        """Return the nodes that this run does without: those confirmed to be off, if `degraded` allows that."""
        return facts.nodes_fenced if self.degraded else frozenset()


@frozen
class Step:
    """One thing for one node to do."""

    kind: StepKind
    node: str
    resource: str
    layer: str = ""
    because: str = ""
    identifiers: str = ""  # this side must still have them when the step runs; "" if the step brings its own proof
    row: Row | None = field(default=None, eq=False, repr=False)  # None if the step is only asked for its key
    replaces: bool = False  # the kernel knows the resource already: only what is missing is added
    volume: int | None = None  # the one of several volumes that it acts on
    follows: str = ""  # the lane of an earlier step that it is sent together with
    peer: str = ""  # the other end of the connection that it is about, where the node has several
    forced: bool = False  # a stop that ends whatever uses the layer, instead of failing
    victim: str = ""  # the other node, which it switches off, shuts out or asks about
    part: str = ""  # the name of the kept part that it is about
    args: object = None  # of the class that its kind takes

    def arguments(self, kind: type[Args]) -> Args:
        """Return the step's arguments. Raises TypeError if they are of another class than `kind`."""
        if not isinstance(self.args, kind):
            raise TypeError(f"{self.key} takes {kind.__name__}, not {self.args!r}")
        return self.args

    @classmethod
    def from_row(
        cls, row: Row, node: str, resource: str, layer: str = "", *, words: dict[str, str] | None = None, **details: Any
    ) -> Step:
        """The step of a row for one node. `words` fill the gaps in the row's reason. Raises TypeError unless
        `args` are those of its kind."""
        if row.step is None:
            raise ValueError(f"{row.event}: the row has no step")
        if not isinstance(details.get("args"), row.step.takes):
            raise TypeError(f"{row.step.value} takes {row.step.takes.__name__}")
        details.setdefault("because", row.because.format(**words) if words else row.because)
        return cls(row.step, node, resource, layer, row=row, **details)

    @classmethod
    def on_request(
        cls, table: tuple[Row, ...], state: Enum, kind: StepKind, node: str, resource: str, **details: Any
    ) -> Step:
        """A step that a person asks for. Raises ValueError unless the table has it in this state."""
        row = choose_row(tuple(row for row in table if row.step is kind), state)
        if row is None:
            raise ValueError(f"{kind.value} does not lead away from {state.value}")
        return cls.from_row(row, node, resource, **details)

    def with_row(self, row: Row) -> Step:
        """The same step, as that of another row."""
        return evolve(self, kind=row.step or self.kind, row=row)

    @property
    def event(self) -> str:
        """The event of its row."""
        return "" if self.row is None else self.row.event

    @property
    def key(self) -> StepKey:
        """Its name within one run."""
        name = self.layer or self.part
        part = f"to-{self.peer}" if self.peer else name if self.volume is None else f"volume-{self.volume}"
        return _build_step_key(self.kind, part, self.resource, self.node, self.layer)

    @property
    def stack_machine(self) -> str:
        """For a step of the stack, "LAYER on NODE". Empty for a step of a resource."""
        return "" if self.resource else f"{self.layer} on {self.node}"

    @property
    def description(self) -> str:
        """What it does, for people."""
        if self.part:
            return f"{self.kind.words} the {self.part} on {self.node}"
        if self.kind.installs or self.kind.plain_name:
            about = "" if self.kind.installs or not self.resource else f" ({self.resource})"
            return f"{self.kind.words}{about} on {self.node}"
        if self.kind.excludes_peer:  # "fence peer r0 on NODE" would read as if that node were switched off
            return f"take over {self.resource} on {self.node}"
        if not self.layer:
            to = f" to {self.peer}" if self.peer and self.kind.connects else ""
            return f"{self.kind.words} {self.resource} on {self.node}{to}"
        what = layer_spec_by_name(self.layer).stop if self.kind.stops else layer_spec_by_name(self.layer).start
        about = self.resource or layer_id(self.layer).subject
        return f"{what}{f' ({about})' if about else ''} on {self.node}"

    @property
    def claim_subject(self) -> str:
        """What a claim of this step on a node is about: the resource, or the layer."""
        return self.resource or self.layer.replace(" ", "-")

    @property
    def execution_lane(self) -> str:
        """The lane in which the step runs. Steps of one lane of one node are carried out one after the other; lanes run
        at the same time."""
        return self.follows or self.resource or layer_id(self.layer).subject or "stack"

    @property
    def destructive(self) -> bool:
        """Whether the step is destructive, and so is claimed on the node before it runs."""
        return self.key.destructive


@lru_cache(4096)
def _build_step_key(kind: StepKind, part: str, resource: str, node: str, layer: str) -> StepKey:
    key = StepKey(":".join(word.replace(" ", "-") for word in (kind.value, part, resource, node) if word))
    key.action, key.node, key.resource, key.layer = kind, node, resource, layer
    made_once = bool(layer) and not (resource or kind.stops) and layer_spec_by_name(layer).once
    key.destructive = kind.destructive or made_once
    return key


@frozen
class RunLedger:
    """What the journal remembers that no look can show.

    `sent`: keys of steps sent in this run, with the node's uptime (s) when they began. `in_flight`: keys not yet
    answered. `failed`: key and what was seen. `chosen`: per resource, the node picked where one had to be.
    """

    sent: tuple[tuple[StepKey, float], ...] = ()
    in_flight: frozenset[StepKey] = field(default=frozenset())
    failed: tuple[tuple[str, str], ...] = ()
    chosen: tuple[tuple[str, str], ...] = ()
    # resource, node, identifiers: the last that any run saw there
    newest: tuple[tuple[str, str, Identifiers], ...] = ()
    stalled: frozenset[str] = field(default=frozenset())
    # resource, and where this run has saved and verified its victim's changes
    archives: tuple[tuple[str, str], ...] = ()
    ended: frozenset[StepKey] = field(default=frozenset())  # those in flight of which only the look is still to come
    planned_connects: frozenset[str] = field(default=frozenset())  # resources; a plan expects a connect to succeed

    def archives_valid_after(self, steps: tuple[Step, ...]) -> tuple[tuple[str, str], ...]:
        """The archives that these steps leave valid: a side that has to be demoted was writing again since it was
        saved."""
        written = {step.resource for step in steps if step.kind.demotes}
        return tuple((resource, place) for resource, place in self.archives if resource not in written)

    def is_busy(self, resource: str = "", node: str = "") -> bool:
        """Whether a step is under way. `resource` and `node`, if given, narrow the question."""
        return any(resource in ("", key.resource) and node in ("", key.node) for key in self.in_flight)

    def failure_of(self, key: StepKey) -> str | None:
        """What was seen when that step failed in this run; None if it did not."""
        return dict(self.failed).get(key) if self.failed else None

    def uptime_when_sent(self, key: StepKey) -> float | None:
        """The node's uptime when that step was last sent, seconds."""
        return dict(self.sent).get(key)


@frozen
class RunState:
    """A run as `decide` sees it: what it is to reach, what was seen last, and what it has tried."""

    goal: Goal
    facts: ClusterFacts
    ledger: RunLedger = Factory(RunLedger)

    def for_stopping_victim(self, node: str) -> RunState:
        """Return this run with the goal of `Goal.for_stopping_victim`."""
        return evolve(self, goal=self.goal.for_stopping_victim(node))


@frozen
class GoalReached:
    """The decision that the cluster has reached the goal. `warnings` are for people."""

    warnings: tuple[str, ...] = ()


@frozen
class ReadySteps:
    """Steps that may be sent now, all at once. `later`: as ready, but a node carries out one destructive step at a
    time."""

    steps: tuple[Step, ...]
    later: tuple[Step, ...] = field(default=(), eq=False)


@frozen
class Waiting:
    """The decision to wait for an event. `deadline`: seconds this may take; None where progress is the measure.
    `beside`: the same event of other resources."""

    event: str
    why: str
    deadline: float | None
    resource: str = ""
    nodes: tuple[str, ...] = ()
    layer: str = ""  # of the stack, where that is what has to move
    beside: tuple[Waiting, ...] = field(default=(), eq=False)
    seen: str = field(default="", eq=False)  # `why` with the layer's plain name, for a refusal


def wait_for_answers(resource: str = "") -> Waiting:
    """The decision while steps are under way, and nothing else can be done."""
    return Waiting("answers", "steps are being carried out", None, resource)


@frozen
class FreshFactsNeeded:
    """The decision to look at nodes (again) before anything else is decided. `urgent`: clients wait, so a supervisor
    begins the repair, which looks first."""

    nodes: tuple[str, ...]
    why: str
    urgent: bool = False


class RefusalKind(Enum):
    """Why a run was refused. Its value is the exit code of the command."""

    RULE = 3
    FAILED = 4
    DEADLINE = 5
    UNREACHABLE = 6


@frozen
class Refused:
    """The decision that no step may be taken, with the rule, the evidence and what to type next. `machine`: the layer
    that is refused ("samba on NODE"), if the refusal is about one."""

    rule: str
    what: str
    evidence: str
    advice: Advice = field(alias="remedy", converter=as_advice)
    kind: RefusalKind = RefusalKind.RULE
    machine: str = ""

    @property
    def remedy(self) -> str:
        """The advice in words."""
        return str(self.advice)

    @property
    def is_failed_step(self) -> bool:
        """Whether the step was tried and has failed, so that no rule has refused it."""
        return self.rule == "step-failed"

    def __str__(self) -> str:
        if self.is_failed_step:
            return f"could not {self.what}: {self.evidence}; {self.remedy}"
        return f"refused: {self.what}: {self.evidence} (rule {self.rule}); {self.remedy}"


Decision = GoalReached | ReadySteps | Waiting | FreshFactsNeeded | Refused
