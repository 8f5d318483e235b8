"""Holds SMB sessions, each with an open file to which it adds a record now and then.

    python -m tests.bench.sessions_client SHARE USER PASSWORD ADDRESS...

Each line of stdin is the number of sessions to have, and the program ends with its stdin. The sessions take turns at
the addresses. Each `Report` is printed as a line of JSON.
"""

from __future__ import annotations

import json
import logging
import os
import socket
import sys
import threading
import time
import traceback
import uuid
from collections.abc import Sequence
from itertools import cycle
from math import inf
from random import Random

from attrs import astuple, define, field
from smbprotocol.connection import Connection
from smbprotocol.create_contexts import SMB2CreateDurableHandleReconnectV2, SMB2CreateDurableHandleRequestV2
from smbprotocol.exceptions import SMBException, SMBResponseException
from smbprotocol.open import (
    CreateDisposition,
    CreateOptions,
    FileAttributes,
    FilePipePrinterAccessMask,
    ImpersonationLevel,
    Open,
    RequestedOplockLevel,
    ShareAccess,
)
from smbprotocol.session import Session, SMB2SessionSetupRequest
from smbprotocol.tree import TreeConnect

from tests.bench.sessions_crowd import DAMAGED, LOST, OPENED, RESUMED, WROTE, Login, Report

PACE_SECONDS, PROBE_PACE_SECONDS = 30.0, 0.2
"""The first session of each address is a probe, whose pauses are those of that address."""
PATIENCE_SECONDS = 60
"""After which Windows gives up a request, too."""
RETRY_SECONDS = 1.0
FIRST_LOGINS_AT_ONCE = 4
"""People come one after the other. After a fault they all come at once."""
RECORD_BYTES, RECORDS_READ_BACK = 64, 1000
OWN_PORTS = range(10000, 32768)
"""Below those that Linux hands out."""
PRINTING = threading.Lock()


class Reconnection(Connection):
    """Names the lost session, as Windows and Linux do. The server then waits until that one has put its handles aside."""

    previous_session = 0

    def send(self, message, *arguments, **options):
        if isinstance(message, SMB2SessionSetupRequest):
            message["previous_session_id"] = self.previous_session
        return super().send(message, *arguments, **options)


