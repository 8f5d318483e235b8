"""What Debian's Samba reports with our smb.conf, and whom it refuses after a lock-out."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fixtures.lab.system import wait_until
from orchestrator.subjects.audit.deleters import changes_among
from orchestrator.subjects.audit.reader import EventReader
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.ransomware import enforcer, records
from orchestrator.subjects.versions.places import QUOTAS_FILE, ROOM_FILE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import PACKAGE
from states.subjects.ransomware.incident import Client
from tests.ransomware.files_support import use_records_in
from tests.users.pair_support import CLUSTER, started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
MORE = "[samba]\nstreams = true\n[supervise]\non_nodes = true\n[versions]\n"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with started_pair(tmp_path_factory.mktemp("audit")) as made:
        made.path.write_text(CLUSTER + MORE)
        made.first.write(str(settings.LOG_LEVEL_FILE), OwnersSamba().log_lines(settings.SPOOL_FILE))
        made.serve(made.first)
        for name in ("anna", "bob"):
            made.type(f"user add {name}", "the-word")
        yield made


def can(pair, user, command):
    return pair.can(user, "the-word", command, share="described")


def changes_since(pair, before=""):
    reader = EventReader({"files": "/srv/files"})
    lines = pair.first.read(str(settings.SPOOL_FILE)).removeprefix(before).splitlines()
    print(*lines, sep="\n")
    return changes_among(reader.read(lines, 0, "nobody") + reader.read([], 10, "nobody"))


def changes_by_clients(pair, *steps):
    """Each step: a user, and what `handles_client.py` is to do."""
    before, client = pair.first.read(str(settings.SPOOL_FILE)), Path(__file__).with_name("handles_client.py")
    subprocess.run([*pair.first.argv()[:2], "--net", sys.executable, client, *steps], check=True, timeout=120)
    return [
        (one.client.user, one.action.value, one.path.removeprefix("files/all/")) for one in changes_since(pair, before)
    ]


def test_changes_are_reported_and_reading_is_not(pair):
    work = 'mkdir "Größe [1]"; put /etc/hosts a; put /etc/hosts a:note; get a /dev/null; ls; rename a "Größe [1]/b"; deltree "Größe [1]"'
    assert can(pair, "bob", work)
    events = changes_since(pair)
    assert [(one.action.value, one.path, one.target) for one in events] == [
        ("created", "files/all/Größe [1]", ""),
        ("wrote", "files/all/a", ""),
        ("moved", "files/all/a", "files/all/Größe [1]/b"),
        ("deleted", "files/all/Größe [1]/b", ""),
        ("deleted", "files/all/Größe [1]", ""),
    ]
    assert {(one.client.user, one.client.address, one.client.is_known) for one in events} == {
        ("bob", "127.0.0.1", True)
    }
    assert "orchestrate|" not in pair.first.run("cat /var/log/samba/log.*").stdout


def test_opening_a_file_with_the_right_to_write_is_no_change(pair):
    assert can(pair, "anna", "put /etc/hosts opened")
    before = pair.first.read(str(settings.SPOOL_FILE))
    assert can(pair, "bob", "open opened")
    lines = pair.first.read(str(settings.SPOOL_FILE)).removeprefix(before).splitlines()
    assert any(line.endswith("/opened") for line in lines)
    assert not changes_since(pair, before)


@pytest.mark.parametrize("make", ["put /etc/hosts", "mkdir"])
@pytest.mark.parametrize("opens", ["read", "maximum"])
def test_who_has_deleted_what_another_one_has_open(pair, make, opens):
    assert can(pair, "anna", f"{make} shared")
    steps = (f"anna {opens} shared", "bob delete shared", "bob close shared", "anna close shared")
    assert changes_by_clients(pair, *steps) == [("bob", "deleted", "shared")]


def test_a_folder_that_an_open_makes_is_reported_once(pair):
    steps = ("bob folder new", "bob close new")
    assert changes_by_clients(pair, *steps, *steps) == [("bob", "created", "new")]


def test_a_name_with_a_colon_is_no_stream(pair):
    pair.first.run(
        'cd /srv/files/all && mkdir -m 777 colon && install -m 666 /etc/hosts "colon/Minutes 10:30.txt"', check=True
    )
    before = pair.first.read(str(settings.SPOOL_FILE))
    assert can(pair, "bob", "cd colon; del *")
    assert [(one.action.value, one.path) for one in changes_since(pair, before)] == [
        ("deleted", "files/all/colon/Minutes 10:30.txt")
    ]


def restrict(pair, tmp_path, monkeypatch, clients, *, limits_room=False):
    """The guard's files are written here, and copied."""
    with monkeypatch.context() as patch:
        use_records_in(tmp_path, patch)
        enforcer.free_machines(clients)
        enforcer.write_restrictions(records.RUN_FOLDER, {None: ""}, clients, limits_room=limits_room)
    top = tmp_path / "records"
    pair.first.run('rm -rf "$1"', str(records.RUN_FOLDER), check=True)
    for path in top.rglob("*.conf"):
        pair.first.write(f"/{path.relative_to(top)}", path.read_text().replace(str(top), ""))


