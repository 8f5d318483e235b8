"""How a connection is made: socket, key exchange with the host key checked, login."""

from __future__ import annotations

from typing import Any

import anyio
import asyncssh
from attrs import evolve

from orchestrator.ssh.client_keys import NoPrivateKeyError, PrivateKeyCache, collect_login_keys
from orchestrator.ssh.connection import SshConnection
from orchestrator.ssh.connection_settings import Identity, SudoPassword, Target, Timing
from orchestrator.ssh.hostkeys import KnownHosts, OfferedHostKey
from orchestrator.ssh.open_socket import ProxyProcess, open_socket_to
from orchestrator.ssh.openssh_config import SshRoute, resolve_hops
from orchestrator.ssh.sudo import negotiate_sudo
from orchestrator.ssh.translate_errors import (
    FAILURES,
    explain_connect_error,
    explain_slow_login,
    is_login_timeout,
    was_dropped_before_login,
)
from orchestrator.transport import CommandNotSent, TransportFailure

# SHA-1 is offered only to a node that is said to be legacy; asyncssh's own defaults would offer it to all.
# Host keys: the types that known_hosts records come first; the others follow so that a changed key is shown, and named.
MODERN = {
    "kex_algs": "-*-sha1",
    "mac_algs": "-*sha1*",
    # half of chacha20's processor time here (measured)
    "encryption_algs": "^aes256-gcm@openssh.com,aes128-gcm@openssh.com",
    "server_host_key_algs": "+ssh-ed25519,ecdsa-sha2-nistp*,rsa-sha2-*",
}
LEGACY = {
    "kex_algs": "+diffie-hellman-group14-sha1,diffie-hellman-group-exchange-sha1,diffie-hellman-group1-sha1",
    "encryption_algs": "+aes256-cbc,aes128-cbc,3des-cbc",
    "mac_algs": "+hmac-sha1",
    "server_host_key_algs": MODERN["server_host_key_algs"] + ",ssh-rsa",
}


class _ClientCallbacks(asyncssh.SSHClient):
    """Remembers the host key that was refused, and ends the proxy command with the connection."""

    def __init__(self, proxy: ProxyProcess | None) -> None:
        self.offered: OfferedHostKey | None = None
        self.has_socket = False
        self.logged_in = False
        self._proxy = proxy

    def validate_host_public_key(self, host: str, addr: str, port: int, key: asyncssh.SSHKey) -> bool:
        """Remember the host key and refuse it. asyncssh asks only about a key that known_hosts does not have."""
        self.offered = OfferedHostKey(key, addr)
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        if self._proxy is not None and self.logged_in:  # until then `Connector.link` first asks what it died of
            self._proxy.terminate()


Connection = asyncssh.SSHClientConnection


