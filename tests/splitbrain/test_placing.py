"""Saved files are placed into a folder that others use."""

from __future__ import annotations

import json
import os
import random
import re
from unittest import mock

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.subjects.placing import on_node, placer
from orchestrator.subjects.placing.on_node import ACCESS_ACL, Reason, name_to_try
from orchestrator.subjects.placing.rights import AccountNumbers, SavedRights
from orchestrator.subjects.splitbrain.put_back import refuse_without_room
from orchestrator.subjects.splitbrain.saved_files import FILE_LIST_NAME, TAR
from orchestrator.transport import OutcomeUnknown, TransportFailure
from tests.splitbrain.put_back_support import LABEL, NEEDS_ROOT, WORKROOM, InProcess, Scene, describe, outcomes, shell

pytestmark = NEEDS_ROOT

OF_EVERY_KIND = r"""
mkdir -p team/deep empty; chown 70001:60999 team; chmod 2770 team; setfacl -m u:70002:rx,d:u:70002:r team
echo pay >team/deep/pay.txt; chown 70001:60999 team/deep/pay.txt; setfacl -m u:nobody:rw,g::-,o::- team/deep/pay.txt
setfattr -n security.NTACL -v 0x0400ff0a003d team/deep/pay.txt; setfattr -n 'user.a=%3D' -v 0x00c3 team/deep/pay.txt
ln team/deep/pay.txt twin; ln -s /nowhere link; chown -h 70002 link; : >nothing; setfattr -n user.empty nothing
echo run >tool; chown 70001 tool; chmod 4750 tool; touch -d '1969-07-20 20:17:40.123456789' tool
for name in 'a b' -n 'back\slash' "$(printf 'new\nline')" "$(printf '\377')" "$(printf %0255d 0)"; do echo odd >"./$name"; done
truncate -s 3M Größe.img; echo middle >>Größe.img; truncate -s 6M Größe.img
"""


def quick_scene(tmp_path, *scripts):
    return evolve(Scene.made_by(tmp_path, *scripts), transport=InProcess())


def beside(stem, extension=""):
    return f"{stem} ({LABEL}){extension}"


def test_everything_comes_back_as_it_was_and_inherits_nothing(tmp_path):
    scene = Scene.made_by(tmp_path, OF_EVERY_KIND, "chgrp 60999 .; chmod g+s .; setfacl -d -m u:70009:rwx .")
    assert set(scene.put_back().values()) == {"new"}
    assert describe(scene.mount) == describe(scene.victim)
    assert (scene.mount / "Größe.img").stat().st_blocks * 512 < 1 << 20
    assert [one.name for one in (scene.mount / WORKROOM).iterdir()] == ["record"]


def test_a_taken_name_keeps_its_file_and_a_second_run_adds_nothing(tmp_path):
    names = "offer.docx equal private Case.txt taken.txt pipe folder"
    scene = quick_scene(
        tmp_path,
        f"for name in {names} new; do echo victim >$name; done; chmod 600 private; mkdir Docs; echo victim >Docs/a",
        f"echo theirs | tee offer.docx CASE.TXT taken.txt '{beside('taken', '.txt')}'; echo victim | tee equal private\n"
        "mkfifo pipe; mkdir folder docs",
    )
    theirs = {one for one in describe(scene.mount) if not one.startswith("./docs")}
    assert scene.put_back() == {
        **dict.fromkeys(names.split(), "beside"),
        "equal": "equal",
        "private": "equal rights-differ",
        "new": "new",
        "Docs/a": "new",
    }
    assert theirs <= set(describe(scene.mount))
    for name in (beside("offer", ".docx"), beside("Case", ".txt"), f"taken ({LABEL}, 2).txt", "docs/a"):
        assert (scene.mount / name).read_text() == "victim\n"
    shell(scene.mount, f"echo edited | tee new '{beside('offer', '.docx')}'")
    after = describe(scene.mount)
    assert set(scene.put_back().values()) == {"earlier", "equal", "equal rights-differ"}
    assert describe(scene.mount) == after


