"""[witness]: the third device that decides which node goes on."""

from __future__ import annotations

from typing import Annotated

from attrs import frozen

from orchestrator.text.durations import SECONDS
from orchestrator.text.number_range import PORT, Range


@frozen
class WitnessSection:
    """[witness]: [A third device with an SSH login](../guide/fencing.md#a-witness) decides which node goes on if the
    two lose each other. It needs a `[service.NAME]` and `on_nodes = true`."""

    address: str
    """Where your machine and both nodes reach its SSH server. Values: name or address."""
    user: str
    """A user there without privileges. You have to be able to log in as this user with your key. Values: text."""
    port: Annotated[int, PORT] = 22
    """The port of its SSH server. Values: TCP port."""
    address_on_nodes: str = ""
    """Where the nodes reach it, if `address` works only on your machine. Values: name or address."""
    interval: Annotated[int, SECONDS, Range(2, 3600)] = 20
    """How often each node tries the witness."""
    watchdog: str = "auto"
    """The nodes' [watchdog](../guide/fencing.md#the-loser-leaves). `auto`: that of the hardware, else softdog.
    Values: `"auto"`, `"none"`, path below /dev."""
    watchdog_timeout: Annotated[int, SECONDS, Range(3, 60)] = 5
    """The watchdog is set to this. If the device that you name cannot tell its time, this value is believed."""
