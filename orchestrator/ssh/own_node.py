"""Commands to the node on which this program runs. They need no sshd, no key and no network."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING

from attrs import frozen

from orchestrator.remote_command import Command
from orchestrator.ssh import import_asyncssh
from orchestrator.ssh.connection_settings import Identity, Target, Timing
from orchestrator.ssh.transport import SshTransport
from orchestrator.transport import (
    CommandNotSent,
    Outcome,
    OutputByteStream,
    OutputLineStream,
    Transport,
    TransportFailure,
)

if TYPE_CHECKING:
    from orchestrator.ssh.connection import SshConnection

# systemd kills all processes of a unit that it restarts, so each shell first moves to the unit $0. A drop-in such as
# PrivateTmp= gives the supervisor a mount namespace, in which a mount would stay hidden from the service.
LEAVE_OWN_UNIT = """for tree in '' /unified /systemd; do
procs=/sys/fs/cgroup$tree/system.slice/$0.service/cgroup.procs
[ ! -w "/proc/1/root$procs" ] || echo $$ >"/proc/1/root$procs"
done
echo 0 >/proc/self/oom_score_adj
[ /proc/self/ns/mnt -ef /proc/1/ns/mnt ] || exec nsenter -t 1 -m /bin/sh -c "$1"
exec /bin/sh -c "$1\""""


class OwnNodeTransport(SshTransport):
    """Runs the commands for `node` as child processes; implements `orchestrator.transport.Transport`.

    `unit`: the systemd unit in which they run. Without it, they stay in that of this process."""

    def __init__(self, node: str, timing: Timing | None = None, unit: str = "") -> None:
        super().__init__([Target(node, "localhost")], Identity(()), timing)
        self._shell = ("/bin/sh", "-c", *((LEAVE_OWN_UNIT, unit) if unit else ()))

    async def _connect_once(self, target: Target) -> SshConnection:
        import_asyncssh.import_connect_module()
        from orchestrator.ssh.connection import SshConnection
        from orchestrator.ssh.local_processes import LocalProcesses

        return SshConnection(target, self._timing, LocalProcesses(self._shell), None, set())

    @staticmethod
    def _no_session_failure(name: str) -> CommandNotSent:
        return CommandNotSent(TransportFailure.NO_SESSION, f"{name}: no process could be started on this node")


@frozen
class RoutingTransport:
    """Sends the commands for `node` through `own`, and the rest through `others`. See Transport."""

    node: str
    own: Transport
    others: Transport

    async def run(self, command: Command) -> Outcome:
        return await self._transport_for(command).run(command)

    def stream_lines(self, command: Command) -> AbstractAsyncContextManager[OutputLineStream]:
        return self._transport_for(command).stream_lines(command)

    def stream_bytes(self, command: Command, most: int) -> AbstractAsyncContextManager[OutputByteStream]:
        return self._transport_for(command).stream_bytes(command, most)

    async def aclose(self) -> None:
        try:
            await self.own.aclose()
        finally:
            await self.others.aclose()

    def _transport_for(self, command: Command) -> Transport:
        return self.own if command.host == self.node else self.others
