"""What was seen: frozen values, each with the node it was seen on and when. What could not be seen is UNKNOWN.

Times are seconds of the orchestrator's own monotonic clock; sizes and out-of-sync are KiB, as DRBD counts them.
"""

from __future__ import annotations

from enum import Enum
from functools import cached_property
from typing import Any, Self

from attrs import field, frozen

from states.model.address_move import NO_MOVE, AddressMove
from states.model.by_name import PairsByName, TupleByName
from states.model.change import Change
from states.model.consent import RecoveryRecord
from states.model.fast_evolve import evolve
from states.model.fullness import Fullness
from states.model.installation import Installation
from states.model.job import JobRecord
from states.model.layer_names import layer_id
from states.model.mount_point import MountPointFiles
from states.model.past_fence import PastFence
from states.model.program_version import ProgramVersion
from states.model.remedy import Advice
from states.model.resource_on_node import ResourceOnNode, Settings
from states.model.running_config import RecordsOnNode
from states.model.sizes import ActiveVolume
from states.model.state_enums import (
    ConnectionState,
    Layer,
    Node,
)
from states.model.supervisor_status import SupervisorIdentity
from states.model.witness import NO_WITNESS, WitnessOnNode


class DrbdGeneration(Enum):
    """Families of DRBD that differ in commands, identifiers and handshake."""

    __hash__ = object.__hash__  # as in `ToolOutputEnum`

    V83 = "8.3"
    V84 = "8.4"
    V9 = "9"
    UNKNOWN = "unknown"


@frozen
class LayerFact:
    """One layer of the stack on one node, with what was seen in words (or a diff, for a file that differs).

    `since`: the node's uptime in seconds when it began to hang; None where it does not, or nobody on the node knows.
    `room`: of a file system, while its mount is Up. `notes`: what `check` warns of although the layer works, each
    with its advice.
    """

    name: str
    state: Layer
    detail: str = ""
    since: float | None = None
    room: Fullness | None = None
    notes: tuple[tuple[str, Advice], ...] = ()
    commands: tuple[str, ...] = ()  # shell commands that would bring it Up, for a layer that may be left to its owner
    not_installed: bool = False  # of the layer `module`: the running kernel has no DRBD at all
    volume: ActiveVolume | None = None  # of the layer `active`
    version: str = ""  # has to be equal on all nodes: the digest of `authkey`, the config_version of `files`
    program: ProgramVersion | None = None  # of a daemon that cannot work with another version on the other node
    boot_links: tuple[str, ...] = ()  # of the layer `boot`: what starts DRBD at boot
    awaits_fencing: bool = False  # of the layer `dlm`: its locks are stopped until a node is off
    needs_reboot: bool = False  # it is Hung in the kernel, and nothing but a reboot of this node ends that
    plain_users: int | None = None  # of the layer `ctdb` before its first start: users of the node's plain Samba
    held: tuple[str, ...] = ()  # of the layer `addresses`: those that the node has, without their prefixes
    moved: AddressMove = NO_MOVE  # of the layer `addresses`: the node's record of a move
    failback_waits: bool = False  # of the layer `addresses`: it gets none while a client would lose a file by that
    cut_off: tuple[str, ...] = ()  # of the layer `addresses`: nodes that it knows to lack the network of their clients
    without_nfs: str = (
        ""  # of the layer `exports`: the address of the NFS clients, if the node has it, but no NFS server
    )
    would_hide: MountPointFiles | None = None  # of the layer `mount`, while it is Down
    lock_recovery_seconds: int = field(default=0, eq=False)  # of a GFS2's `mount`: if the other node were lost now
    # of `address`: its connections could be recorded, and are not. Of a layer of files: the record of them is outdated
    unrecorded: bool = field(default=False, eq=False)
    changes: tuple[Change, ...] = field(default=(), eq=False)  # of a layer of files: what writing them would change
    follows_config: bool = False  # of such a layer that is Failed: each file that differs is as we have written it
    serves_since: float = field(
        default=0.0, eq=False
    )  # the node's uptime when it got a service's address; 0: not known

    @property
    def kind(self) -> str:
        """The kind of the layer, such as `mount`."""
        return layer_id(self.name).kind


@frozen
class OperationClaimFact:
    """A destructive operation claimed on a node. `running`: its shell is alive in this boot; `code` None: no
    outcome."""

    op_id: str
    step: str
    resource: str
    code: int | None
    running: bool


