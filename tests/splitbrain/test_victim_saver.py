"""What is saved before anything is discarded: the changed files by name, and where that cannot be, all of its disk."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from click.testing import CliRunner

from fixtures import local_transport
from fixtures.local_transport import LocalBytes
from orchestrator.errors import RefusedError
from orchestrator.remote_command import Command
from orchestrator.subjects.splitbrain import saved_files
from orchestrator.subjects.splitbrain.archive import Archive, SaveFailedError
from orchestrator.subjects.splitbrain.archives_command import splitbrain
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.manifest import DamagedArchiveError
from orchestrator.subjects.splitbrain.report import how_to_get_files_back
from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from orchestrator.subjects.splitbrain.saved_files import SavedFiles, extract_one_file
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from orchestrator.transport import CommandNotSent, Outcome, TransportFailure
from tests.splitbrain.victim_saver_support import Hears, place_of
from tests.support.two_nodes import SURVIVOR, VICTIM, Here, Machines, dumped, two_nodes


@pytest.fixture
def here(tmp_path: Path) -> Here:
    """The victim has a file that the survivor has not."""
    made = two_nodes(tmp_path)
    for node in (SURVIVOR, VICTIM):
        (made.folder / node / "tree").mkdir()
    (made.folder / VICTIM / "tree" / "precious").write_text("mine")
    return made


def saved(here: Here, into: Path, *, nodes: type[Machines] = Machines, image: bool = True) -> tuple[Archive, str]:
    """The archive that allows the discard, and what was said."""
    watch = Hears()
    return Archive.open(place_of(here, into, watch, nodes=nodes, image=image)), "\n".join(watch.heard)


def comes_out_of_nothing(archive: Archive, here: Here, target: Path) -> bool:
    """The victim's disk, without a copy of the survivor's."""
    target.touch()
    os.truncate(target, archive.manifest.size)
    restore_victim_image(archive, target, lambda *_: None)
    return target.read_bytes() == here.torn.victim


def test_changed_files_are_saved_by_name_beside_the_changed_blocks(here: Here, tmp_path: Path) -> None:
    archive, said = saved(here, tmp_path / "archives")
    assert archive.manifest.saved == here.torn.saved
    assert "files of nas02 saved by name" in said
    assert extract_one_file(SavedFiles.from_folder(archive.folder), "precious", tmp_path / "out").read_text() == "mine"
    assert saved(here, tmp_path / "archives")[0] == archive, "as it is after a run that was killed"


def test_the_last_lines_of_a_recovery_have_a_whole_command(here: Here, tmp_path: Path) -> None:
    archive, _ = saved(here, tmp_path / "Tom's archives")
    words = shlex.split(how_to_get_files_back("nas02", archive.folder).splitlines()[2])
    assert words == ["orchestrate", "splitbrain", "put-back", str(archive.folder)]
    assert how_to_get_files_back("nas02", tmp_path / "not saved") == ""


@pytest.mark.parametrize("flags", ["last,shared,eof", "last,unwritten,eof", "last,eof"])
def test_a_new_file_is_saved_although_its_blocks_are_the_same_on_both_sides(
    here: Here, tmp_path: Path, flags: str
) -> None:
    """`cp` on XFS writes no block. And what is written may be what a deleted file has left there, on both sides."""
    block = next(
        first for first, _ in (here.torn.own if flags == "last,eof" else here.torn.saved.complement(1000)).runs if first
    )
    with (here.folder / SURVIVOR / "disk").open("r+b") as disk:
        disk.seek(block * 4096)
        disk.write(here.torn.victim[block * 4096 : (block + 1) * 4096])
    said = (
        r"File size of ./precious is 4 (8 blocks of 512 bytes)\n ext: ...\n"
        rf"   0:        0..       7: {block * 8:10}..{block * 8 + 7:10}:      8:             {flags}\n./precious: 1 extent found\n"
    )
    (here.folder / VICTIM / "bin" / "filefrag").write_text(f"#!/bin/sh\nprintf '{said}'\n")
    archive, _ = saved(here, tmp_path / "archives")
    assert extract_one_file(SavedFiles.from_folder(archive.folder), "precious", tmp_path / "out").read_text() == "mine"


class EndsAtTheBlocks(Machines):
    """The connection goes when the files are saved, and the blocks are read."""

    @asynccontextmanager
    async def stream_bytes(self, command: Command, most: int) -> AsyncIterator[LocalBytes]:
        if command.argv[-1].splitlines()[-1].startswith("read_view"):
            raise ConnectionResetError
        async with Machines.stream_bytes(self, command, most) as pulled:
            yield pulled


def test_a_victim_that_served_again_after_an_interrupted_run_loses_no_file(here: Here, tmp_path: Path) -> None:
    """DRBD gives it no new identifiers for what it writes then. What did not change is not fetched again."""

    def broken_off() -> int:
        with pytest.raises(ConnectionResetError):
            saved(here, tmp_path / "archives", nodes=EndsAtTheBlocks)
        (packed,) = (tmp_path / "archives").glob("*/files.tar.gz")
        return packed.stat().st_mtime_ns

    assert broken_off() == broken_off()
    (here.folder / VICTIM / "tree" / "later").write_text("written since")
    with (here.folder / VICTIM / "disk").open("r+b") as disk:
        disk.seek(here.torn.own.runs[0][0] * 4096)
        disk.write(b"written since")
    archive, _ = saved(here, tmp_path / "archives")
    assert (
        extract_one_file(SavedFiles.from_folder(archive.folder), "later", tmp_path / "out").read_text()
        == "written since"
    )


def test_files_that_were_missing_are_looked_for_again(here: Here, tmp_path: Path) -> None:
    """The user was told to correct the cause, and to type the same command again."""
    with pytest.raises(ConnectionResetError):
        saved(here, tmp_path / "archives", nodes=EndsAtTheBlocks)
    (found,) = (tmp_path / "archives").glob("*/files.json")
    document = json.loads(found.read_text())
    document["report"]["unmapped"] = ["vg/lv could be looked into only on nas02"]
    found.write_text(json.dumps(document))
    archive, said = saved(here, tmp_path / "archives")
    assert "could be looked into only" not in said
    assert not archive.manifest.covers_whole_disk


def test_files_that_find_no_room_are_refused_before_they_come_over(here: Here, tmp_path: Path) -> None:
    os.truncate(here.folder / VICTIM / "tree" / "precious", 8 << 40)
    with pytest.raises(
        RefusedError, match=r"may be needed for the changed files, and the blocks.*--archive.*--no-save"
    ) as refused:
        saved(here, tmp_path / "archives")
    assert refused.value.refused.rule == "save-before-discard"


def test_a_disk_that_fills_up_while_they_come_over_is_no_bug(
    here: Here, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(saved_files, "TAR", "/dev/full")
    with pytest.raises(SaveFailedError, match=r"disk is full\. Nothing was discarded"):
        saved(here, tmp_path / "archives")


def test_a_place_that_cannot_be_written_to_is_no_bug(here: Here, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(SaveFailedError, match=r"Not a directory.*Nothing was discarded"):
        saved(here, tmp_path / "file" / "archives")


def test_more_names_than_one_answer_may_have(here: Here, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_transport, "MOST_OUTPUT", 32 << 10)
    for node in (SURVIVOR, VICTIM):
        with (here.folder / node / "disk").open("r+b") as disk:
            disk.write(bytes(2 << 20))  # its head is asked for, too
    for number in range(2000):
        (here.folder / VICTIM / "tree" / f"{number}").touch()
    archive, _ = saved(here, tmp_path / "archives")
    assert not archive.manifest.covers_whole_disk
    assert archive.manifest.files is not None
    assert archive.manifest.files["count"] > 2000


class Deaf(Machines):
    """Nodes that cannot be asked for what is mounted."""

    async def run(self, command: Command) -> Outcome:
        if command.argv[-1].rpartition("\n")[2].startswith("list_mounted"):
            return CommandNotSent(TransportFailure.NO_SESSION, "the file report's own connection failed")
        return await Machines.run(self, command)


def test_files_that_cannot_be_listed_are_saved_with_all_of_the_disk(here: Here, tmp_path: Path) -> None:
    archive, said = saved(here, tmp_path / "archives", nodes=Deaf)
    assert "Therefore its whole disk is saved" in said
    assert comes_out_of_nothing(archive, here, tmp_path / "image")


def test_whoever_wants_no_image_has_the_changed_blocks(here: Here, tmp_path: Path) -> None:
    """Of a disk of some TB that only a virtual machine can read."""
    archive, said = saved(here, tmp_path / "archives", nodes=Deaf, image=False)
    assert "Only its changed blocks are saved" in said
    assert archive.manifest.saved == here.torn.saved


def test_of_a_victim_that_changed_nothing_no_file_is_looked_for(here: Here, tmp_path: Path) -> None:
    (here.folder / VICTIM / "dump").write_text(dumped(VICTIM, Extents(), len(here.torn.victim)))
    archive, _ = saved(here, tmp_path / "archives", nodes=Deaf)
    assert archive.manifest.saved == here.torn.theirs


def test_a_disk_that_nobody_can_look_into_is_saved_whole(here: Here, tmp_path: Path) -> None:
    (here.folder / VICTIM / "unformatted").touch()
    archive, said = saved(here, tmp_path / "archives")
    assert "there is no file system that is known" in said
    assert comes_out_of_nothing(archive, here, tmp_path / "image")
    assert saved(here, tmp_path / "archives")[0] == archive, "as it is after a run that was killed"


# -- several volumes --------------------------------------------------------------------------------------------------


@pytest.fixture
def two_volumes(here: Here) -> Here:
    """The victim has changed other blocks of volume 1 than of volume 0."""
    size = len(here.torn.victim)
    for node, blocks in ((VICTIM, Extents.from_runs([(7, 2)])), (SURVIVOR, Extents.from_runs([(8, 1), (900, 3)]))):
        disk = bytearray(size)
        for first, count in blocks.runs:
            disk[first * 4096 : (first + count) * 4096] = (node.encode() * 4096)[: count * 4096]
        (here.folder / node / "disk-1").write_bytes(disk)
        (here.folder / node / "dump-1").write_text(dumped(node, blocks, size))
    proc = here.folder / SURVIVOR / "proc-drbd"
    second = proc.read_text().partition(" 1: ")[2].replace(f"oos:{here.torn.theirs.size_kib}", "oos:16")
    proc.write_text(f"{proc.read_text()} 2: {second}")
    return here


def brought_back(archive: Archive, base: bytes, target: Path) -> bytes:
    """The victim's disk from the survivor's."""
    target.write_bytes(base)
    restore_victim_image(archive, target, lambda *_: None)
    return target.read_bytes()


def test_every_volume_has_an_archive_of_its_own(two_volumes: Here, tmp_path: Path) -> None:
    several = VolumeArchives.from_folder(place_of(two_volumes, tmp_path / "archives", Hears(), volumes=2))
    assert several is not None
    assert (several.resource, several.victim, several.saved, several.unchanged) == ("r0", VICTIM, (0, 1), ())
    for archive, disk in zip(several.opened_archives, ("disk", "disk-1"), strict=True):
        theirs, ours = ((two_volumes.folder / node / disk).read_bytes() for node in (SURVIVOR, VICTIM))
        assert brought_back(archive, theirs, tmp_path / disk) == ours
    with pytest.raises(DamagedArchiveError, match="every volume has an archive of its own"):
        Archive.open(several.folder)


def test_the_commands_take_the_archive_of_the_resource(two_volumes: Here, tmp_path: Path) -> None:
    def typed(*words: object, code: int = 0) -> str:
        ran = CliRunner().invoke(splitbrain, [str(word) for word in words], standalone_mode=False)
        assert (getattr(ran.exception, "code", 0), ran.return_value or 0) == (code, 0), ran.output
        return ran.output + str(ran.exception)

    place = place_of(two_volumes, tmp_path / "archives", Hears(), volumes=2)
    said = typed("show", place, "--verify")
    assert all(text in said for text in ("r0/0: data that only", "r0/1: data that only", "Every checksum is right"))
    document = json.loads(typed("show", place, "--json").removesuffix("None"))
    assert [one["resource"] for one in document["volumes"]] == ["r0/0", "r0/1"]
    twice = typed("extract", place, "--file", "precious", code=2)
    assert "was saved more than once: r0/0/precious, r0/1/precious" in twice
    typed("extract", place, "--file", "r0/1/precious", "--to", tmp_path / "one")
    typed("extract", place, "--all", "--to", tmp_path / "all")
    assert [(tmp_path / name).read_text() for name in ("one", "all/r0/0/precious", "all/r0/1/precious")] == ["mine"] * 3


def test_a_volume_that_the_victim_did_not_change_costs_no_reading(two_volumes: Here, tmp_path: Path) -> None:
    (two_volumes.folder / VICTIM / "dump-1").write_text(dumped(VICTIM, Extents(), len(two_volumes.torn.victim)))
    (two_volumes.folder / VICTIM / "disk-1").unlink()
    several = VolumeArchives.from_folder(place_of(two_volumes, tmp_path / "archives", Hears(), volumes=2))
    assert several is not None
    assert (several.saved, several.unchanged) == ((0,), (1,))


class EndsAtVolume1(Machines):
    """The connection goes when the second volume's blocks are read."""

    @asynccontextmanager
    async def stream_bytes(self, command: Command, most: int) -> AsyncIterator[LocalBytes]:
        last = command.argv[-1].splitlines()
        if last[-2:-1] == ["about r0/1 ''"] and last[-1].startswith("read_view"):
            raise ConnectionResetError
        async with Machines.stream_bytes(self, command, most) as pulled:
            yield pulled


def test_killed_between_two_volumes_it_goes_on(two_volumes: Here, tmp_path: Path) -> None:
    """Until all of them are verified there is no archive, and nothing may be discarded."""
    into = tmp_path / "archives"
    with pytest.raises(ConnectionResetError):
        place_of(two_volumes, into, Hears(), nodes=EndsAtVolume1, volumes=2)
    (partial,) = into.iterdir()
    assert partial.name.endswith(".partial")
    assert VolumeArchives.from_folder(partial) is None
    (first,) = (partial / "0" / "blocks").iterdir()
    written = first.stat().st_mtime_ns
    several = VolumeArchives.from_folder(place_of(two_volumes, into, Hears(), volumes=2))
    assert several is not None
    assert several.saved == (0, 1)
    again = several.folder / "0" / "blocks" / first.name
    assert again.stat().st_mtime_ns == written, "what was there is compared, and not saved again"
    assert VolumeArchives.from_folder(place_of(two_volumes, into, Hears(), volumes=2)) == several
