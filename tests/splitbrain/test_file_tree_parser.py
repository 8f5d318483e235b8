"""A walk's output becomes entries, whatever the names; where a volume lies, from LVM's own text."""

from __future__ import annotations

import gzip
import io
import os
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.subjects.splitbrain import file_tree_parser, node_disk
from orchestrator.subjects.splitbrain.compare_files import blocks_with_other_digest
from orchestrator.subjects.splitbrain.extents import Extents
from orchestrator.subjects.splitbrain.file_tree_parser import (
    FilefragParser,
    FileSystemLayout,
    TreeError,
    gunzip,
    parse_file_listing,
)
from orchestrator.subjects.splitbrain.lvm_metadata import (
    LinearSegment,
    LvmError,
    parse_logical_volumes,
    parse_metadata_text,
)
from orchestrator.subjects.splitbrain.node_disk import (
    lv_name_from_dm_name,
    parse_inspection_mount_results,
    parse_linear_table,
    parse_mount_list,
)
from tests.bench.growth import measured, walk
from tests.splitbrain.file_tree_parser_support import TEXT, head
from tests.support.strategies import STEADY

ODD = (
    "a b",
    "new\nline",
    "back\\slash\\n",
    "ü-ñ",
    "-n",
    "File size of x is 3 (1 block of 512 bytes)\n ext:",
    " 0: 0.. 0: 5.. 5: 1:",
    os.fsdecode(b"\xff"),
)


def walked(tmp_path: Path, folder: Path) -> bytes:
    """What `files.sh` says of a folder of this machine."""
    room = tmp_path / "room"
    script = f"{node_disk.SCRIPT}\nROOM={room}\nwalk r0 0 '{folder}' 60"
    done = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=90)
    verdict, _, packed = done.stdout.partition(b"\n")
    assert verdict == b"walked", done.stdout
    return packed


def test_names_may_hold_anything(tmp_path: Path) -> None:
    folder = tmp_path / "tree"
    (folder / "sub folder").mkdir(parents=True)
    for number, name in enumerate(ODD):
        (folder / name).write_bytes(b"x" * (5000 * number))
        (folder / "sub folder" / name).symlink_to("nowhere")
    os.sync()  # a file that is not on disk yet has no blocks
    found = {
        one.path: one
        for one in parse_file_listing(io.BytesIO(walked(tmp_path, folder)), "ext4", FileSystemLayout()).entries
    }
    assert found.keys() == {"", "sub folder", *ODD, *(f"sub folder/{name}" for name in ODD)}
    assert all(found[name].size == 5000 * number for number, name in enumerate(ODD))
    assert {one.kind for one in found.values()} == {"f", "d", "l"}
    status = (folder / ODD[1]).stat()
    assert (found[ODD[1]].mtime, found[ODD[1]].inode) == (status.st_mtime_ns, status.st_ino)


def test_a_folder_that_is_gone_is_said(tmp_path: Path) -> None:
    script = f"{node_disk.SCRIPT}\nROOM={tmp_path}\nwalk r0 0 {tmp_path}/nothing 60"
    assert subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=90).stdout.startswith(
        b"failed "
    )


def test_a_view_that_cannot_be_read_to_its_end_is_no_whole_tree(tmp_path: Path) -> None:
    """Where files come and go meanwhile, find says so and ends with 1."""
    (tmp_path / "find").write_text(
        "#!/bin/sh\nPATH=${PATH#*:} find \"$@\"\necho './x: Input/output error' >&2\nexit 1\n"
    )
    (tmp_path / "find").chmod(0o755)
    view, live = tmp_path / "view-r0/mnt/r0", tmp_path / "live"
    for folder, words in ((view, b"failed ./x: Input/output error"), (live, b"walked")):
        folder.mkdir(parents=True)
        script = f"{node_disk.SCRIPT}\nROOM={tmp_path} PATH={tmp_path}:$PATH\nwalk r0 0 {folder} 60"
        done = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=90)
        assert done.stdout.partition(b"\n")[0].strip() == words