def test_names_count_as_the_same_only_if_windows_takes_them_for_the_same(tmp_path):
    scene = quick_scene(
        tmp_path,
        "mkdir Weiß; echo victim | tee Weiß/offer Maße.txt Ärger.txt",
        "mkdir Weiss; echo theirs | tee Masse.txt ärger.txt",
    )
    assert scene.put_back() == {"Weiß": "new", "Weiß/offer": "new", "Maße.txt": "new", "Ärger.txt": "beside"}
    assert not any((scene.mount / "Weiss").iterdir())


def test_no_link_is_followed_and_the_servers_state_stays_out(tmp_path):
    scene = quick_scene(
        tmp_path,
        "mkdir docs .orchestrate .CTDB; echo victim | tee docs/a file dangling .orchestrate/accounts .CTDB/lock\n"
        "ln .orchestrate/accounts stolen; mkfifo pipe; mknod null c 1 3",
        "mkdir ../outside; echo victim >../outside/file; ln -s ../outside docs; ln -s ../outside/file file\n"
        "ln -s ../outside/none dangling",
    )
    outside = describe(tmp_path / "outside")
    assert scene.put_back() == {
        "docs": "beside",
        "docs/a": "new",
        "file": "beside",
        "dangling": "beside",
        **dict.fromkeys(("pipe", "null"), "left-out special-file"),
        **dict.fromkeys(
            (".orchestrate", ".orchestrate/accounts", "stolen", ".CTDB", ".CTDB/lock"), "left-out server-state"
        ),
    }
    assert describe(tmp_path / "outside") == outside
    assert (scene.mount / beside("docs") / "a").exists()
    assert not (scene.mount / ".orchestrate/accounts").exists()


@pytest.mark.parametrize("state", ["ln -s .. .orchestrate", "install -d -o 70001 .orchestrate", f"mkdir -p {WORKROOM}"])
def test_a_workroom_that_a_user_could_reach_is_refused(tmp_path, state):
    with pytest.raises(StepFailedError, match="only root can"):
        quick_scene(tmp_path, "echo victim >a", state).put_back()


def test_another_file_system_is_never_written_to(tmp_path):
    scene = quick_scene(tmp_path, "mkdir sub; echo victim >sub/a", "mkdir sub")
    made, preview = scene.preview()
    shell(scene.mount, "mount -t tmpfs none sub")
    try:
        assert outcomes(scene.place(made, preview)) == {"sub/a": "failed other-file-system"}
        shell(scene.mount, "mount -t tmpfs none .")
        try:
            with pytest.raises(StepFailedError, match="no longer mounted"):
                scene.place(made, preview)
        finally:
            shell(tmp_path, "umount -l mount")
    finally:
        shell(scene.mount, "umount -l sub")


@pytest.mark.parametrize(
    ("owner", "call", "client", "placed_as"),
    [
        (os, "link", "echo client >docs/a", f"docs/{beside('a')}"),
        (on_node, "rename_without_replacing", "mkdir -m 700 docs", "docs/a"),
        (on_node, "rename_without_replacing", "mkdir ../outside; ln -s ../outside docs", f"{beside('docs')}/a"),
    ],
)
def test_a_client_takes_the_name_in_the_last_moment(tmp_path, monkeypatch, owner, call, client, placed_as):
    scene, real, theirs = quick_scene(tmp_path, "mkdir docs; echo victim >docs/a"), getattr(owner, call), {}

    def overtaken(*arguments, **keywords):
        monkeypatch.undo()
        shell(scene.mount, client)
        theirs.update({one: one.lstat().st_ino for one in scene.mount.glob("docs") for one in (one, *one.iterdir())})
        return real(*arguments, **keywords)

    monkeypatch.setattr(owner, call, overtaken)
    assert scene.place(*scene.preview())["docs/a"].placed_as == placed_as
    assert (scene.mount / placed_as).read_text() == "victim\n"
    assert {one: one.lstat().st_ino for one in theirs} == theirs != {}


