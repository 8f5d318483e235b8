"""docs/guide/security.md: every line of its tables is held by a test, in this file or in the one that is named here."""

from __future__ import annotations

import configparser
import os
import re
from pathlib import Path

import pytest
from attrs import evolve

from orchestrator.cli.invocation import open_invocation
from orchestrator.logs import write_traceback_file
from orchestrator.node.script_runner import parse_node_reply
from orchestrator.probes.set_up import world_readable_findings
from orchestrator.ssh.session import LineSplitter
from orchestrator.subjects.splitbrain.saved_files import SavedFiles, extract_all_files
from orchestrator.text.sanitize import decode_and_sanitize, sanitize_text
from orchestrator.transport import CommandExited, CommandNotSent, OutcomeUnknown, TransportFailure
from tests.drbd.write_definition_support import define
from tests.node.damaged_answers_support import STORED
from tests.support.stack_cluster import PLAIN, loaded

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/guide/security.md"
HELD = {
    "journals, archives, reports and logs": "project/test_security.py: test_what_is_kept_here_is_for_its_user_alone",
    "passwords in cluster.toml": "node/test_redacting_transport.py: test_complaints_and_fence_agents_have_none_either",
    "the password for `sudo`": "ssh/test_sudo.py: test_the_password_is_in_no_process_list",
    "passwords on a node": "ssh/test_node_gets.py: test_no_secret_of_a_script_is_in_the_list_of_processes",
    "passwords of fence agents": "fencing/test_fence_script.py: test_whether_the_agent_reaches_the_power_switch",
    "a crash report": "project/test_security.py: test_a_crash_report_is_private",
    "URLs for alerts": "supervisor/test_apprise.py: test_the_url_is_in_no_argument_and_no_error",
    "a bundle for support": "cli/test_support_bundle.py: test_a_bundle_has_what_support_needs_and_no_secret",
    "another host key": "ssh/test_broken.py: test_host_key_changed",
    "a request for your SSH agent": "ssh/test_node_gets.py: test_the_agent_stays_here",
    "commands for your terminal": "project/test_security.py: test_a_node_commands_no_terminal",
    "endless output": "ssh/test_run.py: test_too_much_output",
    "text that no tool prints": "node/test_damaged_answers.py: test_it_is_read_or_refused",
    "HTML": "web/test_browser.py: test_what_is_said_is_text_wherever_it_comes_from",
    "files with names that lead elsewhere": "splitbrain/test_saved_files.py: test_nothing_is_taken_out_of_the_folder",
    "files that others could run as root": "project/test_security.py: test_saved_files_come_out_where_nobody_else_is",
    "open the page and read the metrics": "supervisor/test_http_server.py: test_what_is_answered",
    "open many connections": "supervisor/test_http_server.py: test_silent_and_slow_and_many_clients_hold_up_nobody",
    "read the page through a web site": "web/test_site.py: test_without_a_password_only_this_machine_sees_it",
    "foresee the name of a temporary file": "project/test_security.py: test_no_script_writes_where_everybody_may",
}
"""Each line by how it begins, and the test."""


def test_every_line_of_the_page_has_a_test() -> None:
    rows = re.findall(r"^\|(?!---) *(?:\| )?(.*?) \|", PAGE.read_text(), re.MULTILINE)
    lines = [line for line in rows if line not in ("what", "it sends", "they can")]
    assert len(lines) == len(HELD)
    for line, (claim, where) in zip(lines, HELD.items(), strict=True):
        assert line.startswith(claim)
        path, _, name = where.partition(": ")
        assert f"def {name}(" in (ROOT / "tests" / path).read_text(), where


