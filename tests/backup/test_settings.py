"""[backup], the sheet, and the cluster.toml of a rebuilt pair."""

from __future__ import annotations

import time
import tomllib
from itertools import product

import pytest
from attrs import evolve

from orchestrator.config import load
from orchestrator.config.without_secrets import config_without_secrets
from orchestrator.errors import ConfigError
from orchestrator.subjects.backup.backup_table import table_of_backups
from orchestrator.subjects.backup.init_from_sheet import addresses_of_clients, merge_configs
from orchestrator.subjects.backup.on_node.backup_job import choose_sample, compare_restored
from orchestrator.subjects.backup.on_node.failure import JobError
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.subjects.backup.sheet import lines_for_first_backup, read_sheet, render_sheet
from orchestrator.subjects.installation.settings import settings_files
from states.model.facts import ClusterFacts
from states.model.state_enums import Direction
from states.subjects.backup.restore import StoredBackup, goal_without_servers

TIME = "2026-01-31T21:00:00Z"
SERVERS = """
[cluster]
name = "nas"
[node.{0}1]
address = "10.{1}.0.1"
fence = {{agent = "fence_ipmilan", options = {{ip = "10.{1}.1.1"}}}}
[node.{0}2]
address = "10.{1}.0.2"
fence = {{agent = "fence_ipmilan", options = {{ip = "10.{1}.1.2"}}}}
[resource.r0]
disk = "/dev/{0}/r0"
[supervise]
on_nodes = true
"""
LAYOUTS = (
    '[service.{2}]\nresource = "r0"\nmount = "/srv/{2}"\naddress = "10.{1}.0.50/24"\n',
    '[filesystem.{2}]\nresource = "r0"\nmount = "/srv/{2}"\n[samba]\nclustering = "ctdb"\nname = "nas"\naddresses = ["10.{1}.0.50/24"]\n',
)
OFFICE = """
[share."pay roll"]
path = "hr/pay"
write = ["@hr"]
options = {"hide dot files" = "no"}
[supervise.alerts]
mail_to = ["it@example.com"]
"""
BACKUP = """
[backup]
repository = "s3:https://user:url-word@s3.example.com/nas"
password = "Grüße \\" #word"
at = ["1:30"]
environment = {AWS_ACCESS_KEY_ID = "id-word", AWS_SECRET_ACCESS_KEY = "key-word"}
"""


def loaded(folder, text):
    (folder / "cluster.toml").write_text(text)
    return load(folder / "cluster.toml")


def old_pair(folder, layout=LAYOUTS[0], backup=BACKUP):
    return loaded(folder, (SERVERS + layout).format("old", 1, "data") + OFFICE + backup)


def test_only_the_sheet_has_the_secrets(tmp_path):
    config = old_pair(tmp_path)
    assert "word" not in repr(config.backup) + str(config_without_secrets(config)["backup"].values())
    assert config.backup.shown_repository == "s3:https://s3.example.com/nas"
    (tmp_path / "sheet").write_text(render_sheet(config, 1 << 40))
    sheet = read_sheet(tmp_path / "sheet")
    assert (sheet.repository, sheet.secrets) == (config.backup.repository, config.backup.secrets)


@pytest.mark.parametrize(
    "text",
    [
        '[backup]\npassword = "a-word',
        '[backup]\npassword = "a-word"',
        "backup = 1",
        '[backup]\nrepository = "a-word"\npassword = "b"',
    ],
)
def test_a_mistake_in_the_sheet_is_named_without_its_text(tmp_path, text):
    (tmp_path / "sheet").write_text(text)
    with pytest.raises(ConfigError) as refused:
        read_sheet(tmp_path / "sheet")
    assert "a-word" not in str(refused.value)


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ('repository = "/b"', "backup.password"),
        ('password = "a"', "backup.repository"),
        ('repository = "/srv/data/b"\npassword = "a"', "outside the replicated disk"),
        ('repository = "s3:host/b"\npassword = "a"', "S3 needs"),
        ('repository = "/b"\npassword = "a"\nat = ["24:00"]', "backup.at"),
        ('repository = "/b"\npassword = "a"\nrestore = "latest"', "backup.restore"),
        ('repository = "/b"\npassword = "a"\nenvironment = {RESTIC_PASSWORD_FILE = "b"}', "backup.environment"),
    ],
)
def test_mistakes_in_the_table(tmp_path, lines, words):
    with pytest.raises(ConfigError, match=words):
        old_pair(tmp_path, backup=f"[backup]\n{lines}\n")


