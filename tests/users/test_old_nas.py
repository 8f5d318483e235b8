"""Types docs/start/migrating.md for a hand-made Samba, whose users have other numbers and other SIDs."""

from __future__ import annotations

import re
import subprocess
from functools import partial

import pytest

from fixtures.lab.containers import NAMES
from orchestrator.config import load
from tests.support.containers import started
from tests.support.manual import manual_text
from tests.support.parts import protect_top_folders
from tests.users.pair_support import CLUSTER, OWN_SHARES, PREPARE, Pair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]  # the image may have to be built

PAGE = manual_text("migrating#Bringing an old NAS's files over")
USERS = ("anna", "bob", "carl")
TABLE = 'user,password,groups\nanna,the-word,"staff, sales"\nbob,the-word,"staff, sales"\ncarl,the-word,staff\n'
OLD_NAS = """set -e
mkdir /volume1 /srv/files/old && mount --bind /srv/files/old /volume1 && groupadd sales
install -d -m 2777 -g users /volume1/office
for user in carl bob anna gone; do useradd -g users $user && printf 'the-word\\nthe-word\\n' | smbpasswd -sa $user; done
gpasswd -M anna,bob sales
printf '[office]\\npath = /volume1/office\\nread only = no\\nvfs objects = streams_xattr acl_xattr\\n' >/etc/samba/smb.conf
printf 'create mask = 660\\ndirectory mask = 770\\n' >>/etc/samba/smb.conf
smbd && until ss -Hltn sport 445 | grep -q .; do sleep 0.1; done
as() { smbclient //127.0.0.1/office -U $1%the-word -c "$2"; }
acl() { smbcacls //127.0.0.1/office "$1" -U anna%the-word --set "$2"; }
as anna 'mkdir hr; mkdir sales; put /etc/hosts "für alle"; put /etc/hosts doc; put /etc/hosts doc:note; put /etc/hosts .plan'
acl hr 'ACL:anna:ALLOWED/OI|CI/FULL'
acl .plan 'ACL:anna:ALLOWED/0/FULL,ACL:bob:ALLOWED/0/READ'
acl sales "ACL:S-1-22-2-$(getent group sales | cut -d: -f3):ALLOWED/OI|CI/FULL"
as anna 'put /etc/hosts hr/pay; put /etc/hosts sales/offer'
as gone 'put /etc/hosts left'
ssh-keygen -A && mkdir -p /root/.ssh && cat >/root/.ssh/authorized_keys && /usr/sbin/sshd -o PasswordAuthentication=yes
"""
KEY = """rm -f /root/key; ssh-keygen -qt ed25519 -N '' -f /root/key && mkdir -p /root/.ssh && cat /root/key.pub &&
printf 'IdentityFile /root/key\\nStrictHostKeyChecking accept-new\\n' >/root/.ssh/config"""
OLD_RSYNC = """#!/bin/sh
case ${3%%e.*} in *[AX]*) echo 'rsync: ACLs are not supported on this server' >&2; exit 1 ;; esac
[ "$1" != --version ] || { echo 'rsync version 3.1.2 protocol version 31: no ACLs, no xattrs'; exit; }
exec /usr/bin/rsync "$@"
"""
FILES = ("für alle", ".plan", "hr/pay", "sales/offer", "left")


def rights(node):
    """For each user, "r" and "w" for each file."""
    found = {}
    for user in USERS:
        commands = ";".join(f'get "{name}" /dev/null; put /etc/hosts "{name}"' for name in FILES)
        said = node.run('smbclient //127.0.0.1/office -U "$1%the-word" -c "$2" 2>&1', user, commands).stdout
        said = said.replace("\\", "/")
        found[user] = ["r" * (f"getting file /{name} " in said) + "w" * (f" as /{name} " in said) for name in FILES]
    return found


