"""The judges of files and of rights pass a single real Samba, and find what is wrong with two that share only files."""

from __future__ import annotations

import json
import os
import time
from itertools import count

import pytest

from fixtures.clients import judge, program
from fixtures.clients.administrators import HAND_MADE_SHARES, MAKE_FOLDERS, ByHand
from fixtures.clients.crowd import PASSWORD, SHARE, USER, Crowd, checksums_command
from fixtures.clients.judge import Attempt
from fixtures.clients.rights import PEOPLE, Rights
from fixtures.lab.containers import SHARED
from fixtures.lab.system import wait_until
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built


@pytest.fixture
def machines(tmp_path):
    with started(tmp_path, ["first", "second", "desk"]) as (*servers, desk):
        for server in servers:
            server.write("/etc/samba/smb.conf", HAND_MADE_SHARES.format(mount=SHARED))
            server.run(f"{MAKE_FOLDERS.format(mount=SHARED)} && smbd", check=True)
            server.run("until ss -ltn | grep -q :445; do sleep 0.1; done")
        yield *servers, desk, ByHand(lambda script: [server.run(script, check=True) for server in servers])


def test_rights_hold_on_one_server_and_not_on_its_hand_made_twin(machines):
    first, second, desk, administrator = machines
    rights = Rights(desk, (first.address,), administrator)
    rights.begin()
    rights.add_user()
    one, other, gone = rights.passwords
    rights.remove_user(gone)
    rights.change_own_password(one)
    rights.reset_password(other)
    rights.change_membership(other)
    rights.set_readers(one, {other})
    assert list(rights.findings()) == []

    rights.addresses = (second.address,)
    found = "\n".join(rights.findings())
    assert f"{one} cannot log in" in found
    assert f"{one} can log in with a withdrawn password" in found
    assert f"{other} cannot read the file of {other}" in found

    rights.addresses, rights.board, rights.readers[one] = (first.address,), set(), {one}
    assert len(list(rights.findings())) == 2

    rights.addresses, rights.passwords = (desk.address,), {}
    assert len(list(rights.findings())) == len(rights.withdrawn), "a server that is away refuses nobody"


def test_files_that_differ_from_what_smbclient_was_told_are_found(machines, tmp_path):
    server, _, desk, administrator = machines
    administrator.add(USER, PASSWORD, PEOPLE)
    crowd = Crowd(tmp_path, server.address, pace_seconds=0.2)
    with crowd.with_smbclient(desk):
        assert wait_until(lambda: not crowd.stalled(0), 120)
        assert not any(one.error for one in crowd.attempts)
        server.run(f"smbcontrol smbd kill-client-ip {desk.address}", check=True)
        assert wait_until(lambda: len({one.habit for one in crowd.attempts if one.error}) == 4, 120)
        since = time.time()
        assert wait_until(lambda: not crowd.stalled(since), 120)

    def wrong():
        found = json.loads(server.run(checksums_command(SHARED), check=True).stdout)
        return sorted(words.split()[0] for words in judge.broken_promises(crowd.attempts, found))

    assert wrong() == []
    damaged, missing, back = names = ["smbclient-copy-0", "smbclient-save-0", "smbclient-save-0.new"]
    server.run(f"cd {SHARED}/{SHARE}/of-* && fallocate -p -l 4096 {damaged} && mv {missing} {back}", check=True)
    assert wrong() == names


def test_a_lock_that_a_rival_gets_is_lost(tmp_path):
    client = program.Mounted(tmp_path, "folder", nfs=True)
    (tmp_path / "rival").symlink_to("own")
    attempts = client.lock(map(str, count()))
    assert next(attempts) == ({}, "")
    (client.own / "0").unlink()
    with pytest.raises(program.FailedError, match=program.LOCK_LOST):
        next(attempts)


def test_a_rename_that_nfs_has_sent_twice_is_judged_by_its_files(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "rename", lambda old, new: [old.replace(new), old.replace(new)])
    files, error = next(program.Mounted(tmp_path, "folder", nfs=True).save(iter(["text"])))
    twice = [Attempt("nfs3", "save", 0, 1, error, files)]
    assert error.startswith("ENOENT")
    assert not list(judge.nfs_errors(twice))
    assert list(judge.broken_promises(twice, {}))
    assert list(judge.nfs_errors([Attempt("nfs3", "lock", 0, 1, program.LOCK_LOST, {})]))


def test_an_error_does_not_end_a_pause():
    ends = {1: "", 20: "", 21: "", 25: "EIO at write", 30: "", 31: ""}
    attempts = [Attempt("cifs", "save", at, at, error, {}) for at, error in ends.items()]
    assert judge.longest_pause(attempts, "cifs", "save", since=22) == (21, 30)