@pytest.mark.parametrize(
    ("victim", "survivor", "mode", "outcome"),
    [
        ("chmod 700 d", "chmod 755 d", 0o660, "new folder-is-wider"),
        ("chgrp 70005 d; chmod 770 d", "chgrp 60999 d; chmod 770 d", 0o660, "new folder-is-wider"),
        ("setfacl -m u:70002:- d", ":", 0o644, "new folder-is-wider"),
        ("chmod 750 d", "chmod 750 d; setfacl -m u:70002:x d", 0o644, "new folder-is-wider"),
        ("chmod 700 d", "chmod 755 d", 0o600, "new"),
        ("chmod 700 d", "chmod 700 d", 0o644, "new"),
        ("chown 70001:60999 d; chmod 770 d", "chown 70002:60999 d; chmod 770 d", 0o660, "new"),
    ],
)
def test_a_file_that_its_folder_protected_is_not_exposed(tmp_path, victim, survivor, mode, outcome):
    made = f"mkdir -p d/e; echo a >d/e/a; chown 70001:60999 d/e/a; chmod {mode:o} d/e/a; {victim}"
    scene = quick_scene(tmp_path, made, f"mkdir d; {survivor}")
    assert scene.put_back()["d/e/a"] == outcome
    assert (scene.mount / "d/e/a").stat().st_mode & 0o777 == (mode if outcome == "new" else 0o600)


@pytest.mark.parametrize(
    ("saved_as", "outcome", "owner"),
    [
        ({"user_name": "nobody"}, "new accounts-changed", 65534),
        ({"group_name": "no-such-group"}, "new accounts-changed", 70001),
        ({"acl_texts": ((ACCESS_ACL, "user::rw-\nuser:nobody:r--\ngroup::r--\nmask::r--\nother::r--"),)}, "new accounts-changed", 70001),
        ({"doubt": Reason.ACLS_NOT_SAVED}, "new acls-not-saved", 70001),
        ({"user_name": "no-such-user"}, "failed owner-unknown", None),
    ],
)  # fmt: skip
def test_doubtful_rights_leave_the_file_to_its_owner(tmp_path, saved_as, outcome, owner):
    made = "echo a >a; chown 70001 a; setfacl -m u:70002:r a; setfattr -n security.NTACL -v x a; setfattr -n user.b a"
    scene = quick_scene(tmp_path, made)
    source = scene.source()
    source.files[1] = evolve(source.files[1], rights=evolve(source.files[1].rights, **saved_as))
    assert scene.put_back(source) == {"a": outcome}
    found = [(one.stat().st_uid, one.stat().st_mode & 0o777, os.listxattr(one)) for one in scene.mount.glob("a")]
    assert found == ([(owner, 0o600, ["user.b"])] if owner else [])


def test_an_acl_that_tar_kept_only_as_text(tmp_path):
    rights = Scene.made_by(tmp_path, "echo a >a; setfacl -m u:nobody:r,u:7:w,g:70005:x a").source().files[1].rights
    users = {name: {"nobody": 65534, "root": 0}.get(name, 7) for _, name in rights.account_names()}
    numbers = AccountNumbers(users, {"root": 0})
    assert evolve(rights, attributes=()).for_node(numbers, has_acls=True) == rights
    assert rights.for_node(numbers, has_acls=False).doubt is Reason.ACLS_NOT_SUPPORTED
    assert SavedRights.from_json(json.loads(json.dumps(rights.as_json()))) == rights


class Breaking(InProcess):
    """The connection breaks after so many calls that write."""

    def __init__(self, calls):
        self.calls, self.sent = calls, 0

    async def run(self, command):
        request, _, data = command.stdin.partition(b"\n")
        self.sent += len(data)
        self.calls -= json.loads(request)["call"] == "place"
        outcome = await super().run(command)
        return outcome if self.calls else OutcomeUnknown(TransportFailure.LOST, "")


@pytest.mark.parametrize("calls", [1, 2, 4])
def test_a_broken_run_leaves_no_half_file_and_is_continued(tmp_path, monkeypatch, calls):
    monkeypatch.setattr(placer, "SENT_BYTES_PER_CALL", 1 << 17)
    scene = Scene.made_by(tmp_path, "mkdir d; echo a >d/a; echo z >d/z")
    (scene.victim / "d/large").write_bytes(random.Random(1).randbytes(1 << 19))
    scene.save()
    scene.transport = transport = Breaking(calls)
    with pytest.raises(StepFailedError, match="type the same again"):
        scene.put_back()
    for one in (scene.mount / "d").iterdir():
        assert one.read_bytes() == (scene.victim / "d" / one.name).read_bytes()
    transport.calls = -1
    scene.put_back()
    assert describe(scene.mount) == describe(scene.victim)
    assert transport.sent == (1 << 19) + 4, "nothing is sent twice"


