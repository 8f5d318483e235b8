"""The recycle bin on a real folder, filled as Samba fills it."""

import os
import re
import time
from collections import deque

import pytest

from orchestrator.subjects.quotas.on_node.kernel import Quota
from orchestrator.subjects.recycle import bin as recycle
from orchestrator.subjects.recycle import keeper, on_node
from orchestrator.subjects.versions.section import VersionsSection
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the bin belongs to root and the shares' group")


@pytest.fixture
def mount(tmp_path):
    recycle.make_bin(str(tmp_path))
    (tmp_path / "files").mkdir()
    (tmp_path / "files").chmod(0o2770)
    return tmp_path


def delete(mount, path, text="old"):
    """Returns when the clock of the file system has moved on."""
    kept = mount / ".orchestrate/bin" / path
    kept.parent.mkdir(parents=True, exist_ok=True)
    kept.write_text(text)
    os.chown(kept, 1234, 60999)
    while mount.stat().st_ctime <= kept.stat().st_ctime:
        os.utime(mount)
    return kept.stat().st_ctime


def take_out(mount, source, target=None, since=0):
    return on_node.take_out(str(mount), source.split("/"), (target or source).split("/"), since)


def left_in_bin(mount):
    top = mount / ".orchestrate/bin"
    return sorted(str(path.relative_to(top)) for path in top.rglob("*"))


def test_the_last_state_comes_back_with_its_owner_and_a_folder_that_its_users_can_write(mount):
    delete(mount, "files/new/a.odt", "first")
    delete(mount, "files/new/Copy #1 of a.odt", "second")
    assert take_out(mount, "files/new/a.odt")["count"] == 1
    back, folder = mount / "files/new/a.odt", (mount / "files/new").stat()
    assert (back.read_text(), back.stat().st_uid, folder.st_uid, folder.st_mode & 0o7777) == (
        "second",
        1234,
        1234,
        0o2770,
    )


def test_a_search_moves_nothing_and_ignores_letter_case(mount):
    delete(mount, "files/Offer.odt")
    found = on_node.take_out(str(mount), ["files", "offer.ODT"], None, 0)
    assert (found["listed"], found["is_file"], list((mount / "files").iterdir())) == (["files/Offer.odt"], True, [])


def test_a_folder_comes_back_under_another_name(mount):
    for path in ("files/d/a", "files/d/e/b", "files/dd/c"):
        delete(mount, path)
    take_out(mount, "files/d", "files/copy")
    files = (path for path in (mount / "files").rglob("*") if path.is_file())
    assert sorted(str(path.relative_to(mount)) for path in files) == ["files/copy/a", "files/copy/e/b"]


def test_only_a_file_from_the_version_is_replaced(mount):
    version_at = delete(mount, "files/d/deleted-before-the-version")
    (mount / "files/d").mkdir()
    for name, written_at in (("restored", version_at - 60), ("saved-meanwhile", version_at + 60)):
        delete(mount, f"files/d/{name}", "from the bin")
        (mount / "files/d" / name).write_text("there")
        os.utime(mount / "files/d" / name, (written_at, written_at))
    take_out(mount, "files/d", since=version_at)
    found = {path.name: path.read_text() for path in (mount / "files/d").iterdir()}
    assert found == {"restored": "from the bin", "saved-meanwhile": "there"}


def test_no_link_is_followed(mount, tmp_path_factory):
    outside = tmp_path_factory.mktemp("outside")
    (outside / "secret").write_text("")
    delete(mount, "files/d/a")
    (mount / "files/d").symlink_to(outside)
    (mount / ".orchestrate/bin/files/link").symlink_to(outside)
    with pytest.raises(OSError, match=r"Not a directory|symbolic links"):
        take_out(mount, "files/d/a")
    recycle.tidy_bin(str(mount), time.time() + 1)
    assert ([path.name for path in outside.iterdir()], left_in_bin(mount)) == (["secret"], [])


