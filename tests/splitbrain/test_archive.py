"""An archive on this machine: made, broken off, damaged, brought back. The disks are files; the blocks of the victim
are known."""

from __future__ import annotations

import errno
import json
import os
import subprocess
import zlib
from pathlib import Path
from random import Random

import pytest
from attrs import evolve
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.subjects.splitbrain import archive as module
from orchestrator.subjects.splitbrain.archive import Archive, PartialArchive, SaveFailedError, compress_if_worthwhile
from orchestrator.subjects.splitbrain.extents import BLOCK_BYTES, Extents
from orchestrator.subjects.splitbrain.manifest import ChangedBlocks, DamagedArchiveError, Manifest
from orchestrator.subjects.splitbrain.restore_image import restore_victim_image
from tests.splitbrain.archive_support import ONE, REQUEST, TWO, begin, cut, digest, made, manifest_of, put_all, split


def silent(*_: object) -> None:
    """Nobody looks."""


@pytest.fixture(autouse=True)
def small_chunks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "CHUNK", 16 * BLOCK_BYTES)


# -- making ------------------------------------------------------------------------------------------------------------


@settings(max_examples=30, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.integers(0, 1000), st.integers(1, 40 * BLOCK_BYTES), st.sampled_from([0.0, 0.1, 0.5, 1.0]))
def test_any_split_is_brought_back(
    tmp_path_factory: pytest.TempPathFactory, seed: int, sectors: int, chance: float
) -> None:
    folder = tmp_path_factory.mktemp("split")
    torn = split(seed, max(1, sectors // 512) * 512, chance)
    archive = made(folder / "r0", torn)
    archive.verify(silent)
    target = folder / "image"
    target.write_bytes(torn.survivor + b"metadata behind it")
    assert restore_victim_image(archive, target, silent) == (torn.victim != torn.survivor)
    assert target.read_bytes() == torn.victim + b"metadata behind it"
    assert not restore_victim_image(archive, target, silent)
    assert Manifest.from_json(archive.manifest.to_json()) == archive.manifest


def test_it_has_its_name_only_when_it_is_finished(tmp_path: Path) -> None:
    torn, into = split(), tmp_path / "deep" / "r0"
    partial = begin(into, torn)
    put_all(partial, torn)
    assert partial.sha256_of_chunks() == digest(cut(torn.victim, torn.saved))
    assert not into.exists()
    with pytest.raises(DamagedArchiveError, match="never finished"):
        Archive.open(partial.folder)
    partial.finish(manifest_of(torn, partial))
    assert sorted(path.name for path in into.iterdir()) == ["blocks", "manifest.json"]
    assert not partial.folder.exists()


def test_broken_off_while_it_gets_its_name(tmp_path: Path) -> None:
    torn, into = split(), tmp_path / "r0"
    partial = begin(into, torn)
    put_all(partial, torn)
    (into / "in the way").mkdir(parents=True)
    with pytest.raises(SaveFailedError, match="not empty"):
        partial.finish(manifest_of(torn, partial))
    (into / "in the way").rmdir()
    into.rmdir()
    again = begin(into, torn)
    assert not again.missing_chunks()
    again.finish(manifest_of(torn, again))
    (into / "saving.json").write_text("{}")  # killed right behind it
    assert begin(into, torn).done == Archive.open(into).manifest


@pytest.mark.parametrize("left", [("blocks",), ("blocks", "saving.json.new"), ("blocks", "manifest.json")])
def test_broken_off_before_it_says_what_it_is_of(tmp_path: Path, left: tuple[str, ...]) -> None:
    for name in left:
        (tmp_path / "r0.partial" / name).mkdir(parents=True)
    assert begin(tmp_path / "r0", split()).missing_chunks()


def test_what_is_there_and_right_is_not_read_again(tmp_path: Path) -> None:
    torn, into = split(), tmp_path / "r0"
    first = begin(into, torn)
    data = cut(torn.victim, torn.saved)
    assert first.chunk_count > 4
    for number in (0, 1, 3):
        first.write_chunk(number, data[number * first.chunk_size :][: first.chunk_length(number)])
    (first.folder / "blocks" / "000001.z").write_bytes(b"damaged")
    with (first.folder / "sums").open("a") as sums:
        sums.write("2 65536 abc")  # torn by a power cut
    again = begin(into, torn)
    assert again.missing_chunks() == [number for number in range(again.chunk_count) if number not in (0, 3)]
    put_all(again, torn)
    again.finish(manifest_of(torn, again))
    Archive.open(into).verify(silent)


@pytest.mark.parametrize("what", ["identifiers", "blocks", "victim"])
def test_what_is_there_of_another_split_is_of_no_use(tmp_path: Path, what: str) -> None:
    torn, into = split(), tmp_path / "r0"
    put_all(begin(into, torn), torn)
    victim, survivor = torn.sides
    other = {
        "identifiers": ((victim, evolve(survivor, identifiers=ONE)), torn.saved),
        "blocks": (torn.sides, torn.saved.coalesced_to_limit(3)),
        "victim": ((evolve(victim, node="nas03"), survivor), torn.saved),
    }[what]
    assert not PartialArchive.open_or_resume(into, REQUEST, *other).there


def test_a_victim_that_was_demoted_since_is_the_same_one(tmp_path: Path) -> None:
    """Seen in the lab: killed at the discard, the next run found its own archive in the way."""
    torn, into = split(4), tmp_path / "r0"
    victim, survivor = torn.sides
    demoted = (evolve(victim, identifiers=ONE.replace("1:", "0:")), survivor)
    put_all(begin(into, torn), torn)
    assert PartialArchive.open_or_resume(into, REQUEST, demoted, torn.saved).there
    made(tmp_path / "whole", torn)
    assert PartialArchive.open_or_resume(tmp_path / "whole", REQUEST, demoted, torn.saved).done is not None


def test_a_complete_one_is_taken_as_it_is_or_is_in_the_way(tmp_path: Path) -> None:
    torn, into = split(), tmp_path / "r0"
    archive = made(into, torn)
    victim, survivor = torn.sides
    wrote_on = evolve(survivor, extents=survivor.extents | Extents.from_runs([(0, 300)]))
    again = PartialArchive.open_or_resume(into, REQUEST, (victim, wrote_on), victim.extents | wrote_on.extents)
    assert (again.done, again.saved) == (archive.manifest, torn.saved), (
        "the survivor may have gone on writing: the victim has not"
    )
    assert again.sha256_of_chunks() == archive.manifest.data_sha256
    with pytest.raises(RefusedError, match="changes of another split brain"):
        PartialArchive.open_or_resume(into, REQUEST, (evolve(victim, identifiers=TWO), survivor), torn.saved)
    with pytest.raises(RefusedError, match="holds only the changed blocks"):
        PartialArchive.open_or_resume(into, evolve(REQUEST, whole=True), torn.sides, Extents.whole_device(victim.size))


def test_a_folder_that_is_not_ours_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "r0.partial").mkdir()
    (tmp_path / "r0.partial" / "thesis.txt").write_text("mine")
    with pytest.raises(RefusedError, match="no unfinished archive"):
        begin(tmp_path / "r0", split())
    assert (tmp_path / "r0.partial" / "thesis.txt").read_text() == "mine"


def test_no_room_is_said_before_anything_is_streamed(tmp_path: Path) -> None:
    partial = begin(tmp_path / "r0", split())
    partial.refuse_if_no_space()
    with pytest.raises(RefusedError) as refused:
        evolve(partial, size=1 << 60, saved=Extents.whole_device(1 << 50), chunk_size=1 << 50).refuse_if_no_space()
    assert refused.value.refused.rule == "save-before-discard"
    assert "are free" in str(refused.value)


@pytest.mark.skipif(os.geteuid() != 0, reason="a disk that is really full has to be mounted, which takes root")
def test_a_disk_that_is_full_half_way_is_said_and_it_goes_on_when_there_is_room(tmp_path: Path) -> None:
    torn, small = split(chance=1.0), tmp_path / "small"
    small.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300k", "tmpfs", str(small)], check=True)
    try:
        partial = begin(small / "r0", torn)
        with pytest.raises(SaveFailedError, match=r"disk is full. Nothing was discarded"):
            put_all(partial, torn)
        kept = len(partial.there)
        assert 0 < kept < partial.chunk_count
        subprocess.run(["mount", "-o", "remount,size=8m", str(small)], check=True)
        again = begin(small / "r0", torn)
        assert len(again.there) == kept
        put_all(again, torn)
        again.finish(manifest_of(torn, again))
        Archive.open(small / "r0").verify(silent)
    finally:
        subprocess.run(["umount", str(small)], check=True)


def test_the_changed_files_get_their_place(tmp_path: Path) -> None:
    archive = made(tmp_path / "r0", split())
    archive.record_saved_files({"tar": "files.tar", "count": 2})
    assert Archive.open(tmp_path / "r0").manifest.files == {"tar": "files.tar", "count": 2}


# -- bringing back -----------------------------------------------------------------------------------------------------


def test_another_base_is_refused_and_not_touched(tmp_path: Path) -> None:
    torn, target = split(), tmp_path / "image"
    archive = made(tmp_path / "r0", torn)
    free = (Extents.whole_device(len(torn.victim)) - torn.saved).runs[0][0] * BLOCK_BYTES
    wrong = torn.survivor[:free] + bytes([torn.survivor[free] ^ 1]) + torn.survivor[free + 1 :]
    target.write_bytes(wrong)
    with pytest.raises(RefusedError) as refused:
        restore_victim_image(archive, target, silent)
    assert (refused.value.code, refused.value.refused.rule) == (3, "restore-on-its-base")
    assert "Nothing was written" in str(refused.value)
    assert target.read_bytes() == wrong
    target.write_bytes(torn.survivor[:-1])
    with pytest.raises(RefusedError, match="the image has"):
        restore_victim_image(archive, target, silent)


@pytest.mark.parametrize("seed", range(5))
def test_broken_off_anywhere_and_done_again(tmp_path: Path, seed: int) -> None:
    """What had been written when it was broken off is in the saved blocks only: the base is still the right one."""
    torn, target, dice = split(seed), tmp_path / "image", Random(seed)
    archive = made(tmp_path / "r0", torn)
    target.write_bytes(torn.survivor)
    stop = dice.randrange(archive.manifest.saved_bytes)

    def broken(what: str, done: int, _: int) -> None:
        if what.startswith("writing") and done > stop:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        restore_victim_image(archive, target, broken)
    assert target.read_bytes() not in (torn.victim, torn.survivor)
    assert restore_victim_image(archive, target, silent)
    assert target.read_bytes() == torn.victim


def test_a_disk_that_is_mostly_empty_needs_room_for_what_is_in_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The whole disk of a victim, into an image file on a smaller disk. If that fills up, it is said what to do."""
    size = 4 << 20
    data = b"x" * BLOCK_BYTES + bytes(size - BLOCK_BYTES)
    sides = ChangedBlocks("nas02", ONE, Extents(((0, 1),)), size), ChangedBlocks("nas01", TWO, Extents(), size)
    partial = PartialArchive.open_or_resume(
        tmp_path / "r0", evolve(REQUEST, whole=True), sides, Extents.whole_device(size)
    )
    for number in partial.missing_chunks():
        partial.write_chunk(number, data[number * partial.chunk_size :][: partial.chunk_length(number)])
    sums = digest(data), digest(b"")
    partial.finish(
        Manifest("r0", *sides, size, partial.saved, partial.chunk_size, partial.ordered_chunks(), *sums, 1.0, 2.0, 3.0)
    )
    target = tmp_path / "image"
    target.touch()
    os.truncate(target, size)

    def full(*_: object) -> int:
        raise OSError(errno.ENOSPC, "full")

    with monkeypatch.context() as patched:
        patched.setattr(os, "pwrite", full)
        with pytest.raises(StepFailedError, match=r"No space left on device\n  next: make room"):
            restore_victim_image(Archive.open(tmp_path / "r0"), target, silent)
    assert restore_victim_image(Archive.open(tmp_path / "r0"), target, silent)
    assert target.read_bytes() == data
    assert target.stat().st_blocks * 512 <= 1 << 16


def test_a_damaged_archive_writes_nothing(tmp_path: Path) -> None:
    torn, target = split(), tmp_path / "image"
    archive = made(tmp_path / "r0", torn)
    chunk = tmp_path / "r0" / archive.manifest.chunks[-1].file
    target.write_bytes(torn.survivor)
    whole = chunk.read_bytes()
    for damage in (whole[:-5], whole[:30] + bytes([whole[30] ^ 4]) + whole[31:], b""):
        chunk.write_bytes(damage)
        with pytest.raises(DamagedArchiveError, match=chunk.name):
            restore_victim_image(archive, target, silent)
        assert target.read_bytes() == torn.survivor
    chunk.unlink()
    with pytest.raises(DamagedArchiveError, match="No such file"):
        restore_victim_image(archive, target, silent)


def test_what_the_image_has_to_be_is_checked_in_the_end(tmp_path: Path) -> None:
    torn, target = split(), tmp_path / "image"
    archive = made(tmp_path / "r0", torn)
    target.write_bytes(torn.survivor)

    def writes_too(what: str, done: int, _: int) -> None:
        if what.startswith("writing") and done == archive.manifest.saved_bytes:
            with target.open("r+b") as other:
                other.seek(archive.manifest.saved.runs[0][0] * 4096)
                other.write(b"somebody else's")

    with pytest.raises(StepFailedError, match="failing"):
        restore_victim_image(archive, target, writes_too)


def test_without_the_rests_checksum_no_image_is_restored(tmp_path: Path) -> None:
    torn, target = split(), tmp_path / "image"
    archive = made(tmp_path / "r0", torn)
    target.write_bytes(torn.survivor)
    with pytest.raises(RefusedError, match="--no-image"):
        restore_victim_image(evolve(archive, manifest=evolve(archive.manifest, base_sha256="")), target, silent)
    assert target.read_bytes() == torn.survivor


def test_what_hardly_shrinks_is_stored_as_it_is() -> None:
    dice = Random(5)
    for data in (b"", b"a", dice.randbytes(3 << 20), bytes(3 << 20), dice.randbytes(1 << 20) + bytes(3 << 20)):
        assert zlib.decompress(compress_if_worthwhile(data)) == data
    assert len(compress_if_worthwhile(bytes(1 << 20))) < 10_000
    assert len(compress_if_worthwhile(dice.randbytes(1 << 20) + bytes(3 << 20))) < 2 << 20


def test_a_target_that_cannot_be_had(tmp_path: Path) -> None:
    archive = made(tmp_path / "r0", split())
    with pytest.raises(ConfigError, match="No such file"):
        restore_victim_image(archive, tmp_path / "nothing", silent)
    target = tmp_path / "image"
    target.write_bytes(b"x")
    with subprocess.Popen(["flock", str(target), "-c", "echo held; read x"], stdin=-1, stdout=-1) as other:
        assert other.stdout is not None
        assert other.stdout.readline() == b"held\n"
        with pytest.raises(RefusedError, match="in use"):
            restore_victim_image(archive, target, silent)
        other.communicate(b"\n")


@pytest.mark.parametrize(
    "change", [{"format": 2}, {"victim": 5}, {"saved": [[5, 1], [1, 1]]}, {"size": None, "extra": 1}]
)
def test_a_manifest_that_is_not_one(tmp_path: Path, change: dict[str, object]) -> None:
    made(tmp_path / "r0", split())
    path = tmp_path / "r0" / "manifest.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), **change}))
    with pytest.raises(DamagedArchiveError, match=r"manifest\.json"):
        Archive.open(tmp_path / "r0")
