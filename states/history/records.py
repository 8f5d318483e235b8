"""The records from which a cluster's history is told. Times are seconds since the epoch, by the writer's clock.

A record never changes, and is the same wherever it is kept. So the records of several machines are merged as sets.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from enum import Enum
from typing import Any, NamedTuple

from attrs import evolve, fields, frozen

from states.health.data_safety import CopiesState
from states.machines.all_tables import STEP_KINDS
from states.model.layer_names import plain_name
from states.model.problem import Severity
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.rules.supervisor_limits import TAKEN_DOWN

RECOVERY_WORDS = ("worked on the split brain of {about} on {node}", "work on the split brain of {about} on {node}")


class RecordedStep(NamedTuple):
    """A step, as far as its key describes it. `subject`: its layer, else its resource."""

    kind: StepKind
    subject: str
    of_layer: bool

    @property
    def plain_kind(self) -> str:
        """The kind of the step, as a user reads it."""
        return f'the step "{self.kind.words}"'

    @property
    def history_words(self) -> tuple[str, str]:
        """What was done, and what could not be done. The steps around a recovery's discard are told as one."""
        return RECOVERY_WORDS if self.kind.of_recovery else self.kind.history_words

    @property
    def plain_subject(self) -> str:
        """The subject of the step, as a user reads it."""
        return plain_name(self.subject) if self.of_layer else self.subject or "the node"


def read_step_key(key: str) -> RecordedStep:
    """Parse what `Step.key` writes: ACTION:[PART:][RESOURCE:]NODE, with a dash for the blank in a layer's name. A kind
    that only another release has keeps its name."""
    action, *parts = key.split(":")[:-1] or [key]
    of_layer = bool(parts) and action in (Action.START_LAYER.value, Action.STOP_LAYER.value)
    return RecordedStep(
        STEP_KINDS.get(action) or StepKind(action, 0),
        parts[0].replace("-", " ", 1) if of_layer else "".join(parts[-1:]),
        of_layer,
    )


MAX_TEXT_CHARACTERS = 240
MAX_LIST_ITEMS = 8
LATEST_SECONDS = 1e11
"""A greater number is no time: no calendar could show it."""
SIGN_ON_NODE_SECONDS = 2.0
"""Between two signs of life of a supervisor on a node. If both die together, the last one dates the outage."""
WRITES_WAITED = "Writes waited until DRBD gave up its silent peer."
_WAIT_IN_OLD_RECORDS = "Writes waited until DRBD gave up its silent peer."
"""The `why` of a condition that was stored before there was `writes_waited`. It stays if WRITES_WAITED is reworded."""
_TIME_SPAN = re.compile(r"(?<![\w./:-])\d+(?:\.\d+)? (?:s|min|h|hours?|d|days?)\b(?: \d+ (?:s|min|h)\b)?")


def alarm_without_age(alarm: str) -> str:
    """Return an alarm's sentence without its spans of time, so that an alarm that counts hours or days stays the
    same."""
    return _TIME_SPAN.sub("some time", alarm)


class Served(Enum):
    """Whether clients are served."""

    YES = "yes"
    PARTLY = "partly"
    NO = "no"
    LOST = "lost"  # the node that served cannot be reached, and nothing shows that it runs
    UNKNOWN = "unknown"


