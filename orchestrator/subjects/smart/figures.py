"""The disks and arrays as JSON, for the page and the metrics."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from states.subjects.smart.facts import NodeDisks
from states.subjects.smart.problems import disk_health


def disk_figures(nodes: Sequence[NodeDisks], tolerated: Collection[str]) -> dict[str, object]:
    """None stands for a value that a disk does not report."""
    disks = [
        {
            "node": node.node,
            "disk": disk.name,
            "model": disk.label[0],
            "serial": disk.label[1],
            "health": disk_health(disk, tolerated).value,
            "celsius": disk.smart.celsius,
            "unreadable_sectors": disk.smart.unreadable_sectors,
            "replaced_sectors": disk.smart.replaced_sectors,
            "uncorrected_errors": disk.smart.uncorrected_errors,
            "wear": None if disk.smart.percent_used is None else disk.smart.percent_used / 100,
        }
        for node in nodes
        for disk in node.disks
    ]
    arrays = [{"node": node.node, "array": one.name, "missing": one.missing} for node in nodes for one in node.arrays]
    return {name: rows for name, rows in (("disks", disks), ("arrays", arrays)) if rows}
