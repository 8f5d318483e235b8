"""`versions restore`, `list` and `delete` as they are typed, with two real folders in the place of a node's mounts."""

from __future__ import annotations

import errno
import json
import os
import re
import shutil
import subprocess
import time
from contextlib import asynccontextmanager, nullcontext
from datetime import UTC, datetime
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import anyio
import pytest
from click.testing import CliRunner

from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.subjects.audit import command as audit
from orchestrator.subjects.audit.events import FileAction, FileEvent
from orchestrator.subjects.audit.search import Found
from orchestrator.subjects.recycle import on_node as recycle
from orchestrator.subjects.recycle import restore as recycle_restore
from orchestrator.subjects.versions import command as cli
from orchestrator.subjects.versions import covers, guard, on_node, places, restore_source, restoring
from orchestrator.subjects.versions import pair as versioned_pair
from orchestrator.subjects.versions import restore as restore_job
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.files import guard_settings
from orchestrator.subjects.versions.history_lines import history_lines
from orchestrator.subjects.versions.pair import VersionedPair
from orchestrator.subjects.versions.paths import format_time, version_at
from orchestrator.subjects.versions.settings import GuardSettings, VersionedMount
from states.model.facts import ClusterFacts, NodeFacts
from states.model.state_enums import Node
from states.subjects.ransomware.incident import Client
from states.subjects.versions.problems import GuardReport, NamedPool
from states.subjects.versions.room import DAY_SECONDS as DAY
from states.subjects.versions.room import PoolUse
from tests.ransomware.files_support import use_records_in
from tests.support.jobs import UnrecordedJob, site_of
from tests.support.stack_cluster import loaded

AT = 19_000 * DAY + 17 * 3600
PAIR = """
cluster.name = "nas"
node.nas01.address = "10.0.0.1"
node.nas02.address = "10.0.0.2"
resource.r0.disk = "/dev/pair/r0"
service.files = { resource = "r0", mount = "/srv/files", address = "10.0.0.50/24" }
share.Office.path = "a/office"
supervise.on_nodes = true
[versions]
"""
REPORT = GuardReport("nas01", NamedPool("nas01", "pair/pool", PoolUse(100 << 30, 50 << 30, 10.0)))


@pytest.fixture
def office(tmp_path, monkeypatch):
    """`old`, `now`: the share in the version AT, and in the mount. `taken`: a mock of `take_version`."""
    config, mount = loaded(tmp_path, PAIR), tmp_path.resolve() / "mount"
    monkeypatch.setattr(places, "MOUNTS_DIR", tmp_path / "versions")
    monkeypatch.setattr(places, "RESTORING_FILE", tmp_path / "restoring")
    version = places.version_folder("files", AT)
    settings = GuardSettings(guard_settings(config).rules, {}, (VersionedMount("files", str(mount)),))
    commands = on_node.Commands(settings, Mock(mounted_versions=lambda: [AT]))
    pair = Mock(versions=[AT], reports={"nas01": REPORT}, not_asked=[], is_stopped=False, kept=frozenset())
    pair.serving_node.return_value, pair.facts = "nas01", ClusterFacts()
    found = SimpleNamespace(old=version / "a/office", now=mount / "a/office", pair=pair, settings=settings)
    found.taken, found.held = Mock(return_value=None), {}
    for top in (found.old, found.now):
        (top / "Briefe").mkdir(parents=True)
        (top / "Briefe/Angebot Müller.odt").write_text("first")
        os.utime(top / "Briefe/Angebot Müller.odt", (AT, AT))

    @asynccontextmanager
    async def open_pair(_config):
        yield pair

    async def run_on_node(_transport, _node, what, word, _progress=None, _then=None, reword=str, **request):
        try:
            if word == "recycle.take_out":
                return recycle.take_out(**request | {"mount": str(mount)})
            return json.loads(json.dumps(getattr(commands, word)(**json.loads(json.dumps(request)))))
        except (NodeError, OSError) as error:
            said = f"{error.filename}: {error.strerror}" if isinstance(error, OSError) else str(error)
            raise StepFailedError(f"could not {what}. seen: {reword(said)}") from error

    async def take_version(*_):
        return found.taken()

    monkeypatch.setattr(on_node, "mount_points", lambda: {str(mount), str(version)})
    monkeypatch.setattr(on_node, "PoolWatch", Mock())
    monkeypatch.setattr(on_node, "FileHolders", lambda _: Mock(holder_of=lambda path: found.held.get(path, "")))
    use_records_in(tmp_path, monkeypatch)
    monkeypatch.setattr(on_node, "finish_writing", Mock())
    for name in ("resource", "sys"):  # the limits of this process
        monkeypatch.setattr(restoring, name, Mock(getrlimit=lambda _: (0, 0)))
    monkeypatch.setattr(cli, "read_config", lambda _: config)
    monkeypatch.setattr(cli, "open_pair", open_pair)
    monkeypatch.setattr(cli, "carry_out_job", lambda _, __, job, **___: anyio.run(job, site_of(config, None)))
    pair.history_of = partial(VersionedPair.history_of, pair)
    pair.remote.config = config
    for module in (restore_job, versioned_pair, recycle_restore):
        monkeypatch.setattr(module, "run_on_node", run_on_node)
        monkeypatch.setattr(module, "look_at_versions", AsyncMock(return_value=pair))
    monkeypatch.setattr(restore_job, "take_version", take_version)
    monkeypatch.setattr(restore_source, "search_logs", AsyncMock(return_value=Found([], False, {}, {})))
    monkeypatch.setattr(restore_job, "running_job", UnrecordedJob)
    return found


