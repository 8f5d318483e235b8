"""Two containers with Debian's own Samba and smb.conf, on which the real commands and the real layer run."""

from __future__ import annotations

import io
import json
import subprocess
from contextlib import asynccontextmanager, contextmanager, redirect_stderr, redirect_stdout
from functools import partial
from unittest import mock

import anyio
import pytest

from orchestrator.cli import main
from orchestrator.config import load
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.section import SHARES_GROUP
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.subjects.users.node_calls import AccountNodes
from orchestrator.subjects.users.settings import SCRIPTS, identity_arguments
from orchestrator.subjects.users.spread import compare_accounts
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited, CommandNotSent, TransportFailure
from states.subjects.users.problems import account_problems
from tests.support.containers import started

CLUSTER = """
[cluster]
name = "nas"
[node.linux-nas01]
address = "10.99.0.11"
[node.linux-nas02]
address = "10.99.0.12"
[resource.r0]
disk = "/dev/vg0/r0"
[service.files]
resource = "r0"
mount = "/srv/files"
[share.described]
path = "all"
"""
PREPARE = f"""set -e
groupadd -g {SHARES_GID} {SHARES_GROUP}
install -d -m 777 /srv/files/all /srv/files/all/watched
mount --move /srv/files /mnt
cat >>/etc/samba/smb.conf
"""
OWN_SHARES = """
[all]
path = /srv/files/all
read only = no
vfs objects = acl_xattr
[sales]
path = /srv/files/all
valid users = @sales
"""


class Stream:
    def __init__(self, outcome):
        self.outcome = CommandExited(outcome.code, b"", outcome.stderr)
        self._said = outcome.stdout

    async def __aiter__(self):
        for at in range(0, len(self._said), 100):
            await anyio.lowlevel.checkpoint()
            yield self._said[at : at + 100]


class Pair:
    """Also the transport to its nodes. Only the node that serves has /srv/files."""

    def __init__(self, folder, nodes):
        self.first, self.second = self.nodes = nodes
        self.path = folder / "cluster.toml"
        self.path.write_text(CLUSTER)
        self.server = None
        self.silent = set()
        self.visible = []  # every argument and every output

    async def run(self, command):
        node = next(one for one in self.nodes if one.name == command.host)
        if node in self.silent:
            return CommandNotSent(TransportFailure.UNREACHABLE, "no route to host")
        self.visible += command.argv
        argv = node.argv("sh", "-c", command.shell_command_line())
        run = partial(subprocess.run, argv, input=command.stdin or b"", capture_output=True)
        done = await anyio.to_thread.run_sync(run)
        return CommandExited(done.returncode, done.stdout, done.stderr)

    @asynccontextmanager
    async def stream_bytes(self, command, _most):
        yield Stream(await self.run(command))

    async def aclose(self):
        pass

    @property
    def account_nodes(self):
        return AccountNodes(load(self.path), self)

    def serve(self, node, *, described=True):
        """A take-over: the node that served loses its power, and boots again."""
        if self.server is not None:
            self.server.power_off()
            self.server.power_on()
            self.server.run("mount --move /srv/files /mnt", check=True)
        self.server = node
        node.run("mount --bind /mnt /srv/files", check=True)
        if described:
            config = load(self.path)
            node.write("/etc/samba/orchestrate.conf", render_samba_conf(config))
            include = "[global]\ninclude = /etc/samba/orchestrate.conf\n"
            node.run("grep -q orchestrate /etc/samba/smb.conf || cat >>/etc/samba/smb.conf", stdin=include)
            node.run(f'{read_scripts(*SCRIPTS)}\nstart_users "$@"', *identity_arguments(config), check=True)
        node.run("smbd && until ss -Hltn sport 445 | grep -q .; do sleep 0.1; done", check=True)

    def type(self, line, password=None, code=0):
        """What the command prints with --json."""
        out, err = io.StringIO(), io.StringIO()
        words = [*line.split(), "--json", *(() if password is None else ("--password-stdin",))]
        with (
            mock.patch("orchestrator.cli.common.make_transport", return_value=self),
            mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(f"{password}\n".encode()))),
            redirect_stdout(out),
            redirect_stderr(err),
            pytest.raises(SystemExit) as ended,
        ):
            main(["-c", str(self.path), *words])
        assert ended.value.code == code, err.getvalue()
        self.visible += [out.getvalue(), err.getvalue()]
        return json.loads(out.getvalue())

    def problems(self, *, repair=False):
        names = [node.name for node in self.nodes]
        found = anyio.run(
            partial(compare_accounts, reads_mount=True), self.account_nodes, names, names if repair else ()
        )
        return [problem for one in found for problem in account_problems(one)]

    def client(self, tool, user, password, *words, share="all"):
        argv = ("env", f"PASSWD={password}", tool, "-s", "/dev/null", "-U", user, f"//127.0.0.1/{share}", *words)
        return self.server.argv(*argv)

    def can(self, user, password, command="ls", share="all"):
        argv = self.client("smbclient", user, password, "-c", command, share=share)
        return subprocess.run(argv, capture_output=True, timeout=120).returncode == 0

    def put_file_for(self, user, password, name, *allowed):
        assert self.can(user, password, f"put /etc/hostname {name}")
        acl = ",".join(f"ACL:{one}:ALLOWED/0/FULL" for one in allowed)
        subprocess.run(self.client("smbcacls", user, password, name, "-S", acl), check=True, timeout=120)

    @contextmanager
    def session(self, user, password, share="all"):
        """A client that waits until its session ends."""
        with subprocess.Popen(self.client("smbclient", user, password, "-c", "notify watched", share=share)) as client:
            try:
                self.server.run(f"until smbstatus -S | grep '^{share} '; do sleep 0.5; done", timeout=60, check=True)
                yield client
            finally:
                client.kill()


@contextmanager
def started_pair(folder):
    with started(folder) as nodes:
        for node in nodes:
            node.run(PREPARE, stdin=OWN_SHARES, check=True)
        yield Pair(folder, nodes)


def add_by_hand(node, name, uid, password):
    node.run(f"useradd -u {uid} {name} && smbpasswd -s -a {name}", stdin=f"{password}\n" * 2, check=True)