@frozen
class Condition:
    """How a cluster is from `at` on. `watch`: names one unbroken watch of one supervisor. `number` counts the
    conditions of that watch; one with an earlier time than those before it corrects them. It is 0 for a condition
    that was not seen, but concluded.

    `nodes` serve; `why` says why they do not. `newest` have the newest data. `lost` cannot be reached, `off` are known
    to be off, `marked` are in maintenance or taken down. `command`: a typed command is at work, or `leaving` shut down.
    `waited_until`: when DRBD gave up a node that served and is lost. Even if that node runs, no write ended before."""

    at: float
    watch: str
    number: int
    served: Served
    copies: CopiesState = CopiesState.EQUAL
    nodes: tuple[str, ...] = ()
    why: str = ""
    newest: tuple[str, ...] = ()
    lost: tuple[str, ...] = ()
    off: tuple[str, ...] = ()
    marked: tuple[str, ...] = ()
    command: bool = False
    alarms: tuple[str, ...] = ()
    leaving: tuple[str, ...] = ()
    waited_until: float = 0.0
    shut_out: bool = False  # `off` cannot write, but may have power
    diskless: tuple[str, ...] = ()  # connected nodes that have lost their disk
    writes_waited: bool = False  # clients were not served only because DRBD waited for its silent peer
    severities: tuple[str, ...] = ()  # of `alarms`, in their order; an earlier release has recorded none
    addresses: tuple[str, ...] = ()  # where both nodes serve: "ADDRESS NODE" for each one that was seen
    unserved: tuple[str, ...] = ()  # the addresses without a server, if clients of the others are served
    idle: tuple[str, ...] = ()  # nodes that answer and are meant to have addresses, and do not serve

    def severity_of(self, alarm: str) -> Severity | None:
        """Return the severity of an alarm, or None if it was not recorded."""
        said = dict(zip(self.alarms, self.severities, strict=False)).get(alarm)
        return next((one for one in Severity if one.value == said), None)


@frozen
class SignOfLife:
    """A record that a watch lasted until `at` at least. `ended`: the supervisor ended the watch then. `on_node`: the
    supervisor runs on a node, so both can fail together. `wait`: seconds for which the other node's writes wait
    then."""

    at: float
    watch: str
    ended: bool = False
    on_node: bool = False
    wait: float = 0.0


class PauseCause(Enum):
    """The kind of evidence that a node has for a pause."""

    STALL = "stall"  # it stood still. Writes waited, also if it only had the copy
    SILENCE = "silence"  # the other node got no answer from a service's address on it
    FREEZE = "freeze"  # DRBD waited for its handler
    FENCE = "fence"  # where both nodes serve: DRBD or the lock manager waited until the other node was off
    UNIT = "unit"  # a unit had stopped. That counts only if no supervisor watched then


@frozen
class Pause:
    """A node's own evidence that clients were not served from `at` to `until`, whatever a supervisor saw. `key` names
    that evidence, because several supervisors may record it."""

    at: float
    until: float
    node: str
    cause: PauseCause
    why: str
    key: str


class DeedKind(Enum):
    """What a person, a supervisor or a node did."""

    STEP = "step"  # `about`: its key
    FAILED_STEP = "failed-step"
    COMMAND = "command"  # `about`: its name
    FENCE = "fence"
    FENCE_ACK = "fence-ack"
    NODE_FENCE = "node-fence"  # `by`: the node that asked the power switch of `node`; `about`: sentences with the cause
    CONSENT = "consent"  # `about`: the resource; `node`: the victim
    MAINTENANCE = "maintenance"  # `about`: the reason, "" at its end
    VERIFY = "verify"  # `about`: the resource; `blocks` differ
    DRILL = "drill"  # `about`: its result in words; `until`: its end, if it has passed
    JOB = "job"  # `about`: its kind; `until`, `end`: when and how it has ended


class JobEnd(Enum):
    """How a job has ended."""

    UNKNOWN = "unknown"  # it has begun. Its end is a record of its own
    DONE = "done"
    FAILED = "failed"
    INTERRUPTED = "interrupted"
    LEFT_TO_NODE = "left-to-node"


@frozen
class Deed:
    """One action of a person or a supervisor. `by`: USER@HOST of a person, the host of a supervisor, or "" if that is
    not known. `key`: as for a Pause, if the deed was read from a node."""

    at: float
    what: DeedKind
    by: str = ""
    node: str = ""
    about: str = ""
    blocks: int = 0
    until: float = 0.0
    end: JobEnd = JobEnd.UNKNOWN
    key: str = ""

    @property
    def step(self) -> RecordedStep:
        """The step that a STEP or a FAILED_STEP records."""
        return read_step_key(self.about)


