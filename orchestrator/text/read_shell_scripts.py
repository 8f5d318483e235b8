"""Reads the shell scripts that are sent to nodes, and takes their comments out."""

from __future__ import annotations

import re
import struct
from functools import cache
from pathlib import Path

from orchestrator.text.node_parts import PLACES
from orchestrator.text.node_records import RECORD_PATHS, RUN, STATE

# The first request of a client of SMB and of NFS, for `printf %b`. Neither needs a user.
#
# The kernel accepts connections for a program that hangs. These make the program itself answer; any answer will do.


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


PACKAGE = Path(__file__).parents[1]
NEEDS = re.compile(r"^# Needs: (.*)\n", re.MULTILINE)
"""With this line, a script names those whose functions it calls. A test holds it against the calls. No node gets it."""


def read_scripts(*paths: str) -> str:
    """Join these files into one script, preceded by the variables that it uses for records, our own parts and the SMB request.
    `paths`: below `orchestrator/`."""
    script = "\n".join(NEEDS.sub("", (PACKAGE / path).read_text("utf-8")) for path in paths)
    named = set(re.findall(r"\$\{?([A-Z_]+)", script))
    known = {"RUN": RUN, "STATE": STATE, "SMB_REQUEST": f"'{SMB_REQUEST}'", **RECORD_PATHS, **PLACES}
    return "".join(f"{name}={path}\n" for name, path in known.items() if name in named) + script


# Scripts are sent without their comments, because Linux takes 128 KiB for one argument, and the steps need room in
# it, too.


WHOLE_LINE = re.compile(r"^[ \t]*#.*\n", re.MULTILINE)
BEHIND_CODE = re.compile(r"""^((?:[^'"#\n]|(?<=[${])#|'[^'\n]*'|"[^"\n]*")*) # .*$""", re.MULTILINE)
"""A comment behind code whose quotes are all closed."""


@cache
def strip_shell_comments(script: str) -> str:
    """The same functions. Only for our own scripts: a test holds that no line of theirs merely looks like a comment."""
    return BEHIND_CODE.sub(r"\1", WHOLE_LINE.sub("", script))


@cache
def shorten_script(script: str) -> str:
    """The same without empty lines and tabs that indent, too. Not for a file that is installed, which would then
    differ from the node's."""
    return re.sub(r"\n[\n\t]+", "\n", strip_shell_comments(script))