def test_what_is_kept_here_is_for_its_user_alone(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    before = os.umask(0o022)
    try:
        with open_invocation({"log": tmp_path / "log"}, config, quiet=True) as typed:
            (tmp_path / "archives").mkdir()
            (tmp_path / "archives/r0.report.txt").write_text("which files")
        modes = [
            path.stat().st_mode & 0o077
            for path in (typed.journal.path, tmp_path / "log", *(tmp_path / "archives").rglob("*"))
        ]
        assert modes == [0, 0, 0]
        assert os.umask(0o022) == 0o022, "other files are as they were"
    finally:
        os.umask(before)


def test_check_names_files_with_passwords_that_all_may_read(tmp_path: Path) -> None:
    config = loaded(tmp_path)
    config.path.chmod(0o640)
    assert list(world_readable_findings(config)) == []
    config.path.chmod(0o644)
    assert [one.advice.command for one in world_readable_findings(config)] == [("chmod", "o=", str(config.path))]
    plain = loaded(tmp_path, PLAIN)
    assert list(world_readable_findings(plain)) == [], "it has no password"
    (tmp_path / "key").touch(0o644)
    assert [one.where for one in world_readable_findings(evolve(plain, ssh=evolve(plain.ssh, key="key")))] == ["key"]


def test_a_definition_with_a_password_is_roots_alone(tmp_path: Path) -> None:
    for text, mode in (("net { shared-secret x; }\n", 0o600), ("net { }\n", 0o644)):
        assert define(tmp_path, "nothing", "r0", text).returncode == 0
        assert (tmp_path / "drbd.d/r0.res").stat().st_mode & 0o777 == mode


def test_a_crash_report_is_private(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    one, other = (write_traceback_file(ValueError("--password=hush")) for _ in "ab")
    assert one != other
    assert one.stat().st_mode & 0o777 == 0o600
    assert "hush" not in one.read_text()


EVIL = "a\x1b]0;title\x07\x1b[2J\x9b31m\x08\rb\u202e"


def test_a_node_commands_no_terminal() -> None:
    """Neither with what its tools print, nor with what its sshd says. Lines of a text stay lines."""
    splitter = LineSplitter()
    answer = parse_node_reply("a", CommandExited(1, b"", f"sudo: {EVIL}".encode()), (), 0.0)
    for text in (
        decode_and_sanitize(EVIL.encode()),
        str(CommandExited(1, b"", EVIL.encode())),
        str(CommandNotSent(TransportFailure.LOST, EVIL)),
        str(OutcomeUnknown(TransportFailure.LOST, EVIL)),
        answer.facts.why,
        *splitter.feed(f"{EVIL}\n".encode()),
    ):
        assert "a\ufffd" in text
        assert text.isprintable(), text
    assert sanitize_text("one\r\ntwo\tä\n") == "one\ntwo\tä\n"


def test_saved_files_come_out_where_nobody_else_is(tmp_path: Path) -> None:
    extract_all_files(SavedFiles.from_folder(STORED / "archives/r0-linux-nas02-cfe0d2b3b1"), tmp_path / "out")
    assert (tmp_path / "out").stat().st_mode & 0o777 == 0o700


def test_no_script_writes_where_everybody_may() -> None:
    """A name in /tmp can be taken by somebody else. Python's tempfile makes names that nobody knows before."""
    found = (ROOT / "orchestrator").rglob("*")
    sources = [
        path for path in found if path.suffix in (".py", ".sh") and path.name != "demo.py"
    ]  # it is about the lab's nodes
    assert len(sources) > 100
    found = [path.name for path in sources if re.search(r"(?<![\w/])/(?:var/)?tmp/|mktemp\(", path.read_text())]
    # On a witness only /tmp is writable for certain. That script refuses a link, and a folder of another user.
    assert found == ["files.py"]


def test_the_service_has_no_privilege() -> None:
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.optionxform = str  # type: ignore[assignment, method-assign]  # keys keep their case
    unit.read(ROOT / "docs/orchestrate.service")
    service = unit["Service"]
    assert (service["User"], service["CapabilityBoundingSet"], service["NoNewPrivileges"]) == ("orchestrate", "", "yes")
    assert (service["ProtectSystem"], service["StateDirectory"], service["UMask"]) == ("strict", "orchestrate", "0077")
