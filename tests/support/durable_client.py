"""A guest that holds one file with a durable handle, and only waits. Runs on a node, with the standard library alone.

    python3 durable_client.py ADDRESS SHARE FILE

It prints "open". Whenever its connection ends, it asks for the handle again, writes through it, and prints "kept". If
the server refuses, it prints "lost" and ends. The messages are those of [MS-SMB2] 2.2.
"""

from __future__ import annotations

import itertools
import socket
import struct
import sys
import time
from contextlib import suppress

NEGOTIATE, SESSION_SETUP, TREE_CONNECT, CREATE, WRITE = 0, 1, 3, 5, 9
PENDING, MORE_PROCESSING = 0x103, 0xC0000016
BATCH_OPLOCK, READ_AND_WRITE, OPEN_OR_CREATE = 9, 0x12019F, 3
ANONYMOUS_LOGIN = (
    b"NTLMSSP\0" + struct.pack("<II16x", 1, 0x205),
    b"NTLMSSP\0" + struct.pack("<I", 3) + struct.pack("<HHI", 0, 0, 64) * 6 + struct.pack("<I", 0xA05),
)


class Connection:
    def __init__(self, address, share):
        self.socket = socket.create_connection((address, 445), 1)
        self.socket.settimeout(None)
        self.numbers, self.tree, self.session = itertools.count(), 0, 0
        self.ask(NEGOTIATE, struct.pack("<HHH30xH", 36, 1, 1, 0x202))
        for token in ANONYMOUS_LOGIN:
            answer = self.ask(SESSION_SETUP, struct.pack("<HxB8xHH8x", 25, 1, 88, len(token)) + token)
            (self.session,) = struct.unpack_from("<Q", answer, 40)
        path = f"\\\\{address}\\{share}".encode("utf-16le")
        answer = self.ask(TREE_CONNECT, struct.pack("<H2xHH", 9, 72, len(path)) + path)
        (self.tree,) = struct.unpack_from("<I", answer, 36)

    def receive(self):
        size = int.from_bytes(self.socket.recv(4, socket.MSG_WAITALL), "big")
        if not size:
            raise ConnectionResetError
        return self.socket.recv(size, socket.MSG_WAITALL)

    def ask(self, command, body):
        head = struct.pack(
            "<4sH6xHH8xQ4xIQ16x", b"\xfeSMB", 64, command, 8, next(self.numbers), self.tree, self.session
        )
        self.socket.sendall(struct.pack(">I", len(head + body)) + head + body)
        status = PENDING
        while status == PENDING:
            answer = self.receive()
            (status,) = struct.unpack_from("<I", answer, 8)
        if status not in (0, MORE_PROCESSING):
            print(f"lost: {status:#x} for command {command}", flush=True)
            sys.exit(1)
        return answer

    def open(self, file, handle):
        name = file.encode("utf-16le")
        padded = name + bytes(-len(name) % 8)
        context = struct.pack("<4xHH2xHI4s4x16s", 16, 4, 24, 16, b"DHnC" if handle else b"DHnQ", handle)
        fixed = struct.pack("<HxBI16xI8xI4x", 57, BATCH_OPLOCK, 2, READ_AND_WRITE, OPEN_OR_CREATE)
        places = struct.pack("<HHII", 120, len(name), 120 + len(padded), len(context))
        return self.ask(CREATE, fixed + places + padded + context)[128:144]


def main(address, share, file):
    handle = b""
    while True:
        with suppress(OSError):
            connection = Connection(address, share)
            word = "kept" if handle else "open"
            handle = connection.open(file, handle)
            connection.ask(WRITE, struct.pack("<HHI8x16s16x", 49, 112, 4, handle) + word.encode())
            print(word, flush=True)
            while True:
                connection.receive()
        time.sleep(0.2)  # between two tries to connect


if __name__ == "__main__":
    main(*sys.argv[1:])
