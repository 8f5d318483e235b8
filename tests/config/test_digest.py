"""The digest of a cluster.toml follows its meaning, and tells nothing of its secrets."""

from __future__ import annotations

import pytest

from orchestrator.config import load
from orchestrator.config.digest import config_digest

FILE = """
[cluster]
name = "nas"
[node.one]
address = "192.0.2.1"
[node.two]
address = "192.0.2.2"
[resource.r0]
disk = "/dev/vdb"
shared_secret = "first-secret"
[service.files]
resource = "r0"
mount = "/srv/files"
"""


@pytest.mark.parametrize(
    ("old", "new", "same"),
    [
        ("[cluster]", "# a remark\n[ssh]\nuser = 'admin'\n[supervise]\nlisten = ''\nflaps = 3\n[cluster]", True),
        ("first-secret", "other-secret", True),
        ("/srv/files", "/srv/other", False),
        ("/dev/vdb", "/dev/vdc", False),
        ("[cluster]", "[supervise]\npolicy = 'observe'\n[cluster]", False),
    ],
)
def test_what_counts(tmp_path, old, new, same):
    (tmp_path / "a.toml").write_text(FILE)
    (tmp_path / "b.toml").write_text(FILE.replace(old, new))
    assert (config_digest(load(tmp_path / "a.toml")) == config_digest(load(tmp_path / "b.toml"))) is same
