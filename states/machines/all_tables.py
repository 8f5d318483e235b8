"""Every state table by its name. A step has to bear a row of one of them, and the diagrams are drawn from them."""

from __future__ import annotations

from states.machines import (
    addresses,
    backing_disk,
    degraded,
    kept_part,
    layer,
    node,
    node_record,
    requests,
    resource,
    rolling,
)
from states.model.state_table import Row
from states.subjects.backup import table as backup_table
from states.subjects.disk import table as disk_table
from states.subjects.drift import steps as drift_steps
from states.subjects.drill import table as drill_table
from states.subjects.fencing import steps as fencing_steps
from states.subjects.fencing import table as fencing_table
from states.subjects.fsck import table as fsck_table
from states.subjects.growth import steps as growth_steps
from states.subjects.installation import steps as installation_steps
from states.subjects.preparation import steps as preparation_steps
from states.subjects.quorum import table as quorum_table
from states.subjects.splitbrain import table as splitbrain_table
from states.subjects.uninstall import table as uninstall_table
from states.subjects.upgrade import steps as upgrade_steps
from states.subjects.versions import table as versions_table
from states.subjects.witness import table as witness_table

Tables = dict[str, tuple[Row, ...]]


JOBS: Tables = {
    "rolling": rolling.TABLE,
    **disk_table.JOBS,
    **versions_table.JOBS,
    **backup_table.JOBS,
    **fsck_table.JOBS,
    **drill_table.JOBS,
    **uninstall_table.JOBS,
}
"""The tables of long jobs. No plan has their steps."""
MACHINES: Tables = {
    "resource": (*resource.TABLE, resource.VERIFY),
    "alone": (*degraded.TABLE, degraded.BESIDE_OUTDATED),
    "backing-disk": backing_disk.TABLE,
    **splitbrain_table.MACHINES,
    **fencing_table.MACHINES,
    **quorum_table.MACHINES,
    **witness_table.MACHINES,
    **versions_table.MACHINES,
    **preparation_steps.MACHINES,
    **growth_steps.MACHINES,
    **drift_steps.MACHINES,
    **upgrade_steps.MACHINES,
    **installation_steps.MACHINES,
    **JOBS,
    "kept-part": kept_part.TABLE,
    "request": requests.TABLE,
    "record": (*node_record.TABLE, *drift_steps.RECORDS, *fencing_steps.RECORDS),
    "layer": layer.TABLE,
    "addresses": addresses.TABLE,
    "node": node.TABLE,
}
LISTS = frozenset({"record", "preparation", "request", "kept-part"})
"""These are lists of steps: a planner names the state and takes its row, and nothing depends on where the row leads."""
MACHINE_OF_ROW: dict[Row, str] = {row: name for name, table in MACHINES.items() for row in table}
STEP_KINDS = {row.step.value: row.step for row in MACHINE_OF_ROW if row.step is not None}
"""Every kind of step, by its name in plans and journals."""
