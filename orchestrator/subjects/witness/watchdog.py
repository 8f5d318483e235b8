"""Chooses a node's watchdog, and runs it while the node is Primary. A part of the guard."""

from __future__ import annotations

import errno
import fcntl
import os
import signal
import struct
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

TICK_SECONDS = 0.5
# linux/watchdog.h
WDIOC_GETSUPPORT, WDIOC_SETOPTIONS, WDIOC_SETTIMEOUT, WDIOC_GETTIMEOUT = 0x80285700, 0x80045704, 0xC0045706, 0x80045707
WDIOF_MAGICCLOSE, WDIOF_ALARMONLY, ALL_FLAGS = 0x100, 0x400, 0xFFFF
WDIOS_DISABLECARD = 1
WATCHDOG_INFO = struct.Struct("II32s")
SOFTDOG = "Software Watchdog"
RESTING_SECONDS = (600, 255, 120, 60, 30)
"""A device that cannot be stopped gets the first of these times that it accepts."""


class WatchdogDevice:
    """An open device. Opening starts its timer."""

    def __init__(self, path: Path) -> None:
        """Raises OSError."""
        self._file = os.open(path, os.O_WRONLY | os.O_CLOEXEC)
        try:
            flags, _, name = WATCHDOG_INFO.unpack(fcntl.ioctl(self._file, WDIOC_GETSUPPORT, bytes(WATCHDOG_INFO.size)))
        except OSError:  # an old driver lacks this request
            flags, name = 0, b""
        self.flags = flags if flags <= ALL_FLAGS else 0  # User-Mode Linux has the number of a request there
        self.identity = name.partition(b"\0")[0].decode(errors="replace")

    def set_time(self, seconds: int) -> int:
        """Returns the time in force, or 0 if the device cannot tell. Hardware may round the value, or refuse it."""
        return self._ask(WDIOC_SETTIMEOUT, seconds) or self._ask(WDIOC_GETTIMEOUT, 0)

    def _ask(self, request: int, value: int) -> int:
        try:
            return int(struct.unpack("i", fcntl.ioctl(self._file, request, struct.pack("i", value)))[0])
        except OSError:  # the driver lacks this request, or refuses the value
            return 0

    def feed(self) -> None:
        """Start its time anew."""
        os.write(self._file, b".")

    def stop(self) -> bool:
        """Stop and close it. False if it cannot be stopped (nowayout); it then stays open, with a long time."""
        os.write(self._file, b"V")
        try:
            fcntl.ioctl(self._file, WDIOC_SETOPTIONS, struct.pack("i", WDIOS_DISABLECARD))
        except OSError as error:  # an old driver lacks the request, and does not tell whether it obeys the V
            if error.errno == errno.EBUSY or self.flags & WDIOF_MAGICCLOSE:
                any(self._ask(WDIOC_SETTIMEOUT, seconds) for seconds in RESTING_SECONDS)
                return False
        os.close(self._file)
        return True

    def release(self) -> None:
        """Stop it, or leave it to a child that feeds it until the next guard starts or the node shuts down."""
        if self.stop():
            return
        if os.fork() == 0:
            try:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)
                while True:
                    self.feed()
                    time.sleep(TICK_SECONDS)  # a watchdog is fed by the clock
            finally:
                os._exit(1)
        os.close(self._file)


