"""A share for guests weakens no other share."""

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.shares.strangers import CLOSED_SAMBA
from tests.support.parts import keep
from tests.support.stack_cluster import facts_of
from tests.users.pair_support import CLUSTER, started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built


def test_guests_neither_list_the_users_nor_end_the_protection_of_other_shares(tmp_path):
    with started_pair(tmp_path) as pair:
        pair.path.write_text(f'{CLUSTER}[share.scans]\npath = "scans"\nguests = "write"\n')
        pair.serve(pair.first)
        pair.first.run("install -d -m 2770 -g smb-shares /srv/files/scans", check=True)
        pair.type("user add anna", "her-word")
        anyio.run(keep, CLOSED_SAMBA, config := load(pair.path), pair, facts_of(config))
        for who in ("%", "mallory%x"):
            assert "anna" not in pair.first.run(f"rpcclient 127.0.0.1 -U {who} -c enumdomusers").stdout
            pair.first.run(f"smbclient //127.0.0.1/scans -U {who} -c 'put /etc/hosts scan; ls'", check=True)
        as_anna = "smbclient //127.0.0.1/described -U anna%her-word -c ls -m"
        assert [pair.first.run(f"{as_anna} {one}").returncode for one in ("SMB3", "SMB2_10")] == [0, 1]
