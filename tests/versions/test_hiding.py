"""`versions hide` as it is typed, with the nodes' own program, real mounts, and Debian's Samba.

A tmpfs stands for each version. The guards do not run, so the test calls their parts.
"""

from __future__ import annotations

import ast
import json
import os
import subprocess
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock

import pytest

from orchestrator.config import load
from orchestrator.subjects.installation.program import packed_program
from orchestrator.subjects.versions import command as cli
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.paths import format_time
from states.model.facts import ClusterFacts
from states.subjects.ransomware.incident import RansomwareIncident
from states.subjects.versions.hidden import Hiding, decide, merge_hidings
from states.subjects.versions.problems import GuardReport, NamedPool, version_problems
from tests.everyday.pair_support import Pair
from tests.users.pair_support import CLUSTER, started_pair
from tests.versions.pools_support import use

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
FIRST, SECOND, LATER = 1_700_000_000, 1_700_003_600, 1_700_007_200
ODD_NAMES = ("-o ro", "a\\040b #c", "$(touch x)'\"", "line\nbreak\r\u2028x", os.fsdecode(b"M\xfcller"), "日" * 85)
MOUNT = """
import os, subprocess, sys
from orchestrator.subjects.versions import hiding, places
at = int(sys.argv[1])
places.version_folder("files", at).mkdir(parents=True)
with hiding.place_to_mount("files", at) as place:
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "version", place], check=True)
    subprocess.run(["cp", "-a", "/mnt/all", place], check=True)
    subprocess.run(["mount", "-o", "remount,ro", place], check=True)
    assert not hiding.hidden_paths("files") or not os.listdir(places.version_folder("files", at))
"""
UNMOUNT = """
from orchestrator.subjects.versions.on_node import open_store
store = open_store()[1]
for at in store.mounted_versions():
    store._unmount(at)
"""
FILL = """set -e
find /mnt/all -mindepth 1 -delete; cd /mnt/all
mkdir -m 777 public hr
for name in public/salaries public/menu hr/contract "$@"; do echo secret >"./$name"; chmod 666 "./$name"; done
ln -s /etc outside; ln -s public/menu shortcut
"""


class Office(Pair):
    def python(self, node, script, *arguments):
        node.write("/run/script/script.py", script)
        call = 'PYTHONPATH=/opt/program python3 /run/script/script.py "$@"'
        return node.run(call, *map(str, arguments), check=True).stdout

    def mount(self, *versions):
        for node in self.nodes:
            for at in versions:
                self.python(node, MOUNT, at)

    def reads(self, path, at=FIRST, user="bob"):
        command = f"get @GMT-{places.stamp_of(at)}/{path} -"
        argv = self.client("smbclient", user, "the-word", "-c", command, share="described")
        said = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False)
        assert "secret" in said.stdout or "NT_STATUS" in said.stdout + said.stderr, said
        return "secret" in said.stdout

    def root_reads(self, node, path, at=FIRST):
        return "secret" in node.run('cat "$1"', f"{places.version_folder('files', at)}/all/{path}").stdout


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    folder = tmp_path_factory.mktemp("hiding")
    with started_pair(folder) as started:
        office = Office(
            folder, started.nodes, f'{CLUSTER}admins = ["anna"]\n[supervise]\non_nodes = true\n[versions]\n'
        )
        office.serve(office.first)
        for name in ("anna", "bob"):
            office.type(f"user add {name}", "the-word")
        for node in office.nodes:
            unpack = node.argv("sh", "-c", "mkdir /opt/program && tar -xzC /opt/program")
            subprocess.run(unpack, input=packed_program(), check=True)
            node.write(places.PROGRAM, '#!/bin/sh\nshift; PYTHONPATH=/opt/program exec python3 -m "$@"\n', 0o755)
            node.write(str(places.SETTINGS_FILE), guard_settings(load(office.path)).to_json())
            node.run(f"mount --make-shared /run && mkdir -p {places.NOTES_DIR}", check=True)  # as systemd has it
        yield office


