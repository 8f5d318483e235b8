"""`check` holds the sizes of Time Machine against the volume."""

import pytest

from orchestrator.config import load
from orchestrator.subjects.shares.time_machine import oversized_shares
from tests.users.pair_support import CLUSTER

ACCOUNTS = "user:anna:1:7\nuser:bob:2:9\nuser:carl:3:9\ngroup:macs:7:bob\n"


@pytest.mark.parametrize(
    ("keys", "most_gib"),
    [("", 100), ("private = true", 300), ('private = true\nwrite = ["@Macs", "anna"]', 200)],
)
def test_each_user_of_a_private_share_counts(tmp_path, keys, most_gib):
    path = tmp_path / "cluster.toml"
    path.write_text(f'{CLUSTER}time_machine = "100G"\n{keys}\n[samba]\nstreams = true\n')
    found = [list(oversized_shares(load(path), ACCOUNTS, {"files": gib << 20})) for gib in (most_gib, most_gib - 1)]
    assert [len(one) for one in found] == [0, 1]
    assert f"{most_gib}.0 GiB" in found[1][0].what
