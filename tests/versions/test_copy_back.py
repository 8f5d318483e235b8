"""A restore between two real folders."""

from __future__ import annotations

import errno
import os
import shutil
import struct
from contextlib import ExitStack
from pathlib import Path

import pytest
from attrs import define

from orchestrator.subjects.placing.file_rights import read_rights
from orchestrator.subjects.versions.copy_back import BLOCK_BYTES, CopyBack, opened

ACL = struct.pack("<I" + "HHI" * 5, 2, 1, 6, 0, 2, 4, 1234, 4, 0, 0, 16, 4, 0, 32, 0, 0)
ODD_NAME = os.fsdecode(b'line\nbreak "\xff" \xc3\xa4')


class NoRoomError(Exception):
    pass


@define
class Room:
    calls_left: int = 10**9
    is_roomy: bool = True

    def before_writing(self, count):
        self.calls_left -= 1
        if self.calls_left < 0:
            raise NoRoomError

    def has_plenty(self, _count):
        return self.is_roomy

    def after_freeing(self, count):
        assert count >= 0


@pytest.fixture
def old(tmp_path):
    top = tmp_path / "old"
    (top / "share/deep/er").mkdir(parents=True)
    (top / ".orchestrate").mkdir()
    (top / ".orchestrate/accounts").write_text("old passwords")
    (top / "share/large").write_bytes(bytes(range(256)) * 9000)
    (top / "share" / ODD_NAME).write_text("odd")
    (top / "share/deep/er/private").write_text("private")
    os.setxattr(top / "share/deep/er/private", "system.posix_acl_access", ACL)
    os.setxattr(top / "share/deep", "user.DOSATTRIB", b"hidden")
    (top / "share/deep").chmod(0o2750)
    (top / "share/second name").hardlink_to(top / "share/large")
    (top / "share/link").symlink_to("../nowhere")
    with (top / "share/sparse").open("wb") as file:
        file.truncate(8 << 20)
    (tmp_path / "now/.orchestrate").mkdir(parents=True)
    (tmp_path / "now/.orchestrate/accounts").write_text("new passwords")
    return top


@pytest.fixture
def now(old):
    return old.with_name("now")


def restore(old, now, source="", target=None, *, deletes=False, room=None, writes=True):
    names = [Path(one).parts for one in (source, target or source)]
    with ExitStack() as stack:
        tops = [stack.enter_context(opened(str(one), os.O_RDONLY)) for one in (old, now)]
        return CopyBack(*tops, deletes, (room or Room()) if writes else None, lambda _: None).run(*names)


def described(top):
    def describe(path):
        found = path.lstat()
        if path.is_symlink():
            return path.readlink()
        attributes = {name: os.getxattr(path, name) for name in os.listxattr(path)}
        return (
            found.st_mode,
            found.st_uid,
            attributes,
            path.is_file() and (path.read_bytes(), found.st_mtime_ns, found.st_nlink),
        )

    return {path.relative_to(top): describe(path) for path in (top / "share").rglob("*")}


def test_all_comes_back_as_planned_but_not_the_passwords(old, now):
    plan = restore(old, now, writes=False)
    assert not (now / "share").exists()
    assert restore(old, now, deletes=True).counts == plan.counts == {"new": 9}
    assert described(now) == described(old)
    assert (now / ".orchestrate/accounts").read_text() == "new passwords"
    assert (now / "share/sparse").stat().st_blocks < 64
    assert not restore(old, now).counts


def test_a_change_is_found_although_size_and_time_were_set_back(old, now):
    restore(old, now)
    private = now / "share/deep/er/private"
    before = private.stat()
    private.write_text("PRIVATE")
    os.utime(private, ns=(before.st_atime_ns, before.st_mtime_ns))
    os.setxattr(now / "share/deep", "user.ransom", b"pay")
    assert restore(old, now, "share").counts == {"changed": 2}
    assert described(now) == described(old)


def test_newer_files_go_only_if_asked(old, now):
    restore(old, now)
    (now / "share/deep/new").mkdir()
    (now / "share/deep/new/file").write_text("new")
    (now / "share" / ODD_NAME).unlink()
    (now / "share" / ODD_NAME).mkdir()
    assert restore(old, now, "share").counts == {"kept": 1, "failed": 1}
    assert restore(old, now, "share", deletes=True, writes=False).counts == {"deleted": 3, "new": 1}
    assert (now / "share/deep/new/file").exists()
    restore(old, now, "share", deletes=True)
    assert described(now) == described(old)


