"""Keeps the pool of one node from running full, mounts its versions, and starts those that are due.

It needs no supervisor. Its loop starts no process and waits for no disk: whatever does is a job in a thread of its own.
"""

from __future__ import annotations

import fcntl
import json
import math
import os
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from attrs import Factory, asdict, define, evolve

from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.subjects.disk.thin_pool import write_lvm_settings
from orchestrator.subjects.ransomware.protection import Protection
from orchestrator.subjects.ransomware.version_check import VersionCheck
from orchestrator.subjects.recycle.keeper import BinKeeper
from orchestrator.subjects.versions import places, room_records, writers
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.background import BackgroundWork, log
from orchestrator.subjects.versions.cut_off import CutOffWatch
from orchestrator.subjects.versions.hiding import HiddenExchange, place_to_mount
from orchestrator.subjects.versions.node_tools import (
    mount_points,
    read_note,
    read_time,
    replace_file,
    run,
    unwritten_bytes,
)
from orchestrator.subjects.versions.room_records import backup_snapshot_time, end_backup
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.store import ThinVolume, VersionStore, changing_versions
from orchestrator.subjects.versions.withdrawn_rights import WithdrawnRights
from orchestrator.subjects.versions.write_stop import WriteStop
from orchestrator.supervisor.systemd_notify import notify
from orchestrator.text.node_records import RECORD_PATHS
from states.subjects.ransomware.incident import kept_versions
from states.subjects.versions.room import (
    DAY_SECONDS,
    GuardAction,
    PoolLevel,
    Snapshots,
    WhenFull,
    choose_guard_action,
    writable_bytes,
)
from states.subjects.versions.schedule import QUIET_WRITES_PER_SECOND, expired_versions, is_due
from states.subjects.versions.table import Writes

FASTEST_BYTES_PER_SECOND = 1 << 30
LEAST_PAUSE_SECONDS, STOPPED_PAUSE_SECONDS, MOST_PAUSE_SECONDS = 0.1, 0.4, 1.0
SPEED_SECONDS = 2.0
REPORT_SECONDS = 10.0
TIDY_SECONDS = 1500.0
DELETION_SECONDS = 1800
FIRST_TAKE_SECONDS = 60.0
"""After its start, so that the guard of the other node runs, too."""
ACTIVATION_SECONDS = 20.0
"""After its start, so that the boot has its own try first."""
SECOND_NODE_SECONDS = 120.0
"""Where both nodes serve, the second one leaves a version to the first for so long."""
JUMP_SECONDS = 3600.0
"""After a larger step of the clock, no version expires for a day."""
CLOCK_DOUBTED_FILE = Path(RECORD_PATHS["CLOCK_DOUBTED_FILE"])


@contextmanager
def _patient_watchdog() -> Iterator[None]:
    """A pool that deletes a version does not answer the loop either. systemd would kill the guard, and LVM with it."""
    notify(f"WATCHDOG_USEC={DELETION_SECONDS * 10**6}")
    try:
        yield
    finally:
        notify(f"WATCHDOG_USEC={os.environ.get('WATCHDOG_USEC', '0')}")


def version_in_use() -> int | None:
    """Return the version that a running restore has locked, or None."""
    if (at := read_time(places.RESTORING_FILE)) is None:
        return None
    with places.RESTORING_FILE.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return at
    return None


def version_wanted() -> int | None:
    """Return the version that a restore has named within the last day, or None. A restore holds no lock while it asks a
    question, takes its own version, or is typed again."""
    if (at := read_time(places.RESTORING_FILE)) is None:
        return None
    return at if abs(time.time() - places.RESTORING_FILE.stat().st_mtime) < DAY_SECONDS else None


