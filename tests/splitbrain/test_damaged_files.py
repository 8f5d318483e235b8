"""Stored files after damage: each is read as far as it is whole, or refused and left as it is."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orchestrator.errors import OrchestrateError
from orchestrator.run.journal import Journal, intents_without_outcome, read_records
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.print_file_report import _format_timestamp
from orchestrator.subjects.splitbrain.saved_files import SavedFiles, extract_all_files
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from tests.support.damage import damaged
from tests.support.strategies import STEADY

STORED = Path(__file__).parent / "released"
ARCHIVE = "archives/r0-linux-nas02-cfe0d2b3b1"


def use_journal(folder: Path) -> None:
    with Journal(folder / "journal.jsonl", lambda: 1.0) as opened:
        intents_without_outcome(opened.past)
        opened.write({"kind": "end"})
    assert [one["kind"] for one in read_records(folder / "journal.jsonl")][-1] == "end"


def use_blocks(folder: Path) -> None:
    if VolumeArchives.from_folder(folder / ARCHIVE) is None:
        Archive.open(folder / ARCHIVE).verify(lambda _: None)


def use_files(folder: Path) -> None:
    with TemporaryDirectory() as place:
        extract_all_files(SavedFiles.from_folder(folder / ARCHIVE), Path(place))


@pytest.mark.parametrize(
    ("name", "use"),
    [
        ("journal.jsonl", use_journal),
        (f"{ARCHIVE}/manifest.json", use_blocks),
        (f"{ARCHIVE}/blocks/000000.z", use_blocks),
        (f"{ARCHIVE}/files.json", use_files),
        (f"{ARCHIVE}/files.tar.gz", use_files),
    ],
)
def test_it_is_used_or_refused(tmp_path: Path, name: str, use: Callable[[Path], None]) -> None:
    shutil.copytree(STORED, tmp_path, dirs_exist_ok=True)
    path = tmp_path / name
    sample = (path.read_bytes().decode("latin-1"),)

    @settings(STEADY, max_examples=60)
    @given(st.integers(0, 2**64 - 1))
    def check(seed: int) -> None:
        before = damaged(seed, sample).encode("latin-1", "replace")
        path.write_bytes(before)
        try:
            use(tmp_path)
        except OrchestrateError:
            assert path.read_bytes() == before

    check()


@pytest.mark.parametrize(
    ("seconds", "shown"),
    [
        (5 * 86400, "1970-01-0"),
        (253401000000, "9999-12-1"),
        (253402300800, "253402300800 s after 1970"),
        (-(2**62), "after 1970"),
    ],
)
def test_a_file_may_be_from_any_year(seconds: int, shown: str) -> None:
    assert shown in _format_timestamp(seconds * 10**9)
