"""Runs one shell on each node over one SSH channel, which reports changes without being asked.

If the channel ends, it is opened again after a growing pause. If it is silent for too long, it is closed. Events
may be missed meanwhile, so the reader of a `StreamBroken` has to look at the node. The scripts on the node are
`sweep.sh` and `follow.sh` beside this file.
"""

from __future__ import annotations

import math
from collections.abc import Callable

import anyio
import anyio.lowlevel
from attrs import define, field, frozen

from orchestrator.layers.unit_names_script import UNIT_NAMES_SCRIPT
from orchestrator.node import records
from orchestrator.node.follow.event_streams import reconnect_forever
from orchestrator.node.follow.follower_messages import (
    PROBE,
    FollowerStarted,
    KernelTroubleLogged,
    NeedsLook,
    OtherSupervisorFound,
    StreamBroken,
    parse_follower_line,
    wrap_unparsed_drbd_line,
)
from orchestrator.node.follow.message_queues import NodeMessageQueues
from orchestrator.node.follow.periodic_probes import PeriodicProbe
from orchestrator.node.lease import is_holder_dead
from orchestrator.node.records import RENEW_SECONDS, alarms_line, renew_lock_command
from orchestrator.remote_command import Command
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, CommandNotSent, Transport, TransportFailure
from states.model.supervisor_status import LOCK_EXPIRES_SECONDS

SWEEP_SCRIPT = f"{UNIT_NAMES_SCRIPT}\n{records.SCRIPT}\n{read_scripts('node/smb_sessions.sh', 'node/follow/sweep.sh')}"
FOLLOW_SCRIPT = read_scripts("node/follow/probe_inputs.sh", "node/follow/follow.sh")
SCRIPT = f"{SWEEP_SCRIPT}\n{FOLLOW_SCRIPT}"
BEST_SHELL = 'if command -v bash >/dev/null 2>&1; then exec bash -c "$@"; fi; exec sh -c "$@"'
"""bash, if there is one, because it can wait a second without starting a process. Else any sh."""
HEARTBEAT_SECONDS, QUICK_HEARTBEAT_SECONDS = 3, 1
"""Seconds between two signs of life of a follower. `QUICK_HEARTBEAT_SECONDS`: where another node takes over from one
that is lost."""
IGNORE_OLD_LOG_SECONDS = 2.0
"""Seconds after the start in which log lines are old, because dmesg first prints what it has. A full look finds
what matters of them."""
SILENCE = 10.0
"""Seconds of silence after which a connection counts as dead."""
SILENCE_SLACK_SECONDS = 1.0
"""Seconds added to SILENCE, so that the timer need not be set again for every line."""
PAUSED_SECONDS = 2.0
"""A timer that rings so much too late shows that this process was stopped, and not that the node was silent."""
NO_HOLDER = "-"
"""The holder name of an observer that takes no lock."""


@frozen
class FollowerSettings:
    """What a follower has to report. `holder`: the name for the lock, or NO_HOLDER. `services`: systemd units whose
    processes are compared every `sweep` seconds. `units`: those whose lines in the journal are passed on. `beat`:
    seconds between two signs of life. `places`: where services are mounted. `digest`: of the holder's cluster.toml."""

    holder: str = NO_HOLDER
    sweep: float = 1.0
    services: tuple[str, ...] = ()
    units: tuple[str, ...] = ()
    beat: int = HEARTBEAT_SECONDS
    who: str = ""
    places: tuple[str, ...] = ()
    probes: tuple[PeriodicProbe, ...] = ()
    digest: str = "-"

    def start_command(self, node: str, over: str = NO_HOLDER) -> Command:
        """The command that starts the follower. `over`: a holder whose process is known to have ended."""
        words = (
            self.holder,
            over,
            f"{self.sweep:g}",
            str(self.beat),
            " ".join(self.services),
            self.who,
            " ".join(self.units),
            " ".join(self.places),
            self.digest,
            *(word for one in self.probes for word in (one.name, str(one.every), one.inputs, one.script)),
        )
        return Command(node, ("sh", "-c", BEST_SHELL, "sh", SCRIPT, "follow", *words))


