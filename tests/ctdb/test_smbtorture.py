"""Samba's own tests of locks and durable handles do as well through ctdb's address as on a single Samba."""

from __future__ import annotations

import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from fixtures.lab.containers import NAMES
from fixtures.lab.layout import GFS2_PACKAGES
from tests.ctdb.pair_support import Pair, with_ctdb
from tests.support.containers import started

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
SUITES = ("smb2.lock", "smb2.durable-open", "smb2.durable-v2-open")
SINGLE = (
    "[public]\npath = /srv/files/single\nread only = no\nforce user = root\nposix locking = no\nsmb encrypt = desired\n"
)
"""Encrypted, as on a pair. Five of the tests then fail on a single Samba, too."""


def outcomes(client, address):
    return {
        f"{suite}.{name}": outcome
        for suite in SUITES
        for outcome, name in re.findall(
            r"^(success|failure|error|skip): (\S+)",
            client.run('cd /tmp && smbtorture "//$1/public" -U anna%secret "$2"', address, suite, timeout=400).stdout,
            re.MULTILINE,
        )
    }


def test_what_passes_on_a_single_samba_passes_with_ctdb(tmp_path):
    with started(tmp_path, (*NAMES, "single"), flavour="office", packages=GFS2_PACKAGES) as (first, second, single):
        pair = Pair(tmp_path, first, second)
        pair.configure(with_ctdb("10.99.0.50/24"))
        pair.start("ctdb", "samba", "addresses")
        single.run("mkdir /srv/files/single && cat >>/etc/samba/smb.conf && smbd", stdin=SINGLE, check=True)
        for one in (single, first, second):
            one.run("useradd anna && smbpasswd -s -a anna", stdin="secret\n" * 2, check=True)
        with ThreadPoolExecutor() as pool:
            alone, clustered = pool.map(outcomes, (single, single), (single.address, "10.99.0.50"))
    print(f"single: {Counter(alone.values())}, ctdb: {Counter(clustered.values())}")
    passed = [name for name, outcome in alone.items() if outcome == "success"]
    assert {name.rpartition(".")[0] for name in passed} == set(SUITES)
    assert {name: clustered.get(name) for name in passed if clustered.get(name) != "success"} == {}