def typed(*words):
    return CliRunner().invoke(cli.versions, words, obj={}, standalone_mode=False, catch_exceptions=False)


def restore(*words):
    return typed("restore", "--at", format_time(AT), *words)


@pytest.mark.skipif(os.geteuid() != 0, reason="it mounts a file system")
def test_a_restore_is_refused_only_if_the_inodes_are_too_few(office):
    for number in range(50):
        (office.old / f"Briefe/{number}").write_text("old")
        (office.old / f"Briefe/{number} again").hardlink_to(office.old / f"Briefe/{number}")
    mount, image = office.now.parents[1], office.now.parents[2] / "ext4"
    subprocess.run(["mkfs.ext4", "-q", "-N", "128", image, "64M"], check=True)
    subprocess.run(["mount", "-o", "loop", image, mount], check=True)
    try:
        (office.now / "Briefe").mkdir(parents=True)
        (office.now / "Briefe/Angebot Müller.odt").write_text("second")
        for number in range(os.statvfs(mount).f_ffree - 49):
            (office.now / f"newer {number}").touch()
        with pytest.raises(RefusedError, match=r"needs 50 inodes .* has 49 left"):
            restore("office", "--yes")
        assert len(list((office.now / "Briefe").iterdir())) == 1
        assert restore("office", "--plan", "--delete").return_value == 10
        (office.now / "newer 0").unlink()
        assert restore("office", "--yes").return_value == 0
        assert (os.statvfs(mount).f_ffree, (office.now / "Briefe/Angebot Müller.odt").read_text()) == (0, "first")
    finally:
        subprocess.run(["umount", mount], check=True)


def test_the_version_that_a_restore_takes_first_does_not_expire_the_one_to_restore(office, tmp_path, monkeypatch):
    """AT is old, and not the first of its day. It has stayed only because it was the newest."""
    for name in ("CHANGING_LOCK_FILE", "LVM_SETTINGS_FILE", "STOPPED_FILE"):
        monkeypatch.setattr(places, name, tmp_path / name)
        (tmp_path / name).touch()

    def removed_by_guard():
        listed = [AT - 7200, AT - 3600, AT, int(time.time())]
        store = Mock(list_snapshots=lambda: (listed, []), is_released=lambda _: False, active_versions=list)
        store.writes_per_second.return_value, store.mounted_versions = 0, list
        guard.PoolGuard(office.settings, "nas01", store)._tidy()
        return [call.args[0] for call in store.remove.call_args_list]

    assert removed_by_guard() == [AT - 3600, AT]
    restore("office", "--plan")
    assert removed_by_guard() == [AT - 3600]
    os.utime(places.RESTORING_FILE, (time.time() - DAY - 60,) * 2)
    assert removed_by_guard() == [AT - 3600, AT]


@pytest.mark.parametrize(
    ("path", "meant"),
    [
        ("office/Briefe/müller", "'office/Briefe/Angebot Müller.odt'"),
        ("office/Briefe/Angebot Mueller.doc", "'office/Briefe/Angebot Müller.odt'"),
        ("office/Breife/Angebot Müller.odt", "office/Briefe"),
    ],
)
def test_a_deleted_name_that_is_remembered_only_roughly_is_suggested(office, path, meant):
    shutil.rmtree(office.now / "Briefe")
    with pytest.raises(ConfigError) as refused:
        typed("restore", path, "--yes")
    assert str(refused.value).endswith(f"These names are similar:\n    {meant}")
    assert typed("list", path).output.endswith(f"These names are similar:\n  {meant}\n")
    assert not (office.now / "Briefe").exists()


