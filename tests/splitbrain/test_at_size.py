"""Large files and large disks, with the nodes' own scripts on folders of this machine."""

from __future__ import annotations

import json
import os

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.subjects.splitbrain import archive as archives
from orchestrator.subjects.splitbrain import archive_room, compare_files, save_blocks
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.archive_room import ArchiveRoom, refuse_if_archives_do_not_fit
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileChangeKind, FileReport
from orchestrator.subjects.splitbrain.file_tree import PIECE, FileEntry, sectors_that_may_differ
from orchestrator.subjects.splitbrain.file_tree_parser import FilefragParser
from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from orchestrator.subjects.splitbrain.saved_files import (
    NoSuchFileError,
    SavedFiles,
    extract_all_files,
    extract_one_file,
)
from tests.splitbrain.huge_file_support import LAST, MIB, SIZE, TIB, filefrag, nodes_with_huge_file
from tests.splitbrain.victim_saver_support import Hears, place_of
from tests.support.two_nodes import SURVIVOR, VICTIM, two_nodes


@pytest.mark.parametrize(("at", "first"), [(10035200, 8), (0, 7134576896), (2147483640, 32211271000)])
def test_numbers_that_fill_their_columns(at, first):
    parser = FilefragParser(filefrag((at, first, 16777208, "last,eof")).encode())
    assert parser.next_file_extents(b"./huge") == [(first, 16777208)]
    assert parser.layout == PIECE.pack(at, first, 16777208)
    parser.check_fully_read()


@pytest.mark.parametrize("end", ["", "{}: FIBMAP/FIEMAP unsupported\n"])
def test_an_unfinished_list_of_extents_proves_no_holes(end):
    parser = FilefragParser(filefrag((0, 8, 8, ""), end=end).encode())
    parser.next_file_extents(b"./huge")
    assert parser.layout is None


LAYOUTS = st.lists(st.tuples(st.integers(0, 9), st.sampled_from([0, 3, 200]), st.integers(1, 30)), max_size=5)