@frozen
class PendingFenceFact:
    """A node that has to be off before this one goes on. `since`: this node's uptime when that was first asked for,
    seconds.

    `said`: why it is not off yet, in the fence agent's words; "" where no agent has failed.
    """

    victim: str
    since: float
    said: str = ""


@frozen
class OtherManagerFact:
    """Another program that manages a resource on this node.

    `called`: the resource's name there. `sure`: False where the program runs and cannot be asked which resources it
    has. `runs`: False where only the next boot starts it. `paused`: it was told to leave it alone. `ours`: a recovery
    told it so, and not a human.
    """

    program: str
    resource: str
    called: str = ""
    sure: bool = True
    runs: bool = True
    paused: bool = False
    ours: bool = False


class LayerFactsByName(TupleByName[LayerFact]):
    """The layers of a node."""


class SidesByResource(PairsByName[ResourceOnNode]):
    """The sides of a node by their resources."""

    @cached_property
    def has_several_peers(self) -> bool:
        """Whether a side has several peers, or had several before it was replaced."""
        return any(side.peer for _, side in self)

    def with_item(self, item: tuple[str, ResourceOnNode]) -> Self:
        """Return a copy with one side replaced or added, and carry `has_several_peers` over. See TupleByName."""
        new = super().with_item(item)
        new.has_several_peers = self.has_several_peers or bool(item[1].peer)
        return new