def test_what_hangs_is_said_to_hang_and_ended_and_what_goes_on_is_not(tmp_path: Path) -> None:
    """What is left below a view keeps it from being taken down."""
    busy = "end=$(($(date +%s) + 3)); while [ $(date +%s) -lt $end ]; do :; done; exit 3"
    calls = f"names r0; mkdir -p $room; detached 1 sleep 30; echo $?; worked $job; detached 1 sh -c '{busy}'; echo $?"
    script = f"{node_disk.SCRIPT}\nROOM={tmp_path}\n{calls}"
    done = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=20)
    assert done.stdout.split() == [b"124", b"3"]


FRAG = b"""Filesystem type is: 1161970
File size of ./a is 9000 (24 blocks of 512 bytes)
 ext:     logical_offset:        physical_offset: length:   expected: flags:
   0:        0..       7:      34816..     34823:      8:
   1:        8..      23:      40000..     40015:     16:      34824: last,eof
./a: 2 extents found
File size of ./c is 30 (8 blocks of 512 bytes)
 ext:     logical_offset:        physical_offset: length:   expected: flags:
   0:        0..       7:      46000..     46007:      8:             last,not_aligned,inline,eof
./c: 1 extent found
"""


def test_extents_by_name() -> None:
    said = FilefragParser(FRAG)
    assert [said.next_file_extents(name) for name in (b"./a", b"./gone", b"./c")] == [[(34816, 8), (40000, 16)], [], []]
    said.check_fully_read()
    said = FilefragParser(FRAG)
    assert said.next_file_extents(b"./a")
    assert not said.next_file_extents(b"./b")
    with pytest.raises(TreeError, match="nobody knows"):
        said.check_fully_read()


def test_more_text_than_is_read_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(file_tree_parser, "MOST_TEXT", 1 << 20)
    assert len(gunzip(gzip.compress(bytes(1 << 20)))) == 1 << 20
    with pytest.raises(TreeError, match="more than 1 MiB of text"):
        gunzip(gzip.compress(bytes((1 << 20) + 1)))


@pytest.mark.parametrize("piece", [64, 333, 4099])
def test_a_walk_is_read_alike_wherever_its_pieces_end(monkeypatch: pytest.MonkeyPatch, piece: int) -> None:
    packed = walk(500, 50)
    whole = list(parse_file_listing(io.BytesIO(packed), "ext4", FileSystemLayout()).entries)
    assert [one.blocks for one in whole] == [((2 * number, 1),) for number in range(500)]
    monkeypatch.setattr(file_tree_parser, "PIECE_BYTES", piece)
    assert list(parse_file_listing(io.BytesIO(packed), "ext4", FileSystemLayout()).entries) == whole


def test_a_file_may_have_more_extents_than_a_piece_holds() -> None:
    head, _, _ = FRAG.partition(b"   0:")
    lines = (b"%4d: 0..7: %d..%d: 8:\n" % (number, 16 * number, 16 * number + 7) for number in range(5000))
    lines = (line.replace(b"..", b".. ") for line in lines)
    said = FilefragParser(head, iter((*lines, b"./a: 5000 extents found\n")))
    assert said.next_file_extents(b"./a") == [(16 * number, 8) for number in range(5000)]
    said.check_fully_read()


def test_names_that_are_alike_on_both_sides_take_no_memory() -> None:
    """As objects, these would take 70 MiB."""
    assert measured("names", 50_000)[1] < 30


def test_a_walk_that_was_cut_is_none(tmp_path: Path) -> None:
    packed = walked(tmp_path, tmp_path)
    for cut in (packed[:-5], gzip.compress(gunzip(packed)[:-30]), b"timeout: nothing"):
        with pytest.raises(TreeError):
            parse_file_listing(io.BytesIO(cut), "ext4", FileSystemLayout())


# -- from a file system's sectors to blocks of the device --------------------------------------------------------------


def test_places() -> None:
    assert FileSystemLayout().sectors_to_device_blocks(8, 16) == [(1, 2)]
    assert FileSystemLayout().sectors_to_device_blocks(7, 2) == [(0, 2)]
    moved = FileSystemLayout((LinearSegment(0, 800, 2048), LinearSegment(800, 800, 9000)))
    assert moved.sectors_to_device_blocks(0, 8) == [(256, 1)]
    assert moved.sectors_to_device_blocks(792, 16) == [(355, 1), (1125, 1)]
    assert moved.sectors_to_device_blocks(1600, 8) == []