@define
class PoolGuard:
    """The guard of one node's pool. `node`: the name of this node."""

    settings: GuardSettings
    node: str
    store: VersionStore
    protection: Protection = Factory(lambda self: Protection(self.settings, self.node), takes_self=True)
    check: VersionCheck = Factory(lambda self: VersionCheck(self.protection), takes_self=True)
    hidden: HiddenExchange = Factory(lambda self: HiddenExchange(self.settings, self.node), takes_self=True)
    withdrawn: WithdrawnRights = Factory(lambda self: WithdrawnRights(self.settings, self.node), takes_self=True)
    cut_off: CutOffWatch = Factory(lambda self: CutOffWatch(self.settings), takes_self=True)
    write_stop: WriteStop = Factory(lambda self: WriteStop(self.settings, self.node, self.protection), takes_self=True)
    bins: BinKeeper = Factory(lambda self: BinKeeper(self.settings), takes_self=True)
    _releasing: BackgroundWork = Factory(lambda: BackgroundWork(1))
    _resuming: BackgroundWork = Factory(lambda: BackgroundWork(5))
    _tidying: BackgroundWork = Factory(lambda: BackgroundWork(30))
    _taking: BackgroundWork = Factory(lambda: BackgroundWork(300, rests_until=time.monotonic() + FIRST_TAKE_SECONDS))
    _activating: BackgroundWork = Factory(
        lambda: BackgroundWork(math.inf, rests_until=time.monotonic() + ACTIVATION_SECONDS)
    )
    _keeping_discards: BackgroundWork = Factory(lambda: BackgroundWork(60))
    _stop_failure: str = ""
    _readings: deque[tuple[float, int]] = Factory(deque)  # a time, and the free bytes
    _bytes_per_second: float = 0.0
    _tidy_at: float = 0.0
    _report_at: float = 0.0
    _taken_at: float | None = None
    _lost_at: int | None = None
    _due_since: float = math.inf
    _writable_bytes: int | None = None
    _booted_at: float = Factory(lambda: time.time() - time.monotonic())
    _doubts_clock_until: float = 0.0
    _mounts: list[str] = Factory(lambda self: [one.real_path for one in self.settings.mounts], takes_self=True)

    def run(self) -> None:
        """Watch the pool for ever."""
        places.NOTES_DIR.mkdir(parents=True, exist_ok=True)
        with suppress(OSError):  # on a full root file system, clients then see the room of the file system
            writers.install_free_room_program()
        notify("READY=1")
        while True:
            is_freeing = self._releasing.is_running  # before the reading, which may then lack the freed room
            volume = self.store.read_volume()
            self._measure_speed(volume)
            self._guard(volume, is_freeing=is_freeing)
            has_news = places.CHANGED_FILE.exists() or self.protection.has_news or self.write_stop.has_news
            if has_news or time.monotonic() >= self._report_at:
                self._do_routine(volume)
            self.protection.turn()
            self.withdrawn.turn(self.protection.recorder.rights_changes, self.protection.versions)
            self.hidden.turn()
            if self.protection.recorder.deleted or self.bins.is_large:
                self.bins.turn(self.protection.recorder.deleted, is_clock_doubted=self._is_clock_doubted())
            time.sleep(self._pause_seconds(volume))  # between two readings of the pool

    def _pause_seconds(self, volume: ThinVolume | None) -> float:
        """Return the pause before the next reading, which is no longer than clients need to reach the limit. While
        writes are stopped the pause is fixed, because a restore needs the processor."""
        if volume is None:
            return MOST_PAUSE_SECONDS
        if self.write_stop.state is Writes.STOPPED:
            return STOPPED_PAUSE_SECONDS
        seconds = volume.use.bytes_above(PoolLevel.SHORT) / FASTEST_BYTES_PER_SECOND
        return min(max(seconds, LEAST_PAUSE_SECONDS), MOST_PAUSE_SECONDS)

    # -- at each turn ----------------------------------------------------------------------------------------------------

    def _measure_speed(self, volume: ThinVolume | None) -> None:
        now, free = time.monotonic(), volume.use.free_bytes if volume is not None else 0
        self._readings.append((now, free))
        while len(self._readings) > 1 and now - self._readings[1][0] >= SPEED_SECONDS:
            self._readings.popleft()
        since, earlier = self._readings[0]
        self._bytes_per_second = max(earlier - free, 0) / max(now - since, SPEED_SECONDS)

    def _is_clock_doubted(self) -> bool:
        booted_at = time.time() - time.monotonic()
        if abs(booted_at - self._booted_at) > JUMP_SECONDS:
            self._doubts_clock_until = time.monotonic() + DAY_SECONDS
        self._booted_at = booted_at
        return time.monotonic() < self._doubts_clock_until or CLOCK_DOUBTED_FILE.exists()

    def _expired(self, versions: list[int], now: float) -> list[int]:
        rules = self.settings.rules
        if self._is_clock_doubted():
            return []
        kept, marked = kept_versions(self.protection.incidents, versions), self.protection.marked(versions)
        needed = {self.check.baseline(versions), *kept, *marked}
        expired = expired_versions(versions, now, rules.keep_hours, rules.keep_days, rules.keep_weeks)
        return [at for at in expired if at not in needed]

    def _snapshots(self, versions: list[int]) -> Snapshots:
        kept, expired = kept_versions(self.protection.incidents, versions), self._expired(versions, time.time())
        backup_at, marked = backup_snapshot_time(self.settings.resource), self.protection.marked(versions)
        return Snapshots(versions, kept, version_in_use(), frozenset(expired), backup_at, frozenset(marked))

    def _choose(self, volume: ThinVolume | None, *, is_freeing: bool = False) -> GuardAction:
        if (
            volume is None
            or (room := volume.use.room_for_guard(unwritten_bytes(), self._bytes_per_second)) is PoolLevel.ENOUGH
        ):
            return GuardAction()
        rules, versions = self.settings.rules, self.store.active_versions()
        there = evolve(self._snapshots(versions), is_freeing=is_freeing)
        action = choose_guard_action(room, there, time.time(), rules.protect_days, WhenFull(rules.when_full))
        seconds_left = volume.use.bytes_above(PoolLevel.LAST) / max(self._bytes_per_second, 1)
        if (
            action.delete is None
            or room is PoolLevel.LAST
            or self.check.may_give_way(action.delete, versions, seconds_left)
        ):
            return action
        return evolve(action, delete=None)

    def _guard(self, volume: ThinVolume | None, *, is_freeing: bool = False) -> None:
        action = self._choose(volume, is_freeing=is_freeing)
        if action.ends_backup and volume is not None and volume.use.room() is PoolLevel.LAST:
            end_backup(self.settings.resource)  # it cannot wait for a deletion that still runs
        if action.delete is not None or action.ends_backup:
            self._releasing.start(self._release_one)
        else:
            self._releasing.failure = ""
        try:
            self.write_stop.turn(volume.use.free_bytes if volume else 0, is_pool_full=action.stop_writes)
            if self._writable_bytes is not None and volume is not None:
                self._writable_bytes = max(volume.use.bytes_above(PoolLevel.SHORT) - unwritten_bytes(), 0)
                writers.show_room(self._writable_bytes)
        except OSError as error:  # versions must still be deleted
            self._stop_failure = f"writes cannot be stopped: {error}"
        else:
            self._stop_failure = ""

    # -- every few seconds -----------------------------------------------------------------------------------------------

    def _do_routine(self, volume: ThinVolume | None) -> None:
        now = time.monotonic()
        if places.CHANGED_FILE.exists():
            places.CHANGED_FILE.unlink()
            self._tidy_at = 0.0
        self._report_at = now + REPORT_SECONDS
        self.write_stop.has_news = False
        notify("WATCHDOG=1")
        self._show_protection_the_versions(volume)
        if read_note(places.LVM_LOCK_FILE):
            self._resuming.start(self.store.resume_after_killed_lvm)
        else:
            self._resuming.failure = ""
        if volume is not None and volume.use.mode == "rw" and self.store.passes_discards_down(volume):
            self._keeping_discards.start(self.store.keep_discards_in_pool)
        else:
            self._keeping_discards.failure = ""
        if volume is not None and (now >= self._tidy_at or self._tidying.failure):
            if self._tidying.is_free:
                self._tidy_at = now + TIDY_SECONDS
                self._tidying.start(self._tidy)
            else:
                self._report_at = now + MOST_PAUSE_SECONDS
        if volume is not None and self._is_due():
            self._taking.start(self._take)
        if volume is None and self.store.is_inactive():
            self._activating.start(self._activate_volume)
        else:
            self._activating.failure = ""
            self._activating.rests_until = math.inf
        self.bins.turn(self.protection.recorder.deleted, is_clock_doubted=self._is_clock_doubted())
        self.cut_off.turn(self.protection.recorder.failed_writes, self.protection.versions)
        self._write_report(volume)

    def _show_protection_the_versions(self, volume: ThinVolume | None) -> None:
        protection, rules, versions = self.protection, self.settings.rules, self.store.mounted_versions()
        protection.versions = versions
        protection.mounted = mount_points()
        protection.has_news = False
        self.check.turn(versions)
        there, policy = self._snapshots(versions), WhenFull(rules.when_full)
        use = None if volume is None else volume.use
        self._writable_bytes = (
            None if use is None else writable_bytes(use, there, time.time(), rules.protect_days, policy)
        )
        if self._writable_bytes is None:
            places.ROOM_FILE.unlink(missing_ok=True)
        protection.limits_room = self._writable_bytes is not None or self.bins.is_large

    def _is_due(self) -> bool:
        every, now = self.settings.rules.every_hours, time.time()
        # a full root file system keeps the time of a version from being noted
        lasts = (read_time(places.LAST_FILE), self._taken_at, *self.store.mounted_versions())
        is_open = all(is_due(last, now, every) for last in lasts)
        if not is_open or writers.stopped_by() or self._mounts[0] not in mount_points():
            self._due_since = math.inf
            if not is_open:
                self._taking.failure = ""
            return False
        self._due_since = min(self._due_since, time.monotonic())
        is_first = self.node == next(iter(self.settings.volumes))
        return is_first or time.monotonic() - self._due_since >= SECOND_NODE_SECONDS

    def _write_report(self, volume: ThinVolume | None) -> None:
        own_work = self._releasing, self._resuming, self.write_stop, self._tidying
        jobs = (*own_work, self.hidden, self.withdrawn, self._keeping_discards, self.bins.work, self.cut_off.work)
        failures = self._stop_failure, *(job.failure for job in jobs), self.protection.failure, self.check.failure
        standing = (evolve(one, touches=(), cut=(), examples=one.examples[:1]) for one in self.protection.incidents)
        report = {
            "volume": volume and asdict(volume),
            "versions": self.store.mounted_versions(),
            "last": read_time(places.LAST_FILE),
            "stopped_by": writers.stopped_by(),
            "lost_at": self._lost_at or read_time(places.LOST_FILE),
            "take_failure": self._taking.failure,
            "is_inactive": volume is None and self.store.is_inactive(),
            "activation_failure": self._activating.failure,
            "own_failure": next(filter(None, failures), ""),
            "audit_failure": self.protection.audit_failure,
            "incidents": [one.to_json() for one in standing if not one.ended_at],
            "locked_out": sorted(one.key for one in self.protection.enforcer.held),
            "marked": list(self.protection.marked(self.store.mounted_versions()).items()),
            "hidden": self.hidden.digest,
            "cut_off": self.cut_off.files,
            "gave_way": room_records.versions_that_gave_way(),
            "writable_bytes": self._writable_bytes,
            "cut": self.write_stop.cut_files if writers.stopped_by() else {},
        }
        uptime = Path("/proc/uptime").read_text().partition(".")[0]
        try:
            replace_file(places.REPORT_FILE, f"{uptime} {json.dumps(report)}\n")
        except OSError as error:  # the old report then raises an alarm
            log(f"the report cannot be written: {error}")

    # -- jobs ------------------------------------------------------------------------------------------------------------

    def _activate_volume(self) -> None:
        """LVM does not try again after the boot. This job runs only once, because a person may be repairing the pool later."""
        self._activating.rests_until = math.inf
        log(f"{self.store.volume} is not active, so LVM is asked to activate it")
        write_lvm_settings()
        self.store.activate_volume()

    def _release_one(self) -> None:
        """Delete one version, or end the backup, to free room. This decides again, because the loop may have read the
        pool before the last version had given its room back."""
        volume = self.store.read_volume()
        action = self._choose(volume)
        if action.ends_backup:
            end_backup(self.settings.resource)
        if action.delete is None or volume is None:
            return
        has_expired = action.delete in self._expired(self.store.active_versions(), time.time())
        with _patient_watchdog():
            self.store.release(action.delete)
        log(f"deleted the version {places.stamp_of(action.delete)}, because the pool {volume.use}")
        with suppress(OSError):  # the root file system may be full, and the next deletion must not wait
            if action.is_loss:
                self._lost_at = int(time.time())
                replace_file(places.LOST_FILE, f"{self._lost_at}\n")
            if not has_expired:
                room_records.note_gave_way(action.delete, time.time())
        places.CHANGED_FILE.touch()

    @changing_versions()
    def _tidy(self) -> None:
        """Removes what has expired or was left over, and mounts the rest, the newest first."""
        store, failures = self.store, list[NodeError | OSError]()

        def attempt(work: Callable[..., object], *arguments: object) -> None:
            try:
                work(*arguments)
            except (NodeError, OSError) as error:
                failures.append(error)

        if not places.LVM_SETTINGS_FILE.exists():
            write_lvm_settings()
        listed, unfinished = store.list_snapshots()
        released = [at for at in listed if store.is_released(at)]
        versions = [at for at in listed if at not in released]
        keeps_all = writers.stopped_by() or version_in_use() is not None
        expired, overdue = (self._expired(versions, time.time() - ago) for ago in (0, DAY_SECONDS))
        if expired and store.writes_per_second() > QUIET_WRITES_PER_SECOND:
            expired = [at for at in expired if at in overdue]
        wanted = version_wanted()
        gone = released + ([] if keeps_all else [at for at in expired if at != wanted])
        kept = [at for at in listed if at not in gone]
        try:
            store.activate(kept)
        except NodeError:
            for at in kept:
                attempt(store.activate_or_remove, at)
        for at in reversed([at for at in store.active_versions() if at in kept]):
            attempt(self._mount_unless_released, at)
        self._report_at = 0.0
        for at in gone:
            with _patient_watchdog():
                attempt(store.remove, at)
        for name in unfinished:
            attempt(store.remove_snapshot, name)
        if mounted := store.mounted_versions():
            with suppress(OSError):  # the page then lacks one point
                room_records.note_reading(self.settings.mounts[0].name, mounted[-1], mounted[0])
        self._report_at = 0.0
        if failures:
            raise failures[0]

    def _mount_unless_released(self, at: int) -> None:
        try:
            self.store.mount(at, place_to_mount)
        except (NodeError, OSError):
            if not self.store.is_released(at):  # it may have given way since it was listed
                raise

    def _take(self) -> None:
        began = time.time()
        os.nice(-os.nice(0))  # of this thread and its children only
        run(places.PROGRAM, "-c", str(NODE_CONFIG), "versions", "take", "--if-due")
        self._taken_at = began
