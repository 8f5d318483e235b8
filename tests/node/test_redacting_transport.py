"""A secret never comes back with the words of a tool: neither ours, nor one that only its name gives away."""

from __future__ import annotations

import json
import shlex
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import pytest
from click.testing import CliRunner

from orchestrator.cli.journal import journal
from orchestrator.config import load
from orchestrator.config.without_secrets import config_without_secrets
from orchestrator.errors import ConfigError
from orchestrator.node import look
from orchestrator.node.redacting_transport import RedactingTransport, SecretRedactor
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.remote_command import Command
from orchestrator.run.journal import Journal
from orchestrator.subjects.service.health_checks import health_check_script
from orchestrator.text.redact import redact_secrets
from orchestrator.transport import CommandExited, KilledBySignal, Outcome

TEXT = """
[cluster]
name = "pair"
accept_no_fencing = true
journal = "journal.jsonl"
[node.nas01]
address = "192.0.2.1"
[node.nas01.fence]
agent = "fence_ipmilan"
options = { ip = "192.0.2.11", username = "admin", password = "hush hush" }
[node.nas02]
address = "192.0.2.2"
[resource.r0]
disk = "/dev/sdb1"
shared_secret = "TopSecret4711"
"""
DRBDADM = (
    "r0: Failure: (146) VERIFYAlgNotAvail\n"
    "Command '/lib/drbd/drbdsetup-84 connect r0 ipv4:192.0.2.1:7789 --cram-hmac-alg=sha1 --shared-secret={} "
    "--verify-alg=sha999 --protocol=C' terminated with exit code 10"
)
STEP = f"==step connect:r0:nas01 10.00\n{DRBDADM}\n==result connect:r0:nas01 10 10.05\n"
FILE = '==file r0\nresource r0 { net { shared-secret "TopSecret4711"; } }\n'


class Says:
    """A transport whose every command comes to this."""

    def __init__(self, outcome: Outcome) -> None:
        self._outcome = outcome

    async def run(self, command: Command) -> Outcome:
        return self._outcome

    @asynccontextmanager
    async def stream_lines(self, command: Command) -> AsyncIterator[AsyncIterator[str]]:
        async def lines() -> AsyncIterator[str]:
            yield "10.0 exists resource name:r0"
            yield "[ 10.0] smbd: bad password TopSecret4711"

        yield lines()


