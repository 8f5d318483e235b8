"""`orchestrate clients` with real Samba, and with lines in the form of the kernel's NFS server."""

from __future__ import annotations

from pathlib import Path

import pytest

from fixtures.lab.containers import NAMES, SHARED
from orchestrator.subjects.clients.choose import choose_files, closed_with
from orchestrator.subjects.clients.look import parse_clients
from tests.ctdb import pair_support as ctdb
from tests.everyday.clients_support import FULL, READ, WRITE, holding, start_samba
from tests.everyday.pair_support import HAND_MADE, Pair
from tests.support import durable_client
from tests.support.containers import started

A, B = NAMES


def rows(document):
    return [(one["path"], one["user"], one["node"], one["locked"]) for one in document["files"]]


def test_a_file_of_a_pair_made_by_hand_is_found_and_freed(tmp_path):
    with started(tmp_path) as nodes:
        pair, first = Pair(tmp_path, nodes, HAND_MADE), nodes[0]
        assert "No client is connected" in pair.says("clients")
        start_samba(first)
        first.run(f"install -d -m 777 {SHARED}/Büro; touch '{SHARED}/Büro/~$Budget.xlsx'", check=True)
        budget, notes = ("team/Büro/Budget.xlsx", "anna", A, True), ("team/notes", "anna", A, False)
        copy = ("team/Büro/Budget.xlsx.bak", "bob", A, False)
        with (
            holding(first, "anna", ("Büro\\Budget.xlsx", FULL, 1), ("notes", WRITE, 7)),
            holding(first, "bob", ("Büro\\Budget.xlsx.bak", READ, 7)),
        ):
            listed = pair.says("clients", "--json")
            assert [(one["user"], one["machine"], one["shares"]) for one in listed["sessions"]] == [
                (user, "127.0.0.1", ["team"]) for user in ("anna", "bob")
            ]
            assert rows(listed) == [budget, copy, notes]
            assert "bob at 127.0.0.1" in pair.says("clients")
            assert rows(pair.says("clients", "--user", "BOB", "--json")) == [copy]
            for typed in (r"\\nas\TEAM\büro\budget.xlsx", f"{SHARED}/Büro/Budget.xlsx", "team/Bu\u0308ro/Budget.xlsx"):
                assert rows(pair.says("clients", typed, "--json")) == [budget]
            for typed in ("budget", "team/büro", r"Z:\Büro"):
                assert rows(pair.says("clients", typed, "--json")) == [budget, copy]
            assert "several open files match" in pair.says("clients", "budget", "--free", "--yes", code=2)
            assert "No open file matches" in pair.says("clients", "team/Büro/Budget", "--free", "--yes")
            assert "team/notes" in pair.says("clients", budget[0], "--free", code=2).partition("closed, too")[2]
            writes = "smbclient -U bob%x //127.0.0.1/team -c 'put /etc/hostname Büro/Budget.xlsx'"
            assert "SHARING_VIOLATION" in first.run(f"chmod 666 {SHARED}/Büro/*; {writes}").stdout
            said = pair.says("clients", budget[0], "--free", "--yes")
            assert f"{budget[0]} is free" in said
            assert "team/Büro/~$Budget.xlsx" in said
            first.run(writes, check=True)
            pair.silent.add(nodes[1])
            assert f"{B} could not be asked" in pair.says("clients", code=6)
            assert rows(pair.says("clients", "--json", code=6)) == [copy]


@pytest.mark.long
@pytest.mark.timeout(600)
def test_under_ctdb_a_durable_handle_is_listed_once_and_ended_on_its_node(tmp_path):
    with started(tmp_path, (*NAMES, "client")) as (first, second, client):
        cluster = ctdb.Pair(tmp_path, first, second)
        cluster.configure(text := ctdb.with_ctdb("10.99.0.50/24", "10.99.0.51/24"))
        cluster.start("ctdb", "samba", "addresses")
        pair = Pair(tmp_path, (first, second), text)
        ctdb.until(lambda: second.run("ip -o addr").stdout.count("10.99.0.5") == 1)
        address = second.run(r"ip -o addr | grep -o '10\.99\.0\.5.'").stdout.strip()
        client.write("/root/client.py", Path(durable_client.__file__).read_text())
        client.run(': >/root/said; python3 /root/client.py "$1" public file >/root/said 2>&1 &', address)
        ctdb.until(lambda: client.read("/root/said"))
        listed = pair.says("clients", "--json")
        assert [(one["node"], one["machine"]) for one in listed["sessions"]] == [(B, client.address)]
        assert [(one["path"], one["node"]) for one in listed["files"]] == [("public/file", B)]
        pair.silent.add(second)
        assert rows(pair.says("clients", "--json", code=6)) == rows(listed)
        assert f"on {B}, which cannot be asked" in pair.says("clients", "public/file", "--free", "--yes", code=4)
        pair.silent.clear()
        assert pair.says("clients", "public/file", "--free", "--yes", "--json")["free"]
        ctdb.until(lambda: client.read("/root/said") != "open\n")
        assert client.read("/root/said").startswith("open\nlost")
        client.run('smbclient -N "//$1/public" -c "put /etc/hostname file"', address, check=True)


def test_a_file_of_nfs_is_known_by_its_inode_and_not_by_its_last_names():
    def state(client, inode, name):
        file = f'superblock: "93:01:{inode}", filename: "{name}"'
        return (
            f'/proc/fs/nfsd/clients/{client}/states:- 0x03: {{ type: open, access: rw, deny: --, {file}, owner: "" }}'
        )

    addresses = [f'/proc/fs/nfsd/clients/{one}/info:address: "10.99.0.4{one}:871"' for one in (1, 2)]
    states = state(1, 40, "2030/plan"), state(1, 41, "2030/other"), state(2, 42, "2030/plan")
    found = parse_clients({A: "\n".join(("==nfs4", *addresses, *states, "==inode", "37633 40 regular file", "==done"))})
    choice = choose_files(found, "a/2030/plan", "/srv/a/2030/plan")
    assert [(one.path, one.session.machine, one.session.key) for one in choice.files] == [
        ("/srv/a/2030/plan", "10.99.0.41", "1")
    ]
    assert [one.path for one in closed_with(found, choice.files)] == ["2030/other"]
