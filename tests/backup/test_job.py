"""The job on a node has no listener, so each of its failures has to reach the record."""

from __future__ import annotations

import pytest

from orchestrator.subjects.backup.on_node.backup_job import Backup, smaller_part
from orchestrator.subjects.backup.on_node.failure import JobError
from orchestrator.subjects.backup.on_node.fetch import FolderBatches
from orchestrator.subjects.backup.on_node.restic import Complaints, Restic
from orchestrator.subjects.backup.on_node.restore_job import Restore
from states.subjects.backup.causes import BackupCause, diagnose
from states.subjects.backup.problems import left_out_problem
from states.subjects.backup.record import BackupRecord, Failure, Stage, parse_record

AHEAD = 4e9


def recorded_backup(tmp_path, **more):
    (tmp_path / "valid").touch()
    request = {
        **{key: str(tmp_path / key) for key in ("job_folder", "record_file", "last_folder", "view_top")},
        "kind": "backup",
        "node": "nas1",
        "at": AHEAD,
        "first": "files",
        "with_ctdb": False,
        "trial": False,
        "keep_days": 0,
        "environment": {"RESTIC_REPOSITORY": "s3:host/bucket"},
        "files": {},
        "secrets": ["a-secret"],
        "views": {"files": str(tmp_path)},
        "record": BackupRecord(started=AHEAD).to_json(),
        "validity_checks": [["test", "-e", str(tmp_path / "valid")]],
    }
    job = Backup(request | more)
    with job.keeper:
        job.show("open")
        job.run()
    return parse_record((tmp_path / "record_file").read_text())


@pytest.mark.parametrize(
    ("error", "spoils_view", "stage", "said"),
    [
        (JobError("backup", "no space left for a-secret", 1), False, Stage.BACKUP, "no space left for (hidden)"),
        (KeyError("summary"), False, Stage.OPEN, "KeyError: 'summary'"),
        (JobError("backup", "input/output error", 3), True, Stage.SNAPSHOT, "more than the snapshot had room for"),
    ],
)
def test_a_failure_is_recorded(tmp_path, monkeypatch, error, spoils_view, stage, said):
    def fail(*_, **__):
        if spoils_view:
            (tmp_path / "valid").unlink()
        raise error

    monkeypatch.setattr(Restic, "run", fail)
    record = recorded_backup(tmp_path)
    assert (record.serial, record.backup_failure.stage, record.backup_failure.at) == (1, stage, AHEAD)
    assert said in record.backup_failure.said


def test_an_error_outlasts_hours_of_progress():
    said, error = Complaints(), "Load(<data/ab>) failed: connection refused"
    progress = [f"[1:{minute:02}:00] 50.00%  1 / 2 packs" for minute in range(60)]
    for line in (*["load indexes"] * 4, error, *progress, '{"message_type": "error", "error": 5, "item": "a"}'):
        assert said.take(line) is None
    assert said.text.splitlines()[4:] == [error, "a 5"]


def test_after_a_power_cut_at_its_end_a_restore_only_removes_its_marks(tmp_path, monkeypatch):
    mounts = {name: tmp_path / name for name in ("files", "mail")}
    for mount in mounts.values():
        (mount / ".orchestrate").mkdir(parents=True)
        (mount / ".orchestrate/restored").write_text("T1")
        (mount / "letter").touch()
    (mounts["files"] / ".orchestrate/restoring").write_text("T1")
    monkeypatch.setattr("os.path.ismount", lambda _: True)
    monkeypatch.setattr(Restic, "version", lambda _: (0, 14))
    request = {"kind": "restore", "node": "nas1", "job_folder": tmp_path, "environment": {}, "secrets": []}
    job = Restore(request | {"mounts": mounts, "first": "files", "backup": {"time": "T1"}})
    job.run()
    assert job.state["failure"] is None
    assert {one.name for one in tmp_path.rglob("*") if one.is_file()} == {"letter", "restored"}


def test_a_trial_reads_no_more_than_its_cap():
    assert [smaller_part("8/50", 7, size, 50) for size in (2500, 10_000, 10**9)] == ["8/50", "8/200", "8/256"]
    assert smaller_part("1/1", 7, 10**9, 0) == "1/1"


def test_batches_are_whole_folders_of_about_the_same_count():
    found = FolderBatches(0)
    found.limit = 10
    for folder, files in (("/a", 1), ("/a/b", 5), ("/a/c", 5), ("/a/d", 2), ("/a [e]", 30), ("/f", 1)):
        found.add({"path": folder, "type": "dir"})
        for number in range(files):
            found.add({"path": f"{folder}/{number}", "type": "file", "size": 1})
    assert found.finish() == [(["/a/b", "/a/c"], 10), (["/a", r"/a \[e\]"], 33)]


