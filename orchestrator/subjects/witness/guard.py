"""The guard of a node: it withdraws a service whose DRBD is frozen, and feeds the watchdog as long as that works.

The other node may win at the witness, and then it takes the service's address after a fixed wait. By then this node has
removed the address and frozen the units, or the watchdog has reset it. If DRBD goes on here, all of it is put back.

`up` copies this file and the two that it imports to the nodes, where they run by themselves.
The guard and its children go before all other programs. So on DRBD 8.4 it starts a process only to move an address:
anything more would take the processor from the handler that ends the freeze.
"""

from __future__ import annotations

import ctypes
import json
import os
import re
import select
import signal
import socket
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from orchestrator.subjects.witness.guests import guests_on_device
from orchestrator.subjects.witness.watchdog import TICK_SECONDS, Watchdog

DISKS_WITHOUT_DATA = ("Diskless", "Detaching", "Failed", "Inconsistent")
SIGNALS = (signal.SIGTERM, signal.SIGURG)
"""SIGURG asks for a tick at once. Any other program that gets it by a stale pid ignores it."""
MCL_CURRENT_AND_FUTURE = 3


class Service(NamedTuple):
    """What is withdrawn if its resource freezes."""

    resource: str
    minor: int
    address: str
    units: list[str]


class DrbdState(NamedTuple):
    """Of one resource on this node."""

    primary: bool = False
    frozen: bool = False
    without_data: bool = False  # DRBD does not freeze a Primary that has lost its disk and then its peer


def _state_of_drbd_8(proc: str, minor: int) -> DrbdState:
    # 1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s---d-
    found = re.search(rf"(?m)^ *{minor}: \S+ ro:Primary/(\w+) ds:(\w+)/(\w+) .*?(\S+)$", proc)
    if found is None:
        return DrbdState()
    peer, disk, peer_disk, flags = found.groups()
    frozen = peer == "Unknown" and flags.startswith("s")
    return DrbdState(primary=True, frozen=frozen, without_data=disk in DISKS_WITHOUT_DATA and peer_disk != "UpToDate")


def _state_of_drbd_9(events: str, resource: str) -> DrbdState:
    lines = (dict(word.partition(":")[::2] for word in line.split()) for line in events.splitlines())
    own = [line for line in lines if line.get("name") == resource]
    head = next((line for line in own if "resource" in line), {})
    if head.get("role") != "Primary":
        return DrbdState()
    lost = {line["volume"] for line in own if line.get("disk") in DISKS_WITHOUT_DATA}
    lost -= {line["volume"] for line in own if line.get("peer-disk") == "UpToDate"}
    return DrbdState(primary=True, frozen="fencing" in head.get("suspended", ""), without_data=bool(lost))


def _run(*argv: str) -> str | None:
    """The program's output; None if it fails."""
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


