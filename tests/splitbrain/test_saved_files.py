"""Files packed by the far side's own script, with the tools of this machine, and taken out again."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from orchestrator.errors import StepFailedError
from orchestrator.subjects.splitbrain import node_disk, saved_files
from orchestrator.subjects.splitbrain.archives_command import extract
from orchestrator.subjects.splitbrain.file_tree_parser import gunzip
from orchestrator.subjects.splitbrain.saved_files import (
    FILE_LIST_NAME,
    TAR,
    NoSuchFileError,
    SavedFiles,
    extract_all_files,
    extract_one_file,
)

NAMES = (
    "vg/lv/a b",
    "vg/lv/new\nline",
    "vg/lv/back\\slash\\n",
    "vg/lv/-n",
    "vg/lv/ü",
    os.fsdecode(b"vg/lv/\xff"),
    "vg/lv/sub/empty",
    "vg/lv/sparse",
    "vg/lv/hard",
    "vg/other/a b",
    "vg/other/only",
)


def far(room: Path, call: str, stdin: bytes = b"") -> bytes:
    """A function of `files.sh`, here."""
    script = f"{node_disk.SCRIPT}\nROOM={room}\n{call}"
    return subprocess.run(["sh", "-c", script], input=stdin, stdout=subprocess.PIPE, check=True, timeout=60).stdout


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """An archive's folder with what was saved of a view that is a plain folder here."""
    mnt = tmp_path / "room" / "view-r0" / "mnt"
    for number, name in enumerate(NAMES):
        (mnt / name).parent.mkdir(parents=True, exist_ok=True)
        (mnt / name).write_bytes(name.encode(errors="surrogateescape") * number * 100)
    (mnt / "vg/lv/sub/empty").write_bytes(b"")
    os.truncate(mnt / "vg/lv/sparse", 5 << 20)
    (mnt / "vg/lv/hard").unlink()
    (mnt / "vg/lv/hard").hardlink_to(mnt / "vg/lv/sparse")
    (mnt / "vg/lv/not chosen").write_bytes(b"no")
    (mnt / "vg/lv/link").symlink_to("/nowhere")
    os.link(mnt / "vg/lv/link", mnt / "vg/lv/link2", follow_symlinks=False)
    everything = [*NAMES, "vg/lv/link", "vg/lv/link2", "vg/lv/sub"]

    def keep(names: list[str]) -> None:
        far(tmp_path / "room", "keep_names r0", b"".join(os.fsencode(f"./{name}") + b"\0" for name in names))

    keep(list(NAMES))
    sums = dict(zip(NAMES, gunzip(far(tmp_path / "room", "sums r0 30")).decode().split(), strict=True))
    keep(everything)
    archive = tmp_path / "archive"
    archive.mkdir()
    (archive / TAR).write_bytes(far(tmp_path / "room", "pack r0"))
    (archive / FILE_LIST_NAME).write_text(json.dumps({"names": everything, "sha256": sums, "report": {"unmapped": []}}))
    return archive


def test_what_arrives_is_what_was_there(folder: Path) -> None:
    saved = SavedFiles.from_folder(folder)
    assert saved_files._hash_tar_members(saved.tar) == saved.sums
    assert len(saved.sums) == len(NAMES)


def test_everything_comes_out(folder: Path, tmp_path: Path) -> None:
    to = tmp_path / "out"
    assert extract_all_files(SavedFiles.from_folder(folder), to) == len(NAMES) + 3
    source = tmp_path / "room" / "view-r0" / "mnt"
    for name in NAMES:
        assert (to / name).read_bytes() == (source / name).read_bytes()
    assert [(to / "vg/lv" / name).readlink() for name in ("link", "link2")] == [Path("/nowhere")] * 2
    assert not (to / "vg/lv/not chosen").exists()
    with pytest.raises(NoSuchFileError, match="not an empty folder"):
        extract_all_files(SavedFiles.from_folder(folder), to)


@pytest.mark.parametrize(
    ("asked", "name"),
    [
        ("vg/lv/a b", "vg/lv/a b"),
        ("only", "vg/other/only"),
        ("new\nline", "vg/lv/new\nline"),
        ("/sub/empty", "vg/lv/sub/empty"),
        ("hard", "vg/lv/hard"),
    ],
)
def test_one_file_by_its_path(folder: Path, tmp_path: Path, asked: str, name: str) -> None:
    to = tmp_path / "one"
    extract_one_file(SavedFiles.from_folder(folder), asked, to)
    assert to.read_bytes() == (tmp_path / "room" / "view-r0" / "mnt" / name).read_bytes()


def test_a_hole_in_a_file_takes_no_room(folder: Path, tmp_path: Path) -> None:
    there = extract_one_file(SavedFiles.from_folder(folder), "sparse", tmp_path / "one").stat()
    assert there.st_size == 5 << 20
    assert there.st_blocks * 512 <= 1 << 16


