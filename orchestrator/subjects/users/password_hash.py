"""Passwords as lines of smbpasswd(5). Samba's tools take many passwords at once only in that form."""

from __future__ import annotations

import struct

_WORD = 0xFFFFFFFF
_ROUNDS = (
    (0, (3, 7, 11, 19), range(16)),
    (0x5A827999, (3, 5, 9, 13), (0, 4, 8, 12, 1, 5, 9, 13, 2, 6, 10, 14, 3, 7, 11, 15)),
    (0x6ED9EBA1, (3, 9, 11, 15), (0, 8, 4, 12, 2, 10, 6, 14, 1, 9, 5, 13, 3, 11, 7, 15)),
)
"""Of each round of MD4: its constant, its rotations, and the order of the block's words."""


def nt_hash_of(password: str) -> str:
    """Return what Samba stores of a password. It is as secret as the password."""
    return md4(password.encode("utf-16-le")).hex().upper()


def smbpasswd_line(user: str, uid: int, nt_hash: str, now: float) -> str:
    """Return a user's line for smbpasswd(5). `now`: seconds since the epoch."""
    return f"{user}:{uid}:{'X' * 32}:{nt_hash}:[U          ]:LCT-{int(now):08X}:"


def md4(message: bytes) -> bytes:
    """Return the MD4 digest of RFC 1320. SMB prescribes MD4, and OpenSSL 3 no longer offers it to hashlib."""
    padded = message + b"\x80" + bytes((55 - len(message)) % 64) + struct.pack("<Q", 8 * len(message))
    state = [0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476]
    for block in struct.iter_unpack("<16I", padded):
        a, b, c, d = state
        for number, (constant, rotations, order) in enumerate(_ROUNDS):
            for step, index in enumerate(order):
                mixed = ((b & c) | (~b & d), (b & c) | (b & d) | (c & d), b ^ c ^ d)[number]
                total, by = (a + mixed + block[index] + constant) & _WORD, rotations[step % 4]
                a, b, c, d = d, (total << by | total >> (32 - by)) & _WORD, b, c
        state = [(old + new) & _WORD for old, new in zip(state, (a, b, c, d), strict=True)]
    return struct.pack("<4I", *state)