def test_only_a_deleted_path_needs_no_time(office):
    with pytest.raises(ConfigError, match=r"(?s)still exists.*versions list 'office/Briefe/Angebot Müller\.odt'"):
        typed("restore", "office/Briefe/Angebot Müller.odt", "--yes")
    with pytest.raises(ConfigError, match="no version has office/never"):
        typed("restore", "office/never", "--yes")
    shutil.rmtree(office.now / "Briefe")
    assert format_time(AT) in typed("restore", "office/Briefe", "--yes").output
    assert (office.now / "Briefe/Angebot Müller.odt").read_text() == "first"


def test_work_that_is_saved_during_the_question_is_not_lost(office, monkeypatch):
    (office.old / "deleted").write_text("back")
    for top in (office.old, office.now):
        (top / "link").symlink_to("first")
        (top / "empty").mkdir()
    (office.old / "one").write_text("linked")
    (office.old / "other").hardlink_to(office.old / "one")

    def work(_question):
        (office.now / "Briefe/Angebot Müller.odt").write_text("second")
        (office.now / "empty").chmod(0o700)
        (office.now / "link").unlink()
        (office.now / "link").symlink_to("second")
        for name in ("new", "other"):
            (office.now / name).write_text("second")

    monkeypatch.setattr(cli, "confirm_or_abort", work)
    ran = restore("office", "--delete")
    assert not office.taken.called
    assert {(office.now / name).read_text() for name in ("Briefe/Angebot Müller.odt", "new", "other")} == {"second"}
    assert ((office.now / "link").readlink().name, (office.now / "empty").stat().st_mode & 0o777) == ("second", 0o700)
    assert (office.now / "deleted").read_text() == "back"
    assert (ran.return_value, "cannot restore: 3" in ran.output, "Restored only a part" in ran.output) == (
        4,
        True,
        True,
    )
    assert restore("office", "--delete", "--yes").return_value == 0
    assert office.taken.called
    assert (office.now / "Briefe/Angebot Müller.odt").read_text() == "first"


def test_a_file_that_has_become_a_folder_is_named_with_its_reason(office):
    for name in ("deleted", "report"):
        (office.old / name).write_text("back")
    (office.now / "report").mkdir()
    assert restore("office", "--yes").output.count("another kind of file") == 2


@pytest.mark.parametrize("more", [(), ("--delete",)])
def test_a_file_does_not_replace_the_folder_that_it_was_meant_to_go_into(office, more):
    (office.now / "Rettung").mkdir()
    (office.now / "Rettung/other").write_text("kept")
    with pytest.raises(StepFailedError, match="new name"):
        restore("office/Briefe/Angebot Müller.odt", "--to", "office/Rettung/", "--yes", *more)
    assert (office.now / "Rettung/other").exists()


@pytest.mark.parametrize("to", ["office", "Office/", ""])
def test_another_name_leaves_the_path_as_it_is(office, to):
    (office.now / "Briefe/new").write_text("kept")
    with pytest.raises(ConfigError):
        restore("office/Briefe", "--to", to, "--delete", "--yes")
    assert (office.now / "Briefe/new").exists()


def test_the_plan_knows_that_a_folder_above_has_become_a_file(office):
    (office.old / "2029/May").mkdir(parents=True)
    (office.old / "2029/May/bill").write_text("bill")
    (office.now / "2029").write_text("a file")
    with pytest.raises(StepFailedError, match="2029"):
        restore("office/2029/May/bill", "--plan")


@pytest.mark.parametrize("path", ["office/briefe/angebot müller.ODT", "office/Briefe\\Angebot Mu\u0308ller.odt"])
def test_a_name_that_only_windows_would_find_is_not_called_missing(office, path):
    assert "5 bytes" in typed("list", path).output


def test_odd_and_missing_names_are_taken_as_they_are(office):
    for name in ("-rf", "back\\slash", "line\nbreak", " blank ", "briefe"):
        (office.old / name).write_text(name)
        assert "bytes" in typed("list", f"office/{name}").output
        assert restore(f"office/{name}/", "--yes").return_value == 0
        assert (office.now / name).read_text() == name
    assert typed("list", "office/Briefe/never").output == f"{format_time(AT)}, and now  missing\n"


