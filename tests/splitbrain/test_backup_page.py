"""The archive of docs/guide/backup.md, made and unpacked with the page's own lines by the real tar."""

from __future__ import annotations

import os
import re
import shutil
import struct
import subprocess
from pathlib import Path

import pytest

PAGE = (Path(__file__).parents[2] / "docs/guide/backup.md").read_text().partition("## Your own backup program")[2]
ONE_FOLDER, ALL_FILES = re.findall(r"^```sh\n(.*)\n```$", PAGE, re.MULTILINE)
NOBODY = 0xFFFFFFFF
ENTRIES = ((1, 7, NOBODY), (2, 7, 70002), (4, 0, NOBODY), (16, 7, NOBODY), (32, 0, NOBODY))
"""Tag, rights and number: the owner and one more user may write, and the group may not read."""
ATTRIBUTES = {
    "system.posix_acl_access": struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *one) for one in ENTRIES),
    "security.NTACL": b"\4\0\4\0 what Samba stores",
    "user.DOSATTRIB": b"\0\0\5",
}

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root sets owners and Samba's ACLs")


@pytest.mark.parametrize("restore", [ONE_FOLDER, ALL_FILES], ids=["one-folder", "all-files"])
def test_a_restored_file_has_its_rights_and_the_users_stay(tmp_path, restore):
    mount = tmp_path / "mount"
    private, users = mount / "files/accounts/pay.txt", mount / ".orchestrate/users/accounts"
    for file in (private, users):
        file.parent.mkdir(parents=True)
        file.write_text("old")
    os.chown(private, 70001, 70000)
    for name, value in ATTRIBUTES.items():
        os.setxattr(private, name, value)
    pack = re.search(r"orchestrate backup r0 -- (tar .*)", PAGE)[1]
    subprocess.run(["sh", "-c", pack.replace("> ", "> ../")], cwd=mount, check=True)
    shutil.rmtree(private.parent)
    users.write_text("new")

    subprocess.run(["sh", "-c", restore.replace("/srv/files", "mount")], cwd=tmp_path, check=True)

    assert (private.read_text(), private.stat().st_uid, users.read_text()) == ("old", 70001, "new")
    assert {name: os.getxattr(private, name) for name in os.listxattr(private)}.items() >= ATTRIBUTES.items()