@pytest.mark.parametrize(("before", "after"), list(product(LAYOUTS, repeat=2)), ids=["1-1", "1-2", "2-1", "2-2"])
def test_new_servers_get_the_old_shares_and_start_none_before_the_restore(tmp_path, before, after):
    old = old_pair(tmp_path, before)
    saved = tomllib.loads(settings_files(old)[0].content.decode())
    blank = (SERVERS + after).format("new", 2, "files").replace('"nas"', '"other"') + '[share.files]\nwrite = ["*"]\n'
    blank += "" if "[samba]" in blank else '[samba]\nadmins = ["@admins"]\n'
    new = loaded(tmp_path, merge_configs(blank, saved, "data", old.backup, TIME))
    assert (new.node_names, new.samba_addresses, new.server_name) == (("new1", "new2"), ("10.2.0.50",), "NAS")
    assert [(name, new.folder_of(one), one.write, one.options) for name, one in new.share.items()] == [
        ("pay roll", "/srv/data/hr/pay", ["@hr"], {"hide dot files": "no"})
    ]
    assert (new.supervise, new.backup.secrets, new.backup.at) == (old.supervise, old.backup.secrets, ("1:30",))
    assert (new.backup.restore, new.ssh.key, new.samba.admins) == (TIME, "", old.samba.admins)
    goal = goal_without_servers(new.build_goal(Direction.UP))
    started = {one.spec.name for one in goal.stack.layers if not goal.leaves_layer_alone(one.name, "new1")}
    assert "mount" in started
    assert not started & {"users", "ctdb", "samba", "units", "shares"}
    assert not goal.applies_config


def test_a_trial_notices_other_content_and_other_rights(tmp_path):
    for side in ("original", "restored"):
        (tmp_path / side / "folder").mkdir(parents=True)
        (tmp_path / side / "folder/file").write_text("same")
    (tmp_path / "original/link").symlink_to("/etc")
    original, restored = tmp_path / "original", tmp_path / "restored"
    (sample,) = choose_sample(original, 1)
    compare_restored(original, restored, [sample])
    (restored / sample).write_text("some")
    with pytest.raises(JobError, match="folder/file differs in its content"):
        compare_restored(original, restored, [sample])
    (restored / "folder").chmod(0o701)
    with pytest.raises(JobError, match="folder differs in its mode"):
        compare_restored(original, restored, [sample])


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_addresses_of_the_lost_pair_are_known(tmp_path, layout):
    assert addresses_of_clients(tomllib.loads(old_pair(tmp_path, layout).path.read_text())) == ["10.1.0.50"]


def test_up_names_the_sheet_until_there_is_a_backup(tmp_path, monkeypatch):
    facts = ClusterFacts(())
    assert lines_for_first_backup(old_pair(tmp_path, backup=""), facts) == []
    assert lines_for_first_backup(old_pair(tmp_path), facts)[-1].endswith("orchestrate backups sheet")
    monkeypatch.setattr("orchestrator.subjects.backup.sheet.last_successes", lambda _: {"backup": 1})
    assert lines_for_first_backup(old_pair(tmp_path), facts) == []


