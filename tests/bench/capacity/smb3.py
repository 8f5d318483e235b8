"""A client of SMB 3.1.1 that needs little time for a request, so that it leaves the cores to the servers.

It has only the requests of the benchmark, with the flags that Windows 11 sends. So it signs each request, unless the
server wants it encrypted. The layouts are those of [MS-SMB2] 2.2. It does not check the server's signatures.
"""

from __future__ import annotations

import hashlib
import hmac
import os
import socket
from enum import IntEnum
from struct import Struct, pack, unpack_from

import spnego
from cryptography.hazmat.primitives.ciphers import Cipher
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.ciphers.algorithms import AES
from cryptography.hazmat.primitives.ciphers.modes import CTR
from cryptography.hazmat.primitives.cmac import CMAC

HEAD, ENCRYPTED_HEAD = Struct("<4sHHIHHIIQIIQ16s"), Struct("<4s16s16sIHHQ")
PENDING, MORE_PROCESSING, NO_MORE_FILES = 0x103, 0xC0000016, 0x80000006
SIGNED, SIGNING_REQUIRED, ENCRYPTED_SESSION, ENCRYPTED_SHARE = 0x8, 0x2, 0x4, 0x8000
LEASING_LARGE_REQUESTS_ENCRYPTION, AES_128_GCM, SHA_512 = 0x46, 2, 1
READ_FILE, WRITE_FILE, READ_ATTRIBUTES, LIST_FOLDER = 0x120089, 0x12019F, 0x80, 0x100081
OPEN, OPEN_IF, OVERWRITE_IF, IS_FOLDER, IS_FILE, SHARE_ALL = 1, 3, 5, 0x1, 0x40, 0x7
LEASE, READ_WRITE_HANDLE, ID_BOTH_DIRECTORY_INFORMATION = 0xFF, 0x7, 0x25
CREDIT_BYTES, LONGEST_ANSWER_BYTES, PATIENCE_SECONDS = 1 << 16, 17 << 16, 60


class Command(IntEnum):
    NEGOTIATE, SESSION_SETUP, LOGOFF, TREE_CONNECT = range(4)
    CREATE, CLOSE, READ, WRITE, QUERY_DIRECTORY = 5, 6, 8, 9, 14


class RefusedError(Exception):
    """The server has answered with an error."""