@frozen
class NodeFacts:
    """Everything one look saw on one node. `uptime` and `ended`: its own clock when the look began and ended,
    seconds."""

    name: str
    state: Node
    seen_at: float = 0.0
    why: str = ""
    boot_id: str = ""
    hostname: str = ""
    uptime: float = 0.0
    ended: float = 0.0
    generation: DrbdGeneration = DrbdGeneration.UNKNOWN
    version: str = ""
    layers: LayerFactsByName = field(default=LayerFactsByName(), converter=LayerFactsByName)
    sides: SidesByResource = field(default=SidesByResource(), converter=SidesByResource)
    claims: tuple[OperationClaimFact, ...] = ()
    fresh: bool = True
    # nodes this one knows to be off: its fence agent, or a human, said so, and they were not seen since
    off: tuple[str, ...] = ()
    recoveries: tuple[RecoveryRecord, ...] = ()  # what it has on disk of recoveries from split brain
    # resources of which it has such a record that cannot be read: whom it names is not known
    unreadable_recoveries: tuple[str, ...] = ()
    fencing: tuple[PendingFenceFact, ...] = ()
    # why nobody is to touch it unasked, as it has that on disk: "down", or a human's words; "" if nothing
    maintenance: str = ""
    lease_holder: str = ""  # who is at work on it under the lease; "" if nobody is
    lease_epoch: int = 0  # how often the lease has got a new holder
    sessions: int | None = None  # open SMB sessions; None where no smbd runs, or nobody counted
    managers: tuple[OtherManagerFact, ...] = ()  # other programs that manage resources here
    user: str = ""  # who looked at it; "" for root
    # as `sides`, of resources for which this node has no disk and only votes
    tie_breakers: SidesByResource = field(default=SidesByResource(), converter=SidesByResource)
    # the command that installs what is missing there; "" if nothing is, or its distribution is not known
    to_install: str = ""
    records: RecordsOnNode | None = None  # its records of services and of unguarded peers; None if they were not seen
    watcher: SupervisorIdentity | None = None  # the supervisor that watches it
    answers: bool = False  # it could not be looked at, and something there answered: it refused our key, or a session
    watcher_logged_in: bool = False  # a supervisor has a process there, even if it is late with renewing its lock
    look_hangs: bool = False  # it ran a look, which did not end in time
    look_reached: int = 0  # how many parts of its answer an unfinished look has printed
    late: bool = False  # it could not be looked at because a time limit ran out, and not because something failed
    inconclusive: bool = False  # it is late, and may not be lost: its SSH port answers, or the wait was too short
    heard: str = ""  # it could not be looked at, and this shows that it runs, such as an answer of the clients' address
    unwatched: tuple[str, ...] = ()  # resources that DRBD runs here, and that cluster.toml does not name
    tickets: Settings = ()  # a resource, and the words of its ticket
    leaving: bool = False  # it is shutting down, and stops its own layers
    power_asked: float | None = None  # its uptime when it last asked a fence agent in vain whether its peer is off
    installation: Installation | None = None  # None if nothing is installed, and nothing is to be
    witness: WitnessOnNode = NO_WITNESS
    freeze_uptimes: tuple[
        float, ...
    ] = ()  # with a service: its uptimes when DRBD last began and ceased to wait for its handler
    off_since: float = 0.0  # with a service: its uptime when it learnt that the other node is off; 0 if it has not
    next_version: str = ""  # of the module that it would load now; read only while 8.4 runs and DRBD 9 is wanted
    jobs: tuple[JobRecord, ...] = ()
    # packages of the pair's daemons that apt offers, and automatic updates leave out; None if none is held back
    waiting_updates: tuple[str, ...] | None = None
    last_fence: PastFence | None = None  # since its boot

    @property
    def reachable(self) -> bool:
        """Whether this look reached the node. False says nothing about what the node is doing."""
        return self.state is Node.REACHABLE

    def has_resource(self, resource: str) -> bool:
        """Whether the look was about this resource."""
        return resource in self.sides.index_by_name or resource in self.tie_breakers.index_by_name

    def side(self, resource: str) -> ResourceOnNode:
        """This node's side of a resource; all-unknown if it could not be seen."""
        at = self.sides.index_by_name.get(resource)
        return (
            self.sides[at][1]
            if at is not None
            else self.tie_breakers.value_for_name(resource) or ResourceOnNode(self.name)
        )

    def layer(self, name: str) -> LayerFact:
        """One layer; UNKNOWN if it could not be seen."""
        at = self.layers.index_by_name.get(name)
        return LayerFact(name, Layer.UNKNOWN, "not seen") if at is None else self.layers[at]

    def layer_for_resource(self, name: str, resource: str) -> LayerFact:
        """One layer as this resource needs it: the definition is its own, the others are shared."""
        defined = self.side(resource).defined if name == "config" else None
        return self.layer(name) if defined is None else LayerFact(name, defined.state, defined.detail)

    def recovery_record(self, resource: str) -> RecoveryRecord | None:
        """What this node has on disk of a recovery of that resource."""
        return next((record for record in self.recoveries if record.consent.resource == resource), None)

    def with_side(self, resource: str, side: ResourceOnNode, **more: Any) -> NodeFacts:
        """The same look with one side replaced, and other fields of the node."""
        if resource in self.tie_breakers.index_by_name:
            return evolve(self, tie_breakers=self.tie_breakers.with_item((resource, side)), **more)
        return evolve(self, sides=self.sides.with_item((resource, side)), **more)

    def with_layer(self, fact: LayerFact) -> NodeFacts:
        """The same look with one layer replaced, or added where it had none."""
        return evolve(self, layers=self.layers.with_item(fact))


def _keep_links_within_cluster(nodes: tuple[NodeFacts, ...]) -> tuple[NodeFacts, ...]:
    """Reduce each side with several peers to its connection to another node of the cluster."""
    if not any(node.sides.has_several_peers for node in nodes):
        return nodes
    return tuple(
        evolve(
            node,
            sides=tuple(
                (name, side.towards([other.name for other in nodes if other is not node and other.has_resource(name)]))
                for name, side in node.sides
            ),
        )
        for node in nodes
    )


