"""An office in a container: real Samba, the real guard, and the real commands. Only DRBD and the thin pool are missing."""

from __future__ import annotations

import io
import json
import subprocess
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from itertools import count
from pathlib import Path
from unittest import mock

import pytest

from fixtures.clients.office_model import ADMINISTRATOR, PASSWORD, USERS
from fixtures.lab.system import wait_until
from orchestrator.cli import main
from orchestrator.config import load
from orchestrator.run.step_executor import StepExecutor
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.installation.program import packed_program
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.pair import VersionedPair
from states.subjects.versions.problems import GuardReport, NamedPool
from tests.office.guards_support import wait_for_guards
from tests.users.pair_support import CLUSTER, started_pair
from tests.versions.pools_support import use

MORE = (
    '[share.public]\npath = "public"\nguests = "write"\n'
    "[samba]\nstreams = true\n[supervise]\non_nodes = true\n[versions]\nevery_hours = 0\n"
)
PROGRAM = '#!/bin/sh\nPYTHONPATH=/opt/program exec python3 /opt/program_on_node.py "$@"\n'


class ContainerOffice:
    """See `fixtures.clients.office_model.Office`."""

    addresses, share, folder = ("127.0.0.1",), "described", "/srv/files/all"

    def __init__(self, pair):
        self.pair, self.enter, self._marks = pair, [*pair.first.argv()[:2], "--net"], count()

    def on_node(self, script):
        return self.pair.first.run(script, check=True).stdout

    def type(self, *words):
        out, err = io.StringIO(), io.StringIO()
        with (
            mock.patch("sys.stdin", io.StringIO()),
            redirect_stdout(out),
            redirect_stderr(err),
            pytest.raises(SystemExit) as ended,
        ):
            main(["-c", str(self.pair.path), *words, "--json"])
        assert ended.value.code == 2 or out.getvalue(), err.getvalue()
        return None if ended.value.code == 2 else json.loads(out.getvalue())

    def add_user(self, name):
        self.pair.type(f"user add {name}", PASSWORD)

    def take_version(self):
        self.on_node(f"{places.PROGRAM} take")

    def delete_version(self, at):
        self.on_node(f"{places.PROGRAM} drop {at}")

    def versions(self):
        found = map(places.version_of_folder, self.on_node("cut -d ' ' -f 2 /proc/mounts").split())
        return sorted(at for _, at in filter(None, found))

    def catch_up(self, close):
        wait_for_guards({self.addresses[0]: self.on_node}, close, f"mark{next(self._marks)}")

    def as_if_on_drbd(self):
        """The patches for what containers lack."""
        name = self.pair.first.name

        async def read_reports(*_):
            pool = NamedPool(name, "pair/pool", use(50))
            return {name: mock.Mock(report=GuardReport(name, pool, 80 << 30, 1 << 30, tuple(self.versions())))}

        async def take_version(*_):
            self.take_version()

        async def carry_out(_executor, _step, _facts, work):
            return await work()

        yield mock.patch("orchestrator.cli.common.make_transport", return_value=self.pair)
        yield mock.patch("orchestrator.subjects.versions.pair.read_reports", read_reports)
        yield mock.patch.object(VersionedPair, "serving_node", return_value=name)
        yield mock.patch.object(StepExecutor, "carry_out", carry_out)
        for module in ("versions.restore", "move_in.job"):
            yield mock.patch(f"orchestrator.subjects.{module}.take_version", take_version, create=True)


@contextmanager
def container_office(folder, more=""):
    """`more`: further lines of the share."""
    with started_pair(folder) as pair, ExitStack() as stack:
        node, office = pair.first, ContainerOffice(pair)
        pair.path.write_text(CLUSTER + more + MORE)
        node.write(str(settings.LOG_LEVEL_FILE), OwnersSamba().log_lines(settings.SPOOL_FILE))
        pair.serve(node)
        node.run(f"install -d -m 2770 -g smb-shares {office.folder} /srv/files/public", check=True)
        rows = (f"{name},{PASSWORD},{'admins' * (name == ADMINISTRATOR)}\n" for name in (*USERS, ADMINISTRATOR))
        (folder / "users.csv").write_text(f"user,password,groups\n{''.join(rows)}")
        pair.type(f"user add --yes --from {folder / 'users.csv'}")
        subprocess.run(
            node.argv("sh", "-c", "mkdir /opt/program && tar -xzC /opt/program"), input=packed_program(), check=True
        )
        node.write("/opt/program_on_node.py", Path(__file__).with_name("program_on_node.py").read_text())
        node.write(places.PROGRAM, PROGRAM, 0o755)
        node.write(str(places.SETTINGS_FILE), guard_settings(load(pair.path)).to_json())
        guard = " ".join((*places.on_node_program("versions"), "guard"))
        node.run(f"mount --make-shared /run && mkdir -p {places.MOUNTS_DIR} {places.HIDDEN_FILE.parent}", check=True)
        node.run(f"setsid -f {guard} >/run/guard.log 2>&1", check=True)
        assert wait_until(lambda: not node.run("test -d /srv/files/.orchestrate/bin").returncode, 60), node.read(
            "/run/guard.log"
        )
        for patch in office.as_if_on_drbd():
            stack.enter_context(patch)
        try:
            yield office
        finally:
            print(said := node.read("/run/guard.log"))
        assert "failed" not in said