class Session:
    """A connection with one login and one share. Each method raises OSError or RefusedError."""

    def __init__(self, address: str, share: str, user: str, password: str) -> None:
        self._socket = socket.create_connection((address, 445), PATIENCE_SECONDS)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._incoming, self._buffer = self._socket.makefile("rb"), memoryview(bytearray(LONGEST_ANSWER_BYTES))
        self._message = self._session = self._tree = 0
        self._history, self._signing, self.is_encrypted = bytes(64), None, False
        self._negotiate()
        self._log_in(user, password)
        path = f"\\\\{address}\\{share}".encode("utf-16-le")
        answer = self._ask(Command.TREE_CONNECT, pack("<4H", 9, 0, HEAD.size + 8, len(path)) + path)
        self._tree = HEAD.unpack_from(answer)[10]
        self.is_encrypted |= bool(unpack_from("<I", answer, HEAD.size + 4)[0] & ENCRYPTED_SHARE)

    def log_off(self) -> None:
        with self._socket, self._incoming:
            self._ask(Command.LOGOFF, pack("<HH", 4, 0))

    def open(
        self, path: str, access: int, *, disposition: int = OPEN, kind: int = IS_FILE, lease: bool = False
    ) -> bytes:
        """Return the handle. `lease`: also ask for a durable handle."""
        name = path.replace("/", "\\").encode("utf-16-le")
        contexts = {b"MxAc": b"", b"QFid": b""}
        if lease:
            contexts[b"DH2Q"] = bytes(16) + os.urandom(16)
            contexts[b"RqLs"] = hashlib.sha256(name).digest()[:16] + pack("<I", READ_WRITE_HANDLE) + bytes(32)
        chain, padded, name_at = _chained(contexts), _padded(name) or bytes(8), HEAD.size + 56
        fields = 57, LEASE * lease, 2, access, 0, SHARE_ALL, disposition, kind, name_at, len(name)
        body = pack("<HxBI16x5I2H2I", *fields, name_at + len(padded), len(chain)) + padded + chain
        return self._ask(Command.CREATE, body)[HEAD.size + 64 : HEAD.size + 80]

    def close(self, handle: bytes) -> None:
        self._ask(Command.CLOSE, pack("<H6x16s", 24, handle))

    def read(self, handle: bytes, offset: int, size: int) -> int:
        """Return how many bytes came."""
        answer = self._ask(Command.READ, pack("<H2xIQ16s17x", 49, size, offset, handle), size)
        return unpack_from("<I", answer, HEAD.size + 4)[0]

    def write(self, handle: bytes, data: bytes) -> None:
        self._ask(Command.WRITE, pack("<HHIQ16s16x", 49, HEAD.size + 48, len(data), 0, handle) + data, len(data))

    def count_names(self, handle: bytes) -> int:
        """List a folder to its end."""
        fields = 33, ID_BOTH_DIRECTORY_INFORMATION, handle, HEAD.size + 32, 2, CREDIT_BYTES
        body, count = pack("<HB5x16sHHI", *fields) + "*".encode("utf-16-le"), 0
        while HEAD.unpack_from(answer := self._ask(Command.QUERY_DIRECTORY, body, may=NO_MORE_FILES))[3] == 0:
            at, step = HEAD.size + 8, 1
            while step:
                (step,) = unpack_from("<I", answer, at)
                at, count = at + step, count + 1
        return count

    def _negotiate(self) -> None:
        contexts = {1: pack("<3H", 1, 32, SHA_512) + os.urandom(32), 2: pack("<2H", 1, AES_128_GCM)}
        fields = 36, 1, SIGNING_REQUIRED, LEASING_LARGE_REQUESTS_ENCRYPTION, os.urandom(16), HEAD.size + 40
        body = pack("<3H2xI16sIH2xH2x", *fields, len(contexts), 0x311)
        body += b"".join(_padded(pack("<HH4x", kind, len(data)) + data) for kind, data in contexts.items())
        self._note(self._ask(Command.NEGOTIATE, body))

    def _log_in(self, user: str, password: str) -> None:
        login = spnego.client(user, password, protocol="ntlm")

        def send(token: bytes) -> bytes:
            body = pack("<HxB8xHH8x", 25, SIGNING_REQUIRED, HEAD.size + 24, len(token)) + token
            return self._ask(Command.SESSION_SETUP, body, may=MORE_PROCESSING)

        self._note(challenge := send(login.step()))
        self._session = HEAD.unpack_from(challenge)[11]
        answer = send(login.step(challenge[unpack_from("<H", challenge, HEAD.size + 4)[0] :]))
        self._signing = CMAC(AES(self._key(login.session_key, b"SMBSigningKey")))
        self._to_server = AESGCM(self._key(login.session_key, b"SMBC2SCipherKey"))
        self._from_server = AES(self._key(login.session_key, b"SMBS2CCipherKey"))
        self.is_encrypted = bool(unpack_from("<H", answer, HEAD.size + 2)[0] & ENCRYPTED_SESSION)

    def _note(self, message: bytes) -> None:
        self._history = hashlib.sha512(self._history + message).digest()

    def _key(self, session_key: bytes, label: bytes) -> bytes:
        text = pack(">I", 1) + label + b"\0\0" + self._history + pack(">I", 128)
        return hmac.digest(session_key, text, "sha256")[:16]

    def _ask(self, command: Command, body: bytes, size: int = 1, *, may: int = 0) -> bytes:
        """`size`: of the contents that travel. `may`: a status that is no error."""
        self._send(command, body, -(-size // CREDIT_BYTES))
        status = PENDING
        while status == PENDING:
            status = HEAD.unpack_from(answer := self._receive())[3]
        if status not in (0, may):
            raise RefusedError(f"{command.name}: status {status:#x}")
        return answer

    def _send(self, command: Command, body: bytes, charge: int) -> None:
        signs = self._signing is not None and not self.is_encrypted
        fields = charge, 0, command, 256, SIGNED * signs, 0, self._message, 0, self._tree, self._session
        message, nonce = HEAD.pack(b"\xfeSMB", HEAD.size, *fields, b"") + body, pack("<Q4x", self._message)
        self._message += charge
        if self.is_encrypted:
            head = ENCRYPTED_HEAD.pack(b"\xfdSMB", b"", nonce, len(message), 0, 1, self._session)
            sealed = self._to_server.encrypt(nonce, message, head[20:])
            message = head[:4] + sealed[-16:] + head[20:] + sealed[:-16]
        elif signs:
            signature = self._signing.copy()
            signature.update(message)
            message = message[:48] + signature.finalize() + body
        else:
            self._note(message)
        self._socket.sendall(pack(">I", len(message)) + message)

    def _receive(self) -> bytes:
        """Return a message, without the end of a long one."""
        size = int.from_bytes(self._incoming.read(4))
        if size < HEAD.size or self._incoming.readinto(self._buffer[:size]) != size:
            raise ConnectionResetError("the server has hung up")
        message = bytes(self._buffer[: min(size, CREDIT_BYTES)])
        if message.startswith(b"\xfeSMB"):
            return message
        counter = CTR(message[20:32] + pack(">I", 2))  # GCM without its check
        return Cipher(self._from_server, counter).decryptor().update(message[ENCRYPTED_HEAD.size :])


def _padded(data: bytes) -> bytes:
    return data + bytes(-len(data) % 8)


def _chained(contexts: dict[bytes, bytes]) -> bytes:
    parts = []
    for number, (name, data) in enumerate(contexts.items(), 1):
        size = 24 + len(data) + -len(data) % 8
        following = size * (number < len(contexts))
        parts.append(_padded(pack("<IHH2xHI4s4x", following, 16, 4, 24 * bool(data), len(data), name) + data))
    return b"".join(parts)