@pytest.fixture
def office(served, monkeypatch):
    def answering(_pair):
        return [node.name for node in served.nodes if node not in served.silent]

    @asynccontextmanager
    async def open_pair(config):
        reports = {
            name: GuardReport(name, NamedPool(name, "pair/pool", use(50)), versions=(FIRST, SECOND))
            for name in answering(None)
        }
        yield VersionedPair(AsyncMock(config=config, transport=served), ClusterFacts(), reports)

    monkeypatch.setattr(cli, "open_pair", open_pair)
    monkeypatch.setattr(VersionedPair, "reachable", property(answering))
    monkeypatch.setattr(VersionedPair, "serving_node", lambda *_: served.first.name)
    served.first.run(FILL, *ODD_NAMES, check=True)
    served.mount(FIRST, SECOND)
    yield served
    served.silent.clear()
    for node in served.nodes:
        served.python(node, UNMOUNT)
        assert str(places.MOUNTS_DIR) not in node.read("/proc/mounts")
        node.run(f"rm -f {places.HIDDEN_FILE} {places.COVERED_FILE}", check=True)


def test_a_withdrawn_right_ends_in_all_versions_until_that_is_undone(office):
    office.first.run("chmod 600 /mnt/all/public/salaries; chmod 700 /mnt/all/hr", check=True)
    assert not office.can("bob", "the-word", "get public/salaries -", share="described")
    assert office.reads("public/salaries")
    assert office.reads("hr/contract")

    assert "described/public/salaries is hidden in 2 versions" in office.says(
        "versions", "hide", r"\\nas\described\Public\SALARIES"
    )
    office.says("versions", "hide", "described/hr")
    office.mount(LATER)
    for at in (FIRST, SECOND, LATER):
        for path in ("public/salaries", "PUBLIC/Salaries", "hr/contract"):
            assert not office.reads(path, at)
        assert not office.reads("public/salaries", at, "anna"), "an administrator must not get an empty file either"
        assert not office.root_reads(office.second, "public/salaries", at)
        assert office.reads("public/menu", at)
    assert office.can("bob", "the-word", f"ls @GMT-{places.stamp_of(FIRST)}/public/*", share="described")
    assert office.first.run(f"setpriv --reuid=nobody ls {places.whole_folder('files', FIRST)}").returncode
    listed = office.says("versions", "hidden", "--json")["hidden"]
    assert [(one["path"], one["not_on"]) for one in listed] == [("described/hr", []), ("described/public/salaries", [])]
    states = office.says("versions", "list", "described/hr/contract", "--json")["versions"]
    assert [one["bytes"] for one in states] == [len("secret\n")] * 3

    office.says("versions", "hide", "described/hr/contract")
    office.says("versions", "unhide", "described/HR")
    office.says("versions", "unhide", "described/public/salaries")
    assert (office.reads("public/salaries"), office.reads("hr/contract")) == (True, False)


def test_a_path_that_is_hidden_during_a_restore_stays_readable_for_it(office):
    office.mount(LATER)
    script = f"from orchestrator.subjects.versions import places; print(places.whole_version('files', {LATER}))"
    read_by_restore = office.python(office.first, script).strip()
    office.says("versions", "hide", "described/hr")
    assert office.first.read(f"{read_by_restore}/all/hr/contract") == "secret\n"


def test_any_name_is_hidden_and_the_printed_command_shows_it_again(office):
    for name in ODD_NAMES:
        said = office.says("versions", "hide", f"described/{name}")
        assert said.replace("\n", "").isprintable()
        assert not office.root_reads(office.first, name)
        assert office.root_reads(office.first, "public/menu")
        undo = said.partition(" versions unhide ")[2].partition("\n")[0]
        typed = subprocess.run(["bash", "-c", f"printf %s {undo}"], capture_output=True, check=True).stdout
        office.says("versions", "unhide", os.fsdecode(typed))
        assert office.root_reads(office.first, name)


def test_a_mistake_hides_nothing(office):
    for path, words in (
        ("public/salary", "no version has"),
        ("outside/passwd", "no version has"),
        ("shortcut", "link"),
    ):
        assert words in office.says("versions", "hide", f"described/{path}", code=2)
    assert "not hidden" in office.says("versions", "unhide", "described/hr", code=2)
    assert "No path is hidden" in office.says("versions", "hidden")


def test_a_link_in_a_later_version_is_not_followed(office):
    office.first.run("cd /mnt/all && mkdir was && echo secret >was/passwd", check=True)
    office.says("versions", "hide", "described/was/passwd")
    office.first.run("cd /mnt/all && rm -r was && ln -s /etc was", check=True)
    office.mount(LATER)
    assert "passwd" not in office.first.read("/proc/mounts")