def test_a_file_that_has_its_name_is_not_written_to_by_the_next_run(tmp_path, monkeypatch):
    """The first run is killed between the two names of a file, and a client then changes the first."""
    scene = quick_scene(tmp_path, "echo victim >a; ln a b")
    with mock.patch.object(on_node.Workroom, "write_record", side_effect=SystemExit), pytest.raises(StepFailedError):
        scene.put_back()
    shell(scene.mount, "echo the client >a")
    scene.put_back()
    assert [(scene.mount / name).read_text() for name in "ab"] == ["the client\n", "victim\n"]


def test_many_files_take_few_calls(tmp_path):
    scene = Scene.made_by(tmp_path, "for i in $(seq 600); do : >$i; done")
    scene.transport = transport = Breaking(-1)
    with mock.patch.object(os, "fsync"):
        assert len(scene.place(*scene.preview())) == 600
    assert transport.calls == -1 - 2


def test_damage_is_found_before_anything_is_placed_and_on_the_node(tmp_path):
    scene = quick_scene(tmp_path, "echo victim >a")
    source = scene.source()
    with pytest.raises(StepFailedError, match="leads out"):
        scene.preview(evolve(source, files=[evolve(source.files[1], paths=("../a",))]))
    source.files[1] = evolve(source.files[1], sha256="0" * 64)
    assert outcomes(scene.place(*scene.preview(source))) == {"a": "failed checksum"}
    assert not (scene.mount / "a").exists()
    listed = (tmp_path / FILE_LIST_NAME).read_text()
    for damaged in (re.sub("[0-9a-f]{64}", "0" * 64, listed), listed.replace('"names": [', '"names": ["r0/b", ')):
        (tmp_path / FILE_LIST_NAME).write_text(damaged)
        with pytest.raises(StepFailedError, match="damaged"):
            scene.source()
    (tmp_path / FILE_LIST_NAME).write_text(listed)
    os.truncate(tmp_path / TAR, (tmp_path / TAR).stat().st_size - 1)
    with pytest.raises(StepFailedError, match="damaged"):
        scene.source()


def test_room_is_checked_first_and_given_back_if_it_runs_out(tmp_path):
    scene = quick_scene(tmp_path, "yes | head -c 600000 >a; truncate -s 9M holes")
    shell(tmp_path, "mount -t tmpfs -o size=1M,mode=755 none mount")
    try:
        made, preview = scene.preview()
        refuse_without_room(preview)
        shell(scene.mount, "yes | head -c 600000 >client")
        with pytest.raises(RefusedError, match="they need 596 KiB"):
            refuse_without_room(scene.preview()[1])
        with pytest.raises(StepFailedError, match="No space left"):
            scene.place(made, preview)
        assert [one.name for one in scene.mount.rglob("*") if one.is_file()] == ["client", "record"]
    finally:
        shell(tmp_path, "umount -l mount")


@pytest.mark.parametrize(
    ("name", "copy"),
    [
        ("a.tar.gz", beside("a", ".tar.gz")),
        (".profile", beside(".profile")),
        ("what?.txt", beside("what_", ".txt")),
        ("con.a.txt", beside("_con.a", ".txt")),
        ("Mr. Smith and more. ", beside("Mr. Smith and more")),
    ],
)
def test_the_name_of_a_copy(name, copy):
    assert name_to_try("", name, LABEL, 1) == copy


@settings(deadline=None, derandomize=True, max_examples=60)
@given(st.binary(min_size=1, max_size=250) | st.text("aä😀. ", min_size=60).map(str.encode), st.integers(1, 999))
def test_windows_can_open_every_copy(stem, attempt):
    copy = name_to_try("files/" * 20, f"{os.fsdecode(stem)}.xlsx", LABEL, attempt)
    assert (len(copy.encode()) <= 255, len("files/" * 20 + copy) <= 259) == (True, True)
    assert re.fullmatch(rf'[^\x00-\x1f<>:"/\\|?*]*\({LABEL}(, \d+)?\)(\.tar)?\.xlsx', copy)
