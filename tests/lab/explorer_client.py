"""Copies files to a share with the requests of Windows Explorer, and prints the seconds that this took.

python explorer_client.py ADDRESS PORT SHARE USER PASSWORD SOURCE TARGET...
"""

from __future__ import annotations

import sys
import time
from collections import deque
from pathlib import Path
from uuid import uuid4

from smbprotocol.connection import Connection, Dialects
from smbprotocol.file_info import FileBasicInformation, FileEndOfFileInformation
from smbprotocol.open import CreateDisposition, CreateOptions, ImpersonationLevel, Open, SMB2SetInfoRequest
from smbprotocol.session import Session
from smbprotocol.tree import TreeConnect

ACCESS, ARCHIVE = 0x17019F, 0x20
"""To read, write and delete, and to set the ACL."""
WRITE_BYTES, WRITES_IN_FLIGHT, CREDITS_PER_WRITE = 1 << 20, 8, 16
OLD_TIME = 132_000_000_000_000_000
"""In 2019, as Windows counts."""


def copy(tree: TreeConnect, contents: bytes, name: str) -> None:
    """Create the file, set its size, write, set its times, and close it."""
    file, connection, waiting = Open(tree, name), tree.session.connection, deque()
    how = CreateDisposition.FILE_CREATE, CreateOptions.FILE_NON_DIRECTORY_FILE | CreateOptions.FILE_SEQUENTIAL_ONLY
    file.create(ImpersonationLevel.Impersonation, ACCESS, ARCHIVE, 0, *how)

    def send(message):
        return connection.send(message, tree.session.session_id, tree.tree_connect_id)

    def set_info(info, **values):
        request = SMB2SetInfoRequest()
        for key, value in values.items():
            info[key] = value
        request["info_type"], request["file_info_class"] = info.INFO_TYPE, info.INFO_CLASS
        request["file_id"], request["buffer"] = file.file_id, info
        connection.receive(send(request))

    set_info(FileEndOfFileInformation(), end_of_file=len(contents))
    for offset in range(0, len(contents), WRITE_BYTES):
        if len(waiting) == WRITES_IN_FLIGHT:
            connection.receive(waiting.popleft())
        waiting.append(send(file.write(contents[offset : offset + WRITE_BYTES], offset, send=False)[0]))
    for request in waiting:
        connection.receive(request)
    set_info(FileBasicInformation(), last_write_time=OLD_TIME, change_time=OLD_TIME)
    file.close()


def main(address: str, port: str, share: str, user: str, password: str, source: str, *targets: str) -> None:
    connection = Connection(uuid4(), address, int(port), require_signing=False)
    connection.connect(Dialects.SMB_3_0_2)  # 3.1.1 needs signatures, which Python makes too slowly
    session = Session(connection, user, password, require_encryption=False)
    session.connect()
    tree = TreeConnect(session, rf"\\{address}\{share}")
    tree.connect(require_secure_negotiate=False)
    connection.echo(session.session_id, credit_request=2 * WRITES_IN_FLIGHT * CREDITS_PER_WRITE)
    contents, began = Path(source).read_bytes(), time.monotonic()
    for target in targets:
        copy(tree, contents, target.replace("/", "\\"))
    print(time.monotonic() - began)
    connection.disconnect()


if __name__ == "__main__":
    main(*sys.argv[1:])
