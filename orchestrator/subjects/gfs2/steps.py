"""The calls of `look.sh` and `act.sh` for the layers of one shared file system."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config.mount_options import mount_options, needs_write_through
from orchestrator.layers.layer_driver_types import (
    Call,
    ExpectedStack,
    ExpectedVolume,
    LayerStep,
    drbd_disks_on,
    expected_volume,
)
from states.model.step_kinds import Action

MIN_ADDED_JOURNAL_MIB = 32
"""MiB. For a smaller journal gfs2_jadd says "bad journal size", although mkfs.gfs2 accepts 8."""


def volume_probe_argvs(expected: ExpectedStack) -> Iterator[Call]:
    """The calls that look at all file systems, and at the further disks of their groups."""
    for one in expected.volumes:
        yield volume_probe_argv(one)
        if f"disks {one.name}" in expected.layers:
            yield from (("look_further_disk", one.vg, str(disk.minor), disk.disk) for disk in one.further)


def volume_probe_argv(one: ExpectedVolume) -> Call:
    """The call that looks at all layers of a file system."""
    return "look_volume", one.name, one.vg, one.lv, one.mount, str(one.minor), one.disk


def volume_step_argv(kind: str, to: LayerStep) -> Call:
    """The call that starts or stops one layer of a file system. Raises KeyError if the layer has none."""
    section = to.config.filesystem[to.instance]
    one = expected_volume(to.config, to.instance, to.step.node, drbd_disks_on(to.config, to.step.node))
    vg, lv, minor = one.vg, one.lv, str(one.minor)
    journals = str(len(to.config.wanted_resource_state(section.resource).nodes))
    options, added_mib = mount_options(to.config, to.instance), str(max(section.journal, MIN_ADDED_JOURNAL_MIB))
    caches = "off" if needs_write_through(to.config, to.instance) else "kept"
    starts: dict[str, Call] = {
        "vg": ("create_vg", vg, minor),
        "lockspace": ("start_lockspace", vg, minor),
        "disks": ("add_disks", vg, *(str(disk.minor) for disk in one.further)),
        "lv": ("create_lv", vg, lv, section.size, minor),
        "active": ("start_active", vg, lv, minor),
        "gfs2": ("make_gfs2", vg, lv, one.table, journals, str(section.journal), minor),
        "mount": ("start_mount", vg, lv, one.mount, options, minor, journals, added_mib, caches),
        "extended": ("start_extended", vg, lv, section.size, str(one.size), minor),
        "grown": ("start_grown", one.mount, minor),
    }
    stops: dict[str, Call] = {
        "mount": ("stop_mount", one.mount),
        "active": ("stop_active", vg, lv),
        "lockspace": ("stop_lockspace", vg),
    }
    return (starts if to.step.kind is Action.START_LAYER else stops)[kind]
