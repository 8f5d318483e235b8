"""How a connection is made: socket, key exchange with the host key checked, login."""

from __future__ import annotations

from typing import Any

import anyio
import asyncssh
from attrs import evolve

from orchestrator.ssh.dial import Proxy, dial
from orchestrator.ssh.hostkeys import KnownHosts, Offered
from orchestrator.ssh.keys import KeyFiles, NoKey, keyring
from orchestrator.ssh.link import Link
from orchestrator.ssh.openssh import Route, way_to
from orchestrator.ssh.sudo import become_root
from orchestrator.ssh.translate import FAILURES, hung_up_early, not_connected
from orchestrator.ssh.values import Identity, SudoPassword, Target, Timing
from orchestrator.transport import NotSent, Why

# SHA-1 is offered only to a node that is said to be legacy (S15); asyncssh's own defaults would offer it to all.
# Host keys: the types that known_hosts records come first; the others follow so that a changed key is shown, and named.
MODERN = {
    "kex_algs": "-*-sha1",
    "mac_algs": "-*sha1*",
    "encryption_algs": "^aes256-gcm@openssh.com,aes128-gcm@openssh.com",  # half of chacha20's processor time here (measured)
    "server_host_key_algs": "+ssh-ed25519,ecdsa-sha2-nistp*,rsa-sha2-*",
}
LEGACY = {
    "kex_algs": "+diffie-hellman-group14-sha1,diffie-hellman-group-exchange-sha1,diffie-hellman-group1-sha1",
    "encryption_algs": "+aes256-cbc,aes128-cbc,3des-cbc",
    "mac_algs": "+hmac-sha1",
    "server_host_key_algs": MODERN["server_host_key_algs"] + ",ssh-rsa",
}


class _Owner(asyncssh.SSHClient):
    """Remembers the host key that was refused, and ends the proxy command with the connection."""

    def __init__(self, proxy: Proxy | None) -> None:
        self.offered: Offered | None = None
        self.has_socket = False
        self.logged_in = False
        self._proxy = proxy

    def validate_host_public_key(self, host: str, addr: str, port: int, key: asyncssh.SSHKey) -> bool:
        """Asked only about a key that known_hosts does not have: the answer is always no."""
        self.offered = Offered(key, addr)
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        if self._proxy is not None and self.logged_in:  # until then `Connector.link` first asks what it died of
            self._proxy.hang_up()


Connection = asyncssh.SSHClientConnection