@pytest.mark.parametrize(
    ("repository", "advice"),
    [
        *((f"rest:https://nas:Sommer{odd}26@host:8000/nas", "%2F") for odd in ("/", "#", "?", "%x", " ", "ü", "^")),
        ("rest:https://nas:26/Sommer@host/nas", "%2F"),
        ("sftp:nas:Sommer26@host:/nas", "with a key"),
        ("sftp:nas@[2001:db8::1]:/nas", "sftp://"),
        ("sftp:nas@host:2222:/nas", "sftp://"),
        ("sftp:nas@host:2222/nas", "sftp://"),
        ("sftp:nas@host/nas", "sftp://"),
    ],
)
def test_a_repository_that_restic_misreads_is_refused_without_its_password(tmp_path, repository, advice):
    with pytest.raises(ConfigError, match=advice) as refused:
        old_pair(tmp_path, backup=f'[backup]\nrepository = "{repository}"\npassword = "a"\n')
    assert "Sommer" not in str(refused.value)


@pytest.mark.parametrize(
    "repository",
    [
        "rest:https://nas:Sommer%2F26@host:8000/nas",
        "rest:https://nas:Sommer@:!$&'()*+,;=~26@[2001:db8::1]:8000/nas",
        "rest:https://it@example.com:Sommer26@host/it%40example.com",
        "rest:http://host:8000/",
        "sftp:nas@host:/@backups/a:b",
        "sftp:nas@example.com@host:2026-backups",
        "sftp:alias:",
        "sftp://nas@[2001:db8::1]:2222//backups/nas",
        "/mnt/a b@c",
    ],
)
def test_a_repository_that_restic_reads_is_taken_and_recorded_without_its_password(repository):
    section = BackupSection(repository, "a")
    assert not list(section.access_problems())
    assert "Sommer" not in section.shown_repository
    assert ("Sommer" in repository) == any("Sommer" in one for one in section.secrets)


@pytest.mark.parametrize(
    "save",
    [
        lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
        lambda text: text.replace("\n", "\r\n").encode("utf-16"),
        lambda text: text.replace("\n", "\xa0\n\xa0 ").replace(" = ", "\xa0= ").encode(),
        lambda text: text.replace("\n", "\r\n> ").encode(),
        lambda text: text.replace(" = ", " =\n").replace("you need two", "you\nneed two").encode(),
        lambda text: text.replace(' = "', " = \u201c").replace('"\n', "\u201d\n").encode(),
        lambda text: f"Hello Anna,\n\n{text}\n-- \nBob\n".encode(),
    ],
    ids=["notepad", "powershell", "hard spaces", "quoted", "wrapped", "word processor", "letter"],
)
def test_a_sheet_is_read_as_editors_and_mail_programs_leave_it(tmp_path, save):
    config = old_pair(tmp_path, backup=BACKUP.replace("#word", "#word\xa0\u201d>"))
    (tmp_path / "sheet").write_bytes(save(render_sheet(config, None)))
    assert read_sheet(tmp_path / "sheet") == evolve(config.backup, at=BackupSection().at)


@pytest.mark.parametrize("line", ['environment.A = "a-word', 'environment.A = "a\n-word"', 'enviroment.A "a-word"'])
def test_a_broken_line_of_the_sheet_is_not_passed_over(tmp_path, line):
    (tmp_path / "sheet").write_text(f'[backup]\nrepository = "/b"\npassword = "b"\n{line}\n')
    with pytest.raises(ConfigError, match="at line 4"):
        read_sheet(tmp_path / "sheet")


def test_a_listed_backup_also_has_the_local_time_that_status_shows():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "JST-9")
        time.tzset()
        row = table_of_backups([StoredBackup(TIME, "nas", 3, {"files": 4096})]).splitlines()[1].split()
    time.tzset()
    assert (row[0], row[-2:]) == (TIME, ["2026-02-01", "06:00"])


@pytest.mark.parametrize("repository", ["/dev/sdc1", "//nas2/backup"])
def test_a_device_or_an_smb_share_is_no_repository(repository):
    (problem,) = BackupSection(repository, "word").access_problems()
    assert "a folder was expected, and no" in problem
