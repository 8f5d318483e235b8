"""`orchestrate support-bundle`."""

from __future__ import annotations

import io
import json
import os
import platform
import re
import shutil
import tarfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from datetime import UTC, datetime
from functools import partial
from importlib.metadata import distributions
from itertools import islice
from pathlib import Path

import anyio
import click
from attrs import define, field

from orchestrator import __version__
from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.check import check
from orchestrator.cli.common import journal_path, make_transport, wall_clock
from orchestrator.cli.plan import plan
from orchestrator.cli.status import status
from orchestrator.config import Config
from orchestrator.config.load import ParsedConfig, parse_config_leniently
from orchestrator.config.secret_sources import UnreadSecretMistake
from orchestrator.config.without_secrets import command_lines, config_without_secrets, mistake_without_values
from orchestrator.errors import ConfigError, OrchestrateError
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.node_call import run_program
from orchestrator.run.journal import records_newest_first
from orchestrator.supervisor.listeners.subprocess_with_timeout import run_local_program
from orchestrator.text.redact import HIDDEN, redact_secrets_in_json
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, CommandNotSent, OutcomeUnknown, Transport

COMMAND_SECONDS = 15.0
LOG_LINES = 2000
PACKAGES = "drbd|corosync|dlm|lvm2|gfs2|samba|ctdb|nfs-|fence|pacemaker|cman|rgmanager"
REPORT_COMMANDS = (
    "date -u; uptime; uname -a",
    "cat /etc/os-release || cat /etc/redhat-release",
    f"{{ dpkg-query -W || rpm -qa; }} 2>/dev/null | grep -E '{PACKAGES}'",
    "drbdadm --version",
    "cat /proc/drbd",
    "drbdsetup status --verbose --statistics",
    'drbdadm dump "$@"',
    "cat /proc/partitions",
    "cat /proc/mounts",
    "cat /proc/meminfo",
    "ip address; ip route; ip rule",
    "systemctl --no-pager list-units --failed",
    "corosync-quorumtool -s || cman_tool status",
    "dlm_tool ls",
    "ls -lR /var/lib/orchestrate /run/orchestrate",
    "find /run/orchestrate -type f -size -9k -exec grep -HI '' {} +",
    "grep -H '' /sys/class/watchdog/*/identity /sys/class/watchdog/*/state /sys/class/watchdog/*/timeout",
    *(f"journalctl --no-pager -q -o short-iso -u 'orchestrate-{units}' -n {LOG_LINES}" for units in ("node*", "[!n]*")),
    f"dmesg | tail -n {LOG_LINES}",
    f"journalctl --no-pager -q -o short-iso -p warning -n {LOG_LINES} || tail -n {LOG_LINES} /var/log/messages",
)
"""`$@`: the cluster's resources. No command reads a DRBD device or its file system, as `df` or `lvs` would, because
that hangs while DRBD is frozen. The supervisor's log is read by itself, so that it does not push out the guard's."""


async def read_system_report(transport: Transport, node: str, resources: tuple[str, ...]) -> tuple[str, str]:
    """Each command with its output, and why the report ends early; "" if it is whole. It may hold secrets."""
    parts: list[str] = []
    for line in REPORT_COMMANDS:
        outcome = await run_program(transport, node, ("sh", "-c", line, "sh", *resources), limit=COMMAND_SECONDS)
        if isinstance(outcome, CommandNotSent | OutcomeUnknown):
            return "".join(parts), str(outcome)
        end = f"exit {outcome.code}" if isinstance(outcome, CommandExited) else str(outcome)
        parts.append(f"# {line}\n{decode_and_sanitize(outcome.stdout + outcome.stderr)}({end})\n\n")
    return "".join(parts), ""


JOURNAL_RECORDS = 20_000
SUPERVISOR_LOG = ("journalctl", "--no-pager", "-q", "-o", "short-iso", "-u", "orchestrate.service", "-n", "2000")
LIBRARIES = ("anyio", "apprise", "asyncssh", "attrs", "click", "cryptography", "httpx", "rich", "transitions")
SECRET_FORMS = re.compile(
    r"""(\bshared-secret[ \t]+)(?:"(?:[^"\\\n]|\\.)*"|[^\s;]+(?=;))"""
    r"|(://)[^\s/@:]+:[^\s/]+(?=@)"
    r"|([?&][\w-]*(?:token|key)=)[^\s&]+"
)
"""DRBD's secret in its own files, which cluster.toml need not know, and the login or the token in a URL."""


