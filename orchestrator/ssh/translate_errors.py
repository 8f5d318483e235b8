"""Translates the exceptions of asyncssh and the operating system into the reason of an Outcome, all in one place.

asyncssh's own errors derive from asyncssh.Error, but connecting and writing also raise OSError, and a malformed key or
option ValueError; nothing else comes out of the calls we make.
"""

from __future__ import annotations

import os
import socket

import asyncssh

from orchestrator.ssh.connection_settings import Target
from orchestrator.transport import CommandNotSent, TransportFailure

FAILURES = (asyncssh.Error, OSError, ValueError)


def format_user_host_port(target: Target) -> str:
    """How a message names a node's address."""
    return f"{target.user}@{target.address}:{target.port}"


def explain_connect_error(target: Target, error: Exception, more: str = "") -> CommandNotSent:
    """Translate a connection error into a CommandNotSent. `more`: a note about our keys. Host keys are explained in
    `hostkeys`."""
    where = f"{target.name} ({format_user_host_port(target)})"
    if isinstance(error, asyncssh.PermissionDenied):
        return CommandNotSent(
            TransportFailure.AUTHENTICATION, f"{where} refused our key: {error.reason}{f'; {more}' if more else ''}"
        )
    if isinstance(error, asyncssh.HostKeyNotVerifiable):
        return CommandNotSent(TransportFailure.HOST_KEY, f"{where}: {error.reason}")
    if isinstance(error, asyncssh.KeyExchangeFailed):
        hint = "" if target.legacy else f". If its sshd is old, write legacy = true in [node.{target.name}]"
        return CommandNotSent(TransportFailure.UNREACHABLE, f"{where}: {error.reason}{hint}")
    if isinstance(error, asyncssh.DisconnectError):
        return CommandNotSent(TransportFailure.UNREACHABLE, f"{where} closed the connection: {error.reason}")
    if isinstance(error, socket.gaierror):
        return CommandNotSent(TransportFailure.UNREACHABLE, f"{where}: this host name is not known: {error.strerror}")
    if isinstance(error, TimeoutError):
        return CommandNotSent(TransportFailure.UNREACHABLE, f"{where}: no answer in time")
    if isinstance(error, OSError):
        return CommandNotSent(
            TransportFailure.UNREACHABLE, f"{where}: {os.strerror(error.errno) if error.errno else error}"
        )
    return CommandNotSent(TransportFailure.UNREACHABLE, f"{where}: {error}")


def is_login_timeout(error: Exception) -> bool:
    """Whether the limit for key exchange and authentication has run out, by asyncssh's timer or by ours."""
    by_asyncssh = isinstance(error, asyncssh.ConnectionLost) and "timeout" in error.reason.lower()
    return by_asyncssh or isinstance(error, TimeoutError)


def explain_slow_login(target: Target, seconds: float) -> CommandNotSent:
    """Return the failure for a login that has timed out. Use it only if the node itself has accepted the TCP
    connection, because a proxy command accepts one for a dead node, too."""
    where = f"{target.name} ({format_user_host_port(target)})"
    return CommandNotSent(TransportFailure.SLOW_LOGIN, f"{where}: sshd did not let us in within {seconds:g} s")


def was_dropped_before_login(error: Exception) -> bool:
    """Whether sshd dropped us before authentication, which MaxStartups does at random to the innocent."""
    early = isinstance(error, asyncssh.ConnectionLost) and not is_login_timeout(error)
    return early or isinstance(error, ConnectionResetError | BrokenPipeError)