@settings(deadline=None, derandomize=True)
@given(LAYOUTS, LAYOUTS, st.sets(st.integers(0, 50)))
def test_a_sector_is_left_out_only_if_both_files_have_it_in_one_unchanged_place(ours, theirs, changed):
    def laid_out(pieces):
        at, layout, places = 0, b"", {}
        for gap, shift, count in pieces:
            layout += PIECE.pack(at + gap, at + gap + shift, count)
            places |= {sector: sector + shift for sector in range(at + gap, at + gap + count)}
            at += gap + count
        return layout, places

    (one, here), (other, there) = laid_out(ours), laid_out(theirs)
    wanted = Extents.from_runs((at, 1) for at, place in here.items() if there.get(at) != place or place // 8 in changed)
    assert sectors_that_may_differ(one, other, Extents.from_runs((block, 1) for block in changed)) == wanted


@pytest.fixture
def here(tmp_path):
    return nodes_with_huge_file(tmp_path)


def assert_is_the_victims(path, here):
    found, lost = path.stat(), (here.folder / VICTIM / "tree/huge").stat()
    assert (found.st_size, found.st_mode, found.st_mtime_ns) == (SIZE, lost.st_mode, lost.st_mtime_ns)
    assert found.st_blocks * 512 < MIB
    with path.open("rb") as file:
        assert [os.pread(file.fileno(), 4096, at).rstrip(b"\0") for at in (0, LAST)] == [b"same", VICTIM.encode()]


def test_a_file_of_a_terabyte_costs_only_its_data(here, tmp_path, monkeypatch):
    monkeypatch.setattr(compare_files, "MANY_BLOCKS", 1)
    place = place_of(here, tmp_path / "archives", Hears())
    saved = SavedFiles.from_folder(place)
    assert_is_the_victims(extract_one_file(saved, "huge", tmp_path / "one"), here)
    extract_all_files(saved, tmp_path / "all")
    assert_is_the_victims(tmp_path / "all/r0/huge", here)

    with pytest.raises(StepFailedError, match="leads out"):
        extract_all_files(evolve(saved, large={"../out": saved.large["r0/huge"]}), tmp_path / "other")
    os.truncate(place / "large/0.gz", 30)
    with pytest.raises(StepFailedError, match="damaged"):
        extract_one_file(saved, "huge", tmp_path / "two")
    assert not (tmp_path / "two").exists()
    document = json.loads((place / "files.json").read_text())
    document["large"]["r0/huge"]["saved"][0][0] += 8
    (place / "files.json").write_text(json.dumps(document))
    with pytest.raises(NoSuchFileError, match="damaged"):
        SavedFiles.from_folder(place)


def test_changed_parts_are_completed_from_the_survivors_file_and_from_no_other(here, tmp_path):
    saved = SavedFiles.from_folder(place_of(here, tmp_path / "archives", Hears(), changed_parts=True))
    assert saved.large["r0/huge"].saved.runs == ((LAST // 512, 8),)
    base = here.folder / SURVIVOR / "tree/huge"
    with pytest.raises(NoSuchFileError, match="--base"):
        extract_one_file(saved, "huge", tmp_path / "one")
    assert_is_the_victims(extract_one_file(saved, "huge", tmp_path / "one", base), here)
    with base.open("r+b") as file:
        file.write(b"later")
    with pytest.raises(RefusedError, match="outside the saved parts"):
        extract_one_file(saved, "huge", tmp_path / "two", base)
    assert not (tmp_path / "two").exists()
    extract_all_files(saved, tmp_path / "all")
    assert [path.name for path in (tmp_path / "all/r0").iterdir()] == ["huge.changed-parts"]


@pytest.fixture
def large_disk(tmp_path, monkeypatch):
    monkeypatch.setattr(save_blocks, "LARGE_DISK_BYTES", MIB)
    monkeypatch.setattr(save_blocks, "SAMPLES", 8)
    return two_nodes(tmp_path)


def test_of_a_large_disk_only_the_changes_and_samples_are_read(large_disk, tmp_path, monkeypatch):
    """The changes have more runs than one table holds."""
    monkeypatch.setattr(save_blocks, "MAX_RUNS", 1)
    monkeypatch.setattr(archives, "CHUNK", MIB)
    manifest = large_disk.save(tmp_path / "archive")
    assert len(manifest.chunks) > 1
    assert (manifest.saved, manifest.base_sha256) == (large_disk.torn.saved, "")
    archive, target = Archive.open(tmp_path / "archive"), tmp_path / "image"
    target.write_bytes(bytes(manifest.size))
    with pytest.raises(RefusedError, match="outside the saved blocks"):
        restore_victim_image(archive, target, lambda *_: None, trust_copy=True)
    target.write_bytes(large_disk.torn.survivor)
    with pytest.raises(RefusedError, match="--trust-copy"):
        restore_victim_image(archive, target, lambda *_: None)
    restore_victim_image(archive, target, lambda *_: None, trust_copy=True)
    assert target.read_bytes() == large_disk.torn.victim


def test_more_and_less_of_a_large_disk(large_disk, tmp_path):
    assert large_disk.save(tmp_path / "all", evolve(large_disk.request, read_all=True)).base_sha256
    least = large_disk.save(tmp_path / "least", evolve(large_disk.request, image=False, files_saved=True))
    assert (least.saved, least.sampled) == (large_disk.torn.own, Extents())


FULL = FileEntry("vm.img", "f", 12, TIB, layout=PIECE.pack(0, 8, TIB // 512))
CHANGED = FileReport("b", "a", (FileChange("", "vm.img", FileChangeKind.CHANGED, "a", "", FULL, FULL),))


@pytest.mark.parametrize(
    ("theirs", "files", "needs", "option", "taken"),
    [
        (MIB, CHANGED, "1.0 TiB", "--changed-parts", {"changed_parts": True}),
        (MIB, FileReport("a", "b", unmapped=("no file system",)), "15.0 TiB", "--no-image", {"image": False}),
        (9 * TIB, FileReport("a", "b"), "9.0 TiB", "--no-image", {"image": False}),  # the survivor has run fstrim
    ],
)
def test_a_lack_of_room_names_an_option_that_fits(tmp_path, monkeypatch, theirs, files, needs, option, taken):
    monkeypatch.setattr(archive_room, "free_bytes", lambda _: 30 * MIB)
    room = ArchiveRoom("r0", "a", 15 * TIB, MIB, theirs, files)
    with pytest.raises(RefusedError, match=f"needs up to {needs}.*Nothing was stopped.*add {option} to"):
        refuse_if_archives_do_not_fit([room], tmp_path)
    refuse_if_archives_do_not_fit([evolve(room, **taken)], tmp_path)


def test_a_file_that_only_the_survivor_has_changed_needs_no_room():
    assert ArchiveRoom("r0", "b", 15 * TIB, MIB, MIB, CHANGED).needed_bytes < 30 * MIB
