"""Every state table by its name. A step has to bear a row of one of them, and the diagrams are drawn from them."""

from __future__ import annotations

from states.machines import (
    backing_disk,
    degraded,
    drift,
    failover,
    installation,
    layer,
    node,
    node_record,
    resource,
    room,
    split_brain_recovery,
    tie_breaker,
    upgrade,
    witness,
)
from states.model.state_table import Row

MACHINES: dict[str, tuple[Row, ...]] = {
    "resource": (*resource.TABLE, *backing_disk.TABLE, resource.VERIFY),
    "alone": degraded.TABLE,
    "failover": failover.TABLE,
    "tie-breaker": tie_breaker.TABLE,
    "witness": witness.TABLE,
    "recovery": (*split_brain_recovery.TABLE, *split_brain_recovery.ON_REQUEST),
    "drift": drift.TABLE,
    "room": room.TABLE,
    "upgrade": upgrade.TABLE,
    "record": node_record.TABLE,
    "installation": installation.TABLE,
    "layer": layer.TABLE,
    "node": node.TABLE,
}
MACHINE_OF_ROW: dict[Row, str] = {row: name for name, table in MACHINES.items() for row in table}
