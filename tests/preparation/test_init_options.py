"""`init` names a wrong option before it asks a server or a person."""

from unittest import mock

import pytest
from click.testing import CliRunner

from orchestrator.cli import init
from orchestrator.errors import ConfigError
from tests.preparation.init_support import at_terminal


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["--name", "Büro"], "--name"),
        (["--name", "nas.office", "--both-serve"], "--name"),
        (["--share", "in/out"], "--share.*slash"),
        (["--share", "homes"], "--share"),
        (["--share", "lost+found"], "--share"),
        (["--share", ".orchestrate"], "--share"),
        (["--alerts", "me@example.com"], "mail server"),
    ],
)
def test_no_server_is_asked(tmp_path, monkeypatch, words, cause):
    monkeypatch.setattr(init, "run_with_notice_on_terminal", lambda *_: pytest.fail("the servers were asked"))
    with pytest.raises(ConfigError, match=cause):
        CliRunner().invoke(init.init, ["a", "b", *words], obj={"config": tmp_path / "c.toml"}, catch_exceptions=False)


def test_a_url_with_a_password_can_stay_off_the_command_line(tmp_path, monkeypatch):
    seen = []
    monkeypatch.setattr(init, "require_usable_options", seen.append)
    monkeypatch.setattr(init, "run_with_notice_on_terminal", mock.Mock(side_effect=ConfigError("no servers")))
    (tmp_path / "url").write_text("mailtos://nas:word@example.com\n")
    for name in ("url", "missing"):
        said = CliRunner().invoke(
            init.init, ["a", "b", "--alerts", f"@{tmp_path / name}"], obj={"config": tmp_path / "c"}
        )
    assert [one.alerts for one in seen] == ["mailtos://nas:word@example.com"]
    assert (said.exit_code, "missing cannot be read" in said.output) == (2, True)


def test_a_name_that_only_gfs2_refuses_is_named_once_the_layout_is_chosen(monkeypatch):
    assert at_terminal(monkeypatch, ["n", "192.0.2.50"], address=(), name="nas.office").name == "nas.office"
    with pytest.raises(ConfigError, match="--name"):
        at_terminal(monkeypatch, ["y"], address=(), name="nas.office")
