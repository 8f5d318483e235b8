"""A real smbd, and clients that keep files open."""

from __future__ import annotations

import json
import subprocess
from contextlib import contextmanager

from fixtures.lab.containers import SHARED

SMB_CONF = f"""[global]
read only = no
vfs objects = streams_xattr
[team]
path = {SHARED}
[other]
path = /tmp
"""
READ, WRITE, ATTRIBUTES, FULL = 0x1, 0x3, 0x80, 0x1F01FF
CLIENT = """
import json, sys
from samba import credentials
from samba.samba3 import libsmb_samba_internal, param
server, share, user, files = json.loads(sys.argv[1])
settings = param.get_context()
settings.load("/dev/null")
login = credentials.Credentials()
login.guess(settings)
login.set_username(user)
login.set_password("x")
connection = libsmb_samba_internal.Conn(server, share, settings, login)
for name, access, shared in files:
    connection.create(name, DesiredAccess=access, ShareAccess=shared, CreateDisposition=3)
print("open", flush=True)
sys.stdin.read()
"""


def start_samba(node, conf=SMB_CONF):
    node.write("/etc/samba/smb.conf", conf)
    node.run(
        f"""chmod 777 {SHARED}
        for user in anna bob; do useradd $user; printf 'x\\nx\\n' | smbpasswd -sa $user; done
        smbd
        until smbclient -U anna%x //127.0.0.1/team -c ls; do sleep 0.1; done""",
        check=True,
    )


@contextmanager
def holding(node, user, *files, share="team", server="127.0.0.1"):
    """`files`: each with its name, its access mask, and what other clients may do (1 read, 2 write, 4 delete)."""
    argv = node.argv("python3", "-c", CLIENT, json.dumps([server, share, user, files]))
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdout.readline() == "open\n"
        yield
