"""Asks the real smbd and the real NFS server for each share and export, as a client does: `python3 -c PROGRAM JSON`.

It runs as root on a node, and connects only to addresses which that node has. smbclient would need three processes for
each share, and a mount of a node's own export can hang. The packets are those of MS-SMB2 2.2, MS-NLMP 2.2.1, RFC 5531
and RFC 7530. It needs only Python 3.7.
"""

from __future__ import annotations

import errno
import json
import os
import re
import socket
import struct
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

SMB_PORT, NFS_PORT, RESERVED_PORTS = 445, 2049, range(1023, 664, -1)
LIMIT_SECONDS = 10.0
"""For all that is asked of one daemon at one address."""
OPEN, LISTED, UNLISTED = "open", "listed", "unlisted"
NOT_LISTENING, CLOSED, SILENT, NO_STRANGERS = "not-listening", "closed", "silent", "no-strangers"

NEGOTIATE, SESSION_SETUP, LOGOFF, TREE_CONNECT = 0, 1, 2, 3
PENDING, MORE_PROCESSING_REQUIRED, HOST_NOT_ADMITTED = 0x103, 0xC0000016, 0x83
DIALECTS = (0x202, 0x210, 0x300, 0x302, 0x311)
ANONYMOUS_NTLM = 0x00080A05
"""Unicode, a target name, NTLM, anonymous, and extended session security."""

PUTROOTFH, LOOKUP, GETFH = 24, 15, 10
NO_MINOR_VERSION, TRY_LATER = 10021, 10008
EXPORT_TABLE = Path("/var/lib/nfs/etab")


class StrangerRefusedError(Exception):
    """smbd answers, but admits no anonymous client, or none from this address."""


class LoopConnection:
    """From one of the node's addresses to that same address."""

    def __init__(self, line: socket.socket) -> None:
        """The time limit begins now."""
        self.line, self._deadline = line, time.monotonic() + LIMIT_SECONDS

    def receive(self, count: int) -> bytes:
        """Raises OSError if the daemon closes the connection, or takes too long."""
        got = b""
        while len(got) < count:
            self.line.settimeout(max(0.001, self._deadline - time.monotonic()))
            piece = self.line.recv(count - len(got))
            if not piece:
                raise ConnectionResetError
            got += piece
        return got


class AnonymousSession:
    """An anonymous session, which needs no signatures."""

    def __init__(self, connection: LoopConnection) -> None:
        """Log in. Raises StrangerRefusedError and OSError."""
        self._connection, self._sent, self._session = connection, 0, 0
        fixed = struct.pack("<HHHHI16sIHH5H", 36, len(DIALECTS), 1, 0, 0, os.urandom(16), 112, 1, 0, *DIALECTS)
        preauthentication = struct.pack("<HHIHHH32s", 1, 38, 0, 1, 32, 1, os.urandom(32))
        if self.ask(NEGOTIATE, fixed + bytes(2) + preauthentication):
            raise ConnectionResetError
        opening = struct.pack("<8sII16x", b"NTLMSSP", 1, ANONYMOUS_NTLM)
        fields = struct.pack("<HHI", 1, 1, 64) + struct.pack("<HHI", 0, 0, 65) * 5
        login = struct.pack("<8sI48sIx", b"NTLMSSP", 3, fields, ANONYMOUS_NTLM)
        if self._authenticate(opening) != MORE_PROCESSING_REQUIRED or self._authenticate(login):
            raise StrangerRefusedError

    def _authenticate(self, token: bytes) -> int:
        return self.ask(SESSION_SETUP, struct.pack("<HBBIIHHQ", 25, 0, 1, 0, 0, 88, len(token), 0) + token)

    def ask(self, command: int, body: bytes) -> int:
        """Send one request, and return its status."""
        head = struct.pack("<4sHHIHH8xQ8xQ16x", b"\xfeSMB", 64, 0, 0, command, 1, self._sent, self._session)
        self._connection.line.sendall(struct.pack(">I", len(head + body)) + head + body)
        self._sent, status = self._sent + 1, PENDING
        while status == PENDING:
            frame = self._connection.receive(4)
            if frame[0] == HOST_NOT_ADMITTED:
                raise StrangerRefusedError
            status, self._session = struct.unpack_from("<8xI28xQ", self._connection.receive(_length_in(frame)))
        return status


def _length_in(frame: bytes) -> int:
    return int.from_bytes(frame[1:], "big")


def open_shares(connection: LoopConnection, names: list[str]) -> Iterator[str]:
    """Yield OPEN or the NT status for each share."""
    session = AnonymousSession(connection)
    for name in names:
        path = f"\\\\{connection.line.getsockname()[0]}\\{name}".encode("utf-16-le")
        status = session.ask(TREE_CONNECT, struct.pack("<HHHH", 9, 0, 72, len(path)) + path)
        yield f"{status:08X}" if status else OPEN
    session.ask(LOGOFF, struct.pack("<HH", 4, 0))


