"""`move-in` from an SMB share, which needs a real kernel. tests/users/test_old_nas.py has the other sources."""

import pytest
from attrs import evolve

from tests.lab import working_day_support as day
from tests.lab.growing_office_support import as_client, typed
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.versions_support import serving
from tests.users.apple_double_support import FINDER_INFO, apple_double

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def copy_from_own_share(pair):
    """The pair plays the old server, too."""
    anna, text = day.Server(day.ADDRESSES[day.ONE_SERVES]), day.local_file(pair, 3)
    day.smbclient(
        pair, anna, ["mkdir old", "mkdir old/@eaDir", f'put {text} "old/Brief für Zoë"', f"put {text} old/@eaDir/x"]
    )
    line = f"orchestrate move-in //{anna.addresses[0]}/files/old files/new --user {day.USER} --password-stdin --yes"
    said = typed(pair, f"echo {day.PASSWORD} | {line}")
    assert ("Files copied: 1" in said, "Nothing is wrong" in said) == (True, True)
    day.smbclient(pair, anna, ['get "new/Brief für Zoë" back', f'put {text} "new/Brief für Zoë"'])
    assert (pair.folder / "back").read_bytes() == (pair.folder / text).read_bytes()
    keep_rights_that_were_set_here(pair, anna, text, f"echo {day.PASSWORD} | {line}")
    bring_the_acls_along(pair, anna, text, f"echo {day.PASSWORD} | {line}")


def bring_the_acls_along(pair, anna, text, copy):
    boss, bob = evolve(anna, user="boss"), evolve(anna, user="bob")
    day.smbclient(pair, anna, ["mkdir old/board", f"put {text} old/board/minutes", f"put {text} old/single"])
    for path, flags in (("old/board", "OI|CI"), ("old/single", "0")):
        assert not as_client(pair, boss, "smbcacls", path, "--set", f"ACL:anna:ALLOWED/{flags}/FULL")
    assert "Closed" not in typed(pair, copy)
    for name in ("new/board/minutes", "new/single"):
        day.smbclient(pair, anna, [f"get {name} back", f"put {text} {name}"])
        assert "ACCESS_DENIED" in as_client(pair, bob, "smbclient", "-c", f"get {name} back")


def keep_rights_that_were_set_here(pair, anna, text, copy):
    day.smbclient(pair, anna, ["mkdir old/hr", f"put {text} old/hr/first"])
    assert "warning" not in typed(pair, copy)
    typed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin boss --group admins")
    typed(pair, f"echo {day.PASSWORD} | orchestrate user add --password-stdin bob")
    boss, bob = evolve(anna, user="boss"), evolve(anna, user="bob")
    day.smbclient(pair, anna, [f"put {text} new/hr/hers"])
    assert not as_client(pair, boss, "smbcacls", "new/hr", "--set", "ACL:bob:ALLOWED/OI|CI/FULL")
    day.smbclient(pair, anna, ["mkdir old/hr/later", f"put {text} old/hr/later/file"])
    assert "keep the rights set on the pair: 1" in typed(pair, copy)
    for name in ("new/hr/first", "new/hr/later/file"):
        day.smbclient(pair, bob, [f"put {text} {name}"])
        assert "ACCESS_DENIED" in as_client(pair, anna, "smbclient", "-c", f"get {name} back")


def copy_files_of_a_mac(pair):
    anna, node = day.Server(day.ADDRESSES[day.ONE_SERVES]), serving(pair)
    double = apple_double(FINDER_INFO, {"com.apple.metadata:_kMDItemUserTags": b"red"}).hex()
    write = f'import sys; sys.stdout.buffer.write(bytes.fromhex("{double}"))'
    pair.lab.run(
        node,
        f"mkdir -m 777 /root/usb && cd /root/usb && echo text >a && chmod 666 a && python3 -c '{write}' >._a",
        check=True,
    )
    assert "now a part of NAME: 1" in typed(pair, "orchestrate move-in /root/usb files/mac")
    day.smbclient(pair, anna, ["get mac/a:AFP_AfpInfo info", "get mac/a:com.apple.metadata\uf022_kMDItemUserTags tags"])
    assert ((pair.folder / "info").read_bytes()[16:48], (pair.folder / "tags").read_bytes()) == (FINDER_INFO, b"red")
    day.smbclient(pair, anna, ["deltree mac"])


@in_both_layouts
def test_the_files_of_a_share_can_be_used_by_its_users(finished):
    copy_from_own_share(finished)


@where_both_serve
def test_the_files_of_a_mac_get_their_streams(finished):
    copy_files_of_a_mac(finished)
