"""Secrets that cluster.toml only names."""

from __future__ import annotations

import json
import os
import tomllib

import pytest
from jsonschema import Draft7Validator

from orchestrator.cli.check_offline import parse_config_offline
from orchestrator.config import load, secret_sources
from orchestrator.config.digest import config_digest
from orchestrator.config.load import parse_config_leniently
from orchestrator.config.schema import cluster_schema
from orchestrator.errors import ConfigError
from orchestrator.node.redacting_transport import SecretRedactor
from tests.support.stack_cluster import FENCED

SECRET = "https://127.0.0.1/t0ken"  # noqa: S105 - made up
"""It fits every key."""


@pytest.fixture(autouse=True)
def store(tmp_path, monkeypatch):
    """In the place of this machine's credentials."""
    monkeypatch.delenv("CREDENTIALS_DIRECTORY", raising=False)
    monkeypatch.setattr(secret_sources, "CREDENTIAL_FOLDERS", (tmp_path / "empty", tmp_path / "store"))
    return tmp_path / "store"


def private(path, data):
    path.parent.mkdir(exist_ok=True)
    path.touch(0o600)
    path.write_bytes(data)


def written(folder, shared_secret='""', more="", password='"hush-hush"'):  # noqa: S107 - made up
    text = FENCED.replace("minor = 1", f"minor = 1\nshared_secret = {shared_secret}").replace('"hush-hush"', password)
    (folder / "nas.toml").write_text(f"{text}\n[supervise.alerts]\n{more}\n")
    return folder / "nas.toml"


def everywhere(folder, value):
    return written(folder, value, f"webhook = {value}\nheartbeat = {value}\napprise = [{value}]", value)


@pytest.mark.parametrize("source", ['{file = "store/nas"}', '{variable = "NAS"}', '{credential = "nas"}'])
def test_a_source_gives_the_same_configuration_as_the_secret_itself(tmp_path, store, monkeypatch, source):
    private(store / "nas", f"{SECRET}\r\n".encode())
    monkeypatch.setenv("NAS", SECRET)
    plain = load(everywhere(tmp_path, f'"{SECRET}"'))
    found = parse_config_leniently(everywhere(tmp_path, source))
    assert (found.config, found.mistakes, found.notes) == (plain, (), ())
    assert "t0ken" not in repr(found.config)
    Draft7Validator(json.loads(cluster_schema())).validate(tomllib.loads(plain.path.read_text()))


def test_a_service_has_only_the_credentials_that_systemd_gives_it(tmp_path, store, monkeypatch):
    private(store / "nas", b"from the store")
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path / "given"))
    path = written(tmp_path, '{credential = "nas"}', 'webhook = "http://a"\nwebhook_secret_file = {credential = "nas"}')
    with pytest.raises(ConfigError, match="given/nas cannot be read"):
        load(path)
    private(tmp_path / "given/nas", b" from systemd ")
    assert load(path).resource["r0"].shared_secret == " from systemd "  # noqa: S105 - made up
    assert load(path).supervise.alerts.webhook_secret_file == str(tmp_path / "given/nas")