def copies_twice(pair, line, node, old):
    """Between the copies, people work on both servers."""
    make = (
        'cd /volume1/office; mkdir @eaDir old; for name in old/a edited-here "$1" @eaDir/x; do echo old >"$name"; done'
    )
    old.run(f"{make}; touch -d yesterday edited-here", "two\nlines", check=True)
    assert pair.type(line)["copied"] == 9
    old.run('cd /volume1/office; rm -r old edited-here "$1"; echo new >late', "two\nlines", check=True)
    node.run("cd /srv/files/office; echo here >edited-here; touch -d 2001-01-01 made-here", check=True)
    assert pair.type(line)["deleted"] == 2
    found = node.run("cd /srv/files/office; ls -d @eaDir old two* late *-here; stat -c %a:%G .").stdout
    assert found.split() == ["edited-here", "late", "made-here", "2770:smb-shares"]
    old.run("touch -d yesterday /volume1/office/late", check=True)  # as when an older state is restored there
    done = pair.type(line)
    assert (done["conflict"], done["deleted"], node.run("cat /srv/files/office/late").stdout) == (1, 0, "new\n")
    node.run("rm '/srv/files/office/late (from the old server)'", check=True)
    keeps_the_files_of_a_disk_that_is_away(pair, line, node, old)


def keeps_the_files_of_a_disk_that_is_away(pair, line, node, old):
    listing = partial(node.run, "cd /srv/files/office; find . ! -name other | sort", check=True)
    before = listing().stdout
    old.run("mount -t tmpfs none /volume1/office/hr", check=True)
    done = pair.type(line)
    assert (done["deleted"], done["spared"], listing().stdout) == (0, 1, before)
    old.run("umount /volume1/office/hr", check=True)
    pair.type(line)
    old.run("mount -t tmpfs none /volume1/office", check=True)
    pair.type(line, code=4)
    assert "office is empty" in "".join(pair.visible[-2:])
    old.run("touch /volume1/office/other", check=True)
    done = pair.type(line)
    assert (done["copied"], done["deleted"], done["spared"], listing().stdout) == (1, 0, 7, before)
    old.run("umount /volume1/office", check=True)
    node.run("rm /srv/files/office/other", check=True)


def keeps_rights_that_were_set_here(pair, node, old):
    """The old server shows all as open, as one with ACLs of its own does. To rsync, the brackets would be a wildcard."""
    line, folder = "move-in root@old-nas:/volume1/open office/open", "a/pay [1]"
    make = 'umask 0; mkdir -p "/volume1/open/$1" && cd /volume1/open && shift && for one; do date +%N >"$one"; done'
    old.run(make, folder, f"{folder}/first", "single", "a/plain", check=True)
    pair.type(line)
    pair.type("user add boss --group admins", "the-word")
    for name, flags in ((folder, "OI|CI"), ("single", "0")):
        acl = ("--set", f"ACL:anna:ALLOWED/{flags}/FULL")
        subprocess.run(pair.client("smbcacls", "boss", "the-word", f"open/{name}", *acl, share="office"), check=True)
    for _ in range(2):
        old.run(make, folder, f"{folder}/later", "single", check=True)
        old.run("cd /volume1/open && chown bob a/plain && chmod 600 a/plain && touch -d '+1 min' single", check=True)
        assert pair.type(line)["own_rights"] == 2
        for name, reader in {
            f"{folder}/first": "anna",
            f"{folder}/later": "anna",
            "single": "anna",
            "a/plain": "bob",
        }.items():
            get = f'get "open/{name}" /dev/null'
            assert [one for one in USERS if pair.can(one, "the-word", get, share="office")] == [reader], name
        assert node.run("cat /srv/files/office/open/single").stdout == old.run("cat /volume1/open/single").stdout


def keeps_both_sides_and_what_was_deleted_here(pair, node, old):
    line, there, here = (
        "move-in root@old-nas:/volume1/both office/both",
        "cd /volume1/both",
        "cd /srv/files/office/both",
    )
    old.run(
        f"umask 0; mkdir /volume1/both; {there}; for one in a.odt b gone kept; do echo first >$one; done", check=True
    )
    pair.type(line)
    node.run(f"{here}; echo here >a.odt; echo here >b; touch -d '+1 hour' b; rm gone", check=True)
    old.run(f"{there}; echo later there | tee a.odt b; touch -d '+1 min' a.odt", check=True)
    plan = pair.type(f"{line} --plan", code=10)
    assert [(one["action"], one["path"]) for one in plan["names"]] == [
        ("conflict", "office/both/a.odt"),
        ("conflict", "office/both/b"),
        ("deleted_here", "office/both/gone"),
    ]
    assert [pair.type(line)["conflict"] for _ in range(2)] == [2, 0]
    assert node.run(f"{here}; grep . *").stdout.splitlines() == [
        "a (from the old server).odt:later there",
        "a.odt:here",
        "b:here",
        "b (from the old server):later there",
        "kept:first",
    ]
    assert pair.type(f"{line} --with-deleted")["copied"] == 1


