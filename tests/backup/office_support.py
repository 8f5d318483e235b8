"""Two containers with real Samba and restic, and a third one with restic's REST server in append-only mode.

Only the snapshot is not real: it is a read-only mount of the shared folder. ORCHESTRATE_RESTIC may name another restic
for the nodes, such as that of Debian 12.
"""

from __future__ import annotations

import io
import os
import shutil
import subprocess
import time
from contextlib import asynccontextmanager, contextmanager, redirect_stderr, redirect_stdout
from types import SimpleNamespace
from unittest import mock

import anyio
import pytest

from fixtures.lab.containers import NAMES
from fixtures.torture.versioned_server import START_REPOSITORY, STOP_REPOSITORY
from orchestrator.cli import main
from orchestrator.cli.discover import BlankServersError
from orchestrator.config import load
from orchestrator.probes.probe import Question
from orchestrator.subjects.backup.probe import PROBES
from orchestrator.subjects.backup.restore import restore_backup
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.state_enums import Layer, Node
from tests.preparation.servers_support import SERVERS, TYPED
from tests.support.containers import started
from tests.support.jobs import site_of
from tests.users.pair_support import CLUSTER, OWN_SHARES, PREPARE, Pair

PASSWORD, LOGIN = "correct-horse-7", "login-word-9"
REPOSITORY = f"rest:http://nas:{LOGIN}@10.99.0.13:8000/nas"
BACKUP = f'[backup]\nrepository = "{REPOSITORY}"\npassword = "{PASSWORD}"\ntrial_percent = 100\n'
VIEW = "/run/orchestrate/backup/r0"
SERVE = f"[ ! -e /run/server ] || {{ {STOP_REPOSITORY}; }}{START_REPOSITORY}"
DAMAGE_REPOSITORY = """
pack=$(ls -S /root/store/nas/data/*/* | head -n 1)
chmod u+w $pack
echo damage | dd of=$pack bs=1 seek=999 conv=notrunc
"""
LIST_FILES = """
import hashlib, os, pathlib, sys
top = pathlib.Path(sys.argv[1])
for path in sorted([top, *top.rglob("*")]):
    if not {".orchestrate", ".ctdb", "lost+found"} & set(path.parts):
        found, is_file = path.lstat(), path.is_file() and not path.is_symlink()
        names = sorted(os.listxattr(path, follow_symlinks=False))
        attributes = [(name, os.getxattr(path, name, follow_symlinks=False).hex()) for name in names]
        content = (found.st_mtime_ns, found.st_nlink, hashlib.sha256(path.read_bytes()).hexdigest()) if is_file else ()
        print(ascii((str(path), found.st_uid, found.st_gid, oct(found.st_mode), attributes, content)))
"""
ODD_FILES = r"""
cd "$1" && mkdir -p 'a [b]*' empty && cd 'a [b]*' || exit
for name in ' Grüße $HOME ' 'back\slash?' "$(printf 'two\nlines')" '#1' '-x'; do echo "$name" >"./$name"; done
ln -- -x hard && ln -s /etc/shadow link && head -c 3000000 /dev/urandom >large && chown 1234:4321 large && chmod 2750 .
"""


