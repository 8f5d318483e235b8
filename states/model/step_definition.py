"""What defines a kind of step, and the key that names a step within a run.

The kinds of DRBD and of layers are in `step_kinds.py`. An ability or an arbiter defines its own in its `steps.py`.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from operator import attrgetter
from types import NoneType
from typing import Any

from attrs import frozen

from states.model.facts import ClusterFacts
from states.model.resource_on_node import ResourceOnNode

Sides = tuple[ResourceOnNode, ResourceOnNode]
"""One volume on the step's node, and on its peer."""
GENERAL_RULES = ("nobody-asked", "other-manager", "cannot-describe", "same-device")
"""They judge every kind that is not exempt from them."""


class ActsOn(Enum):
    """What a step changes, if its resource has several volumes."""

    ALL_VOLUMES = auto()
    ONE_VOLUME = auto()
    NO_VOLUME = auto()


class WaitsFor(Enum):
    """Which steps under way hold a step back, because they change what it stands on."""

    ITSELF = auto()
    SIDE = auto()  # any step of its resource on its node
    RESOURCE = auto()  # any step of its resource
    ALL = auto()


class WorksOn(Enum):
    """The device on which a step works for longer, the larger that device is."""

    DRBD = auto()
    DISK = auto()  # the one below DRBD, or that of its metadata


class Purpose(Enum):
    """What a plan is for if it has a step of such a kind. Of several, the first one here is named."""

    UPGRADE = "take {nodes} to DRBD 9"
    RETIRE = "stop what cluster.toml no longer names"
    COMPARE = "compare the disks, and to copy all data again if they differ"
    GROW = "grow to the size in cluster.toml"
    ADJUST = "put the wished settings into force"
    RECORD_SERVICE = "record on the nodes what each service is made of"
    PLACE_ADDRESSES = "put the addresses where `orchestrate move` has left them"
    RUN_SUPERVISORS = "give the nodes' supervisors this cluster.toml and this release of orchestrate"
    END_SUPERVISORS = "remove the supervisors from the nodes"


@frozen(eq=False, repr=False)
class StepKind:
    """What is true of every step of one kind. Its call on the node is a `StepCall` in `orchestrator/`."""

    value: str  # its name in plans and journals
    timeout_seconds: float  # on the node. A layer above DRBD has its own
    acts_on: ActsOn = ActsOn.ALL_VOLUMES
    waits_for: WaitsFor = WaitsFor.SIDE
    takes: type = NoneType  # the class of `Step.args`
    rules: tuple[str, ...] = ()  # the names of the safety rules that judge it, beside the general ones
    exempt_from: tuple[str, ...] = ()
    effect: Callable[[Any], ClusterFacts] | None = None  # the facts that a plan expects after it, from a `PlannedStep`
    # what a plan then expects of each volume and connection, from its two sides and the `WantedResource`
    pair_effect: Callable[[ResourceOnNode, ResourceOnNode, Any], Sides] | None = None
    journal_expect: Callable[[Any], str] = attrgetter("identifiers")  # "expect" in the journal, from the `Step`
    # for `history`: what was done, and what could not be done
    history_words: tuple[str, str] = ("ran {do} for {about} on {node}", "run {do} for {about} on {node}")
    destructive: bool = False  # it ends something for ever if it is wrong, so the node lets it run only once
    connects: bool = False  # the node begins to look for its peer
    stops: bool = False  # it is on the way down
    demotes: bool = False
    hands_over: bool = False  # it moves the Primary role, and is sent together with the layers of a service
    excludes_peer: bool = False  # `Step.victim` cannot write afterwards, so that this node may take over
    of_recovery: bool = False  # the consent to a recovery covers it, on whichever connection
    saves: bool = False  # this machine carries it out, and saves the changes of a split brain's victim
    discards: bool = False  # it gives up a node's changes, so the journal keeps it for ever
    may_lose_nothing: bool = False  # a supervisor may take it although it is destructive, if that is proven
    keeps_data: bool = False  # it gives metadata to a disk that has data
    pauses_manager: bool = False
    before_layer: str = ""  # that layer of its resource starts after it
    leaves_drbd_alone: bool = False  # so it may run although another program manages the resource
    manager_only: bool = False  # no recovery needs it, so it stays with another manager even while that is paused
    only_records: bool = False  # it repairs nothing, and does not count against a supervisor's limit of repairs
    installs: bool = False  # it is about `orchestrate` itself on a node, and about no resource
    works_on: WorksOn | None = None  # its time limit begins again as long as that device works
    purpose: Purpose | None = None
    plain_name: str = ""  # for people, if `value` has a word of our own
    stage: str | None = None  # what a file server's owner sees in its place, if it is a usual step; "" for nothing

    @property
    def words(self) -> str:
        """What it does, for people."""
        return self.plain_name or self.value.replace("-", " ")

    @property
    def rule_names(self) -> set[str]:
        """All rules that judge it. A step that cannot be undone also needs readable records of recoveries."""
        return {*GENERAL_RULES, *self.rules, *(["one-victim"] if self.destructive else [])} - set(self.exempt_from)

    def __repr__(self) -> str:
        return f"<{self.value}>"


ONE, NONE = ActsOn.ONE_VOLUME, ActsOn.NO_VOLUME
DRBD, DISK = WorksOn.DRBD, WorksOn.DISK
ITSELF, RESOURCE, ALL = WaitsFor.ITSELF, WaitsFor.RESOURCE, WaitsFor.ALL

job_step = partial(StepKind, timeout_seconds=0, acts_on=NONE, installs=True, exempt_from=GENERAL_RULES[1:])
"""Makes a kind of step for a job. Its work has its own time limits, and the runs that it makes have their own rules."""


class StepKey(str):
    """The name of a step within one run: the same facts give the same key. Nodes, the journal and `--json` get its
    text. Code reads its fields."""

    __slots__ = ("action", "destructive", "layer", "node", "resource")

    action: StepKind
    node: str
    resource: str
    layer: str
    destructive: bool
