"""The kinds of steps, each with one record of what is true of it, and the key that names a step within a run."""

from __future__ import annotations

from enum import Enum, auto
from typing import TYPE_CHECKING, Self

from attrs import frozen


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


@frozen
class StepKind:
    """What is true of every step of one kind."""

    timeout_seconds: float  # on the node. A layer above DRBD has its own
    acts_on: ActsOn = ActsOn.ALL_VOLUMES
    waits_for: WaitsFor = WaitsFor.SIDE
    destructive: bool = False  # it ends something for ever if it is wrong, so the node lets it run only once
    per_connection: bool = False  # a node with several connections checks each of them first
    hands_over: bool = False  # it moves the Primary role, and is sent together with the layers of a service
    of_recovery: bool = False  # the consent to a recovery covers it, on whichever connection
    leaves_drbd_alone: bool = False  # so it may run although another program manages the resource
    manager_only: bool = False  # no recovery needs it, so it stays with another manager even while that is paused
    only_records: bool = False  # it repairs nothing, and does not count against a supervisor's limit of repairs
    installs: bool = False  # it is about `orchestrate` itself on a node, and about no resource


ONE, NONE = ActsOn.ONE_VOLUME, ActsOn.NO_VOLUME
ITSELF, RESOURCE = WaitsFor.ITSELF, WaitsFor.RESOURCE


