"""The table of a drill. Its conditions ask the `DrillPlan`."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step

CRASH_NODE = job_step("crash-node", rules=("crash-beside-a-copy",))
BOOT_NODE = job_step("boot-crashed-node")
START_NODE = job_step("start-crashed-node")
MOVE_BACK = job_step("move-services-back")


class Victim(Enum):
    """How the node is that a drill crashes."""

    SERVING = "Serving"
    CRASHED = "Crashed"
    BOOTED = "Booted"
    STARTED = "Started"
    IN_SYNC = "InSync"
    SERVES_AGAIN = "ServesAgain"
    DONE = "Done"


D, US, AWAITED, ONE = Victim, TransitionTrigger.US, TransitionTrigger.AWAITED, OnNodes.ONE

# fmt: off
TABLE = (
    #   event               from            to              by  step        on
    Row("crash_node",       D.SERVING,      D.CRASHED,      US, CRASH_NODE, ONE, because="the other node is to take over", doing="being crashed"),
    Row("boot_node",        D.CRASHED,      D.BOOTED,       US, BOOT_NODE,  ONE, because="fencing may have switched it off", doing="booting"),
    Row("start_layers",     D.BOOTED,       D.STARTED,      US, START_NODE, ONE, when=lambda plan: not plan.supervised, because="no supervisor starts it", doing="being started"),
    Row("supervised_start", D.BOOTED,       D.IN_SYNC,      AWAITED, when=lambda plan: plan.supervised, because="a supervisor starts it, and DRBD copies what it has missed", doing="catching up"),
    Row("catch_up",         D.STARTED,      D.IN_SYNC,      AWAITED, because="DRBD copies what it has missed", doing="catching up"),
    Row("move_back",        D.IN_SYNC,      D.SERVES_AGAIN, US, MOVE_BACK,  ONE, when=lambda plan: bool(plan.services), because="they ran there before", doing="getting its services back"),
    Row("settle",           D.SERVES_AGAIN, D.DONE,         AWAITED, because="nothing is left to do", doing="getting its services back"),
    Row("serve_again",      D.IN_SYNC,      D.DONE,         AWAITED, when=lambda plan: not plan.services, because="both nodes serve", doing="getting its clients back"),
)
# fmt: on

JOBS = {"drill": TABLE}
