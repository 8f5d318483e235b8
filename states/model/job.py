"""A long job, as its record on the nodes describes it.

A job holds no lease between its steps, because a take-over must never wait for it. Its record keeps other commands away.
"""

from __future__ import annotations

from enum import Enum

from attrs import frozen


class JobKind(Enum):
    """Each value stands in the records on the nodes."""

    UPDATE = "update"
    RESTART = "restart"
    CONVERSION = "conversion"
    UPGRADE = "upgrade"


class JobStage(Enum):
    """What a job last began to do with its node. Each value stands in the records on the nodes."""

    STOPPING = "stopping"
    INSTALLING = "installing"
    CONVERTING = "converting"
    REBOOTING = "rebooting"
    STARTING = "starting"
    ENDED = "ended"


JOB_NAMES = {
    JobKind.UPDATE: "the update",
    JobKind.RESTART: "the rolling restart",
    JobKind.CONVERSION: "the conversion",
    JobKind.UPGRADE: "the upgrade to DRBD 9",
}
JOB_COMMANDS = {
    JobKind.UPDATE: ("update",),
    JobKind.RESTART: ("restart", "--rolling"),
    JobKind.CONVERSION: ("up", "--convert-volumes"),
    JobKind.UPGRADE: ("up",),
}
"""The words that begin a job, and also finish an interrupted one."""
STAGE_WORDS = {
    JobStage.STOPPING: "being stopped",
    JobStage.INSTALLING: "installing its updates",
    JobStage.CONVERTING: "getting its thin pool",
    JobStage.REBOOTING: "rebooting",
    JobStage.STARTING: "being started",
    JobStage.ENDED: "ending its work",
}
"""Each one follows "NODE is" or "NODE was"."""


@frozen
class Job:
    """`holder`: the process that carries the job out, named as for a lease. `by`: USER@HOST. `since`: seconds since the
    epoch. `nodes`: in their order. `boot_id`: of `node` when its turn began. `reboots`: the owner has asked for a
    reboot of each node."""

    kind: JobKind
    holder: str
    by: str
    since: int
    nodes: tuple[str, ...]
    node: str
    stage: JobStage
    boot_id: str = ""
    reboots: bool = False

    @property
    def nodes_done(self) -> tuple[str, ...]:
        """Those whose turn has ended."""
        return self.nodes[: self.nodes.index(self.node)]

    @property
    def nodes_left(self) -> tuple[str, ...]:
        """`node`, and those that follow it."""
        return self.nodes[self.nodes.index(self.node) :]


@frozen
class JobOnNode:
    """One node's record. `number` grows with each change, so the highest one is the newest. `job`: None if there is no
    record that can be read. `has_holder`: the job's process has lately given a sign of life. `works`: a program of the
    job still runs on this node. `percent`: of the stage, if that is known."""

    number: int = 0
    job: Job | None = None
    has_holder: bool = False
    works: bool = False
    percent: int | None = None


NO_JOB = JobOnNode()