def test_the_list_names_the_version_that_has_the_present_content_and_no_other(office):
    old, now = (top / "Briefe/Angebot Müller.odt" for top in (office.old, office.now))
    path, looks = "office/Briefe/Angebot Müller.odt", f"5 bytes, written {format_time(AT)}"
    now.unlink()
    now.hardlink_to(old)  # as in a snapshot, all its times are the same
    assert typed("list", path).output == f"{format_time(AT)}, and now  {looks}\n"
    now.unlink()
    while not now.exists() or now.stat().st_ctime == old.stat().st_ctime:
        now.write_text("other")
        os.utime(now, (AT, AT))
    changed = f"content or rights changed {format_time(now.stat().st_ctime)}"
    assert typed("list", path).output == f"{format_time(AT)}  {looks}\n{'now':19}  {looks}; {changed}\n"


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("Angebot Müller.odt", f"restore 'Office/Briefe/Angebot Müller.odt' --at '{format_time(AT)}'"),
        ("draft", f"after the version of {format_time(AT)}, so no version has it under that name."),
    ],
)
def test_audit_advises_a_restore_only_from_a_version_that_has_the_file(office, monkeypatch, name, advice):
    event = FileEvent(AT + 60, FileAction.DELETED, Client("bob", "10.0.0.9"), f"files/a/office/Briefe/{name}")
    (office.now / "Briefe" / name).unlink(missing_ok=True)
    monkeypatch.setattr(audit, "connect_to_nodes", lambda config, **_: nullcontext(Mock(config=config)))
    monkeypatch.setattr(
        audit, "search_logs", AsyncMock(return_value=Found([(event, "nas01")], False, {"nas01": 0}, {}))
    )
    monkeypatch.setattr("orchestrator.subjects.audit.search.look_at_versions", AsyncMock(return_value=office.pair))
    said, as_json = (CliRunner().invoke(audit.audit, words, obj={}).output for words in ([], ["--json"]))
    assert said.rstrip().endswith(advice), said
    if command := json.loads(as_json)["restore"]:
        typed(*command[2:], "--yes")
    assert (office.now / "Briefe" / name).exists() == bool(command) == (name != "draft")


def test_the_list_gives_the_first_and_the_last_version_of_each_state():
    kinds = {1: None, 2: None, 3: "file", 4: "file", 5: "file", None: "file"}
    rows = [{"at": at, "kind": kind, "bytes": kind and 7, "written": kind and 2} for at, kind in kinds.items()]
    assert [re.split(" {2,}", line) for line in history_lines(rows)] == [
        [f"{format_time(1)} to {format_time(2)}", "missing"],
        [f"{format_time(3)} to {format_time(5)}, and now", f"7 bytes, written {format_time(2)}"],
    ]


