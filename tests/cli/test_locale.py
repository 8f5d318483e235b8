"""A terminal that is not UTF-8."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest


@pytest.mark.parametrize("encoding", ["ascii", "latin-1"])
def test_a_letter_that_the_locale_lacks_is_spelled_out(tmp_path, encoding):
    (tmp_path / "cluster.toml").write_text('[cluster]\nname = "串"\n', encoding="utf-8")
    done = subprocess.run(
        [sys.executable, "-m", "orchestrator", "check", "--offline"],
        cwd=tmp_path,
        capture_output=True,
        env={**os.environ, "PYTHONIOENCODING": encoding},
    )
    assert done.returncode == 2, done.stderr
    assert rb"\u4e32" in done.stdout
