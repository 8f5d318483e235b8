"""The table of the job that adds disks and caches, and lets the pair grow onto them."""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import job_step

REMOVE_CACHES = job_step("remove-caches")
ADD_DISKS = job_step("add-disks")
EXTEND_POOLS = job_step("extend-pools")
ADD_CACHES = job_step("add-caches")
STOP_SECOND = job_step("stop-second-primary")
GROW = job_step("grow-onto-disks")


class DiskWork(Enum):
    """What the disks of the pair need next. A node that does not need it is left out of that step."""

    OLD_CACHES = "OldCaches"
    NEW_DISKS = "NewDisks"
    SMALL_POOLS = "SmallPools"
    NO_CACHES = "NoCaches"
    SMALL_VOLUMES = "SmallVolumes"
    ONE_PRIMARY = "OnePrimary"
    DONE = "Done"


D, US, EACH, ONE = DiskWork, TransitionTrigger.US, OnNodes.EACH, OnNodes.ONE

# fmt: off
TABLE = (
    #   event            from             to               by  step           on    if DRBD grows beside two Primaries
    Row("remove_caches", D.OLD_CACHES,    D.NEW_DISKS,     US, REMOVE_CACHES, EACH, because="it is not wanted, or its pool grows", doing="emptying its cache"),
    Row("add_disks",     D.NEW_DISKS,     D.SMALL_POOLS,   US, ADD_DISKS,     EACH, because="cluster.toml names them", doing="getting a disk"),
    Row("extend_pools",  D.SMALL_POOLS,   D.NO_CACHES,     US, EXTEND_POOLS,  EACH, because="its group has room", doing="getting a larger pool"),
    Row("add_caches",    D.NO_CACHES,     D.SMALL_VOLUMES, US, ADD_CACHES,    EACH, because="cluster.toml names one", doing="getting its cache"),
    Row("stop_second",   D.SMALL_VOLUMES, D.ONE_PRIMARY,   US, STOP_SECOND,   ONE,  when=bool, because="DRBD grows only with one Primary", doing="being stopped"),
    Row("grow",          D.SMALL_VOLUMES, D.DONE,          US, GROW,          ONE,  because="the disks have room", doing="growing"),
    Row("grow",          D.ONE_PRIMARY,   D.DONE,          US, GROW,          ONE,  because="the disks have room", doing="growing"),
)
# fmt: on

JOBS = {"disks": TABLE}