@pytest.mark.parametrize(
    ("count", "is_folder", "is_complete"), [(100, False, True), (101, False, False), (1, True, False)]
)
def test_a_few_unreadable_files_are_named_and_more_fail_the_backup(
    tmp_path, monkeypatch, count, is_folder, is_complete
):
    if is_folder:
        (tmp_path / "a0").mkdir()

    def run(_, stage, *__, hear=None, tolerates=None, folder=None, **___):
        said = Complaints(tolerates)
        if stage == "backup":
            counts = ("total_bytes_processed", "total_files_processed", "files_new", "files_changed", "data_added")
            hear({"message_type": "summary", "snapshot_id": "2", **dict.fromkeys(counts, 1)})
        if folder == str(tmp_path):
            for number in range(count):
                said.take(ERRNO.replace('"/a"', f'"/a{number}"'))
            if not said.has_only_tolerated(3):
                raise JobError(stage, said.text, 3)
        return said

    monkeypatch.setattr(Restic, "run", run)
    monkeypatch.setattr(Restic, "version", lambda _: (0, 14))
    record = recorded_backup(tmp_path, pair="ours", cluster="nas", upload_kib=0, mounts={"files": "/srv/files"})
    if is_complete:
        found = left_out_problem(record.backup)
        assert ("100 files" in found.what, "dmesg" in found.remedy) == (True, True)
        assert found.evidence.startswith("/srv/files/a0: input/output error; ")
    else:
        assert (record.backup, diagnose(record.backup_failure)[0]) == (None, BackupCause.UNREADABLE_FILES)


RETRY = "Save(<data/ab>) returned error, retrying after 1.2s: write: connection reset by peer"
BANNER = "subprocess ssh: Authorized use only"
QUESTION = "Is there a repository at the following location?"
TRACE = ["github.com/restic/restic/internal/backend/local.(*Local).Remove", "\tinternal/backend/local/local.go:286"] * 8
TRACE += ["main.main", "\tcmd/restic/main.go:98", "runtime.goexit", "\truntime/asm_amd64.s:1594"]
TRACE += ["unable to create lock in backend"]
UNREAD = "Warning: at least one source file could not be read"
ERRNO = '{"message_type":"error","error":{"Op":"read","Path":"a","Err":5},"during":"archival","item":"/a"}'


@pytest.mark.parametrize(
    ("stage", "code", "lines", "cause", "seen"),
    [
        (
            Stage.OPEN,
            1,
            ["Fatal: 500 Internal", QUESTION, "rest:http://host/"],
            BackupCause.UNKNOWN,
            "Fatal: 500 Internal",
        ),
        (Stage.OPEN, 1, [*[BANNER] * 4, "permission denied", *TRACE], BackupCause.UNKNOWN, "permission denied"),
        (
            Stage.RESTORE,
            1,
            ["/a: not permitted", "Fatal: There were 2 errors"],
            BackupCause.UNKNOWN,
            "/a: not permitted",
        ),
        (Stage.BACKUP, 3, [BANNER, RETRY, ERRNO, UNREAD], BackupCause.UNREADABLE_FILES, "/a read: Input/output error"),
        (
            Stage.BACKUP,
            -9,
            [RETRY, "restic was ended by signal 9"],
            BackupCause.UNKNOWN,
            "restic was ended by signal 9",
        ),
        (Stage.CHECK, 1, [RETRY, "repository contains errors"], BackupCause.DAMAGED, "repository contains errors"),
        (Stage.BACKUP, 1, [RETRY, "Fatal: context canceled"], BackupCause.UNREACHABLE, RETRY),
        (Stage.OPEN, 1, ["subprocess ssh: id: No such file or directory", RETRY], BackupCause.UNREACHABLE, RETRY),
        (Stage.OPEN, -9, [RETRY, "no answer within 90 s"], BackupCause.UNREACHABLE, RETRY),
    ],
)
def test_the_line_that_says_why_is_quoted(stage, code, lines, cause, seen):
    said = Complaints()
    for line in lines:
        said.take(line)
    assert diagnose(Failure(0, "nas1", stage, code, said.text)) == (cause, seen)


def test_of_two_first_backups_into_one_repository_only_the_faster_one_counts(tmp_path, monkeypatch):
    stored = []

    def run(_, stage, *words, hear=None, **__):
        if "snapshots" in words:
            hear([{"id": "1", "hostname": "other", "tags": tags} for tags in stored])
        elif stage == "backup":
            stored.append([one.removeprefix("--tag=") for one in words if one.startswith("--tag=")])
            stored.append(["time=T1", "pair=theirs"])
            counts = ("total_bytes_processed", "total_files_processed", "files_new", "files_changed", "data_added")
            hear({"message_type": "summary", "snapshot_id": "2", **dict.fromkeys(counts, 1)})
        return Complaints()

    monkeypatch.setattr(Restic, "run", run)
    monkeypatch.setattr(Restic, "version", lambda _: (0, 14))
    record = recorded_backup(tmp_path, pair="ours", cluster="nas", upload_kib=0)
    assert not [tags for tags in stored if "pair=ours" in tags]
    assert diagnose(record.backup_failure)[0] is BackupCause.OTHER_PAIR