class Guard:
    """`root`: the root folder of the node."""

    def __init__(self, services: list[Service], withdraw_seconds: float, root: Path) -> None:
        self._services, self._root = services, root
        self._patience = withdraw_seconds - TICK_SECONDS
        self._frozen_since: dict[str, float] = {}
        self._primary: dict[str, bool] = {}

    @property
    def is_primary(self) -> bool:
        """For any service, when DRBD could last be read."""
        return any(self._primary.values())

    def keep_safe(self, now: float) -> bool:
        """Withdraw what cannot write, and put back what goes on again. False if such a service may still be there."""
        safe = True
        for service in self._services:
            state = self._drbd_state(service)
            if state is None:
                safe = False
                continue
            self._primary[service.resource] = state.primary
            if not state.frozen and not state.without_data:
                self._frozen_since.pop(service.resource, None)
                self._put_back(service, serves=state.primary)
            elif now - self._frozen_since.setdefault(service.resource, now) >= self._patience:
                safe = self._withdraw(service, frozen=state.frozen) and safe
        return safe

    def _drbd_state(self, service: Service) -> DrbdState | None:
        """None if it cannot be read."""
        try:
            text = (self._root / "proc/drbd").read_text()
        except FileNotFoundError:
            return DrbdState()
        if text.startswith("version: 8"):
            return _state_of_drbd_8(text, service.minor)
        events = _run("drbdsetup", "events2", "--now")
        return None if events is None else _state_of_drbd_9(events, service.resource)

    def _record(self, service: Service) -> Path:
        """It exists while the service is withdrawn, and has the addresses. A guard that is started anew finds it."""
        return self._root / f"run/orchestrate/withdrawn.{service.resource}"

    def _withdraw(self, service: Service, *, frozen: bool) -> bool:
        """Units without data stay thawed, because the supervisor can still stop them."""
        shown = _run("ip", "-o", "addr", "show", "to", service.address) if self._may_have(service.address) else ""
        if shown is None:
            return False
        record, held = self._record(service), [line.split() for line in shown.splitlines()]
        if held or not record.exists():
            record.touch()  # this needs no room. Without the lines, the supervisor adds the address again
            _replace_lines(record, *(f"{words[3]} {words[1]}" for words in held))
            print(f"{service.resource} cannot write, so its service is withdrawn", flush=True)
        self._set_units_frozen(service, "1" if frozen else "0")
        for words in held:  # or later addresses of its network would go with it
            self._write_if_there(self._root / f"proc/sys/net/ipv4/conf/{words[1]}/promote_secondaries", "1")
        removed = all(_run("ip", "addr", "del", words[3], "dev", words[1]) is not None for words in held)
        return self._freeze_guests(service) and removed

    def _may_have(self, address: str) -> bool:
        """By the kernel's lists, without a process. A step that was under way can add the address during a freeze."""
        if not address:
            return False
        try:
            if ":" in address:
                return (
                    socket.inet_pton(socket.AF_INET6, address).hex() in (self._root / "proc/net/if_inet6").read_text()
                )
            return f"-- {address}\n" in (self._root / "proc/net/fib_trie").read_text()
        except OSError:  # `ip` has to tell
            return True

    def _guests_record(self, service: Service) -> Path:
        return self._root / f"run/orchestrate/frozen-guests.{service.resource}"

    def _freeze_guests(self, service: Service) -> bool:
        """A guest that its owner has paused is left out, so that it stays paused."""
        record = self._guests_record(service)
        if not record.exists():
            switches = (group / "cgroup.freeze" for group in guests_on_device(service.minor, self._root))
            if not _replace_lines(record, *map(str, filter(_is_thawed, switches))):
                return False
        self._set_guests_frozen(service, "1")
        return True

    def _set_guests_frozen(self, service: Service, value: str) -> None:
        record = self._guests_record(service)
        for switch in record.read_text().splitlines() if record.exists() else ():
            self._write_if_there(Path(switch), value)

    def _put_back(self, service: Service, *, serves: bool) -> None:
        record = self._record(service)
        if not record.exists():
            return
        self._set_units_frozen(service, "0")
        self._set_guests_frozen(service, "0")
        self._guests_record(service).unlink(missing_ok=True)
        for address, device in map(str.split, record.read_text().splitlines() if serves else ()):
            # if that fails, the supervisor adds it
            _run("ip", "addr", "replace", address, *(("nodad",) if ":" in address else ("brd", "+")), "dev", device)
            added = self._root / f"run/orchestrate.added.{address.partition('/')[0]}"  # it dates the outage's end
            self._write_if_there(added, f"{time.clock_gettime(time.CLOCK_BOOTTIME):.2f}\n")
        record.unlink()
        print(f"{service.resource} is not withdrawn any more", flush=True)

    def _set_units_frozen(self, service: Service, value: str) -> None:
        """`systemctl freeze` would wait for processes that hang in DRBD. Only cgroup v2 has this file."""
        slices = self._root / "sys/fs/cgroup/system.slice"
        for unit in service.units:
            for group in (slices / unit, *(one / unit for one in slices.glob("*.slice"))):
                self._write_if_there(group / "cgroup.freeze", value)

    @staticmethod
    def _write_if_there(path: Path, value: str) -> None:
        with suppress(FileNotFoundError), path.open("r+") as file:
            file.write(value)