class Connector:
    """Makes links. Private keys, known_hosts and ssh's configuration are read for every connection."""

    def __init__(self, identity: Identity, timing: Timing, password: SudoPassword) -> None:
        self._identity = identity
        self._timing = timing
        self._password = password
        self._keys = KeyFiles()
        self._shell_refused: set[str] = set()

    async def link(self, target: Target) -> Link | NotSent | Exception:
        """A link, or why there is none; an Exception is one that a second attempt may not meet."""
        try:
            way = await anyio.to_thread.run_sync(way_to, target, self._identity)  # `Match exec` may take its time
        except (OSError, ValueError) as error:
            return NotSent(Why.UNREACHABLE, f"{target.name}: ssh's configuration cannot be used: {error}")
        proxy: Proxy | None = None
        tunnel: Connection | None = None
        done = False
        try:
            for route in way:
                if tunnel is None:
                    made, proxy = await self._first(route)
                else:
                    made = await self._through(route, tunnel)
                if not isinstance(made, Connection):
                    return _explained(made, target, route)
                if tunnel is not None:
                    made.set_tunnel(tunnel)  # ends with it
                tunnel = made
            if tunnel is None:
                raise RuntimeError(f"no way to {target.name}")
            root = await become_root(way[-1].target, tunnel, self._password, self._timing.session)
            if isinstance(root, NotSent):
                return root
            done = True
            return Link(way[-1].target, self._timing, tunnel, proxy, self._shell_refused, root)
        finally:
            if not done and tunnel is not None:
                tunnel.abort()

    async def _first(self, route: Route) -> tuple[Connection | NotSent | Exception, Proxy | None]:
        """The first connection of a way: over TCP, or through a proxy command."""
        target = route.target
        try:
            with anyio.fail_after(self._timing.connect):
                sock, proxy = await dial(target)
        except OSError as error:  # TimeoutError is one
            return not_connected(target, error), None
        owner = _Owner(proxy)
        made: Connection | NotSent | Exception | None = None
        try:
            made = await self._handshake(route, owner, sock=sock)
            if isinstance(made, Connection):
                owner.logged_in = True
            elif proxy is not None and (isinstance(made, Exception) or made.why is Why.UNREACHABLE):
                made = NotSent(Why.UNREACHABLE, f"{target.name}: {await proxy.story()} ({_words(made)})")
            return made, proxy
        finally:
            if not owner.logged_in:
                if not owner.has_socket:
                    sock.close()
                if proxy is not None:
                    proxy.hang_up()
                    with anyio.CancelScope(shield=True):
                        await proxy.ended(self._timing.stop)

    async def _through(self, route: Route, tunnel: Connection) -> Connection | NotSent | Exception:
        """The next connection, inside the one to a jump host."""
        return await self._handshake(route, _Owner(None), tunnel=tunnel)

    async def _handshake(self, route: Route, owner: _Owner, **way: object) -> Connection | NotSent | Exception:
        target = route.target
        try:
            known = KnownHosts.read(route.identity.known_hosts)
            entries = known.entries()
        except OSError as error:
            return NotSent(Why.HOST_KEY, f"{target.name}: known_hosts file {error.filename}: {error.strerror or error}")
        except ValueError as error:
            return NotSent(Why.HOST_KEY, f"{target.name}: known_hosts file: {error}")
        try:
            async with keyring(route.identity, self._keys) as keys:
                try:
                    return await self._login(target, owner, known_hosts=entries, client_keys=keys.offered, **way)
                except asyncssh.PermissionDenied as error:
                    return not_connected(target, error, keys.why())
        except NoKey as error:
            return NotSent(Why.AUTHENTICATION, f"{target.name}: {error}")
        except asyncssh.HostKeyNotVerifiable:
            return NotSent(Why.HOST_KEY, known.explain(target, owner.offered))
        except asyncssh.KeyExchangeFailed as error:
            if "host key" in error.reason and known.where(target):
                return NotSent(Why.HOST_KEY, known.explain(target, None))
            return not_connected(target, error)
        except FAILURES as error:
            return error if hung_up_early(error) else not_connected(target, error)

    async def _login(
        self, target: Target, owner: _Owner, **more: object
    ) -> Connection:
        timing = self._timing
        options: dict[str, Any] = {**(LEGACY if target.legacy else MODERN), **more}
        owner.has_socket = True  # from here on asyncssh closes it; twice could hit another socket of the same number
        with anyio.fail_after(timing.login + 1):
            return await asyncssh.connect(
                target.address, target.port, config=None, client_factory=lambda: owner,
                host_key_alias=target.key_alias or None, username=target.user,
                agent_path=None, gss_host=None, compression_algs=None,
                password_auth=False, kbdint_auth=False, host_based_auth=False, x509_trusted_certs=None,
                login_timeout=timing.login, keepalive_interval=timing.keepalive,
                keepalive_count_max=timing.keepalive_count, **options,
            )


def _explained(failure: NotSent | Exception, target: Target, route: Route) -> NotSent | Exception:
    """A failure, with the jump host that it came from, and with what of ssh's configuration is not used."""
    if isinstance(failure, Exception):
        return failure
    through = "" if route.target.name == target.name else f"{target.name}, through its jump host "
    return evolve(failure, detail=through + "; ".join((failure.detail, *route.notes)))


def _words(failure: NotSent | Exception) -> str:
    return failure.detail if isinstance(failure, NotSent) else str(failure)
