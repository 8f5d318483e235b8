"""`orchestrate room` and `check-files` on the files of containers. A folder that is mounted in its place stands for a
version."""

from __future__ import annotations

import ast
import os
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fixtures.lab.containers import NAMES, SHARED
from orchestrator.subjects.contents import on_node
from orchestrator.subjects.contents.on_node.find_unfit import fault_of, name_key, renames_in
from orchestrator.subjects.versions.places import version_folder
from tests.everyday.clients_support import SMB_CONF, WRITE, holding, start_samba
from tests.everyday.pair_support import DESCRIBED, HAND_MADE, Pair
from tests.support.containers import started

MIB, DAY, NOW = 2**20, 86400, 1_900_000_000
FILL = r"""set -e
mkdir -p all/photos all/gone mail
head -c 3M /dev/urandom >all/photos/a; ln all/photos/a all/photos/b
truncate -s 1G all/sparse
head -c 1M /dev/urandom >all/gone/old
head -c 2M /dev/urandom >"$(printf 'mail/\033[2J\374')"
chown 1000 all/photos/a; chown 4711 mail/*
"""
DEEP = """
import os
for _ in range(1500):
    os.mkdir("deeper"); os.chdir("deeper")
open("bottom", "wb").write(os.urandom(5 << 20))
"""


@pytest.fixture
def pair(tmp_path):
    with started(tmp_path) as nodes:
        nodes[0].run(f"mount -t tmpfs files {SHARED}", check=True)
        nodes[1].run(f"umount {SHARED}", check=True)
        yield Pair(tmp_path, nodes, DESCRIBED)


def mount_version(node, at, script):
    node.run(
        f'mkdir -p "$1" && mount -t tmpfs version "$1" && cd "$1" && {script}',
        str(version_folder("files", at)),
        check=True,
    )


def sizes(uses):
    return {one["name"]: (one["bytes"] / MIB, one["growth_bytes"] and one["growth_bytes"] / MIB) for one in uses}


def pretend_gfs2(node):
    node.write("/usr/local/bin/findmnt", "#!/bin/sh\necho gfs2", 0o755)


def test_the_programs_are_python_3_9():
    for path in Path(on_node.__file__).parent.glob("*.py"):
        ast.parse(path.read_text(), feature_version=(3, 9))


def test_room_counts_blocks_once_at_any_depth(pair):
    pair.first.run(f"useradd -u 1000 anna; cd {SHARED}; {FILL}\ncd all; python3 -", stdin=DEEP, check=True)
    (found,) = pair.says("room", "--json")["file_systems"]
    assert sizes(found["shares"]) == {"office": (9, None), "mail": (2, None)}
    assert sizes(found["folders"]) == {"office/deeper": (5, None), "office/photos": (3, None), "office/gone": (1, None)}
    assert sizes(found["owners"]) == {"root": (6, None), "anna": (3, None), "uid 4711": (2, None)}
    assert (found["total"]["files"], found["largest_files"][0]["path"][-13:]) == (5, "deeper/bottom")
    assert r"mail/\x1b[2J\xfc" in pair.says("room")
    assert "office/photos has 3.0 MiB in 1 file." in pair.says("room", "OFFICE/Photos")
    assert "office/sparse is no folder" in pair.says("room", "office/sparse", code=2)
    pair.path.write_text(HAND_MADE)
    assert (
        sizes(pair.says("room", f"{SHARED}/all", "--json")["file_systems"][0]["folders"])[f"{SHARED}/all/gone"][0] == 1
    )
    pretend_gfs2(pair.first)
    assert "explain versions" in pair.says("room", code=2)
    pair.silent.add(pair.first)
    assert f"{NAMES[0]} could not be asked" in pair.says("room", code=4)


def test_room_compares_versions_on_the_standby(pair):
    pair.first.run("useradd -u 1000 anna", check=True)
    for node in pair.nodes:
        mount_version(node, NOW - 30 * DAY, "true")
        mount_version(node, NOW - 6 * DAY, FILL)
        mount_version(node, NOW, f"{FILL}\nrm -r all/gone; head -c 4M /dev/urandom >all/photos/c")
    (found,) = pair.says("room", "--json")["file_systems"]
    assert (found["node"], found["at"], found["since"]) == (NAMES[1], NOW, NOW - 6 * DAY)
    assert sizes(found["shares"]) == {"office": (7, 3), "mail": (2, 0)}
    assert sizes(found["folders"]) == {"office/photos": (7, 4), "office/gone": (0, -1)}
    assert sizes(found["owners"])["anna"] == (3, 0)
    assert "-1.0 MiB" in pair.says("room")
    pair.silent.add(pair.second)
    said = pair.says("room", "office/photos", "--since", "2001-01-01")
    assert ": +7.0 MiB" in said
    assert f"{NAMES[1]} could not be asked" in said


def test_two_nodes_that_serve_read_one_version_each_and_a_standby_reads_both(pair):
    for node, mib in zip(pair.nodes, (1, 2), strict=True):
        mount_version(node, NOW - 6 * DAY, f"mkdir all; head -c {mib}M /dev/urandom >all/old")
        mount_version(node, NOW, f"mkdir all; head -c {4 * mib}M /dev/urandom >all/new")
    assert sizes(pair.says("room", "--json")["file_systems"][0]["shares"])["office"] == (8, 8 - 2)
    pair.second.run(f"mount -t tmpfs files {SHARED}", check=True)
    assert sizes(pair.says("room", "--json")["file_systems"][0]["shares"])["office"] == (4, 4 - 2)


