"""Administrators, the top folder of a share, and private folders, with a real Samba."""

from __future__ import annotations

import re

import pytest

from orchestrator.config.stack_sections import SambaSection
from orchestrator.subjects.shares.section import ShareSection as Share
from orchestrator.text.read_shell_scripts import PACKAGE
from tests.shares.samba_support import Samba
from tests.support.containers import started

pytestmark = pytest.mark.timeout(1200)  # the image may have to be built

DENIED = {"ACCESS_DENIED"}
NEW_PAIR = SambaSection(admins=["@admins"], streams=True, guest_fallback=False, multichannel=False)
ONLY_ANNA = "ACL:anna:ALLOWED/OI|CI/FULL"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with started(tmp_path_factory.mktemp("samba"), names=["nas"]) as (node,):
        made = Samba(node)
        made.sh("cp /usr/share/samba/smb.conf /etc/samba/ && groupadd admins && chmod 755 /srv/files")
        made.add_user("anna")
        made.add_user("bob")
        made.add_user("boss", "-G admins")
        yield made


@pytest.fixture
def samba(server):
    server.settings = NEW_PAIR
    return server


def codes(problems):
    return [one.code.removeprefix("share-top-") for one in problems]


def test_no_user_changes_the_top_and_all_else_works_as_without_administrators(samba):
    samba.serve(team=Share(), plain=Share())
    assert codes(samba.tops(team=Share())) == ["changeable"]
    assert not samba.tops(mends=True, team=Share()) + samba.tops(team=Share())
    for change in (("--set", ONLY_ANNA), ("--add", "ACL:Everyone:ALLOWED/0/FULL"), ("--chown", "anna")):
        assert samba.acl("anna", "team", "/", *change) == DENIED
    shown = []
    for share in ("team", "plain"):
        assert not samba.ask("anna", share, "mkdir d; put /etc/hosts f; put /etc/hosts d/f")
        shown.append(
            samba.sh(f"cd /srv/files/{share} && getfacl -n d f d/f && smbcacls //127.0.0.1/{share} f -U bob%word")
        )
    assert shown[0] == shown[1]
    assert not samba.ask("bob", "team", "put /etc/passwd f; rename f g; del g; deltree d")


@pytest.mark.long
def test_an_administrator_repairs_and_takes_over_what_a_user_has_locked(samba):
    samba.serve(locked=Share(write=["anna", "bob"]))
    assert not samba.ask("anna", "locked", "mkdir d; put /etc/hosts d/f")
    assert not samba.acl("anna", "locked", "d", "--set", ONLY_ANNA)
    assert samba.ask("bob", "locked", "get d/f /dev/null") == DENIED
    assert not samba.acl("boss", "locked", "d", "--chown", "bob")
    assert not samba.acl("boss", "locked", "d", "--set", "ACL:bob:ALLOWED/OI|CI/FULL")
    assert samba.acl("anna", "locked", "d", "--set", ONLY_ANNA) == DENIED
    assert not samba.ask("bob", "locked", "get d/f /dev/null")


@pytest.mark.long
def test_a_lockout_from_before_is_named_widened_by_nobody_but_an_administrator_and_cannot_come_again(samba):
    share = Share(write=["anna", "bob"])
    samba.settings = SambaSection()
    samba.serve(old=share)
    assert not samba.tops(mends=True, old=share)
    assert not samba.acl("anna", "old", "/", "--chown", "anna") | samba.acl("anna", "old", "/", "--set", ONLY_ANNA)
    assert codes(samba.tops(mends=True, old=share)) == ["narrow"]
    samba.settings = NEW_PAIR
    samba.serve(old=share)
    assert codes(samba.tops(mends=True, old=share)) == ["mended", "narrow"]
    assert [samba.rights(user, "old") for user in ("anna", "bob")] == ["rw", ""]
    assert samba.acl("anna", "old", "/", "--set", ONLY_ANNA) == DENIED, "although she owns the folder"
    (advised,) = re.findall(r"^    (smbcacls .*)", (PACKAGE / "docs/guide/shares.md").read_text(), re.MULTILINE)
    samba.sh(advised.replace("192.0.2.50/files", "127.0.0.1/old").replace("boss", "boss%word"))
    samba.tops(mends=True, old=share)
    assert (samba.rights("bob", "old"), samba.tops(old=share)) == ("rw", [])
    assert samba.acl("bob", "old", "/", "--set", ONLY_ANNA) == DENIED