@pytest.fixture
def config_file(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.toml"
    path.write_text(TEXT)
    return path


def said(config_file: Path, outcome: Outcome) -> Outcome:
    transport = RedactingTransport(Says(outcome), SecretRedactor.from_config(load(config_file)))  # type: ignore[arg-type]
    return anyio.run(transport.run, Command("nas01", ("x",)))


@pytest.mark.parametrize("secret", ["TopSecret4711", "another's", "'quoted one'", "with blanks; and more"])
def test_what_a_step_s_tool_prints_back_has_no_secret(config_file: Path, secret: str) -> None:
    """An old secret, too, which cluster.toml does not have any more."""
    outcome = said(config_file, CommandExited(0, (STEP.format(secret) + FILE).encode(), b""))
    assert isinstance(outcome, CommandExited)
    step, _, rest = outcome.stdout.decode().partition("==file r0\n")
    assert secret not in step
    assert "--shared-secret=(hidden) --verify-alg=sha999" in step
    assert "TopSecret4711" in rest, "it is compared with cluster.toml, and not shown"


@pytest.mark.parametrize(
    "outcome",
    [
        CommandExited(1, b"login failed: admin/hush hush", b"--password 'x y' TopSecret4711"),
        KilledBySignal("TERM", b"TopSecret4711", b"hush hush"),
        CommandExited(0, b"==fencing\nnas02 100 fence_ipmilan off failed: hush hush\n==end 1.00", b"TopSecret4711"),
    ],
)
def test_complaints_and_fence_agents_have_none_either(config_file: Path, outcome: Outcome) -> None:
    found = repr(said(config_file, outcome))
    assert [word for word in ("TopSecret", "hush", "x y") if word in found] == []
    assert "(hidden)" in found


def test_followed_logs_have_none(config_file: Path) -> None:
    async def read() -> list[str]:
        transport = RedactingTransport(Says(CommandExited(0, b"", b"")), SecretRedactor.from_config(load(config_file)))  # type: ignore[arg-type]
        async with transport.stream_lines(Command("nas01", ("x",))) as lines:
            return [line async for line in lines]

    assert anyio.run(read) == ["10.0 exists resource name:r0", "[ 10.0] smbd: bad password (hidden)"]


@pytest.mark.parametrize(
    ("text", "hidden"),
    [
        ("--shared-secret=a;b --x", "--shared-secret=(hidden) --x"),
        ('shared-secret "a b"; #', "shared-secret (hidden); #"),
        ("--password=hush -o off", "--password=(hidden) -o off"),
        ("passwd=hush ip=1", "passwd=(hidden) ip=1"),
        ('{"password": "hush", "ip": 1}', '{"password": (hidden), "ip": 1}'),
        ("nsupdate -y hmac-sha256:key:AbC= x", "nsupdate -y (hidden) x"),
    ],
)
def test_what_stands_behind_its_name(text: str, hidden: str) -> None:
    assert redact_secrets(text) == hidden
    assert redact_secrets(hidden) == hidden


@pytest.mark.parametrize(
    "text",
    [
        "cram-hmac-alg is 'sha1'; (setting shared-secret: it is not the same on both)",
        "shared-secret is 'one secret' in the running kernel",
        "refused our key: wrong password or user",
    ],
)
def test_our_own_words_about_secrets_stay(text: str) -> None:
    assert redact_secrets(text) == text


def test_an_old_journal_is_shown_without_them(config_file: Path) -> None:
    path = config_file.parent / "journal.jsonl"
    with Journal(path, lambda: 1.0) as old:
        old.write(
            {"kind": "end", "run": "1", "said": DRBDADM.format("an-old-one"), "code": 4},
            {"kind": "end", "run": "2", "said": "the agent said hush hush", "code": 4},
        )
    for arguments in ([], ["--json"]):
        shown = CliRunner().invoke(journal, arguments, obj={"config": config_file}, standalone_mode=False)
        assert shown.exception is None
        assert ("an-old-one" in shown.output, "hush" in shown.output, "sha999" in shown.output) == (False, False, True)


@pytest.mark.parametrize(("good", "bad"), [('"TopSecret4711"', "[47114711]"), ('"hush hush"', "0x47114711")])
def test_a_secret_of_the_wrong_kind_is_not_quoted(config_file: Path, good: str, bad: str) -> None:
    config_file.write_text(TEXT.replace(good, bad))
    with pytest.raises(ConfigError) as error:
        load(config_file)
    assert bad not in str(error.value)
    assert "text in quotes was expected" in str(error.value)


def test_json_of_a_look_and_reprs_have_none(config_file: Path) -> None:
    config = load(config_file)
    remote = NodeScriptRunner(
        config, RedactingTransport(Says(CommandExited(0, b"", b"")), SecretRedactor.from_config(config)), lambda: 0.0
    )  # type: ignore[arg-type]
    assert [
        word
        for word in ("TopSecret", "hush")
        if word in json.dumps([repr(config), repr(remote), repr(SecretRedactor.from_config(config))])
    ] == []


@pytest.mark.parametrize(("word", "by_stdin"), [("TopSecret4711", True), ("admin", False)])
def test_only_what_can_be_kept_secret_costs_a_session_of_its_own(word: str, by_stdin: bool) -> None:
    command = Command("nas01", ("sh", "-c", f"write_files /x 0600 password={word}"))
    assert (SecretRedactor((word,)).move_secrets_to_stdin(command).stdin is not None) is by_stdin


@pytest.mark.parametrize("password", ["it's mine", "'a'b'", 'say "no"', "back\\slash'", "admin", "x", "$(id) `id`"])
def test_a_fence_password_is_in_no_argument_however_it_is_quoted(config_file: Path, password: str) -> None:
    config_file.write_text(TEXT.replace('"hush hush"', json.dumps(password)))
    secrets, script = SecretRedactor.from_config(load(config_file)), f"ip=192.0.2.11\npassword={password}\n"
    for _ in range(3):
        script = shlex.join(("write_files", script))
        assert secrets.move_secrets_to_stdin(Command("nas01", ("sh", "-c", script))).stdin == script.encode()
    assert secrets.move_secrets_to_stdin(Command("nas01", ("sh", "-c", look.SCRIPT))).stdin is None


@pytest.mark.parametrize(
    "check", ["""commands = ["PGPASSWORD='s3same' psql"]""", 'urls = ["https://files.example/a?auth=s3same&sig=1#top"]']
)
def test_a_check_s_secret_is_in_no_argument_and_no_bundle(config_file: Path, check: str) -> None:
    service = '[service.db]\nresource = "r0"\nmount = "/srv"\naddress = "192.0.2.50/24"\n[service.db.check]\n'
    config_file.write_text(TEXT + service + check)
    config = load(config_file)
    command = Command("nas01", ("sh", "-c", health_check_script(config.service["db"])))
    assert "s3same" in command.shell_command_line()
    assert "s3same" not in SecretRedactor.from_config(config).move_secrets_to_stdin(command).shell_command_line()
    assert "s3same" not in json.dumps(config_without_secrets(config))
