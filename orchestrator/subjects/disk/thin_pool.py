"""LVM's commands for the thin volume below DRBD, as `thin_pool.sh` has them for a shell. Runs on a node."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.device_mapper import ask_device
from orchestrator.subjects.versions.node_tools import read_note, replace_file, run

CHECK_OPTIONS = 'thin_check_options=["-q","--clear-needs-check-flag"]'
"""With the second option, which Debian 13 lacks, thin_check frees leaked chunks and does not fail."""


def write_lvm_settings() -> None:
    """Write the settings for our LVM commands. They must never wait for DRBD, which may be suspended, or for the
    cluster's locks."""
    own = run("lvmconfig", "--typeconfig", "full", "devices/global_filter").strip().partition("=")[2].strip("[]")
    rejects = ",".join(filter(None, ('"r|^/dev/drbd|"', "" if own == '"a|.*|"' else own)))
    settings = f"devices{{global_filter=[{rejects}]}} global{{use_lvmlockd=0 {CHECK_OPTIONS}}} backup{{archive=0}}"
    replace_file(places.LVM_SETTINGS_FILE, f"{settings}\n")


@contextmanager
def _lvm_lock() -> Iterator[int]:
    """Hold the lock for our LVM commands, as `with_lvm` in thin_pool.sh does."""
    with places.LVM_LOCK_FILE.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        was_empty = not os.fstat(lock.fileno()).st_size
        print("busy", file=lock, flush=True)
        yield lock.fileno()
        if was_empty:  # after a failure the note stays, because LVM may have been killed
            lock.truncate(0)


def _lvm(*argv: str) -> str:
    if not places.LVM_SETTINGS_FILE.exists():
        write_lvm_settings()
    with _lvm_lock() as lock:
        return run(*argv, "--config", read_note(places.LVM_SETTINGS_FILE), keep=[lock])


def _pool_of(volume: str) -> str:
    """Return "GROUP/POOL"; "" if LVM has no such thin volume."""
    name = _lvm("lvs", "--noheadings", "-o", "pool_lv", "--select", f'lv_full_name="{volume}"').strip()
    return name and f"{volume.partition('/')[0]}/{name}"


def keep_discards_in_pool(volume: str) -> None:
    """Let a discard free room in the pool, but not reach the disk. LVM keeps that setting.

    While Linux passes a discard down, it counts one more user of each chunk, and may commit that count. After a power
    cut, the pool then fails its check. If a version has that chunk, no option of thin_check mends it."""
    _lvm("lvchange", "-qq", "--discards", "nopassdown", _pool_of(volume))


def activate_volume(volume: str) -> None:
    """Activate the volume, which includes the check of the pool. A new disk has no such volume, which is no
    error."""
    if not (pool := _pool_of(volume)):
        if f"{places.LAYOUT_TAG}=" in _lvm("pvs", "--noheadings", "-o", "pv_tags"):
            raise NodeError("the rebuild of that pool was interrupted")
        return
    # In the initramfs, udev kills a check after three minutes. LVM then refuses the pool while its parts are active.
    for suffix in ("_tmeta", "_tdata"):
        part = pool + suffix
        if (device := ask_device(places.mapper_name(part))) is not None and not device.open_count:
            _lvm("lvchange", "-qq", "--activate", "n", part)
    _lvm("lvchange", "-qq", "--activate", "ay", volume)


def remove_volume(name: str) -> None:
    """Remove the volume `name`, given as "GROUP/VOLUME"."""
    _lvm("lvremove", "-qq", "-f", name)


def list_volumes(group: str) -> list[str]:
    """Return the names of the group's volumes, active or not."""
    return _lvm("lvs", "--noheadings", "-o", "lv_name", group).split()


def activate_snapshots(names: Sequence[str]) -> None:
    """Activate these snapshots, which a boot skips."""
    _lvm("lvchange", "-qq", "--activate", "y", "--ignoreactivationskip", *names)
