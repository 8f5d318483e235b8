"""restic leaves the file server its memory."""

import pytest

from orchestrator.subjects.backup.on_node import restic
from orchestrator.subjects.backup.on_node.fetch import BASE_MEMORY_BYTES, limit_memory


@pytest.mark.parametrize(
    ("available_mib", "owners", "for_backup", "for_restore"),
    [
        (200, {}, 100 << 20, 100 << 20),
        (16384, {}, 8 << 30, BASE_MEMORY_BYTES),
        (200, {"GOMEMLIMIT": "off"}, "off", "off"),
    ],
)
def test_the_limit_follows_the_available_memory(tmp_path, monkeypatch, available_mib, owners, for_backup, for_restore):
    monkeypatch.setattr(restic, "MEMINFO", tmp_path / "meminfo")
    restic.MEMINFO.write_text(f"MemFree:            1024 kB\nMemAvailable:   {available_mib << 10} kB\n")
    program = restic.Restic({"environment": owners})
    assert program.environment["GOMEMLIMIT"] == str(for_backup)
    limit_memory(program, {"files": 0, "bytes": {}})
    assert program.environment["GOMEMLIMIT"] == str(for_restore)
