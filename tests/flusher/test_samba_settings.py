"""What the flusher makes of the owner's smb.conf, and what `up` changes in the shares without a question."""

import pytest
from attrs import evolve

from orchestrator.subjects.flusher.files import flusher_settings
from orchestrator.subjects.flusher.on_node import settings
from orchestrator.subjects.flusher.on_node.keeper import LAST_LINES, unreported_shares
from orchestrator.subjects.flusher.on_node.owners_samba import OwnersSamba
from orchestrator.subjects.samba.changes import describe_samba_changes
from orchestrator.subjects.samba.files import render_samba_conf
from tests.support.stack_cluster import FENCED, loaded

OURS = "[global]\ninclude = /etc/samba/orchestrate.conf\n"
PLAIN_SHARE = """\
# written by orchestrate from cluster.toml; included by smb.conf, which is yours
[global]
\tsocket options = TCP_NODELAY TCP_KEEPIDLE=60 TCP_KEEPINTVL=10 TCP_KEEPCNT=6 TCP_USER_TIMEOUT=120000

[public]
\tpath = /opt
\tread only = no
"""


def read(tmp_path, text):
    (tmp_path / "smb.conf").write_text(text)
    return OwnersSamba.read(tmp_path / "smb.conf")


def test_the_owners_log_level_stays_and_only_a_file_gets_the_reports(tmp_path):
    (tmp_path / "more.conf").write_text("Debug Level = 1 \\\n auth:3\n")
    owner = read(tmp_path, f"[global]\n;log level = 9\nlogging = systemd, syslog@1\ninclude = {tmp_path}/more.conf\n")
    first, second = owner.log_lines(settings.LOG_FILE).splitlines()
    assert first.split()[3:] == [
        "1",
        "auth:3",
        f"full_audit:1@{settings.LOG_FILE}",
        f"auth_json_audit:3@{settings.LOGINS_FILE}",
    ]
    assert second == "logging = file systemd@0 syslog@0"
    assert owner.files == (tmp_path / "smb.conf", tmp_path / "more.conf")


@pytest.mark.parametrize(
    ("text", "is_later"),
    [
        (f"log level = 1\n{OURS}", False),
        (f"{OURS}LOG LEVEL=1\n", True),
        (f"{OURS}[own]\npath = /srv\n[global]\nlogging = syslog\n", True),
        (f"{OURS}log level = 1{LAST_LINES}", False),
        (f"{OURS}log level = 1{LAST_LINES}log level = 2\n", True),
    ],
)
def test_a_later_line_is_noticed(tmp_path, text, is_later):
    assert read(tmp_path, text).logs_later is is_later


@pytest.mark.parametrize(
    ("lines", "is_named"),
    [
        (["path = /opt/own", "read only = No"], True),
        (["path = /opt/own", "write list = anna"], True),
        (["path = /", "read only = No"], True),
        (["path = /opt/%U", "read only = No"], True),
        (["path = /opt/own"], False),
        (["path = /optional", "read only = No"], False),
    ],
)
def test_a_share_of_the_owner_counts_if_it_can_change_the_mount(lines, is_named):
    printed = "[global]\n\n[Own]\n" + "".join(f"\t{line}\n" for line in lines)
    assert list(unreported_shares(printed, "/opt", [])) == ["Own"] * is_named
    assert not list(unreported_shares(printed, "/opt", ["own"]))


def test_homes_count_if_they_are_on_the_mount():
    printed = "[global]\n\tread only = No\n[homes]\n"
    assert [list(unreported_shares(printed, mount, [])) for mount in ("/home", "/opt")] == [["homes"], []]


def test_a_share_with_only_a_path_is_safe_and_gets_that_by_a_plain_up(tmp_path):
    config = loaded(tmp_path, FENCED)
    wanted = render_samba_conf(config)
    assert "\tsync always = yes\n" in wanted
    assert flusher_settings(config, config.storage_nodes[0]).gfs2_mounts == ["/opt"]
    assert not any(one.needs_consent for one in describe_samba_changes(PLAIN_SHARE, wanted))


def test_less_safety_needs_consent(tmp_path):
    config = loaded(tmp_path, FENCED)
    names_later = evolve(config, samba=evolve(config.samba, sync_names=False))
    unsafe = evolve(config, share={"public": evolve(config.share["public"], sync=False)})
    for less in (names_later, unsafe):
        assert any(one.needs_consent for one in describe_samba_changes(*map(render_samba_conf, (config, less))))
        assert not flusher_settings(less, config.storage_nodes[0]).gfs2_mounts


def test_a_sync_that_the_owner_has_written_stays(tmp_path):
    config = loaded(tmp_path, FENCED.replace('vg = "vg0"', 'vg = "vg0"\noptions = "noatime,sync"'))
    assert not flusher_settings(config, config.storage_nodes[0]).gfs2_mounts
