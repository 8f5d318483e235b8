"""The snapshots of one thin volume, and their mounts. Runs on a node."""

from __future__ import annotations

import errno
import fcntl
import os
import struct
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path

from attrs import frozen

from orchestrator.subjects.disk import thin_pool
from orchestrator.subjects.splitbrain.lvm_metadata import LvmError, parse_logical_volumes
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.covers import covered_paths
from orchestrator.subjects.versions.device_mapper import MAPPER, ask_device, device_names, pool_of
from orchestrator.subjects.versions.node_tools import mount_points, run
from orchestrator.subjects.versions.settings import VersionedMount
from states.subjects.versions.room import PoolUse, parse_pool_status

HEAD_BYTES = 2 << 20
UNFINISHED_SECONDS = 900
MOUNT_OPTIONS = "ro,nosuid,nodev,noexec"
XFS_SUPERBLOCK = struct.Struct(">100xH74xH")  # sb_versionnum and sb_qflags of xfs_format.h
XFS_HAS_QUOTAS = 0x40
XFS_QUOTAS = (
    # The flag for counting, the flags for enforcing, and the options with and without that. Format 4 has 0x10 for two kinds.
    (0x01, 0x002, "usrquota", "uqnoenforce"),
    (0x40, 0x090, "grpquota", "gqnoenforce"),
    (0x08, 0x210, "prjquota", "pqnoenforce"),
)
PlaceToMount = Callable[[str, int], AbstractContextManager[Path]]
"""See `hiding.place_to_mount`."""


@frozen
class ThinVolume:
    """The volume below DRBD at one moment."""

    size_bytes: int
    mapped_bytes: int
    pool_device: str
    use: PoolUse