def test_one_file_gets_its_folders_or_another_name(old, now):
    assert restore(old, now, "share/deep/er/private").counts == {"new": 4}
    assert described(now) == {path: one for path, one in described(old).items() if path.parts[1] == "deep"}
    restore(old, now, "share/deep", "share/copy")
    assert (now / "share/copy/er/private").read_text() == "private"
    with pytest.raises(FileNotFoundError, match="no such folder"):
        restore(old, now, "share/large", "share/missing/large")
    with pytest.raises(FileNotFoundError, match="the version has no such"):
        restore(old, now, "share/never")


def test_no_link_of_a_client_leads_elsewhere(old, now, tmp_path):
    restore(old, now)
    outside = tmp_path / "outside"
    (outside / "er").mkdir(parents=True)
    (outside / "file").write_text("kept")
    shutil.rmtree(now / "share/deep")
    (now / "share/deep").symlink_to(outside)
    (now / "share" / ODD_NAME).unlink()
    (now / "share" / ODD_NAME).hardlink_to(outside / "file")
    with pytest.raises(NotADirectoryError):
        restore(old, now, "share/deep/er/private")
    restore(old, now, "share", deletes=True)
    assert described(now) == described(old)
    assert ((outside / "file").read_text(), list((outside / "er").iterdir())) == ("kept", [])


def test_a_restore_that_is_cut_short_anywhere_is_finished_by_the_next(old, now):
    for calls in range(100):
        shutil.rmtree(now / "share", ignore_errors=True)
        try:
            restore(old, now, "share", room=Room(calls))
        except NoRoomError:
            restore(old, now, "share")
            assert described(now) == described(old), calls
        else:
            break
    assert 8 < calls < 99


def test_only_the_blocks_that_differ_are_written(old, now):
    restore(old, now)
    with (now / "share/large").open("r+b") as file:
        file.seek((1 << 20) - 1)
        file.write(b"xy")
        file.truncate(3 << 20)
    with opened(str(old / "share/large"), os.O_RDONLY) as one, opened(str(now / "share/large"), os.O_RDWR) as other:
        work = CopyBack(one, other, False, Room(), lambda _: None)
        work.write_in_place(one, read_rights(one), other, Room())
    assert work.changes.written_bytes == 2 * BLOCK_BYTES
    assert described(now) == described(old)


@pytest.mark.parametrize("by_rename", [False, True])
@pytest.mark.parametrize(("is_roomy", "moment"), [(True, "before"), (True, "during"), (False, "before")])
def test_a_save_during_a_restore_is_not_overwritten(old, now, is_roomy, moment, by_rename):
    restore(old, now)
    file, saves = now / "share/deep/er/private", []
    file.write_text("damaged")

    def save():
        if not saves:
            saves.append(file.with_name("new") if by_rename else file)
            while saves[0].write_text("saved meanwhile") and saves[0].stat().st_ctime <= copier.began_at:
                pass  # the kernel's clock for files is coarse
            saves[0].rename(file)

    room = Room(is_roomy=is_roomy)
    with opened(str(old), os.O_RDONLY) as old_top, opened(str(now), os.O_RDONLY) as top:
        copier = CopyBack(
            old_top, top, False, room, lambda so_far: (moment == "before" or so_far.written_bytes) and save()
        )
        changes = copier.run(*[("share", "deep", "er", "private")] * 2)
    assert changes.listed == [("failed", "share/deep/er/private", "somebody has saved it since the restore began")]
    assert (file.read_text(), list(file.parent.iterdir())) == ("saved meanwhile", [file])


def test_a_restore_ends_when_its_command_has_gone(old, now):
    """Otherwise it would go on unseen, and leave out each name at which it has tried to report its progress."""

    def report(changes):
        if changes.seen == 5:
            raise BrokenPipeError(errno.EPIPE, "Broken pipe")

    with opened(str(old), os.O_RDONLY) as old_top, opened(str(now), os.O_RDONLY) as top, pytest.raises(BrokenPipeError):
        CopyBack(old_top, top, False, Room(), report).run((), ())