@STEADY
@given(st.integers(0, 5000), st.integers(1, 500))
def test_a_volume_in_one_piece_is_the_device_moved(first: int, count: int) -> None:
    ((begin, length),) = FileSystemLayout((LinearSegment(0, 10_000, 4096),)).sectors_to_device_blocks(first, count)
    assert [(begin - 512, length)] == FileSystemLayout().sectors_to_device_blocks(first, count)


# -- LVM ---------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("ring", "at"), [(1 << 20, 512), (4096, 3000)])
def test_where_volumes_lie(ring: int, at: int) -> None:
    volumes = parse_logical_volumes(head(TEXT, ring, at))
    assert volumes is not None
    one, elsewhere, thin = volumes
    assert (one.name, one.segments) == (
        "vg_a/one",
        (LinearSegment(0, 81920, 2048 + 5 * 8192), LinearSegment(81920, 16384, 2048)),
    )
    assert elsewhere.why == "vg_a/elsewhere lies on another disk, too"
    assert thin.why


def test_disks_without_volumes() -> None:
    assert parse_logical_volumes(bytes(1 << 20)) is None
    assert parse_logical_volumes(head("")) == ()
    with pytest.raises(LvmError, match="beyond"):
        parse_logical_volumes(head(TEXT)[:5000])
    with pytest.raises(LvmError):
        parse_metadata_text("a { b = 1")


# -- what is mounted ---------------------------------------------------------------------------------------------------


def test_mounted() -> None:
    said = "mounted gfs2 /srv/a\\040b vg--x-lv\n0 800 linear 147:1 2048\n800 8 linear 147:1 9000\nmounted ext4 /mnt\n"
    (kind, where, mapped, table), direct = parse_mount_list(said)
    assert (kind, where, lv_name_from_dm_name(mapped)) == ("gfs2", "/srv/a b", "vg-x/lv")
    assert parse_linear_table(table) == (LinearSegment(0, 800, 2048), LinearSegment(800, 8, 9000))
    assert direct == ("ext4", "/mnt", "", "")
    with pytest.raises(ValueError, match="not linear"):
        parse_linear_table("0 800 striped 2 128 147:1 0 147:1 900")


def test_views() -> None:
    said = "volume 0 gfs2 /run/orchestrate/view-r0/mnt/vg/a\nvolume 1 hung\nvolume 2 failed mount: wrong fs type \n"
    assert parse_inspection_mount_results(said) == [
        (0, "gfs2", "/run/orchestrate/view-r0/mnt/vg/a"),
        (1, "hung", ""),
        (2, "failed", "mount: wrong fs type "),
    ]


# -- which blocks hold something else ----------------------------------------------------------------------------------


@STEADY
@given(
    st.lists(st.tuples(st.integers(0, 300), st.integers(1, 90)), max_size=6),
    st.sets(st.integers(0, 390)),
    st.sampled_from((1, 4, 64)),
)
def test_blocks_compared_in_pieces(runs: list[tuple[int, int]], changed: set[int], unit: int) -> None:
    blocks = Extents.from_runs(runs)
    numbers = [block for first, count in blocks.runs for block in range(first, first + count)]

    def digests(unit: int, other: set[int]) -> list[bytes]:
        return [
            repr([(block, block in other) for block in numbers[at : at + unit]]).encode()
            for at in range(0, len(numbers), unit)
        ]

    large = blocks_with_other_digest(blocks, unit, digests(unit, set()), digests(unit, changed))
    assert large <= blocks
    wanted = Extents.from_runs((block, 1) for block in changed) & blocks
    assert wanted <= large
    if unit == 1:
        assert large == wanted


@STEADY
@given(st.lists(st.tuples(st.integers(0, 300_000), st.integers(1, 90_000)), max_size=6))
def test_portions_are_full_and_in_order(runs: list[tuple[int, int]]) -> None:
    blocks = Extents.from_runs(runs)
    portions = [one.runs for one in blocks.in_portions(node_disk.DIGEST_BATCH_BLOCKS)]
    assert Extents.from_runs(run for portion in portions for run in portion) == blocks
    assert [run[0] for portion in portions for run in portion] == sorted(
        run[0] for portion in portions for run in portion
    )
    sizes = [sum(count for _, count in portion) for portion in portions]
    assert all(size == node_disk.DIGEST_BATCH_BLOCKS for size in sizes[:-1])
    assert all(0 < size <= node_disk.DIGEST_BATCH_BLOCKS for size in sizes)