OLD_NAS = rf"""set -e
mkdir {SHARED}/all {SHARED}/mail; cd {SHARED}/all; touch ../mail/1:2,S
for name in 'Stand 12:30.pdf' 'Stand 12-30.pdf' 'M\374ller.txt' 'end. ' aux.txt Plan plan 'caf\303\251' 'cafe\314\201' Straße STRASSE; do
    printf "$name" >"$(printf "$name")"
done
mkdir 'what?' left; echo inner >'what?/a*b'; touch left/x; chown -R 4711:4712 left
long=$(printf '%0200d' 0); mkdir -p $long/$long/below
touch counted-for-a-quota; chown 60710 counted-for-a-quota
mkfifo pipe; ln -s nothing broken; ln -s loop loop; ln -s ../mail out; ln -s {SHARED}/all/Plan good; ln -s left/../good better
"""
RENAMED = {
    "Stand 12:30.pdf": ("forbidden-character", "Stand 12-30 (2).pdf"),
    r"M\xfcller.txt": ("not-utf-8", "Müller.txt"),
    "end. ": ("forbidden-ending", "end"),
    "aux.txt": ("reserved", "aux_.txt"),
    "plan": ("twin", "plan (2)"),
    "cafe\u0301": ("twin", "café (2)"),
    "what?": ("forbidden-character", "what_"),
    "what?/a*b": ("forbidden-character", "a_b"),
}
LEFT = {
    ("left", "unknown-owner"),
    ("left", "unknown-group"),
    (f"{0:0200}/{0:0200}", "long-path"),
    ("pipe", "special-file"),
    ("broken", "broken-link"),
    ("loop", "broken-link"),
    ("out", "link-outside"),
}


def findings(document):
    files = [one | {"path": one["path"].removeprefix("office/")} for one in document["files"]]
    renamed = {one["path"]: (one["kind"], one["new_name"]) for one in files if one["new_name"]}
    return renamed, {(one["path"], one["kind"]) for one in files if not one["new_name"]}


@pytest.mark.long
def test_what_an_old_nas_has_brought_is_named_and_repaired(pair):
    node = pair.first
    node.run(OLD_NAS, check=True)
    start_samba(node, f"{SMB_CONF}[office]\npath = {SHARED}/all\n")
    get = 'smbclient -U anna%x //127.0.0.1/office -c "get \\"$1\\" -"'
    assert node.run(get, "Müller.txt").returncode == 1
    assert findings(pair.says("check-files", "--json", code=10)) == (RENAMED, LEFT)
    assert r"office/M\xfcller.txt  ->  Müller.txt" in pair.says("check-files", code=10)
    assert "M³ller.txt" in pair.says("check-files", "--encoding", "cp850", code=10)
    assert "is not known" in pair.says("check-files", "--encoding", "latin-99", code=2)
    assert "is no folder" in pair.says("check-files", "office/missing", code=4)
    assert "--yes" in pair.says("check-files", "--repair", code=2)
    node.run(f"chmod 666 {SHARED}/all/plan", check=True)
    with holding(node, "anna", ("plan", WRITE, 7), share="office"):
        said = pair.says("check-files", "--repair", "--yes", code=4)
    assert "office/plan has kept its name: anna at 127.0.0.1 has it open" in said
    node.run("while smbstatus -L | grep -q plan; do sleep 0.1; done")
    assert "Renamed 1 file" in pair.says("check-files", "--repair", "--yes", code=10)
    assert findings(pair.says("check-files", "--json", code=10)) == ({}, LEFT)
    for name, text in (("Müller.txt", "ller.txt"), ("Stand 12-30 (2).pdf", "12:30"), ("what_/a_b", "inner")):
        assert text in node.run(get, name, check=True).stdout
    assert "Nothing is wrong" in pair.says("check-files", "office/what_")


def test_on_gfs2_a_version_is_checked_and_a_newer_file_is_not_overwritten(pair):
    node = pair.first
    pretend_gfs2(node)
    assert "--live" in pair.says("check-files", code=2)
    mount_version(node, NOW, f"mkdir all; touch all/a:b all/c:d all/e; ln -s {SHARED}/all/e all/link")
    node.run(f"cd {SHARED}; mkdir all; touch all/a:b all/c:d; echo new >all/A-B", check=True)
    files = pair.says("check-files", "--repair", "--yes", "--json", code=4)["files"]
    assert [(one["path"], one["why_not_renamed"]) for one in files] == [
        ("office/a:b", "File exists"),
        ("office/c:d", None),
    ]
    assert "a-b (2)" in pair.says("check-files", "--live", code=10)


NAME_PARTS = [b"a", b"A", b".", b" ", b":", b"?", b"\n", b"\xfc", b"\x81", b"nul", b" (2)", b"e\xcc\x81", b"\xe9" * 120]


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.sets(st.lists(st.sampled_from(NAME_PARTS), min_size=1, max_size=4).map(b"".join), max_size=8))
def test_one_repair_leaves_no_unfit_name(raw):
    names = [os.fsdecode(one) for one in raw if len(one) <= 255]
    new = {old: name for _, old, name in renames_in(names, "cp1252")}
    after = [new.get(one, one) for one in names]
    assert len(set(map(name_key, after))) == len(names)
    assert not [one for one in after if fault_of(one) or len(one.encode()) > 255]