@frozen
class ClusterFacts:
    """The newest look at each node, in the order of the configuration. `pairs`, `views`, `volume_numbers`: what
    `states.machines.resource_pair` and `states.model.per_volume_facts` have worked out of these facts: they are asked
    many times. `addresses_on_no_node`: only in the facts that people see, because one look cannot tell such an address
    from one that moves. `waits`: also only there. Sentences that say what clients wait for, although all layers run.
    `unpowered`: also only there. Nodes whose power switches say that they are off, which no rule relies on."""

    nodes: tuple[NodeFacts, ...] = field(default=(), converter=_keep_links_within_cluster)
    addresses_on_no_node: tuple[str, ...] = field(default=(), repr=False)
    waits: tuple[str, ...] = field(default=(), repr=False)
    unpowered: tuple[str, ...] = field(default=(), repr=False)
    pairs: dict[str, Any] = field(factory=dict, init=False, eq=False, repr=False)
    views: dict[str, tuple[ClusterFacts, ...]] = field(factory=dict, init=False, eq=False, repr=False)
    volume_numbers: dict[str, tuple[int, ...]] = field(factory=dict, init=False, eq=False, repr=False)

    def node(self, name: str) -> NodeFacts:
        """Facts of one node. Raises KeyError for a name outside the cluster."""
        for node in self.nodes:
            if node.name == name:
                return node
        raise KeyError(name)

    @property
    def nodes_fenced(self) -> frozenset[str]:
        """Nodes that cannot be seen, and that a node that can be seen has on record as off. They have not used the data
        since, so plans go by this. One may have been switched on again: what people are told goes by
        `nodes_known_off`."""
        dark = [node.name for node in self.nodes if not node.reachable]
        return frozenset(name for name in dark if any(name in node.off for node in self.nodes if node.reachable))

    @property
    def nodes_known_off(self) -> frozenset[str]:
        """The nodes of `nodes_fenced` that were waited for in vain, and show no sign of life."""
        return frozenset(
            name for name in self.nodes_fenced if not self.node(name).inconclusive and not self.sign_of_life(name)
        )

    def describe_fence_of(self, name: str) -> str:
        """Return the sentences that say which node has switched this one off, and why; "" if none has that on
        record."""
        found = ((node.name, node.last_fence) for node in self.nodes if node.reachable and name in node.off)
        return next((fence.describe(by) for by, fence in found if fence is not None and fence.victim == name), "")

    def sign_of_life(self, name: str) -> str:
        """Return the evidence that a node runs although it could not be looked at; "" if there is none."""
        node = self.node(name)
        return (
            "it answers" if node.answers or node.look_hangs else node.heard or describe_drbd_connection_to(self, name)
        )

    def is_only_slow(self, name: str) -> bool:
        """Whether the node has not answered in time, and either runs or cannot be shown to be lost by any other
        node."""
        node = self.node(name)
        blind = node.inconclusive and not any(one.reachable for one in self.nodes)
        return node.late and (blind or bool(self.sign_of_life(name)))

    def describe_silence(self, name: str) -> str:
        """Return the words that follow the name of a node that could not be looked at, and is not said to be off."""
        if name in self.unpowered:
            return "has no power"
        slow = self.node(name).inconclusive or self.is_only_slow(name)
        return "did not answer in time" if slow else "cannot be reached"

    def describe_absence(self, name: str) -> str:
        """Return the words that follow the name of any node that could not be looked at."""
        return self.describe_off() if name in self.nodes_known_off else self.describe_silence(name)

    @property
    def leaders(self) -> frozenset[SupervisorIdentity]:
        """The supervisors that have the lock of a node that answers."""
        return frozenset(node.watcher for node in self.nodes if node.reachable and node.watcher is not None)

    def describe_off(self, words: str = "is off") -> str:
        """Return the words that follow the name of a node of `nodes_known_off`. With a witness, that node cannot write,
        but may have power."""
        return "is shut out" if any(node.witness != NO_WITNESS for node in self.nodes) else words

    def resource_sides(self, resource: str, nodes: tuple[str, ...]) -> tuple[ResourceOnNode, ...]:
        """Both sides of a resource, in the order of `nodes`, each with its connection to the other."""
        return tuple(
            self.node(name).side(resource).towards([other for other in nodes if other != name]) for name in nodes
        )

    def with_node(self, node: NodeFacts) -> ClusterFacts:
        """The same cluster with a newer look at one node."""
        nodes = tuple([node if old.name == node.name else old for old in self.nodes])
        return ClusterFacts(nodes, self.addresses_on_no_node, self.waits, self.unpowered)


def describe_drbd_connection_to(facts: ClusterFacts, name: str) -> str:
    """Describe a DRBD connection from another node to this node; "" if there is none. A connection between two other
    nodes says nothing about this node."""
    for other in [node for node in facts.nodes if node.name != name]:
        for resource, side in other.sides:
            named = [link for link in (*side.several_peers, side.tie) if link is not None and link.peer == name]
            peers = [one.name for one in facts.nodes if one is not other and resource in one.sides.index_by_name]
            only = side.connected and not side.several_peers and not named and name in (peers or [name])
            if only or any(link.state is ConnectionState.CONNECTED for link in named):
                return f"{resource} on {other.name} is connected to it"
    return ""
