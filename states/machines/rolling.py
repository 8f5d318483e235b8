"""One node's turn in a rolling job: stop the node, work on it, and start it again, while the other node serves."""

from __future__ import annotations

from enum import Enum
from functools import partial

from attrs import evolve, frozen

from states.model.facts import NodeFacts
from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row, next_row_towards_goal
from states.model.step_definition import StepKind, job_step

_on_stopped_node = partial(job_step, rules=("stopped-for-work",))
STOP_NODE = job_step("stop-node")
INSTALL_UPDATES = _on_stopped_node("install-updates")
MAKE_THIN = _on_stopped_node("make-thin")
EXTEND_POOL = job_step("extend-pool")
REBUILD_POOL = job_step("rebuild-pool", rules=("stopped-for-work", "erase-beside-a-good-copy"))
REBOOT_NODE = _on_stopped_node("reboot-node")
START_NODE = job_step("start-node")


class Rolling(Enum):
    """What a node needs next."""

    RUNNING = "Running"
    OLD_PACKAGES = "OldPackages"
    THICK_VOLUME = "ThickVolume"
    SMALL_POOL = "SmallPool"
    FAILED_POOL = "FailedPool"
    NEEDS_REBOOT = "NeedsReboot"
    NEEDS_START = "NeedsStart"
    DONE = "Done"


R, US, ONE = Rolling, TransitionTrigger.US, OnNodes.ONE

# fmt: off
TABLE = (
    #   event              from            to              by  step             on
    Row("stop_node",       R.RUNNING,      R.OLD_PACKAGES, US, STOP_NODE,       ONE, when=lambda turn: turn.needs is R.OLD_PACKAGES, because="a package restarts its daemons", doing="being stopped"),
    Row("stop_to_convert", R.RUNNING,      R.THICK_VOLUME, US, STOP_NODE,       ONE, when=lambda turn: turn.needs is R.THICK_VOLUME, because="LVM converts only a volume that is not in use", doing="being stopped"),
    Row("stop_to_rebuild", R.RUNNING,      R.FAILED_POOL,  US, STOP_NODE,       ONE, when=lambda turn: turn.needs is R.FAILED_POOL, because="it gets a new disk", doing="being stopped"),
    Row("stop_to_reboot",  R.RUNNING,      R.NEEDS_REBOOT, US, STOP_NODE,       ONE, when=lambda turn: turn.needs is R.NEEDS_REBOOT, because="it is to reboot", doing="being stopped"),
    Row("stop_to_restart", R.RUNNING,      R.NEEDS_START,  US, STOP_NODE,       ONE, when=lambda turn: turn.needs is R.NEEDS_START, because="it is to start anew", doing="being stopped"),
    Row("install_updates", R.OLD_PACKAGES, R.NEEDS_REBOOT, US, INSTALL_UPDATES, ONE, because="apt offers updates", doing="installing its updates"),
    Row("make_thin",       R.THICK_VOLUME, R.SMALL_POOL,   US, MAKE_THIN,       ONE, because="versions need a thin volume", doing="getting its thin pool"),
    Row("extend_pool",     R.SMALL_POOL,   R.NEEDS_START,  US, EXTEND_POOL,     ONE, because="versions need room in the pool", doing="getting a larger pool"),
    Row("rebuild_pool",    R.FAILED_POOL,  R.NEEDS_START,  US, REBUILD_POOL,    ONE, because="LVM cannot activate the pool, and the owner has given it up", doing="getting a new thin pool"),
    Row("reboot_node",     R.NEEDS_REBOOT, R.NEEDS_START,  US, REBOOT_NODE,     ONE, because="an update needs that, or the owner has asked for it", doing="rebooting"),
    Row("start_node",      R.NEEDS_START,  R.DONE,         US, START_NODE,      ONE, because="nothing is left to do on it", doing="being started"),
)
# fmt: on
STOPPING_STAGES = frozenset({"", *(row.event for row in TABLE if row.step is STOP_NODE)})
WORKING_STAGES = frozenset(
    row.event for row in TABLE if row.step in (INSTALL_UPDATES, MAKE_THIN, EXTEND_POOL, REBUILD_POOL)
)


@frozen
class Turn:
    """What is left of one node's turn. `work`: the states that its work still has to leave, in order."""

    work: tuple[Rolling, ...] = ()
    needs_reboot: bool = False
    needs_stop: bool = True
    needs_start: bool = True

    @property
    def needs(self) -> Rolling:
        """The state of the node, if it is stopped."""
        if self.work:
            return self.work[0]
        if self.needs_reboot:
            return R.NEEDS_REBOOT
        return R.NEEDS_START if self.needs_start else R.DONE

    def after(self, kind: StepKind, *, needs_reboot: bool = False) -> Turn:
        """Return what is left after a step. `needs_reboot`: that step has made a reboot due."""
        if kind is STOP_NODE:
            return evolve(self, needs_stop=False)
        if kind is START_NODE:
            return evolve(self, needs_start=False)
        if kind is REBOOT_NODE:
            return evolve(self, needs_reboot=False)
        return evolve(self, work=self.work[1:], needs_reboot=self.needs_reboot or needs_reboot)


def rolling_state(turn: Turn, node: NodeFacts) -> Rolling:
    """Return the state of a turn. A node that something else has started meanwhile has to be stopped again."""
    runs = any(side.configured for _, side in node.sides)
    is_stop_undone = runs and turn.needs in (R.OLD_PACKAGES, R.THICK_VOLUME, R.FAILED_POOL, R.NEEDS_REBOOT)
    return R.RUNNING if turn.needs_stop or is_stop_undone else turn.needs


def next_rolling_row(turn: Turn, node: NodeFacts) -> Row | None:
    """Return the row to take now; None if the turn has ended."""
    return next_row_towards_goal(TABLE, rolling_state(turn, node), R.DONE, Direction.UP, turn)
