"""The guard's watchdog, with a model of the kernel's drivers behind a made-up /dev and /sys."""

from __future__ import annotations

import errno
import os
import struct
from types import SimpleNamespace

import pytest
from attrs import define

from orchestrator.subjects.witness import watchdog
from orchestrator.subjects.witness.driver import witness_facts
from orchestrator.subjects.witness.guard import WatchdogSwitch
from orchestrator.subjects.witness.watchdog import SOFTDOG, WDIOF_ALARMONLY, Watchdog
from states.model.witness import WatchdogLimit
from tests.witness.config_support import WITNESSED, loaded


@define
class Driver:
    identity: str = "i6300ESB timer"
    flags: int = 0x8180
    times: range = range(1, 256)
    seconds: int = 30
    nowayout: bool = False
    busy: bool = False
    runs: bool = False
    feeds: int = 0

    def open(self):
        if self.busy:
            raise OSError(errno.EBUSY, "busy")
        self.busy = self.runs = True
        return self

    def write(self, _):
        self.feeds += 1

    def close(self):
        self.busy = False

    def ioctl(self, request, data):
        if request == watchdog.WDIOC_GETSUPPORT:
            return struct.pack("II32s", self.flags, 0, self.identity.encode())
        (value,) = struct.unpack("i", data)
        if request == watchdog.WDIOC_SETOPTIONS:
            if self.nowayout:
                raise OSError(errno.EBUSY, "busy")
            self.runs = False
        if request == watchdog.WDIOC_SETTIMEOUT:
            if value not in self.times:
                raise OSError(errno.EINVAL, "invalid")
            self.seconds = value
        return struct.pack("i", self.seconds)


class Kernel:
    def __init__(self, root):
        self.root, self.drivers, self.killed = root, {}, []
        (root / "run").mkdir()

    def write(self, path, text=""):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def add(self, driver, name=""):
        name = name or f"watchdog{len(self.drivers)}"
        self.drivers[name] = driver
        self.write(f"dev/{name}")
        if name != "watchdog":
            self.write(f"sys/class/watchdog/{name}/identity", f"{driver.identity}\n")
        return driver

    def kill(self, pid, _):
        self.killed.append(pid)
        self.drivers["watchdog0"].close()

    def chosen(self, choice="auto"):
        return Watchdog(choice, 5, self.root).status.replace(str(self.root), "")

    def standby(self):
        switch = WatchdogSwitch(Watchdog("auto", 5, self.root), self.root)
        for _ in range(2):
            switch.follow(primary=False, safe=True)
        return switch

    def may_serve(self):
        return not (self.root / "run/orchestrate/unarmed").exists()

    def guard_facts(self):
        said = {"guard": (self.root / "run/orchestrate/guard").read_text(), "guard-runs": ""}
        config = loaded(self.root, WITNESSED)
        return witness_facts(said, config, config.storage_nodes[0]).guard


@pytest.fixture
def kernel(tmp_path, monkeypatch):
    found = Kernel(tmp_path)
    calls = SimpleNamespace(write=Driver.write, close=Driver.close, kill=found.kill, O_WRONLY=os.O_WRONLY, O_CLOEXEC=0)
    calls.open = lambda path, _: found.drivers[path.name].open()
    monkeypatch.setattr(watchdog, "os", calls)
    monkeypatch.setattr(watchdog, "fcntl", Driver)
    monkeypatch.setattr(watchdog, "subprocess", SimpleNamespace(run=lambda *_, **__: found.add(Driver(SOFTDOG))))
    return found


def test_hardware_without_a_parent_device_goes_before_softdog(kernel):
    kernel.add(Driver(SOFTDOG))
    kernel.add(Driver(times=range(0), seconds=6))
    assert kernel.chosen() == "hardware 6 /dev/watchdog1"


@pytest.mark.parametrize(
    ("traits", "why"),
    [
        ({"flags": WDIOF_ALARMONLY}, "it only raises an alarm"),
        ({"times": range(120, 999), "seconds": 120}, "it takes 120 s"),
        ({"times": range(0), "seconds": 0}, "it cannot tell its time"),
        ({"busy": True}, "busy"),
    ],
)
def test_an_unfit_device_is_passed_over_and_left_stopped(kernel, traits, why):
    unfit = kernel.add(Driver(**traits))
    assert (kernel.chosen(), unfit.runs) == (f"software 5 /dev/watchdog1; /dev/watchdog0: {why}", False)


@pytest.mark.parametrize(
    ("driver", "choice", "kind"),
    [
        (Driver("IPMI", 0), "auto", "hardware"),
        (Driver(SOFTDOG), "/dev/watchdog", "software"),
        (Driver("UML Hardware Watchdog", watchdog.WDIOC_SETTIMEOUT, range(0), 0), "/dev/watchdog", "hardware"),
    ],
)
def test_a_device_that_sysfs_does_not_list_tells_its_own_kind(kernel, driver, choice, kind):
    kernel.add(driver, "watchdog")
    assert kernel.chosen(choice) == f"{kind} 5 /dev/watchdog"


def test_proxmox_keeps_the_first_device(kernel):
    kernel.write("usr/sbin/watchdog-mux")
    first = kernel.add(Driver(SOFTDOG))
    kernel.standby()
    assert kernel.guard_facts().limit is WatchdogLimit.PROXMOX
    kernel.add(Driver())
    assert (kernel.chosen(), first.feeds) == ("hardware 5 /dev/watchdog1", 0)


def test_it_is_stopped_on_a_standby_and_runs_whenever_a_service_may_start(kernel):
    driver, seen = kernel.add(Driver()), []
    switch = kernel.standby()
    for primary in (False, True, False, True, False, False):
        switch.follow(primary=primary, safe=True)
        seen.append((driver.runs, kernel.may_serve()))
    assert seen == [(False, False), (True, True), (True, False), (True, True), (True, False), (False, False)]
    assert kernel.guard_facts().watchdog_seconds == 5


def test_only_a_primary_starves_a_device_that_cannot_be_stopped(kernel):
    driver = kernel.add(Driver(nowayout=True))
    switch = kernel.standby()
    found = kernel.guard_facts()
    assert (found.limit, found.watchdog_seconds) == (WatchdogLimit.NOWAYOUT, 5)
    for primary, seconds, feeds in ((False, 255, 1), (True, 5, 0)):
        switch.follow(primary=primary, safe=True)
        driver.feeds = 0
        switch.follow(primary=primary, safe=False)
        assert (driver.seconds, driver.feeds) == (seconds, feeds)


@pytest.mark.parametrize(("unit", "kind", "killed"), [("orchestrate-guard", "hardware", [77]), ("sbd", "software", [])])
def test_a_busy_device_is_taken_only_from_an_earlier_guard(kernel, unit, kind, killed):
    kernel.add(Driver(nowayout=True, busy=True))
    kernel.write("proc/77/cgroup", f"0::/system.slice/{unit}.service\n")
    (kernel.root / "proc/77/fd").mkdir()
    (kernel.root / "proc/77/fd/3").symlink_to(kernel.root / "dev/watchdog0")
    assert (kernel.chosen().split()[0], kernel.killed) == (kind, killed)