@define
class NodeFollower:
    """Follows one node until it is cancelled, and puts its lines into the intake without waiting."""

    transport: Transport
    node: str
    wish: FollowerSettings
    intake: NodeMessageQueues
    is_dead: Callable[[str], bool] = is_holder_dead
    first: anyio.Event = field(factory=anyio.Event)
    """Set when the first attempt has ended: the node is followed, has refused, or cannot be reached."""
    alarms: str = alarms_line(())
    """What each renewal of the lock tells other supervisors."""
    _over: str = field(default=NO_HOLDER, alias="over")
    """A supervisor whose lock is taken from it."""
    _began_at: float = math.inf
    _heard_at: float = -math.inf
    _patience: anyio.CancelScope = field(factory=anyio.CancelScope)
    _signed_at: float = -math.inf
    _probed: dict[str, str] = field(factory=dict)

    async def run(self) -> None:
        """Follow the node until this is cancelled."""
        await reconnect_forever(self._follow_once)

    async def _follow_once(self) -> bool:
        self._began_at = math.inf
        async with anyio.create_task_group() as group:
            if self.wish.holder != NO_HOLDER:
                group.start_soon(self._renew_lock_forever)
            await self._read_stream_until_end()
            group.cancel_scope.cancel()
        self.first.set()
        return self._began_at < math.inf

    @property
    def holds_lock(self) -> bool:
        """Whether our lock on the node is certainly still valid. If it may have run out, another supervisor may have
        taken it."""
        return anyio.current_time() - self._signed_at < LOCK_EXPIRES_SECONDS

    async def _renew_lock_forever(self) -> None:
        """Renew the lock. The node cannot tell by itself that our machine has vanished: TCP takes a quarter of an
        hour."""
        sent = anyio.current_time()
        while True:
            await anyio.sleep_until(sent + RENEW_SECONDS)
            sent = anyio.current_time()
            if self._began_at < math.inf:
                command = renew_lock_command(self.node, self.wish.holder, self.wish.digest, self.alarms)
                outcome = await self.transport.run(command)
                if isinstance(outcome, CommandExited) and outcome.code == 0:
                    self._signed_at = sent

    def shorten_silence_timeout(self) -> None:
        """Count the node as unreachable after a shorter silence, because DRBD on another node has lost it."""
        short = max(self._heard_at + 2 * self.wish.beat + SILENCE_SLACK_SECONDS, anyio.current_time())
        self._patience.deadline = min(self._patience.deadline, short)

    async def _read_stream_until_end(self) -> None:
        """Read one stream to its end, and put its lines and its end into the intake."""
        async with self.transport.stream_lines(self.wish.start_command(self.node, self._over)) as lines:
            with anyio.move_on_after(SILENCE) as patience:
                self._patience, self._heard_at = patience, anyio.current_time()
                async for line in lines:
                    self._heard_at = anyio.current_time()
                    if self._heard_at > patience.deadline - SILENCE:
                        patience.deadline = self._heard_at + SILENCE + SILENCE_SLACK_SECONDS
                    if not self._parse_and_enqueue_line(line):
                        return  # the intake has put a gap in its place
                    if self.intake.is_half_full(self.node):
                        await anyio.lowlevel.checkpoint()  # lines that are there already are read without a pause
            if patience.cancelled_caught:  # said at once: ending a dead connection takes seconds
                silent = anyio.current_time() - self._heard_at
                paused = anyio.current_time() - patience.deadline > PAUSED_SECONDS
                cause = "this process was paused" if paused else f"it has said nothing for {silent:.0f} s"
                self.intake.put_line(StreamBroken(self.node, cause, unreachable=not paused, late=not paused))
                return
            why = lines.why_ended
            words = "its follower ended" if why is None else str(why)
            slow = why is not None and why.why is TransportFailure.SLOW_LOGIN
            self.intake.put_line(
                StreamBroken(
                    self.node,
                    words,
                    unreachable=isinstance(why, CommandNotSent) and why.why is not TransportFailure.NO_SESSION,
                    late=slow,
                    inconclusive=slow,
                )
            )

    def _parse_and_enqueue_line(self, line: str) -> bool:
        """Pass a line on. Returns False if the intake is full."""
        said = wrap_unparsed_drbd_line(self.node, line) or parse_follower_line(self.node, line)
        if isinstance(said, FollowerStarted):
            self._began_at = self._signed_at = anyio.current_time()
            self._over = NO_HOLDER
        elif isinstance(said, NeedsLook) and said.what == PROBE:
            name, _, output = said.text.partition(" ")
            if self._probed.get(name) == output or all(one.name != name for one in self.wish.probes):
                return True
            self._probed[name] = output
        elif isinstance(said, OtherSupervisorFound) and self.is_dead(said.holder):
            self._over = said.holder
            return True  # the next attempt takes over from it
        elif isinstance(said, KernelTroubleLogged) and anyio.current_time() < self._began_at + IGNORE_OLD_LOG_SECONDS:
            return True
        room = said is None or self.intake.put_line(said)
        if isinstance(said, FollowerStarted | OtherSupervisorFound):
            self.first.set()
        return room
