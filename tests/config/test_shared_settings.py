"""Settings that are written once for several clusters, and which files of a folder are clusters."""

from __future__ import annotations

import re

import anyio
import pytest
from attrs import evolve

from orchestrator.config import Config, load
from orchestrator.config.digest import config_digest
from orchestrator.config.folder import load_each
from orchestrator.config.load import parse_config_leniently
from orchestrator.errors import ConfigError
from orchestrator.probes.set_up import world_readable_findings
from orchestrator.supervisor import config_change_alarm
from orchestrator.supervisor.daemon import load_all_configs
from orchestrator.supervisor.unwatched_clusters import config_if_alerts_usable
from tests.support.manual import manual_text

OWN = """\
[cluster]
name = "{name}"
shared = "{shared}"
[node.a]
address = "192.0.2.1"
[node.b]
address = "192.0.2.2"
[resource.r0]
disk = "/dev/sdb"
primaries = 1
"""
SHARED = """\
[ssh]
user = "admin"
key = "id"
[supervise.alerts]
mail_to = ["all@example.org"]
repeat = 60
"""


def written(folder, shared=SHARED, more="", name="one", names="shared.toml"):
    (folder / "shared.toml").write_text(shared)
    path = folder / f"{name}.toml"
    path.write_text(OWN.format(name=name, shared=names) + more)
    return path


def test_the_value_is_that_of_one_file_with_everything(tmp_path):
    path = written(tmp_path, SHARED + '[resource.r0.resync]\nrate = "50M"\n')
    merged = load(path)
    path.write_text(OWN.format(name="one", shared="") + (tmp_path / "shared.toml").read_text())
    (tmp_path / "shared.toml").unlink()
    assert evolve(merged, cluster=evolve(merged.cluster, shared="")) == load(path)
    assert config_digest(merged) == config_digest(load(path))
    assert (merged.ssh.user, merged.ssh_given[""]) == ("admin", {"user", "key"})


def test_own_keys_win_one_by_one_and_a_list_is_replaced(tmp_path):
    alerts = load(written(tmp_path, more='[supervise.alerts]\nmail_to = ["me@example.org"]\n')).supervise.alerts
    assert (alerts.mail_to, alerts.repeat) == (("me@example.org",), 60)


def test_a_table_of_names_is_merged_too(tmp_path):
    path = written(tmp_path, '[supervise.layers]\nboot = "off"\n', '[supervise.layers]\nport = "observe"\n')
    assert parse_config_leniently(path).config.supervise.layers == {"boot": "off", "port": "observe"}


def test_a_user_in_the_addresses_wins_too(tmp_path):
    path = written(tmp_path)
    path.write_text(path.read_text().replace('"192', '"me@192'))
    assert (load(path).ssh.user, load(path).ssh.key) == ("me", "id")


@pytest.mark.parametrize(
    ("shared", "words"),
    [
        ('\n[ssh]\nusr = "x"', "ssh.usr: in shared.toml, line 3: unknown key. Did you mean `user`?"),
        ("[supervise]\nflaps = 0", "supervise.flaps: in shared.toml, line 2: 1 or more was expected"),
        ("[ssh]\nuser = admin", "in shared.toml, line 2, column 8: "),
        ('[[share]]\npath = "x"', "in shared.toml, line 1: [share.NAME] was expected, found [[share]]"),
        ("[cluster]\naccept_no_fencing = true", "cluster.shared: shared.toml has [cluster], which cannot be shared"),
    ],
)
def test_a_mistake_names_the_shared_file_and_its_line(tmp_path, shared, words):
    with pytest.raises(ConfigError, match=f"line 3: .*{re.escape(words)}"):
        load(written(tmp_path, shared))


def test_a_mistake_of_the_own_file_keeps_its_line(tmp_path):
    (mistake,) = parse_config_leniently(written(tmp_path, more="[ssh]\nuser = []\n")).mistakes
    assert (mistake.line, mistake.key, "shared" in mistake.what) == (12, "ssh.user", False)


@pytest.mark.parametrize(
    ("names", "words"),
    [
        ("gone.toml", "gone.toml cannot be read: No such file"),
        ("../shared.toml", "a file in the same folder was expected"),
        ("a\\u0000", "a file in the same folder was expected"),
        ("one.toml", "one.toml has [cluster]"),
    ],
)
def test_a_file_that_cannot_be_shared_is_refused(tmp_path, names, words):
    with pytest.raises(ConfigError, match=re.escape(words)):
        load(written(tmp_path, names=names))


def test_the_shared_file_is_no_cluster_also_if_it_has_a_mistake(tmp_path):
    paths = [written(tmp_path, name=name) for name in ("one", "two")]
    assert list(load_all_configs((tmp_path,))) == paths
    written(tmp_path, "[ssh")
    assert {path: type(one) is Config for path, one in load_each([tmp_path]).items()} == dict.fromkeys(paths, False)


def test_a_file_that_no_cluster_names_stays_a_cluster(tmp_path):
    written(tmp_path, names="")
    found = load_each([tmp_path])
    assert found[tmp_path / "one.toml"].ssh.user == "root"
    assert isinstance(found[tmp_path / "shared.toml"], ConfigError)


def test_a_cluster_that_is_named_as_shared_does_not_vanish(tmp_path):
    written(tmp_path, name="two")
    written(tmp_path, names="two.toml")
    assert isinstance(load_each([tmp_path])[tmp_path / "two.toml"], Config)


def test_a_wrong_cluster_is_reported_through_the_shared_alerts(tmp_path):
    config = config_if_alerts_usable(written(tmp_path, more="minr = 1\n"))
    assert config.supervise.alerts.mail_to == ("all@example.org",)


def test_check_names_the_file_that_has_the_password(tmp_path):
    path = written(tmp_path, '[resource.r0]\nshared_secret = "hush-hush"\n')
    for file in tmp_path.iterdir():
        file.chmod(0o644)
    assert [one.where for one in world_readable_findings(load(path))] == ["shared.toml"]


def test_a_supervisor_notices_that_the_shared_file_has_changed(tmp_path, monkeypatch):
    watcher = config_change_alarm.ConfigChangeAlarm(load(written(tmp_path)))
    seen = []

    async def between_two_looks(_):
        seen.append([alarm.code for alarm in watcher.alarms])
        if len(seen) == 2:
            (tmp_path / "shared.toml").write_text(SHARED.replace("60", "600"))
        if len(seen) == 3:
            raise TimeoutError

    monkeypatch.setattr(config_change_alarm.anyio, "sleep", between_two_looks)
    with pytest.raises(TimeoutError):
        anyio.run(watcher.run)
    assert seen == [[], [], ["config-changed"]]


def test_the_example_of_the_manual(tmp_path):
    page = manual_text("monitoring#Many clusters")
    shared, own = re.findall(r"^```toml\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    path = written(tmp_path, shared)
    path.write_text(own + OWN[OWN.index("[node.a]") :])
    assert load(path).resolve_path(load(path).ssh.key) == tmp_path / "id_ed25519"