class Office(Pair):
    """`vault`: the third machine."""

    def __init__(self, folder, nodes, vault):
        super().__init__(folder, nodes)
        self.folder, self.vault, self.shared = folder, vault, "/mnt"
        self.path.write_text(CLUSTER + BACKUP)

    def serve_repository(self, *options):
        self.vault.run(SERVE, *options, check=True)

    def facts(self):
        """The node that serves has all layers below Samba."""
        up = tuple(LayerFact(name, Layer.UP) for name in ("ctdb", *(f"mount {one}" for one in load(self.path).mounts)))
        nodes = (NodeFacts(one.name, Node.REACHABLE, layers=up * (one is self.server)) for one in self.nodes)
        return ClusterFacts(tuple(nodes))

    @property
    def reader(self):
        """The node that gets the snapshot."""
        return next((one for one in self.nodes if one not in (self.server, *self.silent)), self.server)

    @asynccontextmanager
    async def view(self, *_, **__):
        node = self.reader
        node.run(f"mkdir -p {VIEW}; umount {VIEW}; mount -o bind,ro {self.shared} {VIEW}", check=True)
        check = (
            "sh",
            "-c",
            "[ ! -e /run/overflows ] || { rm /run/overflows; : >/run/overflowed; exit; }; [ ! -e /run/overflowed ]",
        )
        folders = {"/srv/files": VIEW}
        yield SimpleNamespace(
            node=node.name, folder=VIEW, folders=folders, validity_check=check, leave_to=mock.AsyncMock()
        )

    def command(self, *words, code=0):
        """Return what a command prints to stdout and to stderr. A word may have blanks."""
        out, err = io.StringIO(), io.StringIO()
        with (
            mock.patch("orchestrator.cli.common.make_transport", return_value=self),
            redirect_stdout(out),
            redirect_stderr(err),
            pytest.raises(SystemExit) as ended,
        ):
            main(["-c", str(self.path), *words])
        assert ended.value.code == code, out.getvalue() + err.getvalue()
        return out.getvalue(), err.getvalue()

    def alarms(self, **options):
        return [(one.code, one.cause) for one in self.answer(**options).problems]

    def answer(self, *, leads=False, later=0):
        """What the probe answers. `leads`: to the leading supervisor."""
        remote = SimpleNamespace(config=load(self.path), transport=self)
        question = Question(
            remote, self.facts(), time.time() + later, may_repair=leads, journal=mock.Mock() if leads else None
        )
        return anyio.run(PROBES[0].ask, question)

    def restore(self, show=lambda _: None):
        config = load(self.path)
        facts = self.facts()
        facts = facts.with_node(facts.node(self.server.name).with_layer(LayerFact("ctdb", Layer.DOWN)))
        return anyio.run(restore_backup, site_of(config, self), facts, show)

    def files(self):
        return self.server.run('python3 - "$1"', self.shared, stdin=LIST_FILES, check=True).stdout.splitlines()

    def carry_repository_to(self, other):
        with subprocess.Popen(self.vault.argv("tar", "-cC", "/root", "store"), stdout=subprocess.PIPE) as packing:
            subprocess.run(other.vault.argv("tar", "-xC", "/root"), stdin=packing.stdout, check=True)

    @contextmanager
    def in_use(self):
        with (
            mock.patch("orchestrator.subjects.backup.start.consistent_view", self.view),
            mock.patch(
                "orchestrator.subjects.backup.start.look_at_all_nodes",
                mock.AsyncMock(side_effect=lambda _: self.facts()),
            ),
            mock.patch(
                "orchestrator.subjects.backup.get_back.look_at_all_nodes",
                mock.AsyncMock(side_effect=lambda _: self.facts()),
            ),
            mock.patch("orchestrator.subjects.backup.start.choose_node", side_effect=lambda *_: self.reader.name),
            mock.patch("orchestrator.run.step_executor.refuse_if_rule_violated", return_value=None),  # there is no DRBD
            mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.folder.parent / "state")),
            mock.patch("orchestrator.subjects.backup.restore.POLL_SECONDS", 0.5),
        ):
            yield self


@contextmanager
def started_office(folder, *, both_serve=False):
    folder.mkdir(exist_ok=True)
    with started(folder, (*NAMES, "vault")) as (*nodes, vault):
        if restic := os.environ.get("ORCHESTRATE_RESTIC"):
            shutil.copy(restic, folder / "shared/restic")
        for node in nodes:
            node.run("[ ! -e /srv/files/restic ] || cp /srv/files/restic /usr/local/bin", check=True)
            node.run("cat >>/etc/samba/smb.conf" if both_serve else PREPARE, stdin=OWN_SHARES, check=True)
        (folder / "shared/restic").unlink(missing_ok=True)
        office = Office(folder, tuple(nodes), vault)
        office.shared = "/srv/files" if both_serve else "/mnt"
        office.serve_repository()
        with office.in_use():
            yield office


def fill(office):
    """Returns the users."""
    for name in ("anna", "bob", "leaver"):
        office.type(f"user add {name} --group sales", f"{name}s-word")
    office.put_file_for("anna", "annas-word", "diary", "anna")
    office.server.run(ODD_FILES, "/srv/files/all", check=True)
    office.type("user remove leaver --yes")
    return office.type("user list")


def assert_all_is_back(office, users, files):
    assert office.files() == files
    assert office.type("user list") == users | {"server": office.account_nodes.config.server_name, "disabled": []}
    assert office.can("anna", "annas-word", "get diary -")
    assert office.can("bob", "bobs-word", share="sales")
    assert not office.can("bob", "bobs-word", "get diary -")
    assert not office.can("leaver", "leavers-word")


def describe_from_sheet(office, sheet, time):
    """Containers have no disks, so `init` gets those of other servers."""
    (office.folder / "sheet.toml").write_text(sheet)
    office.path.unlink()
    with (
        mock.patch("orchestrator.cli.init.discover_cluster", side_effect=BlankServersError("", TYPED)),
        mock.patch("orchestrator.subjects.backup.sheet_command.make_transport", return_value=office),
        mock.patch("orchestrator.subjects.backup.sheet_command.look_at_blank_servers", return_value=SERVERS),
    ):
        line = f"init one two --from-sheet {office.folder}/sheet.toml --disk sdb --address 192.0.2.50 --witness none"
        assert "no complete backup of 2001" in str(office.type(f"{line} --backup 2001", code=2))
        before = set(office.folder.iterdir())
        office.type(line)
    assert {one.name for one in set(office.folder.iterdir()) - before} == {
        office.path.name,
        f"{office.path.name}.before",
    }
    config = load(office.path)
    assert (config.backup.restore, config.samba_addresses, list(config.share)) == (time, ("192.0.2.50",), ["described"])