@pytest.mark.parametrize("mode", [0o600, 0o664, 0o4755])
def test_a_file_comes_back_with_its_mode_and_time(tmp_path: Path, mode: int) -> None:
    packed = tmp_path / TAR
    member = tarfile.TarInfo("vg/lv/one")
    member.mode, member.mtime, member.uid, member.gid = mode, 1_700_000_000, os.getuid(), os.getgid()
    with tarfile.open(packed, "w:gz") as tar:
        tar.addfile(member)
    saved = SavedFiles(packed, ("vg/lv/one",), {"vg/lv/one": hashlib.sha256(b"").hexdigest()})
    extract_all_files(saved, tmp_path / "all")
    for there in (extract_one_file(saved, "one", tmp_path / "alone"), tmp_path / "all/vg/lv/one"):
        assert (oct(there.stat().st_mode & 0o7777), there.stat().st_mtime) == (oct(mode), 1_700_000_000)


def test_a_file_that_nobody_may_read_comes_out_for_an_ordinary_user() -> None:
    """Root reads everything, and a folder of pytest's is for its user alone."""
    home, me = Path(tempfile.mkdtemp()), os.geteuid()
    try:
        if me == 0:
            os.chown(home, 65534, 65534)
            os.seteuid(65534)
        member = tarfile.TarInfo("vg/lv/shadow")
        member.mode = 0
        with tarfile.open(home / TAR, "w:gz") as tar:
            tar.addfile(member)
        saved = SavedFiles(home / TAR, ("vg/lv/shadow",), {"vg/lv/shadow": hashlib.sha256(b"").hexdigest()})
        assert extract_all_files(saved, home / "all") == 1
        assert (home / "all/vg/lv/shadow").stat().st_mode & 0o7777 == 0
    finally:
        os.seteuid(me)
        shutil.rmtree(home)


def test_a_name_that_is_not_utf_8_is_printed_as_it_is(
    folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    said = CliRunner().invoke(extract, [str(folder), "--file", os.fsdecode(b"\xff")], standalone_mode=False)
    assert (said.exception, said.stdout_bytes) == (None, b"\xff\n")
    assert (tmp_path / os.fsdecode(b"\xff")).exists()


@pytest.mark.parametrize(
    ("asked", "words"),
    [("a b", "more than once"), ("not chosen", "not among"), ("link", "no regular file"), ("empty", "not among")],
)
def test_what_cannot_be_had_is_said(folder: Path, tmp_path: Path, asked: str, words: str) -> None:
    with pytest.raises(NoSuchFileError, match=words):
        extract_one_file(SavedFiles.from_folder(folder), asked, tmp_path / "one")
    assert not (tmp_path / "one").exists()


def test_nothing_is_written_over_and_no_other_bytes_are_passed_on(folder: Path, tmp_path: Path) -> None:
    there = tmp_path / "there"
    there.write_text("mine")
    with pytest.raises(NoSuchFileError, match="exists already"):
        extract_one_file(SavedFiles.from_folder(folder), "only", there)
    assert there.read_text() == "mine"
    document = json.loads((folder / FILE_LIST_NAME).read_text())
    document["sha256"]["vg/other/only"] = "0" * 64
    (folder / FILE_LIST_NAME).write_text(json.dumps(document))
    with pytest.raises(StepFailedError, match="damaged"):
        extract_one_file(SavedFiles.from_folder(folder), "only", tmp_path / "one")
    assert not (tmp_path / "one").exists()


@pytest.mark.parametrize("cut", [1, 100, 3000])
def test_a_damaged_archive_is_said_to_be_one(folder: Path, tmp_path: Path, cut: int) -> None:
    (folder / TAR).write_bytes((folder / TAR).read_bytes()[:-cut])
    with pytest.raises(StepFailedError, match="damaged"):
        saved_files._hash_tar_members(folder / TAR)
    with pytest.raises(StepFailedError, match="damaged"):
        extract_all_files(SavedFiles.from_folder(folder), tmp_path / "out")


def test_the_command(folder: Path, tmp_path: Path) -> None:
    said = CliRunner().invoke(
        extract, [str(folder), "--file", "only", "--to", str(tmp_path / "one")], standalone_mode=False
    )
    assert (said.return_value, said.output) == (0, f"{tmp_path / 'one'}\n")
    assert CliRunner().invoke(extract, [str(folder)]).exit_code == 2
    assert CliRunner().invoke(extract, [str(folder), "--all"]).exit_code == 2
    said = CliRunner().invoke(extract, [str(folder), "--all", "--to", str(tmp_path / "out")], standalone_mode=False)
    assert said.output.startswith(f"{len(NAMES) + 3} names below {tmp_path / 'out'}\nAmong them:\n")


@pytest.mark.parametrize("name", ["/etc/passwd", "../outside", "vg/lv/../../../outside", "link/outside"])
def test_nothing_is_taken_out_of_the_folder(tmp_path: Path, name: str) -> None:
    """An archive that somebody else made: on every Python, also those whose tarfile does not look after it."""
    packed = tmp_path / "files.tar.gz"
    with tarfile.open(packed, "w:gz") as tar:
        link = tarfile.TarInfo("link")
        link.type, link.linkname = tarfile.SYMTYPE, ".."
        tar.addfile(link)
        tar.addfile(tarfile.TarInfo(name))
    with pytest.raises(StepFailedError, match="leads out of the folder"):
        extract_all_files(SavedFiles(packed, (name,), {}), tmp_path / "out" / "in")
    assert not (tmp_path / "outside").exists()
    assert not (tmp_path / "out" / "outside").exists()