def _counted(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data + bytes(-len(data) % 4)


def _look_up(connection: LoopConnection, path: str) -> int | None:
    """Return the status of what a mount asks first; None if the server does not speak NFS 4.0. That version needs no
    session, so the server keeps no record of this client."""
    names = [name.encode() for name in path.split("/") if name]
    lookups = b"".join(struct.pack(">I", LOOKUP) + _counted(name) for name in names)
    as_root = struct.pack(">I", 1) + _counted(bytes(20)) + bytes(8)
    call = os.urandom(4) + struct.pack(">5I", 0, 2, 100003, 4, 1) + as_root
    call += struct.pack(">4I", 0, 0, len(names) + 2, PUTROOTFH) + lookups + struct.pack(">I", GETFH)
    connection.line.sendall(struct.pack(">I", 1 << 31 | len(call)) + call)
    reply = connection.receive(_length_in(connection.receive(4)))
    if struct.unpack_from(">8xI", reply)[0]:
        return errno.EPERM  # the server knows no such client
    if struct.unpack_from(">20xI", reply)[0]:
        return None
    status: int = struct.unpack_from(">24xI", reply)[0]
    return None if status == NO_MINOR_VERSION else status


def open_exports(connection: LoopConnection, paths: list[str], admitted: list[str]) -> Iterator[str]:
    """Yield OPEN or the NFS status for each export. Where that cannot be asked, yield whether the server lists it.
    `admitted`: the paths that this address may mount. An export with fsid=0 gives all others another path in NFS 4."""
    table = EXPORT_TABLE.read_bytes() if EXPORT_TABLE.exists() else b""
    escaped = (line.split()[0] for line in table.splitlines() if line.strip())
    listed = {re.sub(rb"\\([0-3][0-7]{2})", lambda found: bytes([int(found[1], 8)]), one) for one in escaped}
    has_own_root = re.search(rb"[(,]fsid=(0|root)[,)]", table)
    for path in paths:
        status = _look_up(connection, path) if path in admitted and not has_own_root else None
        if status is None:
            yield LISTED if os.path.realpath(path.encode()) in listed else UNLISTED
        else:
            yield SILENT if status == TRY_LATER else str(status) if status else OPEN


def _family_of(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def is_own(address: str) -> bool:
    """Whether this node has the address. It sends nothing. `bind` would also succeed with ip_nonlocal_bind."""
    with socket.socket(_family_of(address), socket.SOCK_DGRAM) as probe:
        if probe.connect_ex((address, SMB_PORT)):
            return False
        return socket.inet_pton(probe.family, probe.getsockname()[0]) == socket.inet_pton(probe.family, address) or (
            probe.family == socket.AF_INET and f"|-- {address}\n" in _local_entries()
        )


def _local_entries() -> str:
    """The kernel reaches a network's second address from its first one, so the source does not tell those."""
    lines = Path("/proc/net/fib_trie").read_text("ascii").splitlines(keepends=True)
    return "".join(lines[at - 1] for at, line in enumerate(lines) if "/32 host LOCAL" in line)


def _bind_to_reserved_port(line: socket.socket, address: str) -> None:
    """An export admits no other port by default."""
    for port in RESERVED_PORTS:
        try:
            return line.bind((address, port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
    raise OSError(errno.EADDRINUSE, "no reserved port is free")


def visit(address: str, port: int, count: int, ask: Callable[[LoopConnection], Iterator[str]]) -> list[str]:
    """Return `count` answers. If the connection fails, that failure is the answer to the questions that are left."""
    answers, failure = [], ""
    try:
        with socket.socket(_family_of(address)) as line:
            line.settimeout(LIMIT_SECONDS)
            if port == NFS_PORT:
                _bind_to_reserved_port(line, address)
            else:
                line.bind((address, 0))
            line.connect((address, port))
            for answer in ask(LoopConnection(line)):
                answers.append(answer)
    except StrangerRefusedError:
        failure = NO_STRANGERS
    except ConnectionRefusedError:
        failure = NOT_LISTENING
    except (ConnectionError, struct.error):
        failure = CLOSED
    except OSError:
        failure = SILENT
    return (answers + [failure] * count)[:count] if is_own(address) else []  # it may have moved meanwhile


def main() -> None:
    """Print the answers for the shares and for the exports, by address."""
    asked = json.loads(sys.argv[1])
    shares, paths, admitted = asked["shares"], asked["exports"], asked["admitted"]
    by_smb = {
        one: visit(one, SMB_PORT, len(shares), lambda connection: open_shares(connection, shares))
        for one in filter(is_own, asked["smb"])
    }
    by_nfs = {
        one: visit(one, NFS_PORT, len(paths), lambda connection: open_exports(connection, paths, admitted))
        for one in filter(is_own, asked["nfs"])
    }
    sys.stdout.write(json.dumps({"smb": by_smb, "nfs": by_nfs}) + "\n")


if __name__ == "__main__":
    main()