def test_a_full_disk_is_named_also_if_the_call_had_only_a_descriptor(office, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(places, "NOTES_DIR", tmp_path)
    for name in ("SETTINGS_FILE", "LVM_SETTINGS_FILE"):
        monkeypatch.setattr(places, name, tmp_path / name)
        (tmp_path / name).write_text(office.settings.to_json())
    monkeypatch.setattr(on_node.Commands, "restore", Mock(side_effect=OSError(errno.ENOSPC, "No space left", 7)))
    on_node.main("restore")
    assert json.loads(capsys.readouterr().out) == {"error": "No space left"}


@pytest.fixture
def berlin():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


def utc(text):
    return int(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp())


AUTUMN = [utc(f"2030-10-{one}") for one in ("26 23:00:06", "27 00:00:07", "27 00:30:00", "27 01:00:05", "27 02:00:06")]


def test_each_listed_time_finds_its_version_when_the_clocks_change(berlin):
    assert [version_at(AUTUMN, format_time(at)) for at in AUTUMN] == AUTUMN
    assert version_at(AUTUMN, "2030-10-27 01:59") == AUTUMN[0]
    assert version_at(AUTUMN, "2030-10-27 02:59") == AUTUMN[3]
    spring = [utc("2030-03-30 23:00:05"), utc("2030-03-31 00:00:05"), utc("2030-03-31 01:00:05")]
    assert {version_at(spring, f"2030-03-31 {one}") for one in ("01:59", "02:30")} == {spring[1]}


def test_only_the_named_version_is_deleted_when_the_clocks_change(office, berlin, monkeypatch):
    async def delete(_site, chosen):
        return {"nas01": chosen}

    office.pair.versions = AUTUMN
    monkeypatch.setattr(cli, "delete_versions", delete)
    for at in AUTUMN:
        assert json.loads(typed("delete", format_time(at), "--yes", "--json").output) == {"deleted": {"nas01": [at]}}


def test_a_restore_names_files_as_they_are_typed(office):
    (office.now / "Briefe/Angebot Müller.odt").write_text("second")
    assert "  office/Briefe/Angebot Müller.odt" in restore("office/Briefe", "--plan").output.splitlines()
    copied = restore("office/Briefe", "--to", "Office/old", "--plan", "--json")
    assert [one["path"] for one in json.loads(copied.output)["names"]] == [
        "Office/old",
        "Office/old/Angebot Müller.odt",
    ]
    for words in (["office/never"], ["office/Briefe", "--to", "office/never/new"]):
        with pytest.raises(StepFailedError, match="seen: office/never: "):
            restore(*words, "--plan")


def test_a_folder_above_the_share_is_named_by_its_path_on_the_node(office):
    office.now.parent.rename(office.now.parent.with_name("moved"))
    assert restore("office", "--plan").output.splitlines()[2:4] == ["  /srv/files/a", "  office"]


@pytest.mark.parametrize("number", [100, 150, 199])
def test_in_a_large_folder_only_neighbours_are_compared(office, monkeypatch, number):
    monkeypatch.setattr(covers, "MOST_COMPARED", 10)
    monkeypatch.setattr(covers.difflib, "get_close_matches", compare := Mock(wraps=covers.difflib.get_close_matches))
    for one in range(100, 200):
        (office.now / "Briefe" / f"{one}-invoice").touch()
    assert f"similar:\n  office/Briefe/{number}-invoice\n" in typed("list", f"office/Briefe/{number}-invoise").output
    assert len(compare.call_args.args[1]) == 10


@pytest.mark.parametrize(
    "pasted",
    [
        r"\\nas\Office\Briefe\Angebot Müller.odt",
        r'"\\10.0.0.50\office\briefe\angebot müller.odt"',
        "\u202a" + r"Z:\Briefe\Angebot Müller.odt",
        r"\\?\UNC\nas\office\@GMT-2030.05.17-14.00.00\Briefe\Angebot Müller.odt",
        r"office\Briefe\Angebot Müller.odt",
        "smb://nas/Office/Briefe/Angebot%20Mu%CC%88ller.odt",
        "//nas/office/Briefe/Angebot Müller.odt",
        "/srv/files/a/office/Briefe/Angebot Müller.odt",
    ],
)
def test_a_path_is_taken_as_a_client_shows_it(office, pasted):
    (office.now / "Briefe/Angebot Müller.odt").unlink()
    assert typed("restore", pasted, "--yes").return_value == 0
    assert os.listdir(office.now / "Briefe") == ["Angebot Müller.odt"]  # noqa: PTH208 - the names alone


def test_a_path_whose_backslashes_the_shell_has_taken_is_named_as_such(office):
    with pytest.raises(ConfigError, match="single quotation marks"):
        restore(r"\nasofficeBriefe")


def test_a_file_that_is_open_is_left_alone_and_its_holder_is_named(office):
    for name in ("Angebot Müller.odt", "new"):
        (office.now / "Briefe" / name).write_text("hers")
        office.held[f"a/office/Briefe/{name}"] = "anna at 10.0.0.7"
    (office.old / "other").write_text("back")
    said = restore("office", "--delete", "--yes")
    assert (said.return_value, "Müller.odt: anna at 10.0.0.7 has it open" in said.output) == (4, True)
    assert [one.read_text() for one in (*(office.now / "Briefe").iterdir(), office.now / "other")] == [
        "hers",
        "hers",
        "back",
    ]


def test_a_node_that_was_not_asked_is_named(office):
    office.pair.not_asked = ["nas02"]
    with pytest.raises(ConfigError, match=r"no version on nas01 has office/x\.\n  nas02 could not be asked"):
        typed("restore", "office/x")


def test_a_time_that_no_calendar_has_is_listed():
    assert [format_time(at) for at in (910e9, -910e9)] == ["after the year 9999", "before the year 1"]


def test_nodes_that_do_not_answer_are_not_said_to_lack_their_guard(tmp_path, monkeypatch):
    config = loaded(tmp_path, PAIR)
    silent = ClusterFacts(tuple(NodeFacts(name, Node.UNREACHABLE) for name in config.node_names))
    monkeypatch.setattr(versioned_pair, "look_at_all_nodes", AsyncMock(return_value=silent))
    with pytest.raises(StepFailedError, match="no node can be reached"):
        anyio.run(versioned_pair.look_at_versions, Mock(config=config))
