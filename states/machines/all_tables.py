"""Every state table by its name. A step has to bear a row of one of them, and the diagrams are drawn from them."""

from __future__ import annotations

from states.machines import (
    addresses,
    backing_disk,
    degraded,
    layer,
    node_record,
    requests,
    resource,
    rolling,
    state_tracker,
)
from states.model.state_table import Row
from states.subjects.backup.table import BACKUP, FILE_RESTORE, REBUILD
from states.subjects.drift import steps
from states.subjects.drill.table import TABLE
from states.subjects.fencing import take_over
from states.subjects.fsck.table import CHECK, REPAIR
from states.subjects.growth import steps as room
from states.subjects.installation import steps as installation
from states.subjects.preparation import steps as preparation
from states.subjects.quorum import table as tie_breaker
from states.subjects.splitbrain import table as split_brain_recovery
from states.subjects.upgrade import steps as upgrade
from states.subjects.versions import table as write_stop
from states.subjects.versions.table import RESTORE, VERSION
from states.subjects.witness import installation as enrolment
from states.subjects.witness import table as witness

MACHINES: dict[str, tuple[Row, ...]] = {
    "resource": (*resource.TABLE, resource.VERIFY),
    "alone": (*degraded.TABLE, degraded.BESIDE_OUTDATED),
    "backing-disk": backing_disk.TABLE,
    "failover": take_over.TABLE,
    "tie-breaker": tie_breaker.TABLE,
    "witness": witness.TABLE,
    "recovery": (*split_brain_recovery.TABLE, *split_brain_recovery.ON_REQUEST),
    "drift": steps.TABLE,
    "room": room.TABLE,
    "preparation": preparation.TABLE,
    "upgrade": upgrade.TABLE,
    "rolling": rolling.TABLE,
    "drill": TABLE,
    "backup": BACKUP,
    "rebuild": REBUILD,
    "backup-restore": FILE_RESTORE,
    "version": VERSION,
    "restore": RESTORE,
    "versions-guard": write_stop.TABLE,
    "fsck": CHECK,
    "fsck-repair": REPAIR,
    "request": requests.TABLE,
    "record": node_record.TABLE,
    "installation": (*installation.TABLE, *enrolment.TABLE),
    "layer": layer.TABLE,
    "addresses": addresses.TABLE,
    "node": state_tracker.TABLE,
}
JOBS = ("rolling", "drill", "backup", "rebuild", "backup-restore", "version", "restore", "fsck", "fsck-repair")
"""The tables of long jobs. No plan has their steps."""
LISTS = frozenset({"record", "preparation", "request"})
"""These are lists of steps: a planner names the state and takes its row, and nothing depends on where the row leads."""
MACHINE_OF_ROW: dict[Row, str] = {row: name for name, table in MACHINES.items() for row in table}
STEP_KINDS = {row.step.value: row.step for row in MACHINE_OF_ROW if row.step is not None}
"""Every kind of step, by its name in plans and journals."""
