"""Tells systemd (sd_notify(3)) that the service is ready, alive, reloading or stopping. Does nothing without
systemd."""

from __future__ import annotations

import os
import socket
import time

import anyio


def notify(*lines: str) -> bool:
    """Send `NAME=VALUE` lines to the service manager. Returns False if there is none, or if it does not take them."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return False
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC) as out:
            out.sendto("\n".join(lines).encode(), address.replace("@", "\0", 1) if address[0] == "@" else address)
    except OSError:
        return False
    return True


def notify_reloading() -> None:
    """Tell systemd that the configuration is read again. `ready` follows. systemd also needs the time
    (Type=notify-reload)."""
    notify("RELOADING=1", f"MONOTONIC_USEC={time.monotonic_ns() // 1000}")


def notify_ready(status: str) -> None:
    """Tell systemd that the service is ready. `status`: a line for `systemctl status`."""
    notify("READY=1", f"STATUS={status}")


async def ping_watchdog_forever() -> None:
    """Tell systemd that the event loop runs, twice as often as it asks for (WatchdogSec=)."""
    every = os.environ.get("WATCHDOG_USEC", "")
    if not every.isdecimal() or os.environ.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return
    while True:
        notify("WATCHDOG=1")
        await anyio.sleep(int(every) / 2_000_000)