@frozen
class VersionStore:
    """The versions of one thin volume. `volume`: "GROUP/VOLUME". Each method raises NodeError and OSError."""

    volume: str
    mounts: tuple[VersionedMount, ...]

    # -- without a process -----------------------------------------------------------------------------------------------

    def read_volume(self) -> ThinVolume | None:
        """Read the present state of the volume and its pool; None unless the volume is thin and active."""
        name = places.mapper_name(self.volume)
        table = ask_device(name, table=True) if name else None
        if table is None or table.kind != "thin" or (pool := pool_of(table)) is None:
            return None
        status = ask_device(name)
        mapped = status.words.partition(" ")[0] if status is not None else ""
        use = parse_pool_status(pool.sectors, pool.words)
        return ThinVolume(table.sectors * 512, int(mapped) * 512 if mapped.isdecimal() else 0, pool.name, use)

    def passes_discards_down(self, volume: ThinVolume) -> bool:
        """Whether the pool is set to do that, also if its present disk takes no discards."""
        table = ask_device(volume.pool_device, table=True)
        return table is not None and {"no_discard_passdown", "ignore_discard"}.isdisjoint(table.words.split())

    def writes_per_second(self) -> float:
        """Count the writes to the volume, which takes a second."""
        number = (MAPPER / places.mapper_name(self.volume)).stat().st_rdev
        counters = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat")
        before = int(counters.read_text().split()[4])
        time.sleep(1)  # between the two readings
        return int(counters.read_text().split()[4]) - before

    def is_inactive(self) -> bool:
        """Whether the volume has no active device. That is also so if LVM does not know the volume."""
        name = places.mapper_name(self.volume)
        return bool(name) and ask_device(name) is None

    def active_versions(self) -> list[int]:
        """Return the active versions that take room in the pool, the oldest first."""
        prefix = places.mapper_name(self.volume) + places.INFIX
        times = (places.time_of(name.removeprefix(prefix).replace("--", "-")) for name in device_names(prefix))
        return sorted(at for at in times if at is not None and self._kind_of(at) == "thin")

    def mounted_versions(self) -> list[int]:
        """Return the mounted versions, which clients see, the oldest first."""
        return sorted({at for _, at in filter(None, map(places.version_of_folder, mount_points()))})

    def _device(self, at: int) -> str:
        return places.mapper_name(places.snapshot_name(self.volume, at))

    def _kind_of(self, at: int) -> str:
        found = ask_device(self._device(at), table=True)
        return "" if found is None else found.kind

    # -- without LVM -----------------------------------------------------------------------------------------------------

    def release(self, at: int) -> None:
        """Give the room of a version back at once, also if it is being read, or if LVM hangs. `remove` does the rest."""
        table = ask_device(self._device(at), table=True)
        if table is None or table.kind != "thin" or (pool := pool_of(table)) is None:
            return
        with suppress(NodeError, OSError):  # the room matters more, and `remove` tries again
            self._unmount(at, "--lazy")
        run("dmsetup", "wipe_table", "--force", "--nolockfs", "--noflush", "--noudevsync", table.name)
        run("dmsetup", "message", pool.name, "0", f"delete {table.words.split()[1]}")

    def resume_after_killed_lvm(self) -> None:
        """Resume the devices that a killed LVM command of ours has left suspended. LVM suspends the volume and its pool
        for a moment."""
        with places.LVM_LOCK_FILE.open("r+") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return
            if not lock.read():
                return
            names = device_names(places.mapper_name(self.volume.partition("/")[0] + "/"))
            for name in sorted(names, key=lambda name: (not name.endswith(("_tmeta", "_tdata")), "-tpool" not in name)):
                if (device := ask_device(name)) is not None and device.is_suspended:
                    run("dmsetup", "resume", "--noudevsync", name)
            lock.truncate(0)

    # -- with LVM --------------------------------------------------------------------------------------------------------

    def list_snapshots(self, *, spares_take: bool = True) -> tuple[list[int], list[str]]:
        """Return the versions, active or not, and the unfinished snapshots. `spares_take`: list no unfinished snapshot
        while a take may be running."""
        group, _, name = self.volume.partition("/")
        listed = thin_pool.list_volumes(group)
        stamps = [one.removeprefix(name + places.INFIX) for one in listed if one.startswith(name + places.INFIX)]
        versions = sorted(at for at in map(places.time_of, stamps) if at is not None)
        taking = places.TAKING_FILE
        if spares_take and taking.exists() and abs(time.time() - taking.stat().st_mtime) < UNFINISHED_SECONDS:
            return versions, []
        unfinished = (one for one in stamps if places.time_of(one.removesuffix(places.UNFINISHED)) is not None)
        return versions, [self.volume + places.INFIX + one for one in unfinished if one.endswith(places.UNFINISHED)]

    def remove_snapshot(self, name: str) -> None:
        """Remove the snapshot `name`, given as "GROUP/VOLUME"."""
        thin_pool.remove_volume(name)

    def keep_discards_in_pool(self) -> None:
        """See `thin_pool.keep_discards_in_pool`."""
        thin_pool.keep_discards_in_pool(self.volume)

    def activate_volume(self) -> None:
        """See `thin_pool.activate_volume`."""
        thin_pool.activate_volume(self.volume)

    def is_released(self, at: int) -> bool:
        """Whether `release` has freed the version's room, so that only `remove` is left to do."""
        return self._kind_of(at) == "error"

    def remove(self, at: int) -> bool:
        """Unmount and remove a version. Return False if a program still has it open."""
        is_unmounted = False
        try:
            self._unmount(at)
            is_unmounted = True
            for mount in self.mounts:
                if ask_device(name := _view_name(mount, at)) is not None:
                    run("dmsetup", "remove", "--retry", name)
            if self.is_released(at):  # LVM would try to deactivate the pool with it
                run("dmsetup", "remove", "--retry", self._device(at))
            self.remove_snapshot(places.snapshot_name(self.volume, at))
        except NodeError:
            if not _is_open(self._device(at)):
                raise
            if is_unmounted:  # a container keeps a copy of the mount, perhaps for months
                self.release(at)
            return False
        return True

    def activate(self, versions: Sequence[int]) -> None:
        """Activate the snapshots of these versions. A boot skips them, so that it reaches DRBD's volume sooner."""
        if names := [places.snapshot_name(self.volume, at) for at in versions if not self._kind_of(at)]:
            thin_pool.activate_snapshots(names)

    def activate_or_remove(self, at: int) -> None:
        """Activate a version, or remove it if its data is gone. LVM still lists a version that was released just before
        a power cut."""
        try:
            self.activate([at])
        except NodeError as error:
            if os.strerror(errno.ENODATA) not in str(error):
                raise
            self.remove(at)

    def mount(self, at: int, place_for: PlaceToMount) -> None:
        """Mount each file system that the version has."""
        mounted = mount_points()
        for mount in self.mounts:
            folder = places.version_folder(mount.name, at)
            if str(folder) not in mounted and (device := self._device_of(mount, at)):
                _mount(device, folder, at, place_for)

    def _device_of(self, mount: VersionedMount, at: int) -> Path | None:
        """Return the device of one file system in a version; None if the version lacks its volume. LVM must not see a
        volume group twice, so a volume in the snapshot is mapped without it."""
        snapshot, name = MAPPER / self._device(at), _view_name(mount, at)
        if not mount.volume:
            return snapshot
        if ask_device(name) is None:
            with snapshot.open("rb") as file:
                head = file.read(HEAD_BYTES)
            try:
                found = next((one for one in parse_logical_volumes(head) or () if one.name == mount.volume), None)
            except LvmError as error:
                raise NodeError(f"{snapshot}: {error}") from error
            if found is None:  # it was made later
                return None
            if found.why:
                raise NodeError(found.why)
            table = "".join(f"{one.start} {one.count} linear {snapshot} {one.first}\n" for one in found.segments)
            run("dmsetup", "create", "--readonly", name, stdin=table)
        return MAPPER / name

    def _unmount(self, at: int, *options: str) -> None:
        """Unmount a version and remove its folders, because Samba would list an empty folder as a version."""
        pattern = f"*/{places.version_folder('-', at).name}"
        for folder in (*(places.MOUNTS_DIR / places.WHOLE).glob(pattern), *places.MOUNTS_DIR.glob(pattern)):
            if str(folder) in (mounted := mount_points()):
                # only a lazy unmount takes the version and its covers away at once
                run("umount", *(["--lazy"] if covered_paths(folder, mounted) else options), str(folder))
            folder.rmdir()


