"""Every state table by its name. A step has to bear a row of one of them, and the diagrams are drawn from them."""

from __future__ import annotations

from states.machines import addresses, backing_disk, degraded, layer, node, node_record, requests, resource, rolling
from states.model.state_table import Row
from states.subjects import exported_by_subjects

Tables = dict[str, tuple[Row, ...]]


def _tables_of_subjects(file: str, name: str) -> Tables:
    return {machine: table for tables in exported_by_subjects(file, name) for machine, table in tables.items()}


JOBS: Tables = {"rolling": rolling.TABLE, **_tables_of_subjects("table", "JOBS")}
"""The tables of long jobs. No plan has their steps."""
MACHINES: Tables = {
    "resource": (*resource.TABLE, resource.VERIFY),
    "alone": (*degraded.TABLE, degraded.BESIDE_OUTDATED),
    "backing-disk": backing_disk.TABLE,
    **_tables_of_subjects("table", "MACHINES"),
    **_tables_of_subjects("steps", "MACHINES"),
    **JOBS,
    "request": requests.TABLE,
    "record": (*node_record.TABLE, *(row for rows in exported_by_subjects("steps", "RECORDS") for row in rows)),
    "layer": layer.TABLE,
    "addresses": addresses.TABLE,
    "node": node.TABLE,
}
LISTS = frozenset({"record", "preparation", "request"})
"""These are lists of steps: a planner names the state and takes its row, and nothing depends on where the row leads."""
MACHINE_OF_ROW: dict[Row, str] = {row: name for name, table in MACHINES.items() for row in table}
STEP_KINDS = {row.step.value: row.step for row in MACHINE_OF_ROW if row.step is not None}
"""Every kind of step, by its name in plans and journals."""
