"""The page about several pairs under one name, typed on real Samba. Each container stands for the serving node of a pair."""

import pytest

from tests.lab.task_pages import shown_blocks
from tests.users.pair_support import CLUSTER, Pair, started_pair

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built
AS_INIT = "[samba]\nstreams = true\n[supervise]\non_nodes = true\n[versions]\n"
HOSTS = "10.99.0.11 nas\n10.99.0.12 nas2"


def serve(pair, node, share):
    pair.path.write_text(f"{CLUSTER}{AS_INIT}[share.{share}]\npath = '{share}'\n")
    pair.serve(node)
    node.run("install -d -m 2770 -g smb-shares /srv/files/$1", share, check=True)
    node.run('useradd anna && smbpasswd -s -a anna && echo "$1" >>/etc/hosts', HOSTS, stdin="word\n" * 2, check=True)


def test_a_client_saves_on_both_pairs_through_one_name(tmp_path):
    (typed,) = shown_blocks("guide/several-pairs.md", "sh")
    with started_pair(tmp_path) as pair:
        first, second = pair.nodes
        serve(pair, first, "files")
        serve(Pair(tmp_path, pair.nodes), second, "archive")
        first.run(typed, check=True)
        smbclient = "smbclient -s /dev/null -U anna%word"
        assert "Disk|archive|" in first.run(f"{smbclient} -g -L nas", check=True).stdout
        for share in ("files", "archive"):
            first.run(f"{smbclient} //nas/{share} -c 'put /etc/hostname saved'", check=True)
            assert second.read(f"/srv/files/{share}/saved") == f"{first.name}\n"
        second.power_off()
        first.run(f"{smbclient} //nas/files -c 'ls saved'", check=True)