@define
class _Bundle:
    """The files by name, without secrets. `missing`: what could not be collected, and why."""

    secrets: SecretRedactor = field(factory=SecretRedactor)
    files: dict[str, str] = field(factory=dict)
    missing: dict[str, str] = field(factory=dict)

    def redact(self, text: str) -> str:
        return self.secrets.redact_text(
            SECRET_FORMS.sub(lambda found: f"{found[1] or found[2] or found[3]}{HIDDEN}", text)
        )

    def add_text(self, name: str, text: str) -> None:
        self.files[name] = self.redact(text)

    def to_json(self, value: object, indent: int | None = None) -> str:
        """Redacts each text before JSON escapes it, because an escaped secret would not be found."""
        return json.dumps(redact_secrets_in_json(value, self.redact), indent=indent, ensure_ascii=False) + "\n"

    @contextmanager
    def collecting(self, name: str) -> Iterator[None]:
        """Go on if this part fails, because a bundle is wanted most when something is broken."""
        try:
            yield
        except (OrchestrateError, OSError) as error:
            self.missing[name] = self.redact(" ".join(str(error).split()) or type(error).__name__)
        except Exception as error:  # noqa: BLE001 - support gets the traceback
            self.missing[name] = f"a bug in orchestrate ({type(error).__name__})"
            self.add_text(f"{name}.traceback", "".join(traceback.format_exception(error)))


@click.command()
@click.option("--to", type=click.Path(dir_okay=False, path_type=Path), help="The file to write. It must not exist.")
@click.option("--offline", is_flag=True, help="Contact no node.")
@click.option("--json", "as_json", is_flag=True, help="Print the file's name and its contents as JSON.")
@click.pass_obj
def support_bundle(obj: dict[str, Path | None], to: Path | None, offline: bool, as_json: bool) -> int:
    """Write one file with what support would ask for: versions, configuration, state, journal, and the nodes' logs.

    Secrets are removed. Names and addresses are not. Nothing is changed or sent anywhere. The exit code is 0 even if
    parts are missing."""
    path, now = obj["config"] or Path("cluster.toml"), datetime.fromtimestamp(wall_clock(), UTC)
    parsed = parse_config_leniently(path)
    config, usable = parsed.config, not parsed.mistakes
    label = f"orchestrate-{_as_file_name(config.cluster.name or path.stem)}-{now:%Y%m%d-%H%M%S}"
    target = to or Path(f"{label}.tar.gz")
    bundle = _Bundle(SecretRedactor((*command_lines(config), *SecretRedactor.from_config(config).known)))
    with _new_private_file(target) as file:
        _collect_from_this_machine(bundle, parsed)
        if usable and not offline:
            _collect_from_nodes(bundle, config, obj)
        else:
            bundle.missing["nodes"] = (
                "--offline was given" if offline else f"{path} cannot be used: see config-mistakes.txt"
            )
        bundle.add_text("about.txt", _about_text(now, bundle.missing))
        _write_archive(file, label, bundle.files, now)
    if as_json:
        click.echo(
            json.dumps({"file": str(target), "contents": sorted(bundle.files), "missing": bundle.missing}, indent=2)
        )
    else:
        for name, why in bundle.missing.items():
            click.echo(f"left out: {name}: {why}")
        click.echo(f"Wrote {target}: {len(bundle.files)} files, {-(-target.stat().st_size // 1024)} KiB.")
        click.echo("Secrets are removed. It has names, addresses and logs: read it before you send it.")
    return 0


def _as_file_name(name: str) -> str:
    return re.sub(r"[^\w.-]", "_", name)[:64]


@contextmanager
def _new_private_file(path: Path) -> Iterator[io.BufferedWriter]:
    """A file for its user alone, which is removed unless it becomes whole. Raises ConfigError."""
    advice = "To write another file: `orchestrate support-bundle --to FILE`"
    try:
        file = open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600))  # noqa: SIM115 - closed below
        try:
            with file:
                yield file
        except BaseException:
            path.unlink()
            raise
    except OSError as error:
        raise ConfigError(f"{path} cannot be written: {error.strerror}\n  {advice}") from error