@pytest.mark.long
def test_up_closes_a_top_to_logins_and_keeps_what_an_administrator_lets_files_inherit(samba):
    samba.serve(wide=Share())
    entries = "ACL:Everyone:ALLOWED/0/FULL,ACL:anna:ALLOWED/OI|CI/FULL"
    assert not samba.acl("boss", "wide", "/", "--set", entries)
    assert codes(samba.tops(wide=Share())) == ["changeable", "open"]
    assert codes(samba.tops(mends=True, wide=Share())) == ["mended"]
    assert samba.node.run("setpriv --reuid nobody --regid nogroup --clear-groups ls /srv/files/wide").returncode
    assert samba.acl("bob", "wide", "/", "--set", ONLY_ANNA) == DENIED
    assert not samba.ask("anna", "wide", "put /etc/hosts hers")
    assert (samba.rights("bob", "wide"), samba.ask("bob", "wide", "get hers /dev/null")) == ("rw", DENIED)


@pytest.mark.long
def test_an_acl_that_root_has_replaced_does_not_come_back(samba):
    samba.serve(reset=Share())
    assert not samba.acl("anna", "reset", "/", "--set", ONLY_ANNA)
    samba.sh("setfacl -b /srv/files/reset && chmod 2770 /srv/files/reset")
    assert codes(samba.tops(mends=True, reset=Share())) == ["mended"]
    assert (samba.rights("bob", "reset"), samba.acl("bob", "reset", "/", "--set", ONLY_ANNA)) == ("rw", DENIED)


def test_no_link_is_followed_to_a_top(samba):
    samba.sh("mkdir -m 777 /elsewhere && ln -s /elsewhere /srv/files/link")
    assert codes(samba.tops(mends=True, link=Share())) == ["unread"]
    assert not samba.sh("getfattr -m - /elsewhere")


@pytest.mark.long
def test_an_administrator_who_is_taken_off_the_list_loses_the_connection(samba):
    samba.serve(live=Share(admins=["anna"]), other=Share())
    with samba.connected("anna", "live") as former, samba.connected("anna", "other") as kept:
        samba.serve(live=Share(), other=Share())
        assert [bool(client("put /etc/hosts late")) for client in (former, kept)] == [True, False]


def test_a_private_folder_is_for_its_user_alone_and_not_for_a_later_one_of_that_name(samba):
    path = "Tom's $(id) homes"
    shares = {"home": Share(path=path, private=True), "homes-of-all": Share(path=path, read=["@admins"])}
    samba.serve(**shares)
    samba.add_user("carl", "-u 2001")
    assert not samba.ask("carl", "home", "put /etc/hosts diary") | samba.ask("bob", "home", "put /etc/hosts own")
    assert samba.ask("bob", "home", "get diary /dev/null") == {"OBJECT_NAME_NOT_FOUND"}
    assert samba.ask("bob", "home", "get ../carl/diary /dev/null")
    samba.sh("smbpasswd -x carl && userdel -f carl")
    samba.add_user("carl", "-u 2002")
    assert samba.ask("carl", "home", "get diary /dev/null") == {"OBJECT_NAME_NOT_FOUND"}
    assert not samba.ask("boss", "homes-of-all", 'get "carl (owner 2001)/diary" /dev/null')
    samba.node.write(f"/srv/files/{path}/anna/welcome", "made by root")
    assert not samba.ask("anna", "home", "get welcome /dev/null; put /etc/hosts own")
    assert not samba.refusals(shares)


@pytest.mark.long
def test_windows_is_asked_for_a_password_and_is_offered_no_further_address(samba):
    samba.sh("sed -i '/^\\[global\\]/a map to guest = bad user' /etc/samba/smb.conf")
    for settings, refusal, offers in ((SambaSection(), "ACCESS_DENIED", "Yes"), (NEW_PAIR, "LOGON_FAILURE", "No")):
        samba.settings = settings
        samba.serve(team=Share())
        assert samba.ask("stranger", "team", "ls") == {refusal}
        assert samba.sh("testparm -s --parameter-name='server multi channel support'") == offers
    samba.serve(team=Share(), scans=Share(guests="write"))
    assert samba.rights("stranger", "scans") == "rw"


@pytest.mark.long
def test_a_mac_sees_the_limit_of_time_machine_and_each_share_has_streams(samba):
    samba.serve(backups=Share(time_machine="100M", private=True), team=Share())
    said = samba.sh("smbclient //127.0.0.1/backups -U anna%word -c ls")
    count, size = map(int, re.search(r"(\d+) blocks of size (\d+)", said).groups())
    assert count * size == 100 << 20
    for share in ("backups", "team"):
        assert not samba.ask("anna", share, "put /etc/hosts f; put /etc/hosts f:Zone.Identifier; put /etc/hosts ._g")
        assert "Zone.Identifier" in samba.sh(f"smbclient //127.0.0.1/{share} -U anna%word -c 'allinfo f'")