def test_a_restore_leaves_hidden_paths_alone_unless_it_is_told(office):
    def planned(path, *words, code=10):
        found = office.says("versions", "restore", path, "--at", format_time(FIRST), "--plan", *words, code=code)
        return {(one["action"], one["path"]) for one in found["names"]} if "--json" in words else found

    for path in ("public/salaries", "hr"):
        office.says("versions", "hide", f"described/{path}")
    office.first.run("cd /mnt/all && rm public/* hr/contract && touch hr/new", check=True)
    hidden = {("hidden", "described/hr"), ("hidden", "described/public/salaries")}
    assert planned("described", "--delete", "--json") == {*hidden, ("new", "described/public/menu")}
    assert "--with-hidden" in planned("described/hr/contract", code=4)
    assert planned("described/hr/contract", "--with-hidden", "--json") == {("new", "described/hr/contract")}


def test_the_damage_of_ransomware_to_a_hidden_file_is_found(office):
    office.first.run("seq -f 'salary of employee %g' 3000 >/mnt/all/hr/list.txt", check=True)
    office.mount(LATER)
    office.says("versions", "hide", "described/hr")
    office.first.run("cd /mnt/all/hr && head -c $(stat -c %s list.txt) /dev/urandom 1<>list.txt", check=True)
    incident = RansomwareIncident("one", LATER + 900, LATER + 800, office.first.name, None, 20, ())
    request = json.dumps({"incidents": [incident.to_json()], "writes": False, "compares": True})
    said = office.first.run('"$@"', *places.on_node_program("ransomware"), "undo", request, check=True).stdout
    assert json.loads(said)["result"]["listed"] == [["changed", "files/all/hr/list.txt", ""]]


EXCHANGE = """
import ast
from orchestrator.subjects.versions import hiding
def run_on_peer(_settings, _node, script):
    print("asks", repr(script), flush=True)
    return ast.literal_eval(input())
hiding.run_on_peer = run_on_peer
exchange = hiding.HiddenExchange(None, "")
for _ in range(2):
    exchange.turn()
    exchange._comparing.wait(60)
    exchange._covering.wait(60)
assert not exchange.failure + exchange._comparing.failure
"""


def exchange(node, other):
    """The guard of `node` starts, and this function stands for its SSH."""
    node.write("/run/script/exchange.py", EXCHANGE)
    argv, pipe = node.argv("env", "PYTHONPATH=/opt/program", "python3", "/run/script/exchange.py"), subprocess.PIPE
    with subprocess.Popen(argv, stdin=pipe, stdout=pipe, text=True) as guard:
        for line in guard.stdout:
            said = other.run("sh", stdin=ast.literal_eval(line.removeprefix("asks ")), check=True).stdout
            print(repr(said), file=guard.stdin, flush=True)
    assert guard.returncode == 0


@pytest.mark.parametrize("starts", [0, 1])
def test_a_node_that_has_missed_commands_learns_them_from_either_guard(office, starts):
    office.says("versions", "hide", "described/hr")
    office.silent.add(office.second)
    assert "linux-nas02 cannot be reached" in office.says("versions", "hide", f"described/{ODD_NAMES[2]}")
    office.says("versions", "unhide", "described/hr")
    office.silent.clear()
    assert office.says("versions", "hidden").count("linux-nas02 has missed a command") == 2
    exchange(office.nodes[starts], office.nodes[1 - starts])
    assert [office.root_reads(office.second, path) for path in (ODD_NAMES[2], "hr/contract")] == [False, True]
    assert "missed" not in office.says("versions", "hidden")


def test_nodes_that_hide_different_paths_are_an_alarm():
    def codes(*digests):
        reports = [GuardReport(f"nas{number}", hidden=one) for number, one in enumerate(digests)]
        return {one.kind.code for one in version_problems("r0", reports, FIRST, 0)}

    assert codes("", "1f") - codes("1f", "1f") == {"hidden-differs"}


def test_the_last_command_counts_also_after_a_wrong_clock():
    ahead = Hiding("files", ("a",), LATER, is_hidden=False)
    hidden = decide([ahead], "files", ("a",), FIRST, is_hidden=True)
    assert merge_hidings([hidden, ahead]) == merge_hidings([hidden, hidden._replace(is_hidden=False)]) == [hidden]
