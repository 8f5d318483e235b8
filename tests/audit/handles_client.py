"""Opens and closes files of the share `described` on this machine, with one connection for each user.

python handles_client.py "USER VERB NAME"...
"""

import sys
from functools import cache
from uuid import uuid4

from smbprotocol.connection import Connection
from smbprotocol.open import CreateDisposition, CreateOptions, ImpersonationLevel, Open
from smbprotocol.session import Session
from smbprotocol.tree import TreeConnect

SHARE_ALL = 7
OPENS = {  # the access, the disposition and the options
    "read": (0x120089, CreateDisposition.FILE_OPEN, 0),
    "maximum": (0x2000000, CreateDisposition.FILE_OPEN, 0),
    "delete": (0x10080, CreateDisposition.FILE_OPEN, CreateOptions.FILE_DELETE_ON_CLOSE),
    "folder": (0x120089, CreateDisposition.FILE_OPEN_IF, CreateOptions.FILE_DIRECTORY_FILE),
}


@cache
def tree_of(user):
    connection = Connection(uuid4(), "127.0.0.1")
    connection.connect()
    session = Session(connection, user, "the-word")
    session.connect()
    tree = TreeConnect(session, r"\\127.0.0.1\described")
    tree.connect()
    return tree


def main(*steps):
    files = {}
    for user, verb, name in map(str.split, steps):
        if verb == "close":
            files.pop((user, name)).close()
            continue
        access, *how = OPENS[verb]
        files[user, name] = Open(tree_of(user), name)
        files[user, name].create(ImpersonationLevel.Impersonation, access, 0, SHARE_ALL, *how)


if __name__ == "__main__":
    main(*sys.argv[1:])