def keeps_closed_what_only_a_windows_acl_closes(pair, old):
    """Such a server has the mode 777 everywhere. An old rsync knows neither --acls, nor --xattrs."""
    line = "move-in root@old-nas:/volume1/windows office/windows"
    old.run(
        "mkdir /volume1/windows && cd /volume1/windows && cp -a ../office/hr . && echo plain >hr/plain && "
        "echo all >all && setfacl -Rbk . && chmod -R 777 .",
        check=True,
    )
    old.write("/usr/local/bin/rsync", OLD_RSYNC, 0o755)

    def readers(name):
        return [one for one in USERS if pair.can(one, "the-word", f"get windows/{name} /dev/null", share="office")]

    old.run("mv /usr/bin/getfattr /root", check=True)
    assert [one["path"] for one in pair.type(line)["names"]] == ["office/windows/all", "office/windows/hr"]
    assert (readers("all"), readers("hr/pay")) == ([], [])
    old.run("mv /root/getfattr /usr/bin", check=True)
    assert pair.type(line)["closed"] == 0
    assert (readers("all"), readers("hr/pay"), readers("hr/plain")) == (list(USERS), ["anna"], ["anna"])
    old.run("rm /usr/local/bin/rsync", check=True)


def copies_with_a_password_and_from_a_folder(pair, node, old):
    old.run(
        "useradd -m keeper && echo 'keeper:a b$c' | chpasswd && runuser -u keeper -- touch /home/keeper/x", check=True
    )
    line = "move-in keeper@old-nas:/home/keeper office/kept"
    pair.type(line, "wrong", code=4)
    assert "Permission denied" in "".join(pair.visible[-2:])
    assert pair.type(line, "a b$c")["copied"] > 0
    assert not [one for one in pair.visible if "a b$c" in one]
    assert node.run("ls /dev/shm | grep orchestrate").stdout == ""
    assert pair.type("move-in /srv/files/office/kept office/again")["copied"] > 0
    assert pair.can("anna", "the-word", "put /etc/hosts again/new", share="office")


def test_everybody_has_the_rights_of_before(tmp_path):
    with started(tmp_path, (*NAMES, "old-nas")) as (first, second, old):
        for node in (first, second):
            node.run(PREPARE, stdin=OWN_SHARES, check=True)
        old.run(OLD_NAS, stdin=first.run(KEY, check=True).stdout, check=True)
        before = rights(old)
        assert [one[1:4] for one in before.values()] == [["rw", "rw", "rw"], ["r", "", "rw"], ["", "", ""]]
        pair = Pair(tmp_path, (first, second))
        (share,) = re.findall(r"```toml\n(.*?)```", PAGE, re.DOTALL)
        pair.path.write_text(f'{CLUSTER}{share}\n[samba]\nadmins = ["@admins"]\nstreams = true\n')
        (tmp_path / "users.csv").write_text(TABLE)
        pair.serve(first)
        first.run("install -d -m 2770 -g smb-shares /srv/files/office", check=True)
        up = partial(protect_top_folders, load(pair.path), pair, first.name)
        for line in re.findall(r"^ {7}orchestrate (\S.*)", PAGE, re.MULTILINE):
            if line.startswith("up"):  # containers have no DRBD, so this is only the end of `up`
                assert not up()
            elif line.startswith("move-in"):
                copies_twice(pair, line, first, old)
            elif line.startswith("check-files"):
                assert [one["path"] for one in pair.type(line, code=10)["files"]] == ["office/left"]
            else:
                pair.type(line.replace("users.csv", str(tmp_path / "users.csv")))
        assert pair.can("anna", "the-word", "get doc:note /dev/null", share="office")
        assert rights(first) == before
        assert pair.can("anna", "the-word", "put /etc/hosts hr/new", share="office")
        copies_with_a_password_and_from_a_folder(pair, first, old)
        keeps_rights_that_were_set_here(pair, first, old)
        keeps_both_sides_and_what_was_deleted_here(pair, first, old)
        keeps_closed_what_only_a_windows_acl_closes(pair, old)
        assert not pair.can("bob", "the-word", "get hr/new /dev/null", share="office")
        assert first.run("smbcacls //127.0.0.1/office / -U anna%the-word --set ACL:anna:ALLOWED/0/FULL").returncode