@define
class Client:
    """One user. It asks for a durable handle, and comes back by itself, as Windows does."""

    number: int
    address: str
    login: Login
    pace_seconds: float
    has_begun: threading.Event = field(factory=threading.Event)
    _guid: uuid.UUID = field(factory=uuid.uuid4)
    _handle: tuple[bytes, uuid.UUID] | None = None
    _confirmed: int = 0
    _session: int = 0
    _connection: Connection | None = None
    _asked_at: float = inf

    def run(self) -> None:
        chance = Random(self.number)
        while True:
            self._connection = connection = Reconnection(self._guid, self.address, 445)
            connection.previous_session = self._session
            try:
                self._work(connection, chance)
            except (SMBException, OSError, ValueError) as error:  # smbprotocol's ValueError: it cannot connect
                self._report(LOST, words=str(error)[:200])
            self._asked_at = inf
            connection.disconnect(close=False)
            time.sleep(chance.uniform(0, min(RETRY_SECONDS, self.pace_seconds)))  # real clients do not retry in step

    def give_up_if_late(self) -> None:
        """smbprotocol would wait for most answers without a limit."""
        if self._connection and self._connection.transport and time.time() > self._asked_at + PATIENCE_SECONDS:
            self._connection.transport.close()

    def _work(self, connection: Connection, chance: Random) -> None:
        self._asked_at = time.time()
        connection.connect(timeout=PATIENCE_SECONDS)
        self._asked_at = time.time()
        session = Session(connection, self.login.user, self.login.password, False, auth_protocol="ntlm")
        session.connect()
        self._session = session.session_id
        self._asked_at = time.time()
        tree = TreeConnect(session, rf"\\{self.address}\{self.login.share}")
        tree.connect()
        self._asked_at = time.time()
        file = self._resume(tree) or self._open(tree)
        self._read_back(file)
        pause_seconds = chance.uniform(0, self.pace_seconds)  # so that the sessions do not write in step
        while True:
            self._asked_at = began = time.time()
            file.write(self._record(self._confirmed), self._confirmed * RECORD_BYTES)
            self._asked_at, self._confirmed = inf, self._confirmed + 1
            self._report(WROTE, began)
            self.has_begun.set()
            connection._t_worker.join(pause_seconds)  # it ends with the connection, and the next write then fails
            pause_seconds = self.pace_seconds

    def _resume(self, tree: TreeConnect) -> Open | None:
        if self._handle is None:
            return None
        wish = SMB2CreateDurableHandleReconnectV2()
        wish["file_id"], wish["create_guid"] = self._handle
        try:
            file, _ = self._create(tree, wish)
        except SMBResponseException:
            return None
        self._handle = file.file_id, self._handle[1]
        self._report(RESUMED)
        return file

    def _open(self, tree: TreeConnect) -> Open:
        wish, guid = SMB2CreateDurableHandleRequestV2(), uuid.uuid4()
        wish["create_guid"] = guid
        file, granted = self._create(tree, wish)
        self._handle = (file.file_id, guid) if granted else None
        self._report(OPENED)
        return file

    def _create(self, tree: TreeConnect, wish: object) -> tuple[Open, bool]:
        file = Open(tree, f"session-{self.number}")
        answers = file.create(
            ImpersonationLevel.Impersonation,
            FilePipePrinterAccessMask.GENERIC_READ | FilePipePrinterAccessMask.GENERIC_WRITE,
            FileAttributes.FILE_ATTRIBUTE_NORMAL,
            ShareAccess.FILE_SHARE_READ,
            CreateDisposition.FILE_OPEN_IF,
            CreateOptions.FILE_NON_DIRECTORY_FILE,
            [wish],
            RequestedOplockLevel.SMB2_OPLOCK_LEVEL_BATCH,
        )
        return file, bool(answers)

    def _read_back(self, file: Open) -> None:
        places = range(max(0, self._confirmed - RECORDS_READ_BACK), self._confirmed)
        wanted = b"".join(map(self._record, places))
        if file.end_of_file < self._confirmed * RECORD_BYTES:
            self._report(DAMAGED, words=f"{file.end_of_file} bytes after {self._confirmed} confirmed records")
        elif wanted and file.read(places.start * RECORD_BYTES, len(wanted)) != wanted:
            self._report(DAMAGED, words=f"other bytes in the last {len(places)} confirmed records")

    def _record(self, place: int) -> bytes:
        return f"{self.number} {place}".ljust(RECORD_BYTES - 1).encode() + b"\n"

    def _report(self, kind: str, began: float | None = None, words: str = "") -> None:
        now = time.time()
        with PRINTING:
            print(json.dumps(astuple(Report(self.number, kind, began or now, now, words))), flush=True)


def _use_each_port_once() -> None:
    """A node keeps the sockets of an address that has left for some minutes. If the address returns, they swallow the
    packets of a connection from the same port. Only hundreds of sessions from one machine are likely to meet one."""
    connect, ports = socket.create_connection, cycle(OWN_PORTS)
    socket.create_connection = lambda address, timeout: connect(address, timeout, ("", next(ports)))


def _give_up_late_requests(clients: list[Client]) -> None:
    while True:
        time.sleep(RETRY_SECONDS)  # between two polls
        for client in list(clients):
            client.give_up_if_late()


def _end_with_error(failure: threading.ExceptHookArgs) -> None:
    """A session that has ended unnoticed would look like a server that does not answer."""
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main(login: Login, addresses: Sequence[str]) -> None:
    logging.getLogger("smbprotocol").setLevel(logging.ERROR)  # it warns of each reset
    _use_each_port_once()
    threading.excepthook = _end_with_error
    clients: list[Client] = []
    threading.Thread(target=_give_up_late_requests, args=(clients,), daemon=True).start()
    for line in sys.stdin:
        for number in range(len(clients), int(line)):
            if number >= FIRST_LOGINS_AT_ONCE:
                clients[number - FIRST_LOGINS_AT_ONCE].has_begun.wait()
            pace_seconds = PROBE_PACE_SECONDS if number < len(addresses) else PACE_SECONDS
            clients.append(Client(number, addresses[number % len(addresses)], login, pace_seconds))
            threading.Thread(target=clients[-1].run, daemon=True).start()
    os._exit(0)  # the sessions' threads may be printing


if __name__ == "__main__":
    main(Login(*sys.argv[1:4]), sys.argv[4:])
