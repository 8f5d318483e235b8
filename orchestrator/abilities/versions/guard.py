"""Keeps the pool of one node from running full, mounts its versions, and starts those that are due.

It needs no supervisor. Its loop starts no process and waits for no disk: whatever does is a job in a thread of its own.
"""

from __future__ import annotations

import fcntl
import json
import math
import os
import shlex
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from attrs import Factory, asdict, define

from orchestrator.abilities.versions import places, writers
from orchestrator.abilities.versions.settings import GuardSettings
from orchestrator.abilities.versions.store import (
    NodeError,
    ThinVolume,
    VersionStore,
    changing_versions,
    mount_points,
    read_note,
    read_time,
    replace_file,
    run,
    sync_paths,
    unwritten_bytes,
    write_lvm_settings,
)
from orchestrator.config.on_node_paths import NODE_CONFIG, NODE_FOLDER
from orchestrator.config.versions import STOP_WRITES
from orchestrator.supervisor.systemd_notify import notify
from states.abilities.versions.room import DAY_SECONDS, GuardAction, Room, choose_guard_action
from states.abilities.versions.schedule import QUIET_WRITES_PER_SECOND, expired_versions, is_due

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


def log(text: str) -> None:
    """Write a line to standard error, which goes to systemd's journal."""
    print(text, file=sys.stderr, flush=True)


@contextmanager
def _patient_watchdog() -> Iterator[None]:
    """A pool that deletes a version does not answer the loop either. systemd would kill the guard, and LVM with it."""
    notify(f"WATCHDOG_USEC={DELETION_SECONDS * 10**6}")
    try:
        yield
    finally:
        notify(f"WATCHDOG_USEC={os.environ.get('WATCHDOG_USEC', '0')}")