class Watchdog:
    """The best device that `choice` allows. It is armed at first. `root`: the root folder of the node."""

    def __init__(self, choice: str, seconds: int, root: Path) -> None:
        self._choice, self._seconds, self._root = choice, seconds, root
        self._device: WatchdogDevice | None = None
        self._kind, self._seconds_in_force, self._limit, self._words = "none", 0, "", ""
        self._unfit: dict[Path, str] = {}
        self.armed = False
        self.arm()

    @property
    def status(self) -> str:
        """KIND SECONDS [+LIMIT] WORDS, for `subjects/witness/driver.py`. SECONDS is the time that a Primary runs with."""
        return " ".join(filter(None, (self._kind, str(self._seconds_in_force), self._limit, self._words)))

    def arm(self) -> None:
        """A device that was stopped is chosen anew, because another program may have taken it."""
        if self._device is None:
            self._open_best()
        else:
            self._seconds_in_force = self._device.set_time(self._seconds) or self._seconds_in_force
        self.armed = True
        self.feed()  # ipmi_watchdog starts only at the first feed

    def disarm(self) -> None:
        """A device that cannot be stopped still has to be fed."""
        self.armed = False
        if self._device is None or self._device.stop():
            self._device = None
        else:
            self._limit = "+nowayout"

    def feed(self) -> None:
        """Start the time anew, if a device runs."""
        if self._device is not None:
            self._device.feed()

    def close(self) -> None:
        """For the end of the guard."""
        if self._device is not None:
            self._device.release()

    def _open_best(self) -> None:
        troubles: list[str] = []
        for path in self._paths_to_try():
            try:
                trouble = self._unfit.get(path) or self._take(path)
            except OSError as error:
                trouble = error.strerror or str(error)
            if not trouble:
                self._limit, self._words = "", "; ".join((str(path), *troubles))
                return
            troubles.append(f"{path}: {trouble}")
        self._kind, self._seconds_in_force = "none", 0
        self._limit, self._words = "", "; ".join(troubles) or "softdog cannot be loaded"
        if self._choice == "none":
            self._limit, self._words = "+unwanted", 'watchdog = "none"'
        elif self._is_proxmox():
            self._limit, self._words = "+proxmox", "; ".join(("watchdog-mux needs /dev/watchdog", *troubles))

    def _take(self, path: Path) -> str:
        """Returns why the device is unfit, or "". A device that the owner has named may have any time."""
        device, named = _open_device(path, self._root), self._choice != "auto"
        seconds = device.set_time(self._seconds) or self._seconds * named
        if device.flags & WDIOF_ALARMONLY:
            self._unfit[path] = "it only raises an alarm"
        elif not seconds:
            self._unfit[path] = "it cannot tell its time"
        elif seconds > 2 * self._seconds and not named:
            self._unfit[path] = f"it takes {seconds} s"
        else:
            self._device, self._seconds_in_force = device, seconds
            self._kind = "software" if device.identity == SOFTDOG else "hardware"
            return ""
        device.release()
        return self._unfit[path]

    def _paths_to_try(self) -> Iterator[Path]:
        if self._choice == "auto":
            yield from (self._root / "dev" / name for name in self._names_best_first())
        elif self._choice != "none":
            yield self._root / self._choice.lstrip("/")

    def _names_best_first(self) -> Iterator[str]:
        listed = self._listed_names()
        if self._is_proxmox():  # its watchdog-mux ends if the first device is busy, and its HA depends on that program
            yield from (name for name in listed if name != "watchdog0")
            return
        if "watchdog0" not in listed and (self._root / "dev/watchdog").exists():
            yield "watchdog"  # of a driver that sysfs does not list, such as ipmi_watchdog
        yield from listed
        subprocess.run(("modprobe", "softdog", f"soft_margin={self._seconds}", "nowayout=0"), check=False)
        yield from (name for name in self._listed_names() if name not in listed)

    def _listed_names(self) -> list[str]:
        """softdog is last."""
        entries = sorted(self._root.glob("sys/class/watchdog/*"))
        return [entry.name for entry in sorted(entries, key=_may_be_softdog)]

    def _is_proxmox(self) -> bool:
        return (self._root / "usr/sbin/watchdog-mux").exists()


def _may_be_softdog(entry: Path) -> bool:
    try:
        return (entry / "identity").read_text().strip() == SOFTDOG
    except FileNotFoundError:  # a kernel without CONFIG_WATCHDOG_SYSFS
        return not (entry / "device").exists()


def _open_device(path: Path, root: Path) -> WatchdogDevice:
    """Also one that the child of an earlier guard feeds. Raises OSError."""
    try:
        return WatchdogDevice(path)
    except OSError as error:
        if error.errno != errno.EBUSY or not _end_earlier_feeder(path, root):
            raise
    for _ in range(100):
        with suppress(OSError):  # the device is busy until that child has ended
            return WatchdogDevice(path)
        time.sleep(0.02)  # the end of another parent's child cannot be waited for
    return WatchdogDevice(path)


def _end_earlier_feeder(path: Path, root: Path) -> bool:
    for process in root.glob("proc/[0-9]*"):
        with suppress(FileNotFoundError, ProcessLookupError):  # the process has ended
            ours = b"/orchestrate-guard.service\n" in (process / "cgroup").read_bytes()
            if ours and any(link.readlink() == path.resolve() for link in (process / "fd").iterdir()):
                os.kill(int(process.name), signal.SIGKILL)
                return True
    return False
