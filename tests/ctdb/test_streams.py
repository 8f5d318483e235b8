"""Samba's own tests of streams and of Apple's extensions pass on a new pair's share."""

from __future__ import annotations

import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from fixtures.lab.containers import NAMES
from fixtures.lab.layout import GFS2_PACKAGES
from orchestrator.config.stack_sections import SambaSection
from orchestrator.subjects.shares.section import NEW_PAIR_SAMBA_KEYS, SHARES_GROUP, ShareSection
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from tests.ctdb.pair_support import Pair, with_ctdb
from tests.shares.samba_support import Samba
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started
from tests.support.parts import protect_top_folders

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
SUITES = ("smb2.streams", "vfs.fruit")
NEW_PAIR = "".join(f"{key} = {value}\n" for key, value in NEW_PAIR_SAMBA_KEYS.items()) + 'admins = ["@admins"]\n'
SHARES = (
    '[share.both]\npath = "both"\nwrite = ["*"]\n[share.home]\npath = "home"\nprivate = true\ntime_machine = "1G"\n'
)
FOR_THE_SUITE = "[global]\nfruit:nfs_aces = yes\nfruit:copyfile = yes\n"
"""A third of vfs.fruit does not begin unless the server offers these two, which a pair does not."""
FAILS_ON_EVERY_SAMBA = ["smb2.streams.rename2"]
"""By Samba's own list, selftest/knownfail."""


def outcomes(client, address, share):
    command = 'cd /tmp && smbtorture "//$1/$2" -U anna%word "--option=torture:localdir=/srv/files/$2" "$3"'
    return {
        f"{suite}.{name}": outcome
        for suite in SUITES
        for outcome, name in re.findall(
            r"^(success|failure|error|skip): (.+?)(?: \[)?$",
            client.run(command, address, share, suite, timeout=800).stdout,
            re.MULTILINE,
        )
    }


def test_with_one_node_and_with_ctdb(tmp_path):
    with started(tmp_path, (*NAMES, "single"), flavour="office", packages=GFS2_PACKAGES) as (first, second, single):
        pair, alone = Pair(tmp_path, first, second), Samba(single)
        pair.configure(with_ctdb("10.99.0.50/24") + NEW_PAIR + SHARES)
        for node in pair.nodes:
            node.run(f"groupadd -g {SHARES_GID} {SHARES_GROUP} && useradd -u 2000 anna", check=True)
        first.run(f"cd /srv/files && chmod 755 . && install -d -m 2770 -g {SHARES_GROUP} both home", check=True)
        pair.start("ctdb", "samba", "addresses")
        first.run("smbpasswd -s -a anna", stdin="word\n" * 2, check=True)
        assert not protect_top_folders(pair.config, ContainerTransport(pair.nodes), first.name)
        alone.settings = SambaSection(admins=["@admins"], streams=True, guest_fallback=False, multichannel=False)
        alone.add_user("anna", "-u 2000")
        alone.serve(one=ShareSection())
        assert not alone.tops(mends=True, one=ShareSection())
        for node in (first, second, single):
            node.run("cat >>/etc/samba/smb.conf && smbcontrol smbd reload-config", stdin=FOR_THE_SUITE, check=True)
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(partial(outcomes, single), (single.address, "10.99.0.50"), ("one", "both")))
        for node in pair.nodes:
            assert Samba(node).acl("anna", "both", "/", "--set", "ACL:anna:ALLOWED/0/FULL") == {"ACCESS_DENIED"}
            assert not Samba(node).ask("anna", "home", "put /etc/hosts own")
    for found in results:
        print(Counter(found.values()))
        assert (
            sorted(name for name, outcome in found.items() if outcome in ("failure", "error")) == FAILS_ON_EVERY_SAMBA
        )
        assert list(found.values()).count("success") >= 40
