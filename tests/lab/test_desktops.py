"""What `init` sets up for Windows and macOS, in the office: the pair's name follows its address."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fixtures.clients import discovery
from fixtures.lab.layout import CLIENT
from orchestrator.subjects.discovery.files import UNIT
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_offices
from tests.lab.office import until
from tests.lab.task_pages import type_here, type_well
from tests.lab.tutorial_support import held_addresses

pytestmark = pytest.mark.timeout(2400)

FIRST = "10.99.0.50"
AS_ANNA = f"//{FIRST}/files -U anna%her-word"
ANNAS_SID = "S-1-22-1-70000"
OUR_CODES = ("share-top", "not-announced", "small-attributes", "newer-samba", "offer", "own-share", "server-settings")


def ask(pair):
    script = f"python3 - 10.99.0.40 linux-nas <<'END'\n{Path(discovery.__file__).read_text()}END"
    return json.loads(pair.sh(CLIENT, script))


def until_listed(pair):
    until(lambda: all(ask(pair).values()), "clients find the pair")
    return ask(pair)


def holder(pair):
    return N1 if FIRST in held_addresses(pair, N1) else N2


def findings(pair):
    said = type_here(pair, "orchestrate check --json")
    print(said.out)
    return [code for code in OUR_CODES if f'"{code}' in said.out]


@in_both_offices
def test_a_new_pair_is_found_by_its_name_and_keeps_its_rights_through_a_move(own_copy):
    pair, addresses = own_copy, list(own_copy.anna.addresses)
    pair.lab.run(CLIENT, "cp /etc/os-release /mnt/hello", check=True)
    seen = until_listed(pair)
    assert [name for _, name in seen["computers"]] == ["LINUX-NAS/Workgroup:WORKGROUP"]
    assert seen["addresses"] == addresses
    # smbcacls has to fail, and its words are judged. To look up a name, a busy node takes longer than it waits.
    lock_out = f"smbcacls {AS_ANNA} / --numeric --set ACL:{ANNAS_SID}:ALLOWED/0/FULL 2>&1 || true"
    assert "ACCESS_DENIED" in pair.sh(N1, lock_out)
    put = f"smbclient {AS_ANNA} -c 'put /root/stream hello:large'"
    pair.sh(N1, f"head -c 30000 /dev/urandom >/root/stream && {put}")

    print(type_well(pair, "orchestrate up").out)
    old = holder(pair)
    print(type_well(pair, "orchestrate move " + (f"--from {old}" if pair.both_serve else "files")).out)
    assert holder(pair) != old
    assert until_listed(pair) == seen
    assert not pair.sh(old, "pgrep -x 'avahi-daemon|wsdd2' || true")  # pgrep fails if it finds none
    assert "ACCESS_DENIED" in pair.sh(N1, lock_out)
    pair.sh(N1, f"smbclient {AS_ANNA} -c 'get hello:large /root/back' && cmp /root/stream /root/back")
    assert findings(pair) == []

    pair.sh(old, f"mv /usr/sbin/wsdd2 /root && systemctl stop {UNIT}")
    pair.sh(holder(pair), "chmod 2777 /srv/files/files")
    type_well(pair, "orchestrate move " + ("--back" if pair.both_serve else "files"))
    assert findings(pair) == ["share-top", "not-announced"]
    pair.sh(old, "mv /root/wsdd2 /usr/sbin")
    said = type_well(pair, "orchestrate up")
    assert "could reach its files" in said.err
    assert until_listed(pair) == seen
    assert "ACCESS_DENIED" in pair.sh(N1, lock_out)
    # is-enabled fails for a masked unit, and its words are judged
    assert pair.sh(N2, f"systemctl is-enabled {UNIT} wsdd2 avahi-daemon || true").split() == [
        "enabled",
        *["masked"] * 2,
    ]

    pair.at.write_text(pair.at.read_text().replace("announce = true", "announce = false"))
    type_well(pair, "orchestrate up --apply-config")
    assert ask(pair) == {"computers": [], "addresses": []}
    # is-enabled also fails for a disabled unit
    assert pair.sh(N2, "systemctl is-enabled wsdd2 avahi-daemon || true").split() == ["disabled"] * 2
