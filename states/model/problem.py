"""Something that is wrong with a cluster. `check` prints it as a finding, and a supervisor raises it as an alarm."""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum, IntEnum

from attrs import Factory, field, frozen

from states.model.remedy import Advice, reword_advice_for_status


class Severity(Enum):
    """How soon somebody has to come, the mildest first. The value is the word of an alarm."""

    __hash__ = object.__hash__

    NOTICE = "notice"  # good to know: somebody will ask why
    WARNING = "warning"  # the next fault may end the service, or `up` will not reach its goal
    CRITICAL = "critical"  # clients are not served, or data is in danger

    @property
    def rank(self) -> int:
        """The severity as a number. Higher is worse."""
        return list(Severity).index(self)

    @property
    def weight(self) -> str:
        """The word of `check` for it."""
        return ("note", "problem", "danger")[self.rank]


class Scope(Enum):
    """What a problem is about."""

    NODE = "node"
    LAYER = "layer"
    RESOURCE = "resource"


class Depth(IntEnum):
    """Where a fault lies, the lowest first. Each one can cause those above it."""

    NODE = 1
    NETWORK = 2
    COPIES = 3
    LAYER = 4
    CLIENTS = 5


@frozen
class ProblemKind:
    """A kind of problem, with the rules for its alarm. A kind is defined beside the code that finds it. Kinds with
    several finders are in `states/health/problem_kinds.py`."""

    code: str
    """Never changes. For an alarm it is the name in docs/reference/alarms.md."""
    severity: Severity
    """Unless the problem has its own."""
    immediate: bool = False
    """Raised at the first sign. Other alarms wait for a look, because a command may be their cause."""
    must_last_seconds: float = 0.0
    """Raised when it has lasted so long, also during a repair or a command, and never sooner."""
    in_maintenance: bool = False
    """Raised also while a node is in maintenance, because data is in danger."""
    reboot_explains: Scope | None = None
    """No alarm during an announced reboot, if it is about that node, a layer on that node, or a resource."""
    take_over_ends: bool = False
    """An automatic take-over ends it, so nobody is called while one is under way."""
    implied_in_history: bool = False
    """The history leaves it out, because it records who is served and which nodes are lost."""
    comes_first: bool = False
    """Its advice is the next step, whatever the plan says."""
    outlasts_up: bool = False
    """`up` leaves it as it is, so `status` shows its own advice."""
    only_leader_knows: bool = False
    """No look shows it, so the leading supervisor notes it on the nodes for the other outputs."""
    is_private: bool = False
    """Its evidence can name people or files, so the page shows that only after a login."""
    has_private_advice: bool = False
    """The same for its command."""
    evidence_is_a_tally: bool = False
    """Its evidence keeps growing for the same cause, so a change of that alone is worth no further alert."""
    depth: Depth | None = None
    """None if it neither causes another problem, nor follows from one."""


@frozen
class LayerOnNode:
    """The subject of a problem of one layer."""

    layer: str
    node: str

    def __str__(self) -> str:
        return f"{self.layer} on {self.node}"


@frozen
class SideOf:
    """The subject of a problem that a resource has on one node."""

    resource: str
    node: str

    def __str__(self) -> str:
        return f"{self.resource} on {self.node}"


@frozen
class ClientsOf:
    """The subject of an outage: the clients of what stands on a resource."""

    resource: str

    def __str__(self) -> str:
        return self.resource


@frozen
class Problem:
    """One thing that is wrong with a cluster. `subject`: a plain name is that of a node, a resource, or a topic such as
    "fencing". `what` is one sentence, and `evidence` is what was seen. Both are for people only. `cause` tells apart
    problems with one key, if each of them has to last on its own."""

    kind: ProblemKind
    subject: str | LayerOnNode | SideOf | ClientsOf
    what: str
    evidence: str = ""
    advice: Advice = field(default=Advice(), converter=reword_advice_for_status)
    severity: Severity = Factory(lambda self: self.kind.severity, takes_self=True)
    cause: str = ""

    @property
    def code(self) -> str:
        """The code of its kind."""
        return self.kind.code

    @property
    def where(self) -> str:
        """What `check` prints before the sentence, which names a layer itself."""
        return self.subject.node if isinstance(self.subject, LayerOnNode) else self.about

    @property
    def headline(self) -> str:
        """Its first line in `check` and `status`."""
        named = f" {self.where} " in f" {self.what} ".replace(",", " ")
        return f"{self.severity.weight}: {'' if named else f'{self.where}: '}{self.what}"

    @property
    def about(self) -> str:
        """The subject in words."""
        return str(self.subject)

    @property
    def warning(self) -> str:
        """All of it on one line, for the end of a command."""
        return f"{self.what}: {self.evidence}; {self.remedy}"

    @property
    def remedy(self) -> str:
        """The advice in words."""
        return str(self.advice)

    @property
    def key(self) -> str:
        """The key that identifies the problem. The same cause has the same key, however its words change."""
        return f"{self.kind.code}:{self.subject}"

    @property
    def is_outage(self) -> bool:
        """True if it says that clients are not served, whatever the cause."""
        return isinstance(self.subject, ClientsOf)

    @property
    def depth(self) -> Depth | None:
        """See ProblemKind."""
        return Depth.CLIENTS if self.is_outage else self.kind.depth


def worst_first(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    """Sort problems by severity, the worst first. Problems of one severity keep their order."""
    return tuple(sorted(problems, key=lambda one: -one.severity.rank))


def causes_first(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    """Sort problems as a person should read them. A cause comes before what follows from it, and is as urgent as that."""
    found = worst_first(problems)
    chain = [one for one in found if one.depth and one.severity is not Severity.NOTICE]

    def place(one: Problem) -> tuple[bool, int, int]:
        is_first = one.kind.comes_first and one.severity is not Severity.NOTICE
        return not is_first, -(chain[0] if one in chain else one).severity.rank, one.depth or len(Depth) + 1

    return tuple(sorted(found, key=place))
