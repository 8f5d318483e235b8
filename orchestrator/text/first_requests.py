"""The first request of a client of SMB and of NFS, for `printf %b`. Neither needs a user.

The kernel accepts connections for a program that hangs. These make the program itself answer; any answer will do.
"""

from __future__ import annotations

import struct


def _smb_negotiate() -> bytes:
    """Build an SMB2 NEGOTIATE request ([MS-SMB2] 2.2.1 and 2.2.3). It offers only SMB 2.0.2, because for later dialects
    smbd looks the client up in a database, which waits while ctdb has lost a node. An smbd that refuses this dialect
    has answered, too."""
    header = struct.pack("<4sHHIHH48x", b"\xfeSMB", 64, 0, 0, 0, 1)
    body = struct.pack("<HHHHI16s8xH", 36, 1, 1, 0, 0, b"orchestrate", 0x202)
    return struct.pack(">I", len(header + body)) + header + body


def _nfs_null() -> bytes:
    """Procedure 0 of program 100003, version 4, without credentials, as one record (RFC 5531)."""
    call = struct.pack(">6I16x", 1, 0, 2, 100003, 4, 0)
    return struct.pack(">I", 1 << 31 | len(call)) + call


def _escaped(request: bytes) -> str:
    return "".join(f"\\x{byte:02x}" for byte in request)


SMB_REQUEST = _escaped(_smb_negotiate())
NFS_REQUEST = _escaped(_nfs_null())