def _is_thawed(switch: Path) -> bool:
    try:
        return switch.read_text().strip() == "0"
    except FileNotFoundError:  # the guest has ended
        return False


class WatchdogSwitch:
    """Arms the watchdog on a Primary, and disarms it on a standby, which has nothing to give up.

    The file `unarmed` has the guard's pid, and no service starts while it exists (`subjects/service/act.sh`). It is
    written one tick before the watchdog stops, so a promotion finds either that file or a watchdog that stays armed.
    """

    def __init__(self, watchdog: Watchdog, root: Path) -> None:
        self._watchdog, self._written_status, self._announced = watchdog, "", False
        self._status, self._unarmed = root / "run/orchestrate/guard", root / "run/orchestrate/unarmed"
        self._status.parent.mkdir(exist_ok=True)

    def follow(self, *, primary: bool, safe: bool) -> None:
        """One tick, after DRBD has been read."""
        watchdog = self._watchdog
        if primary and not watchdog.armed:
            watchdog.arm()
        elif safe or not primary:
            watchdog.feed()
        if primary:
            self._unarmed.unlink(missing_ok=True)
            self._announced = False
        elif not self._announced:
            self._announced = _replace_lines(self._unarmed, str(os.getpid()))
        elif watchdog.armed:
            watchdog.disarm()
        if watchdog.status != self._written_status and _replace_lines(self._status, watchdog.status):
            self._written_status = watchdog.status

    def close(self) -> None:
        """For the end of the guard."""
        self._status.unlink(missing_ok=True)
        self._unarmed.unlink(missing_ok=True)
        self._watchdog.close()


def _replace_lines(path: Path, *lines: str) -> bool:
    """False if that fails. A full /run must not end the guard."""
    new = path.with_name(f"new.{path.name}")
    try:
        new.write_text("".join(f"{line}\n" for line in lines))
        new.replace(path)
    except OSError as error:
        print(f"{path} cannot be written: {error}", flush=True)
        return False
    return True


def _go_before_other_programs(root: Path) -> None:
    """Keep a busy processor or a lack of memory from holding the guard up.

    A kernel with CONFIG_RT_GROUP_SCHED refuses real-time priority while the cpu controller of cgroups is on. A mark
    then keeps the fence handler from going before the guard.
    """
    refused = root / "run/orchestrate/guard-not-real-time"
    refused.parent.mkdir(exist_ok=True)
    try:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    except OSError as error:
        print(f"no real-time priority: {error}", flush=True)
        _replace_lines(refused)
    else:
        refused.unlink(missing_ok=True)
    if ctypes.CDLL(None).mlockall(MCL_CURRENT_AND_FUTURE) != 0:
        print("its memory cannot be locked", flush=True)


def _tell_systemd_ready() -> None:
    place = os.environ.get("NOTIFY_SOCKET", "")
    if place:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.sendto(b"READY=1", "\0" + place[1:] if place.startswith("@") else place)


def _pipe_of_signals() -> int:
    """It gets the number of each signal as one byte."""
    reader, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(writer)
    for number in SIGNALS:
        signal.signal(number, lambda *_: None)
    return reader


def main(settings_file: str) -> None:
    """Run until SIGTERM. After any other end the watchdog runs on, and systemd starts the guard again."""
    settings, root = json.loads(Path(settings_file).read_text()), Path("/")
    signals = _pipe_of_signals()
    _go_before_other_programs(root)
    guard = Guard([Service(**one) for one in settings["services"]], settings["withdraw_seconds"], root)
    switch = WatchdogSwitch(Watchdog(settings["watchdog"], settings["watchdog_seconds"], root), root)

    def tick() -> None:  # it reads DRBD before each feed, because a stream of events could stall unseen
        safe = guard.keep_safe(time.monotonic())
        switch.follow(primary=guard.is_primary, safe=safe)

    tick()
    _tell_systemd_ready()
    while not (select.select([signals], [], [], TICK_SECONDS)[0] and signal.SIGTERM in os.read(signals, 64)):
        tick()
    switch.close()


if __name__ == "__main__":
    main(sys.argv[1])
