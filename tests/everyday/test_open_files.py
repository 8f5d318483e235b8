"""The open files that `move` names: from a real smbd, and from lines in the form of the kernel's NFS server."""

from __future__ import annotations

import pytest

from fixtures.lab.containers import NAMES, SHARED
from orchestrator.subjects.clients.before_move import (
    MOST_LINES,
    OpenFile,
    OpenFiles,
    open_files_lines,
    open_files_script,
    parse_open_files,
)
from orchestrator.subjects.clients.look import NFS, SMB
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.text.sanitize import sanitize_text
from tests.support.containers import started

SAMBA, BOTH = (ServiceSection("r0", SHARED, units=units) for units in (["smbd"], ["smb.service", "nfs-server"]))
SMB_CONF = f"[global]\nserver min protocol = NT1\nread only = no\n[team]\npath = {SHARED}\n[other]\npath = /tmp\n"
# smbclient can lock only with SMB1
CLIENTS = rf"""
export LC_ALL=C.UTF-8
useradd anna; printf 'x\nx\n' | smbpasswd -sa anna; smbd
for file in '{SHARED}/R&D für 19%' {SHARED}/ledger /tmp/elsewhere; do install -o anna /dev/null "$file"; done
client() {{ stdbuf -oL smbclient -U anna%x -m NT1 --option='client min protocol=NT1' "//127.0.0.1/$1" >"/run/$2"; }}
opened() {{ until grep -so 'fnum .*' "/run/$1"; do sleep 0.1; done; }}
until client team first </dev/null; do sleep 0.1; done
(echo 'open "R&D für 19%"'; sleep 1000) | client team a &
(echo 'open elsewhere'; sleep 1000) | client other b &
(echo posix; until grep -qs capabilities /run/c; do sleep 0.1; done; echo 'open ledger'
    number=$(opened c); echo "lock ${{number#* }} w 0 1"; sleep 1000) | client team c &
opened a; opened b
until smbstatus -B | grep -q 'Byte range'; do sleep 0.2; done
"""


def test_samba_tells_who_has_which_file_of_the_mount(tmp_path):
    with started(tmp_path, NAMES[:1]) as (node,):
        node.write("/etc/samba/smb.conf", SMB_CONF)
        node.run(CLIENTS, check=True)
        said = node.run(open_files_script(SAMBA)).stdout
    anna = "anna at 127.0.0.1"
    files = (OpenFile(SMB, "ledger", anna, locked=True), OpenFile(SMB, "R&D für 19%", anna, locked=False))
    assert parse_open_files(sanitize_text(said), SAMBA) == OpenFiles(files)


def test_nfs_names_each_file_once_and_an_inode_that_was_not_found():
    client, file = "/proc/fs/nfsd/clients/3", 'superblock: "93:01:40", filename: "Büro R&D 19%/held-4.2"'
    said = f"""==nfs4
{client}/info:address: "10.99.0.40:871"
{client}/states:- 0x04: {{ type: lock, {file}, owner: "lock id:" }}
{client}/states:- 0x03: {{ type: open, access: -w, deny: --, {file}, owner: "open id:" }}
{client}/states:- 0x05: {{ type: open, access: r-, deny: --, superblock: "08:01:7", filename: "other/disk", owner: "" }}
==mount {SHARED}
{SHARED}
93:01
39
41
39 backup/held 3
==done"""
    assert [(one.path, one.client, one.locked) for one in parse_open_files(said, BOTH).files] == [
        ("Büro R&D 19%/held-4.2", "10.99.0.40", True),
        ("backup/held 3", "", True),
        ("inode 41", "", True),
    ]


@pytest.mark.parametrize("said", ["", "==smb\nUsage: smbstatus", "==mount /srv/files\n==smb\nexit 124: "])
def test_no_answer_is_not_taken_for_no_open_file(said):
    assert parse_open_files(said, BOTH) == OpenFiles(unread=(SMB, NFS))


def test_the_list_is_short_and_steers_no_terminal():
    lines = list(open_files_lines(OpenFiles(tuple(OpenFile(NFS, f"\x1b[2J\n{at}", "", False) for at in range(200)))))
    assert len(lines) == MOST_LINES + 2
    assert "".join(lines).isprintable()