def _collect_from_this_machine(bundle: _Bundle, parsed: ParsedConfig) -> None:
    config = parsed.config
    if all(isinstance(one, UnreadSecretMistake) for one in parsed.mistakes):
        bundle.files["config.json"] = bundle.to_json(config_without_secrets(config), indent=1)
    else:  # the secret of a misspelt key may have been read into another key
        bundle.missing["config.json"] = f"{config.path} has mistakes"
    if parsed.mistakes or parsed.notes:
        lines = [f"mistake: {mistake_without_values(one)}\n" for one in parsed.mistakes]
        lines += [f"note: {mistake_without_values(one)}\n" for one in parsed.notes]
        bundle.add_text("config-mistakes.txt", "".join(lines))
    with bundle.collecting("journal.jsonl"):
        records = list(islice(records_newest_first(journal_path(config)), JOURNAL_RECORDS))
        if not records:
            raise OSError(f"{journal_path(config)} has no records")
        bundle.files["journal.jsonl"] = "".join(map(bundle.to_json, reversed(records)))
    with bundle.collecting("supervisor.log"):
        bundle.add_text("supervisor.log", _read_supervisor_log())


def _read_supervisor_log() -> str:
    """The end of the service's log. Raises OSError if there is none."""
    if shutil.which(SUPERVISOR_LOG[0]) is None:
        raise OSError("this machine has no journalctl")
    code, stdout, stderr = anyio.run(run_local_program, SUPERVISOR_LOG, b"", 15.0)
    if code or not stdout:
        raise OSError(decode_and_sanitize(stderr) or "journalctl shows this user nothing of orchestrate.service")
    return decode_and_sanitize(stdout)


def _collect_from_nodes(bundle: _Bundle, config: Config, obj: dict[str, Path | None]) -> None:
    with bundle.collecting("nodes"):
        anyio.run(run_with_busy_notice, "reading the nodes' logs", partial(_add_node_reports, bundle, config))
    for name, command, words in (("status", status, ("--why",)), ("check", check, ()), ("plan", plan, ())):
        click.echo(f"running `{name}` ...", err=True)
        with bundle.collecting(f"{name}.txt"):
            bundle.add_text(f"{name}.txt", _run_command(obj, command, *words))


async def _add_node_reports(bundle: _Bundle, config: Config) -> None:
    transport = make_transport(config)

    async def add_report(node: str) -> None:
        name = f"nodes/{_as_file_name(node)}.txt"
        text, why_not_whole = await read_system_report(transport, node, tuple(config.resource))
        if text:
            bundle.add_text(name, text)
        if why_not_whole:
            bundle.missing[f"the end of {name}" if text else name] = bundle.redact(why_not_whole)

    try:
        async with anyio.create_task_group() as group:
            for node in config.node_names:
                group.start_soon(add_report, node)
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def _run_command(obj: dict[str, Path | None], command: click.Command, *words: str) -> str:
    """What one of our commands prints, and its exit code. It runs in this process, so that sudo's password is asked for
    once."""
    with redirect_stdout(io.StringIO()) as out:
        try:
            code = command.main(list(words), command.name, obj=dict(obj), standalone_mode=False)
        except OrchestrateError as error:
            print(error)
            code = error.code
        except click.Abort as error:  # click's name for Ctrl-C
            raise KeyboardInterrupt from error
    return f"{out.getvalue()}(exit {code})\n"


def _about_text(now: datetime, missing: dict[str, str]) -> str:
    versions = {one.name.lower(): one.version for one in reversed(list(distributions())) if one.name}
    lines = [
        f"orchestrate {__version__}",
        f"made at {now.isoformat(timespec='seconds')} on {platform.node()}",
        f"Python {platform.python_version()} on {platform.platform()}",
        ", ".join(f"{name} {versions[name]}" for name in LIBRARIES if name in versions),
        *(f"left out: {name}: {why}" for name, why in missing.items()),
    ]
    return "\n".join(lines) + "\n"


def _write_archive(file: io.BufferedWriter, folder: str, files: dict[str, str], now: datetime) -> None:
    with tarfile.open(fileobj=file, mode="w:gz") as archive:
        for name, text in sorted(files.items()):
            data, entry = text.encode(errors="replace"), tarfile.TarInfo(f"{folder}/{name}")
            entry.size, entry.mtime, entry.mode = len(data), int(now.timestamp()), 0o600
            archive.addfile(entry, io.BytesIO(data))