class Action(Enum):
    """Kinds of steps, by their names in plans and journals. `orchestrator/drbd` knows how to say each to a node."""

    __hash__ = object.__hash__  # as in `ToolOutputEnum`

    kind: StepKind

    def __new__(cls, word: str, *kind: StepKind) -> Self:
        """A member's value is its word alone."""
        member = object.__new__(cls)
        member._value_, (member.kind,) = word, kind
        return member

    if TYPE_CHECKING:

        @property
        def value(self) -> str:
            """The word."""

    # fmt: off
    START_LAYER     = "start-layer",         StepKind(60, NONE, ITSELF)
    STOP_LAYER      = "stop-layer",          StepKind(60, NONE, ITSELF)
    # it initialises the bitmap of the whole device, as DISTRUST does
    CREATE_METADATA = "create-metadata",     StepKind(300, ONE, destructive=True, manager_only=True)
    ATTACH          = "attach",              StepKind(120, ONE, per_connection=True)  # it applies the activity log
    CONNECT         = "connect",             StepKind(30, per_connection=True)
    FORCE_PRIMARY   = "force-primary",       StepKind(60, destructive=True, per_connection=True, manager_only=True)
    CLEAR_BITMAP    = "clear-bitmap",        StepKind(120, ONE, destructive=True, manager_only=True)
    PROMOTE         = "promote",             StepKind(60, per_connection=True, hands_over=True, manager_only=True)
    DEMOTE          = "demote",              StepKind(60, hands_over=True)
    TAKE_DOWN       = "take-down",           StepKind(120)
    # DRBD asks the fence-peer handler first
    PROMOTE_ALONE   = "promote-alone",       StepKind(120, hands_over=True, manager_only=True)
    RELEASE         = "release-backing",     StepKind(60, ONE)
    NOTE_USE        = "note-use",            StepKind(30, ONE)
    DISTRUST        = "distrust",            StepKind(300, ONE, destructive=True)
    RECORD_CONSENT  = "record-consent",      StepKind(30, of_recovery=True, leaves_drbd_alone=True)
    SAVE            = "save-changes",        StepKind(0, of_recovery=True)  # this machine does it, not the node
    RECORD_ARCHIVE  = "record-archive",      StepKind(30, of_recovery=True)
    DISCARD         = "discard-changes",     StepKind(30, destructive=True, per_connection=True)
    FORGET          = "forget-recovery",     StepKind(30, of_recovery=True, leaves_drbd_alone=True)
    # until the manager's last monitor operation has ended
    PAUSE_MANAGER   = "pause-manager",       StepKind(150, leaves_drbd_alone=True)
    RESUME_MANAGER  = "resume-manager",      StepKind(150, leaves_drbd_alone=True)
    VERIFY          = "verify",              StepKind(30)  # only to start it
    # two tries of the agent, and the cluster's own time to notice: 142 s with the longest token
    POWER_CYCLE     = "power-cycle",         StepKind(270, NONE)
    TIE             = "connect-tie-breaker", StepKind(30, NONE, ITSELF)
    UNTIE           = "stop-tie-breaker",    StepKind(60, NONE, ITSELF)
    ADJUST          = "adjust-settings",     StepKind(60, NONE, RESOURCE)
    LEAVE_ADDRESS   = "leave-old-address",   StepKind(60, NONE, RESOURCE)
    COPY_GROWTH     = "copy-new-part",       StepKind(60, NONE, RESOURCE)
    MAKE_ROOM       = "make-room",           StepKind(120, ONE, destructive=True, manager_only=True)
    ADD_METADATA    = "add-metadata",        StepKind(300, ONE, destructive=True, manager_only=True)
    ENLARGE_DISK    = "enlarge-disk",        StepKind(120, ONE, destructive=True, manager_only=True)
    RESIZE          = "resize",              StepKind(300, ONE, RESOURCE, destructive=True, manager_only=True)
    GROW_GROUP      = "grow-volume-group",   StepKind(120, ONE, RESOURCE, destructive=True, manager_only=True)
    EXTEND_VOLUME   = "extend-volume",       StepKind(120, ONE, RESOURCE, destructive=True, manager_only=True)
    GROW_FILE_SYSTEM = "grow-file-system",   StepKind(300, ONE, RESOURCE, destructive=True, manager_only=True)
    UNLOAD_MODULE   = "unload-module",       StepKind(60, NONE, WaitsFor.ALL, manager_only=True)
    REWRITE_FILE    = "rewrite-file",        StepKind(60, NONE, manager_only=True)
    CONVERT_METADATA = "convert-metadata",   StepKind(300, ONE, destructive=True, manager_only=True)
    RENEW_IDENTIFIER = "renew-identifier",   StepKind(30, ONE, RESOURCE)
    NOTE_GUARDS     = "note-guards",         StepKind(30, NONE, ITSELF, only_records=True)
    RECORD_SERVICE  = "record-service",      StepKind(30, NONE, ITSELF, only_records=True)
    RETIRE          = "stop-leftovers",      StepKind(600, NONE, WaitsFor.ALL)  # a unit may take minutes to stop
    FENCE_PEER      = "fence-peer",          StepKind(120, waits_for=ITSELF, hands_over=True)  # an agent tries again
    OUTDATE         = "outdate",             StepKind(30, only_records=True)
    NOTE_ALONE      = "note-alone",          StepKind(30)
    GIVE_TICKET     = "give-ticket",         StepKind(30, only_records=True)
    ASK_POWER       = "ask-power-switch",    StepKind(30, NONE, ITSELF, only_records=True)
    ASK_WITNESS     = "ask-witness",         StepKind(300, waits_for=ITSELF, hands_over=True)  # the winner waits
    SHUT_OUT        = "note-peer-is-old",    StepKind(30, NONE, ITSELF, only_records=True)
    LEAVE_ROUND     = "leave-round",         StepKind(30, NONE, WaitsFor.ALL, only_records=True)
    OPEN_ROUND      = "open-round",          StepKind(60, NONE, WaitsFor.ALL, only_records=True)
    JOIN_ROUND      = "join-round",          StepKind(30, NONE, WaitsFor.ALL, only_records=True)
    GIVE_ROUND      = "give-round",          StepKind(30, NONE, WaitsFor.ALL, only_records=True)
    START_GUARD     = "start-guard",         StepKind(120, NONE, installs=True)
    ENROL           = "enrol-at-witness",    StepKind(120, NONE, installs=True)
    END_WITNESS     = "remove-witness",      StepKind(120, NONE, installs=True)
    COPY_PROGRAM    = "copy-program",        StepKind(300, NONE, installs=True)  # Python compiles it on the node
    ADMIT_NODES     = "exchange-keys",       StepKind(60, NONE, installs=True)
    RUN_SUPERVISOR  = "start-supervisor",    StepKind(300, NONE, installs=True)
    END_SUPERVISOR  = "remove-supervisor",   StepKind(120, NONE, installs=True)
    ARM_HAND_OVER   = "install-hand-over",   StepKind(120, NONE, installs=True)
    END_HAND_OVER   = "remove-hand-over",    StepKind(120, NONE, installs=True)
    # fmt: on


class StepKey(str):
    """Names a step within one run: the same facts give the same key. Nodes, the journal and `--json` get its text.
    Code asks its fields."""

    __slots__ = ("action", "destructive", "layer", "node", "resource")

    action: Action
    node: str
    resource: str
    layer: str
    destructive: bool
