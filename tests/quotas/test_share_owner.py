"""Real files get the owner that stands for their share."""

import os
import stat
import subprocess
from pathlib import Path

import pytest

from orchestrator.subjects.contents.on_node.walk import Walk
from orchestrator.subjects.quotas.on_node import share_owner
from orchestrator.subjects.quotas.on_node.record import changing_record
from orchestrator.subjects.shares import top_on_node as acl

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
ANNA, BOB, SHARE = 70000, 70001, 60710


@pytest.fixture
def file(tmp_path):
    """Anna's. The mask takes from Bob the right to write."""
    path = tmp_path / "hers"
    path.write_text("text")
    os.chown(path, ANNA, 60999)
    subprocess.run(["setfacl", "--set", f"u::rw,u:{BOB}:rw,g::-,m::r,o::-", path], check=True)
    with path.open() as opened:
        yield opened.fileno()


def rights_of(file, uid):
    """As the kernel decides."""
    path = f"/proc/self/fd/{file}"
    return "".join(
        letter
        for letter in "rw"
        if not subprocess.run(
            ["test", f"-{letter}", path], user=uid, group=uid, pass_fds=[file], check=False
        ).returncode
    )


def test_nobody_gains_or_loses_a_right(file):
    before = acl.derived_descriptor(file, 0)
    assert (rights_of(file, ANNA), rights_of(file, BOB)) == ("rw", "r")
    share_owner.give_file(file, SHARE)
    assert (os.fstat(file).st_uid, rights_of(file, ANNA), rights_of(file, BOB)) == (SHARE, "rw", "r")
    assert acl.stored_descriptor(file) == before


def test_the_digest_of_a_file_is_that_of_samba_4_22(file):
    """With another one, its Windows ACL would be taken for an outdated one, and replaced."""
    rights = f"u::rwx,u:{ANNA}:rwx,g::-,g:60999:-,m::rwx,o::-"
    subprocess.run(["setfacl", "--set", rights, f"/proc/self/fd/{file}"], pass_fds=[file], check=True)
    assert acl.posix_digest(file).hex() == "272f8708080f571d4abebded2d3933b65814ed2f29a0373efd800f6e64db9d0f"


@pytest.mark.parametrize("step", ["setxattr", "fchown"])
def test_an_interruption_keeps_the_windows_acl(file, monkeypatch, step):
    denied = acl.Ace(acl.DENY, 0, acl.FULL_CONTROL, acl.sid(22, 1, BOB))
    windows = acl.derived_descriptor(file, 0)._replace(aces=(denied,))
    acl.store_descriptor(file, windows)
    real = getattr(os, step)

    def interrupted(*arguments):
        real(*arguments)
        if acl.WINDOWS_ACL not in arguments:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012 - the patch ends with it
        patch.setattr(os, step, interrupted)
        share_owner.give_file(file, SHARE)
    assert acl.stored_descriptor(file) == windows


def test_no_link_is_followed_and_folders_pass_their_owner_on(tmp_path, monkeypatch):
    monkeypatch.setattr(os.path, "ismount", lambda _: True)
    (tmp_path / "share/inner").mkdir(parents=True)
    (tmp_path / "outside").write_text("")
    (tmp_path / "share/inner/file").write_text("")
    (tmp_path / "share/link").symlink_to("../outside")
    os.mkfifo(tmp_path / "share/pipe")
    share_owner.give_tree(Walk(str(tmp_path), ()), ["share"], SHARE)
    given = {str(one.relative_to(tmp_path)): one.lstat() for one in tmp_path.rglob("*") if one.lstat().st_uid == SHARE}
    assert {name: bool(one.st_mode & stat.S_ISUID) for name, one in given.items()} == {
        "share": True,
        "share/inner": True,
        "share/inner/file": False,
    }


@pytest.mark.parametrize(
    ("restored", "wanted"),
    [
        ("share/inner/file", {"share", "share/inner", "share/inner/file"}),
        ("share/inner", {"share", "share/inner", "share/inner/file", "share/inner/other"}),
        ("", {"share", "share/inner", "share/inner/file", "share/inner/other", "share/top"}),
        ("share/link", {"share"}),
        ("share/gone/file", {"share"}),
        ("shared", set()),
    ],
)
def test_what_is_restored_into_a_share_counts_for_its_quota(tmp_path, monkeypatch, capsys, restored, wanted):
    monkeypatch.setattr(os.path, "ismount", lambda _: True)
    for folder in ("share/inner", "shared"):
        (tmp_path / folder).mkdir(parents=True)
    for name in ("share/inner/file", "share/inner/other", "share/top", "shared/file"):
        (tmp_path / name).write_text("")
    (tmp_path / "share/link").symlink_to("../shared")
    with changing_record(str(tmp_path)) as record:
        record.owners, record.ready = {"share": SHARE}, ["share"]
    share_owner.join_quotas(str(tmp_path), [Path(restored).parts])
    given = {str(one.relative_to(tmp_path)) for one in tmp_path.rglob("*") if one.lstat().st_uid == SHARE}
    assert (given, capsys.readouterr().out) == (wanted, "")