def test_a_file_may_have_several_urls_and_each_is_redacted(tmp_path):
    private(tmp_path / "urls", b"# on call\nntfy://a/t0ken\n\n  slack://t0ken/b \n")
    config = load(written(tmp_path, more=f'apprise = {{file = "urls"}}\nheartbeat = "{SECRET}"'))
    assert config.supervise.alerts.apprise == ("ntfy://a/t0ken", "slack://t0ken/b")
    assert "t0ken" not in SecretRedactor.from_config(config).redact_text(f"ntfy://a/t0ken slack://t0ken/b {SECRET}")


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ('{file = "absent"}', "absent cannot be read: No such file"),
        ('{file = "~no-such-user/x"}', "cannot be read: No such file"),
        ('{file = "."}', "Is a directory"),
        ('{file = "pipe"}', "is no regular file"),
        ('{file = "/dev/zero"}', "is no regular file"),
        ('{file = "blank"}', "is empty"),
        ('{file = "binary"}', "is no text in UTF-8"),
        ('{file = "large"}', "larger than 64 KiB"),
        ('{file = "lines"}', "one line of text"),
        ('{file = "t0ken\\u0000"}', "the name of a file was expected"),
        ('{variable = "NO_SUCH_SECRET"}', "the variable NO_SUCH_SECRET is not set"),
        ('{variable = "${t0ken}"}', "the name of a variable was expected"),
        ('{credential = "../t0ken"}', "the name of a credential was expected"),
        ("{file = 1}", "the name of a file was expected"),
        ('{env = "t0ken"}', '{variable = "..."}'),
        ('{file = "a", variable = "t0ken"}', "found another table"),
        ("{}", "found another table"),
    ],
)
def test_a_secret_for_the_nodes_that_cannot_be_read_is_refused(tmp_path, value, said):
    os.mkfifo(tmp_path / "pipe")
    for name, data in {"blank": b"\n", "binary": b"t0ken\xff", "large": b"x" * 70000, "lines": b"t0ken\nb"}.items():
        private(tmp_path / name, data)
    with pytest.raises(ConfigError, match=r"line 16: resource\.r0\.shared_secret: ") as refused:
        load(written(tmp_path, value))
    assert said in str(refused.value)
    assert "t0ken" not in str(refused.value)


def test_the_rest_of_the_file_is_checked_without_its_secrets(tmp_path):
    found = parse_config_offline(written(tmp_path, more="repeat = -1", password='{variable = "NO_SUCH_SECRET"}'))  # noqa: S106
    assert [one.key for one in found.mistakes] == ["supervise.alerts.repeat"]
    assert [one.key.rpartition(".")[2] for one in found.notes] == ["password", "password"]


def test_an_unread_url_stops_no_command_and_changes_no_digest(tmp_path, monkeypatch):
    path = written(
        tmp_path, more="".join(f'{key} = {{variable = "NAS"}}\n' for key in ("webhook", "apprise", "heartbeat"))
    )
    assert ["NAS is not set" in one.what for one in parse_config_leniently(path).notes] == [True] * 3
    without = config_digest(load(path))
    monkeypatch.setenv("NAS", SECRET)
    assert config_digest(load(path)) == without != config_digest(load(written(tmp_path)))


def test_a_file_that_everybody_may_read_is_noted(tmp_path):
    private(tmp_path / "secret", b"t0ken")
    (tmp_path / "secret").chmod(0o644)
    (note,) = parse_config_leniently(written(tmp_path, '{file = "secret"}')).notes
    assert note.what.endswith(f"chmod o= {tmp_path}/secret")


def test_text_that_looks_like_a_variable_stays_text(tmp_path, monkeypatch):
    monkeypatch.setenv("NAS", "t0ken")
    found = parse_config_leniently(written(tmp_path, '"${NAS}"'))
    assert found.config.resource["r0"].shared_secret == "${NAS}"  # noqa: S105 - made up
    assert 'Write {variable = "NAME"}' in found.notes[0].what


@pytest.mark.parametrize(
    "lines",
    [
        'apprise = ["t0ken"]',
        'apprise = "ntfy://a/t0ken, slack://t0ken"',
        'apprise = ["ntfy://a/t0ken", 1]',
        "apprise = [ntfy://a/t0ken]",
        'apprise = [\n  "ntfy://a/t0ken"\n  "mailto://nas:t0ken@a"\n]',
        "apprise = [\n  mailto://nas:t0ken@a,\n]",
        "mailto://nas:t0ken@a",
        'aprise = ["ntfy://a/t0ken]',
        'heartbeat = "monitor/t0ken"',
        "heartbeat = monitor/t0ken",
        "heartbeat = https://monitor/t0ken",
        "heartbeat_every = 0",
        f"apprise = {json.dumps(['ntfy://a/t0ken'] * 21)}",
        'webhook = "http://a"\nwebhook_secret_file = {variable = "t0ken"}',
    ],
)
def test_a_mistake_in_the_alerts_is_refused_and_shows_no_url(tmp_path, lines):
    with pytest.raises(ConfigError) as refused:
        load(written(tmp_path, more=lines))
    assert "t0ken" not in str(refused.value)