class Connector:
    """Opens SSH connections. Private keys, known_hosts and ssh's configuration are read for every connection."""

    def __init__(self, identity: Identity, timing: Timing, password: SudoPassword) -> None:
        self._identity = identity
        self._timing = timing
        self._password = password
        self._keys = PrivateKeyCache()
        self._shell_refused: set[str] = set()

    async def open_connection(self, target: Target) -> SshConnection | CommandNotSent | Exception:
        """Connect to the target, or return why that failed. A returned Exception is a failure that a second attempt may
        not meet."""
        try:
            way = await anyio.to_thread.run_sync(resolve_hops, target, self._identity)  # `Match exec` may take its time
        except (OSError, ValueError) as error:
            return CommandNotSent(
                TransportFailure.UNREACHABLE, f"{target.name}: ssh's configuration cannot be used: {error}"
            )
        proxy: ProxyProcess | None = None
        tunnel: Connection | None = None
        done = False
        try:
            for route in way:
                if tunnel is None:
                    made, proxy = await self._connect_first_hop(route)
                else:
                    made = await self._connect_through_jump_host(route, tunnel)
                if not isinstance(made, Connection):
                    return _add_route_to_failure(made, target, route)
                if tunnel is not None:
                    made.set_tunnel(tunnel)  # ends with it
                tunnel = made
            if tunnel is None:
                raise RuntimeError(f"no way to {target.name}")
            root = await negotiate_sudo(way[-1].target, tunnel, self._password, self._timing.first_session)
            if isinstance(root, CommandNotSent):
                return root
            done = True
            return SshConnection(way[-1].target, self._timing, tunnel, proxy, self._shell_refused, root)
        finally:
            if not done and tunnel is not None:
                tunnel.abort()

    async def _connect_first_hop(
        self, route: SshRoute
    ) -> tuple[Connection | CommandNotSent | Exception, ProxyProcess | None]:
        """Connect to the first host of a route, over TCP or through a proxy command."""
        target = route.target
        try:
            with anyio.fail_after(self._timing.connect):
                sock, proxy = await open_socket_to(target)
        except OSError as error:  # TimeoutError is one
            return explain_connect_error(target, error), None
        owner = _ClientCallbacks(proxy)
        made: Connection | CommandNotSent | Exception | None = None
        try:
            made = await self._verify_host_and_log_in(route, owner, sock=sock)
            if isinstance(made, Connection):
                owner.logged_in = True
            elif proxy is not None and (isinstance(made, Exception) or made.why is TransportFailure.UNREACHABLE):
                made = CommandNotSent(
                    TransportFailure.UNREACHABLE,
                    f"{target.name}: {await proxy.describe_exit()} ({_failure_text(made)})",
                )
            return made, proxy
        finally:
            if not owner.logged_in:
                if not owner.has_socket:
                    sock.close()
                if proxy is not None:
                    proxy.terminate()
                    with anyio.CancelScope(shield=True):
                        await proxy.wait_or_kill(self._timing.stop)

    async def _connect_through_jump_host(
        self, route: SshRoute, tunnel: Connection
    ) -> Connection | CommandNotSent | Exception:
        """Connect to the next host through the connection to a jump host."""
        return await self._verify_host_and_log_in(route, _ClientCallbacks(None), tunnel=tunnel)

    async def _verify_host_and_log_in(
        self, route: SshRoute, owner: _ClientCallbacks, **way: object
    ) -> Connection | CommandNotSent | Exception:
        target = route.target
        try:
            known = KnownHosts.read_files(route.identity.known_hosts)
            entries = known.to_asyncssh()
        except OSError as error:
            return CommandNotSent(
                TransportFailure.HOST_KEY,
                f"{target.name}: known_hosts file {error.filename}: {error.strerror or error}",
            )
        except ValueError as error:
            return CommandNotSent(TransportFailure.HOST_KEY, f"{target.name}: known_hosts file: {error}")
        try:
            async with collect_login_keys(route.identity, self._keys) as keys:
                try:
                    return await self._call_asyncssh_connect(
                        target, owner, known_hosts=entries, client_keys=keys.offered, **way
                    )
                except asyncssh.PermissionDenied as error:
                    return explain_connect_error(target, error, keys.explain_missing())
        except NoPrivateKeyError as error:
            return CommandNotSent(TransportFailure.AUTHENTICATION, f"{target.name}: {error}")
        except asyncssh.HostKeyNotVerifiable:
            return CommandNotSent(TransportFailure.HOST_KEY, known.explain_untrusted_key(target, owner.offered))
        except asyncssh.KeyExchangeFailed as error:
            if "host key" in error.reason and known.find_matching_lines(target):
                return CommandNotSent(TransportFailure.HOST_KEY, known.explain_untrusted_key(target, None))
            return explain_connect_error(target, error)
        except FAILURES as error:
            if is_login_timeout(error) and "sock" in way and not target.proxy_command:
                return explain_slow_login(target, self._timing.login)
            return error if was_dropped_before_login(error) else explain_connect_error(target, error)

    async def _call_asyncssh_connect(self, target: Target, owner: _ClientCallbacks, **more: object) -> Connection:
        timing = self._timing
        options: dict[str, Any] = {**(LEGACY if target.legacy else MODERN), **more}
        owner.has_socket = True  # from here on asyncssh closes it; twice could hit another socket of the same number
        with anyio.fail_after(timing.login + 1):
            return await asyncssh.connect(
                target.address,
                target.port,
                config=None,
                client_factory=lambda: owner,
                host_key_alias=target.key_alias or None,
                username=target.user,
                agent_path=None,
                gss_host=None,
                compression_algs=None,
                password_auth=False,
                kbdint_auth=False,
                host_based_auth=False,
                x509_trusted_certs=None,
                login_timeout=timing.login,
                keepalive_interval=timing.keepalive,
                keepalive_count_max=timing.keepalive_count,
                **options,
            )


def _add_route_to_failure(
    failure: CommandNotSent | Exception, target: Target, route: SshRoute
) -> CommandNotSent | Exception:
    """Add to a failure the jump host that it came from, and notes on the unused parts of ssh's configuration."""
    if isinstance(failure, Exception):
        return failure
    through = "" if route.target.name == target.name else f"{target.name}, through its jump host "
    why = TransportFailure.UNREACHABLE if through and failure.why is TransportFailure.SLOW_LOGIN else failure.why
    return evolve(failure, why=why, detail=through + "; ".join((failure.detail, *route.notes)))


def _failure_text(failure: CommandNotSent | Exception) -> str:
    return failure.detail if isinstance(failure, CommandNotSent) else str(failure)