def test_only_who_is_locked_out_is_refused(pair, tmp_path, monkeypatch):
    def writers():
        return [name for name in ("anna", "bob") if can(pair, name, f"put /etc/hosts {name}")]

    restrict(pair, tmp_path, monkeypatch, [Client("bob", "10.0.0.7"), Client("nobody", "10.0.0.8", is_known=False)])
    assert writers() == ["anna"]
    restrict(pair, tmp_path, monkeypatch, [Client("nobody", "127.0.0.1", is_known=False)])
    assert (writers(), can(pair, "bob", "get anna /dev/null")) == ([], True)
    restrict(pair, tmp_path, monkeypatch, [])
    assert writers() == ["anna", "bob"]


def test_clients_see_the_room_before_a_stop(pair, tmp_path, monkeypatch):
    pair.first.write(PLACES["FREE_ROOM_PROGRAM"], (PACKAGE / "subjects/versions/free_room.sh").read_text(), 0o755)
    pair.first.write(str(ROOM_FILE), "4321\n")
    restrict(pair, tmp_path, monkeypatch, [], limits_room=True)
    assert (
        "of size 1024. 4321 blocks available"
        in pair.first.run("smbclient //127.0.0.1/described -U anna%the-word -c ls").stdout
    )


def test_clients_see_a_smaller_quota_before_a_stop(pair, tmp_path, monkeypatch):
    node = pair.first
    node.write(PLACES["FREE_ROOM_PROGRAM"], (PACKAGE / "subjects/versions/free_room.sh").read_text(), 0o755)
    node.write(str(ROOM_FILE), "4321\n")
    folder = node.run("testparm -s --section-name described --parameter-name path").stdout.strip()
    device, anna = node.run(f"stat -c %d {folder}; id -u anna").stdout.split()
    node.write(str(QUOTAS_FILE), f"{device} user {anna}0 7 7\n{device} user {anna} 9000 1234\n")
    restrict(pair, tmp_path, monkeypatch, [], limits_room=True)
    seen = [node.run(f"smbclient //127.0.0.1/described -U {name}%the-word -c ls").stdout for name in ("anna", "bob")]
    node.run(f"rm {QUOTAS_FILE}")
    assert "9000 blocks of size 1024. 1234 blocks available" in seen[0]
    assert "of size 1024. 4321 blocks available" in seen[1]


def test_a_silent_client_is_asked_within_a_minute(pair):
    timers = []

    def is_silent():  # until the last answer is acknowledged, the timer is that of a retransmission
        timers.append(pair.first.run("ss -Htno state established sport 445").stdout)
        return "timer:(keepalive," in timers[-1]

    with pair.session("anna", "the-word", share="described"):
        assert wait_until(is_silent, 30), timers[-1]
    assert "119min" not in timers[-1], timers[-1]
