"""A node keeps a backup's snapshot for as long as the command calls it."""

from __future__ import annotations

import subprocess
from unittest.mock import Mock

import pytest

from orchestrator.subjects.snapshots.view import BackupNode
from tests.support.stack_cluster import loaded


@pytest.mark.parametrize(("owner", "is_renewed"), [("ours", True), ("another", False)])
def test_any_call_renews_its_own_backup_only(tmp_path, owner, is_renewed):
    config = loaded(tmp_path)
    node = BackupNode(Mock(config=config), config.storage_nodes[0], "r0", "ours")
    (notes := tmp_path / "backup-notes/r0").mkdir(parents=True)
    (notes / "token").write_text(f"{owner}\n")
    (notes / "renewed").write_text("-1000\n")
    script = node.shell.script.replace("ROOM=/run/orchestrate\n", f"ROOM={tmp_path}\n")
    assert str(tmp_path) in script
    assert (subprocess.run(["sh", "-c", f"{script}\nis_renewed"], check=False).returncode == 0) is is_renewed