@pytest.mark.parametrize(
    ("free_blocks", "is_old", "left"),
    [
        (500, False, ["a/small", "b/large", "b/larger"]),
        (500, True, ["b/large", "b/larger"]),
        (150, False, ["a/small", "b/large", "b/larger"]),
        (149, False, ["a/small", "b/large"]),
        (0, False, ["a/small"]),
    ],
)
def test_it_empties_by_age_and_gives_way_with_what_frees_room(mount, monkeypatch, free_blocks, is_old, left):
    times = [delete(mount, path, "x" * size) for path, size in (("a/small", 3), ("b/large", 30), ("b/larger", 60))]
    monkeypatch.setattr(
        os, "statvfs", lambda _: os.statvfs_result((1, 1, 1000, free_blocks, free_blocks, 0, 0, 0, 0, 255))
    )
    recycle.tidy_bin(str(mount), times[is_old])
    assert left_in_bin(mount) == sorted({*left, *(path[0] for path in left)})


@pytest.fixture
def bins(mount, monkeypatch):
    for module in (recycle, keeper):
        monkeypatch.setattr(module, "missing_bytes", lambda *_: 0)
    monkeypatch.setattr(keeper, "quotas_in_force", lambda _: {})
    monkeypatch.setattr(keeper, "show_quotas", lambda _: None)
    monkeypatch.setattr(keeper, "mount_points", lambda: {str(mount)})
    return keeper.BinKeeper(GuardSettings(VersionsSection(), {}, (VersionedMount("data", str(mount)),)))


def turn(bins, deleted):
    bins.turn(deque(deleted), is_clock_doubted=False)
    bins.work.wait(10)
    assert not bins.work.failure


def test_a_file_that_is_deleted_again_and_again_leaves_samba_no_numbers_to_try_and_keeps_each_state(mount, bins):
    times = [delete(mount, "files/db-journal", "0")]
    for number in range(1, 12):
        times.append(delete(mount, f"files/Copy #{number} of db-journal", str(number)))
    for _ in times:
        turn(bins, ["data/files/db-journal"])
    assert not [path for path in left_in_bin(mount) if re.search(r"#\d\d? ", path)]
    delete(mount, "files/Copy #1 of db-journal", "12")
    recycle.tidy_bin(str(mount), (times[2] + times[3]) / 2)
    states = []
    while (found := take_out(mount, "files/db-journal"))["count"]:
        states.append(int((mount / "files/db-journal").read_text()))
        (mount / "files/db-journal").unlink()
        assert states[-1] == 12 or found["deleted_at"] == pytest.approx(times[states[-1]], rel=0, abs=1e-5)
    assert states == list(range(12, 2, -1))


def test_copies_whose_dated_names_would_be_too_long_stay(mount, bins):
    name = "ä" * 120
    delete(mount, f"files/Copy #1 of {name}")
    turn(bins, [f"data/files/{name}", f"data/files/{'x' * 255}", "data/gone/a", "data", "other/a"] * 5)
    assert left_in_bin(mount) == ["files", f"files/Copy #1 of {name}"]


@pytest.mark.parametrize("is_heard", [False, True])
def test_a_deleted_file_leaves_its_quota_and_comes_back_as_it_was(mount, bins, monkeypatch, is_heard):
    monkeypatch.setattr(keeper, "quotas_in_force", lambda _: {1234: Quota(0, 1 << 20)})
    if is_heard:
        turn(bins, [])
    deleted_at = delete(mount, "files/a")
    turn(bins, ["data/files/a"] * is_heard)
    assert (mount / ".orchestrate/bin/files/a").stat().st_uid == 0
    assert take_out(mount, "files/a")["deleted_at"] == deleted_at
    assert ((mount / "files/a").stat().st_uid, os.listxattr(mount / "files/a")) == (1234, [])


def test_clients_are_shown_the_room_of_a_large_bin_until_it_is_emptied(mount, bins, monkeypatch):
    shown = []
    monkeypatch.setattr(keeper, "show_quotas", shown.append)
    monkeypatch.setattr(keeper, "missing_bytes", lambda *_: -10_000)
    delete(mount, "files/large", "x" * 4096)
    turn(bins, ["data/files/large"])
    assert (bins.is_large, shown[-1].split()[1:]) == (True, ["bin", "4"])
    assert on_node.empty(str(mount), ["files"], removes=True) == {"count": 1, "size": 4096}
    turn(bins, [])
    assert (bins.is_large, shown[-1], left_in_bin(mount)) == (False, "", [])