@define
class Job:
    """Background work that runs in at most one thread at a time. After a failure it rests for `retry_seconds`."""

    retry_seconds: float
    failure: str = ""
    _thread: threading.Thread | None = None
    rests_until: float = 0.0

    @property
    def is_free(self) -> bool:
        """Whether the job can be started: it neither runs nor rests."""
        return not (self._thread and self._thread.is_alive()) and time.monotonic() >= self.rests_until

    def start(self, work: Callable[[], None]) -> None:
        """Run `work` in a new thread. Does nothing unless the job is free."""
        if self.is_free:
            self._thread = threading.Thread(target=self._run, args=(work,), daemon=True)
            self._thread.start()

    def _run(self, work: Callable[[], None]) -> None:
        try:
            work()
        except Exception as error:  # noqa: BLE001 - it becomes an alarm, and the other jobs have to go on
            failure = str(error) if isinstance(error, NodeError | OSError) else repr(error)
            if failure != self.failure:
                log(f"failed: {failure}")
            self.failure, self.rests_until = failure, time.monotonic() + self.retry_seconds
        else:
            self.failure = ""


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
class Guard:
    """The guard of one node's pool. `node`: the name of this node."""

    settings: GuardSettings
    node: str
    store: VersionStore
    _releasing: Job = Factory(lambda: Job(1))
    _resuming: Job = Factory(lambda: Job(5))
    _closing_shares: Job = Factory(lambda: Job(2))
    _closing_exports: Job = Factory(lambda: Job(1))
    _telling: Job = Factory(lambda: Job(2))
    _tidying: Job = Factory(lambda: Job(30))
    _taking: Job = Factory(lambda: Job(300, rests_until=time.monotonic() + FIRST_TAKE_SECONDS))
    _activating: Job = Factory(lambda: Job(math.inf, rests_until=time.monotonic() + ACTIVATION_SECONDS))
    _stop_failure: str = ""
    _are_shares_closed: bool = False
    _has_told: bool = False
    _free_at_last_kill: int = -1
    _readings: deque[tuple[float, int]] = Factory(deque)  # a time, and the free bytes
    _bytes_per_second: float = 0.0
    _tidy_at: float = 0.0
    _report_at: float = 0.0
    _taken_at: float | None = None
    _lost_at: int | None = None
    _due_since: float = math.inf
    _mounts: list[str] = Factory(lambda self: [one.real_path for one in self.settings.mounts], takes_self=True)

    def run(self) -> None:
        """Watch the pool for ever."""
        places.NOTES_DIR.mkdir(parents=True, exist_ok=True)
        notify("READY=1")
        while True:
            volume = self.store.read_volume()
            self._measure_speed(volume)
            self._guard(volume)
            if time.monotonic() >= self._report_at or places.CHANGED_FILE.exists():
                self._do_routine(volume)
            time.sleep(self._pause_seconds(volume))  # between two readings of the pool

    def _pause_seconds(self, volume: ThinVolume | None) -> float:
        """Return the pause before the next reading, which is no longer than clients need to reach the limit. While
        writes are stopped the pause is fixed, because a restore needs the processor."""
        if volume is None:
            return MOST_PAUSE_SECONDS
        if self._are_shares_closed:
            return STOPPED_PAUSE_SECONDS
        seconds = volume.use.bytes_above(Room.SHORT) / FASTEST_BYTES_PER_SECOND
        return min(max(seconds, LEAST_PAUSE_SECONDS), MOST_PAUSE_SECONDS)

    # -- at each turn ----------------------------------------------------------------------------------------------------

    def _measure_speed(self, volume: ThinVolume | None) -> None:
        now, free = time.monotonic(), volume.use.free_bytes if volume is not None else 0
        self._readings.append((now, free))
        while len(self._readings) > 1 and now - self._readings[1][0] >= SPEED_SECONDS:
            self._readings.popleft()
        since, earlier = self._readings[0]
        self._bytes_per_second = max(earlier - free, 0) / max(now - since, SPEED_SECONDS)

    def _choose(self, volume: ThinVolume | None) -> GuardAction:
        if (
            volume is None
            or (room := volume.use.room_for_guard(unwritten_bytes(), self._bytes_per_second)) is Room.ENOUGH
        ):
            return GuardAction()
        rules, versions = self.settings.rules, self.store.active_versions()
        may_stop = rules.when_full == STOP_WRITES
        return choose_guard_action(
            room, versions, time.time(), rules.protect_days, may_stop=may_stop, in_use=version_in_use()
        )

    def _guard(self, volume: ThinVolume | None) -> None:
        action = self._choose(volume)
        stops = action.stop_writes
        if action.delete is not None:
            self._releasing.start(self._release_one)
        else:
            self._releasing.failure = ""
        asked_by = self.node if stops else read_note(places.STOP_WANTED_FILE)
        try:
            self._keep_writes_stopped(asked_by, volume)
        except OSError as error:  # versions must still be deleted
            self._stop_failure = f"writes cannot be stopped: {error}"
        else:
            self._stop_failure = ""
        if not stops:
            self._has_told, self._telling.failure = False, ""
        elif not self._has_told:
            self._telling.start(self._tell_other_node)

    def _keep_writes_stopped(self, asked_by: str, volume: ThinVolume | None) -> None:
        if asked_by and not writers.stopped_by():
            writers.note_stop(asked_by)
            log(f"the clients' writes are stopped, because the pool of {asked_by} is nearly full")
            self._are_shares_closed, self._report_at, self._free_at_last_kill = False, 0.0, -1
        if asked_by:
            places.STOP_WANTED_FILE.unlink(missing_ok=True)
        elif not writers.stopped_by():
            self._are_shares_closed = False
            self._closing_shares.failure = self._closing_exports.failure = ""
            return
        mounts, free = self._mounts, volume.use.free_bytes if volume else 0
        if free != self._free_at_last_kill or not self._are_shares_closed:
            self._free_at_last_kill = free
            writers.end_writing_sessions(mounts)
        if not self._are_shares_closed:
            self._closing_shares.start(self._close_shares)
        if writers.writable_exports(read_note(writers.EXPORT_TABLE), mounts):
            self._closing_exports.start(lambda: writers.close_exports(mounts))

    # -- every few seconds -----------------------------------------------------------------------------------------------

    def _do_routine(self, volume: ThinVolume | None) -> None:
        now = time.monotonic()
        if places.CHANGED_FILE.exists():
            places.CHANGED_FILE.unlink()
            self._tidy_at = 0.0
        self._report_at = now + REPORT_SECONDS
        notify("WATCHDOG=1")
        if read_note(places.LVM_LOCK_FILE):
            self._resuming.start(self.store.resume_after_killed_lvm)
        else:
            self._resuming.failure = ""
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
            self._activating.failure, self._activating.rests_until = "", math.inf
        self._write_report(volume)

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
        jobs = (
            self._releasing,
            self._resuming,
            self._closing_shares,
            self._closing_exports,
            self._telling,
            self._tidying,
        )
        report = {
            "volume": volume and asdict(volume),
            "versions": self.store.mounted_versions(),
            "last": read_time(places.LAST_FILE),
            "stopped_by": writers.stopped_by(),
            "lost_at": self._lost_at or read_time(places.LOST_FILE),
            "take_failure": self._taking.failure,
            "is_inactive": volume is None and self.store.is_inactive(),
            "activation_failure": self._activating.failure,
            "own_failure": self._stop_failure or next((job.failure for job in jobs if job.failure), ""),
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
        """Delete one version to free room. This decides again, because the loop may have read the pool before the last
        version had given its room back."""
        volume = self.store.read_volume()
        action = self._choose(volume)
        if action.delete is None or volume is None:
            return
        with _patient_watchdog():
            self.store.release(action.delete)
        log(f"deleted the version {places.stamp_of(action.delete)}, because the pool {volume.use}")
        if action.is_loss:
            self._lost_at = int(time.time())
            with suppress(OSError):  # the root file system may be full, and the next deletion must not wait
                replace_file(places.LOST_FILE, f"{self._lost_at}\n")
        places.CHANGED_FILE.touch()

    def _close_shares(self) -> None:
        writers.reload_shares(self._mounts)
        self._are_shares_closed, self._free_at_last_kill = True, -1
        sync_paths(places.STOPPED_FILE, places.STOPPED_FILE.parent)

    def _tell_other_node(self) -> None:
        """Ask the other node to stop writes, because its clients write to this pool, too, and it may take over."""
        new = f"{places.STOP_WANTED_FILE}.new"
        script = (
            f"mkdir -p {places.NOTES_DIR} && echo {shlex.quote(self.node)} >{new} && mv {new} {places.STOP_WANTED_FILE}"
        )
        options = (
            f"UserKnownHostsFile={NODE_FOLDER}/known_hosts",
            "BatchMode=yes",
            "ConnectTimeout=10",
            "ServerAliveInterval=5",
        )
        ssh = ("ssh", "-F", "/dev/null", "-i", f"{NODE_FOLDER}/key", *(f"-o{one}" for one in options))
        for name, login, address, port in map(str.split, read_note(NODE_FOLDER / "peers").splitlines()):
            if name != self.node and name in self.settings.volumes:
                run(*ssh, "-p", port, "-l", login, address, "sh" if login == "root" else "sudo -n sh", stdin=script)
        self._has_told = True

    @changing_versions()
    def _tidy(self) -> None:
        """Removes what has expired or was left over, and mounts the rest, the newest first."""
        store, rules, failures = self.store, self.settings.rules, list[NodeError | OSError]()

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
        periods = rules.keep_hours, rules.keep_days, rules.keep_weeks
        expired = expired_versions(versions, time.time(), *periods)
        overdue = expired_versions(versions, time.time() - DAY_SECONDS, *periods)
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
            attempt(store.mount, at)
        self._report_at = 0.0
        for at in gone:
            with _patient_watchdog():
                attempt(store.remove, at)
        for name in unfinished:
            attempt(store.remove_snapshot, name)
        self._report_at = 0.0
        if failures:
            raise failures[0]

    def _take(self) -> None:
        began = time.time()
        os.nice(-os.nice(0))  # of this thread and its children only
        run(places.PROGRAM, "-c", str(NODE_CONFIG), "versions", "take", "--if-due")
        self._taken_at = began