HistoryRecord = Condition | SignOfLife | Deed | Pause
RECORD_TYPES: dict[str, type[HistoryRecord]] = {
    "condition": Condition,
    "alive": SignOfLife,
    "deed": Deed,
    "pause": Pause,
}
KIND_BY_TYPE = {kind: name for name, kind in RECORD_TYPES.items()}


def record_to_json(record: HistoryRecord) -> dict[str, Any]:
    """Return a record in JSON form, without the fields that have their defaults."""
    given = {one.name: value for one in fields(type(record)) if (value := getattr(record, one.name)) != one.default}
    plain = {name: value.value if isinstance(value, Enum) else value for name, value in given.items()}
    return {"kind": KIND_BY_TYPE[type(record)], **plain}


def record_from_json(found: Mapping[str, Any], clean: Callable[[str], str] = str) -> HistoryRecord | None:
    """Build a record from its JSON form. Return None if this version does not know its kind or one of its values.
    Records also come from nodes, so each value is checked and bounded, and each text goes through `clean`."""

    def text(value: object) -> str:
        return clean(str(_require(value, str))[:MAX_TEXT_CHARACTERS])

    readers: dict[object, Callable[[Any], object]] = {
        "float": _require_time,
        "int": lambda value: _require(value, int),
        "bool": lambda value: _require(value, bool),
        "str": text,
        "tuple[str, ...]": lambda value: tuple(map(text, _require(value, list, tuple)[:MAX_LIST_ITEMS])),
        **{one.__name__: one for one in (Served, CopiesState, DeedKind, PauseCause, JobEnd)},
    }
    try:
        kind: Any = RECORD_TYPES[found["kind"]]
        record: HistoryRecord = kind(
            **{one.name: readers[one.type](found[one.name]) for one in fields(kind) if one.name in found}
        )
    except (KeyError, TypeError, ValueError):
        return None
    if isinstance(record, Condition) and record.why == _WAIT_IN_OLD_RECORDS:
        return evolve(record, writes_waited=True)
    return record


def _require(value: Any, *kinds: type) -> Any:
    if not isinstance(value, kinds):
        raise TypeError(value)
    return value


def _require_time(value: object) -> float:
    if not 0 <= _require(value, int, float) < LATEST_SECONDS:
        raise ValueError(value)
    return round(float(_require(value, int, float)), 3)


def deed_from_journal(record: Mapping[str, Any]) -> Deed | None:
    """What a record of a journal says that a person did; None for all other records."""
    at = record["at"]
    match record["kind"]:
        case "fence" | "fence-ack":
            return Deed(at, DeedKind(record["kind"]), record["by"], record["node"])
        case "consent":
            return Deed(at, DeedKind.CONSENT, record["by"], record["victim"], record["resource"])
        case "verified" if record["finished"]:
            return Deed(at, DeedKind.VERIFY, "", record["node"], record["resource"], record["blocks"])
        case _:
            return None


def deed_from_supervisor_journal(record: Mapping[str, Any], host: str) -> Deed | None:
    """What a record that a supervisor has just written says of its own steps, or of a maintenance."""
    if record["kind"] == "marked" and record["text"] != TAKEN_DOWN:
        return Deed(record["at"], DeedKind.MAINTENANCE, "", record["node"], record["text"])
    if record["kind"] != "outcome" or record["said"] != "exited" or read_step_key(record["key"]).kind.only_records:
        return None
    # The outcomes of a batch are written together, after a look. The node's uptime says when each step ended.
    ended = record["at"] - max(0.0, record["looked"] - record["ended"])
    return Deed(ended, DeedKind.FAILED_STEP if record["code"] else DeedKind.STEP, host, record["node"], record["key"])