@contextmanager
def changing_versions() -> Iterator[None]:
    """Hold the lock for changing versions, so that the guard does not mount a version that a command is deleting."""
    with places.CHANGING_LOCK_FILE.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _view_name(mount: VersionedMount, at: int) -> str:
    return f"orchestrate-version-{mount.name}-{at}"


def _is_open(name: str) -> bool:
    found = ask_device(name)
    return found is not None and found.open_count > 0


def _xfs_quota_options(device: Path) -> list[str]:
    """Linux refuses to mount an XFS on a read-only device with other quotas than it had."""
    with device.open("rb") as file:
        features, flags = XFS_SUPERBLOCK.unpack(file.read(XFS_SUPERBLOCK.size))
    if not features & XFS_HAS_QUOTAS:
        return []
    return [
        enforced if flags & enforces else counted
        for counts, enforces, enforced, counted in XFS_QUOTAS
        if flags & counts
    ]


def _mount(device: Path, folder: Path, at: int, place_for: PlaceToMount) -> None:
    # without these types, blkid finds the metadata of DRBD at the end
    kind = run("blkid", "-p", "-n", "gfs2,xfs,ext4,ext3,ext2", "-o", "value", "-s", "TYPE", str(device)).strip()
    own = {
        "gfs2": f"lockproto=lock_nolock,locktable=version{at}:{folder.parent.name},acl",
        "xfs": ",".join(("nouuid", "norecovery", *(_xfs_quota_options(device) if kind == "xfs" else ()))),
    }
    for one in (places.MOUNTS_DIR, folder.parent, folder):
        one.mkdir(exist_ok=True)
        one.chmod(0o755)
    try:
        with place_for(folder.parent.name, at) as place:
            run("mount", "-t", kind, "-o", f"{MOUNT_OPTIONS},{own.get(kind, 'noload')}", str(device), str(place))
    except (NodeError, OSError):
        folder.rmdir()
        raise
