"""The room that is kept for a take-over."""

from __future__ import annotations

from unittest import mock

import pytest

from orchestrator.supervisor.system_disk import FILE_BYTES, FILES, keep_reserve, release_reserve_if_full


@pytest.mark.parametrize(("blocks", "inodes"), [(0, 10**6), (10**6, 0)])
def test_it_is_freed_only_on_a_full_disk_and_not_made_there(tmp_path, blocks, inodes):
    folder = tmp_path / "reserve"
    keep_reserve(folder)
    release_reserve_if_full(folder)
    assert sum(file.stat().st_blocks * 512 for file in folder.iterdir()) >= FILES * FILE_BYTES
    with mock.patch(
        "os.statvfs", return_value=mock.Mock(f_files=10**7, f_favail=inodes, f_bavail=blocks, f_frsize=4096)
    ):
        release_reserve_if_full(folder)
        keep_reserve(folder)
    assert list(folder.iterdir()) == []
