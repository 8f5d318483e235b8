"""The command line. Sub-commands are imported when they are asked for: `status` must not wait for what `lab` needs."""

from __future__ import annotations

import errno
import importlib
import io
import json
import os
import shutil
import sys
from contextvars import copy_context
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource
from click.shell_completion import CompletionItem

from orchestrator import __version__
from orchestrator.advice_output import GIVEN_CONFIG_PATH, add_current_config_flag
from orchestrator.cli.suggesting_group import ANSWERS, SuggestingGroup, usual_spelling
from orchestrator.errors import ConfigError, OrchestrateError
from orchestrator.text.wrap_text import wrap_to_width
from states.model.remedy import orchestrate_command

if TYPE_CHECKING:
    from orchestrator.cli.error_report import ErrorReport

COMMANDS_BY_JOB = {
    "Every day": {
        "status": ("orchestrator.cli.status", "Show whether files are served, and the state of both nodes."),
        "up": ("orchestrator.subjects.up_down.command", "Start everything on both nodes, in the right order."),
        "move": ("orchestrator.subjects.up_down.move_command", "Move a service to the other node."),
        "user": (
            "orchestrator.subjects.users.command",
            "Add, list and remove the users of the shares, and set their passwords.",
        ),
        "group": ("orchestrator.subjects.users.command", "Add, list and remove groups of users."),
        "versions": (
            "orchestrator.subjects.versions.command",
            "Take, list and restore previous versions of the shares.",
        ),
        "clients": (
            "orchestrator.subjects.clients.command",
            "Show who is connected and who has a file open, or free a file.",
        ),
        "audit": (
            "orchestrator.subjects.audit.command",
            "Tell who has changed, moved or deleted a file. Changes nothing.",
        ),
        "room": (
            "orchestrator.subjects.contents.room_command",
            "Show what fills the disk, by share, folder and owner, and what has grown.",
        ),
        "history": (
            "orchestrator.cli.history",
            "Tell the incidents of the last days, or write a report. Changes nothing.",
        ),
        "explain": ("orchestrator.cli.explain", "Explain a rule, an alarm or a word in a message, and what to do."),
    },
    "Setting up": {
        "init": ("orchestrator.cli.init", "Write a cluster.toml for two blank servers, or for a pair that exists."),
        "plan": ("orchestrator.cli.plan", "Show what `up` would do now, step by step, and why. Changes nothing."),
        "check": ("orchestrator.cli.check", "Find dangers, and differences from cluster.toml. Changes nothing."),
        "move-in": ("orchestrator.subjects.move_in.command", "Copy the files of an old server onto the pair."),
        "check-files": (
            "orchestrator.subjects.contents.check_command",
            "Find the files that clients cannot use, and repair their names.",
        ),
        "wipe": ("orchestrator.cli.wipe", "Give up what is on a used disk, so that `up` takes it as blank."),
        "uninstall": (
            "orchestrator.subjects.uninstall.command",
            "Remove orchestrate from both nodes, and keep the files.",
        ),
        "domain": ("orchestrator.subjects.domain.command", "Let the users of an Active Directory use the shares."),
        "completion": (
            "orchestrator.cli.completion",
            "Let your shell complete commands, nodes and resources; install the man pages.",
        ),
    },
    "After a failure": {
        "fence": ("orchestrator.subjects.fencing.command", "Switch a node off, so that the other node can continue."),
        "fence-ack": (
            "orchestrator.subjects.fencing.command",
            "Confirm that a node has no power, if no fence agent can.",
        ),
        "recover-splitbrain": (
            "orchestrator.subjects.splitbrain.command",
            "Repair a split brain: save one node's changes, then discard them.",
        ),
        "splitbrain": (
            "orchestrator.subjects.splitbrain.archives_command",
            "Show or restore what was saved before a split brain was repaired.",
        ),
        "ransomware": (
            "orchestrator.subjects.ransomware.command",
            "Show what ransomware has damaged, restore it, or end the alarm.",
        ),
        "fsck": (
            "orchestrator.subjects.fsck.command",
            "Check the file system for damage while it is served, or repair it.",
        ),
        "rebuild-pool": (
            "orchestrator.subjects.versions.rebuild_pool_command",
            "Make a node's failed thin pool again, from the other node.",
        ),
        "journal": ("orchestrator.cli.journal", "Show what was done from this machine, and with what result."),
        "support-bundle": (
            "orchestrator.cli.support_bundle",
            "Write one file with all that support needs, without secrets.",
        ),
    },
    "Routine work": {
        "down": (
            "orchestrator.subjects.up_down.command",
            "Stop everything on both nodes or on one, in the right order.",
        ),
        "restart": (
            "orchestrator.subjects.up_down.command",
            "Restart the nodes one after the other, while the other one serves.",
        ),
        "update": ("orchestrator.subjects.updates.command", "Install the nodes' updates, one node after the other."),
        "maintenance": ("orchestrator.cli.maintenance", "Tell the supervisor to leave a node alone."),
        "drill": (
            "orchestrator.subjects.drill.command",
            "Rehearse a take-over: crash the node that serves, and time the pause.",
        ),
        "verify": ("orchestrator.subjects.verify.command", "Compare every block of both nodes, while they serve."),
        "speed": (
            "orchestrator.subjects.speed.command",
            "Measure how fast the pair writes, and say what the limit is.",
        ),
        "backups": (
            "orchestrator.subjects.backup.command",
            "Start, list and stop backups, and print the sheet for a fire.",
        ),
        "backup": ("orchestrator.subjects.backup.own_program_command", "Run your own backup program on a snapshot."),
    },
    "Watching": {
        "watch": ("orchestrator.cli.watch", "Show the whole cluster live on one screen. Changes nothing."),
        "supervise": (
            "orchestrator.cli.supervise",
            "Watch clusters, and repair what can be repaired without losing data.",
        ),
        "test-alert": (
            "orchestrator.cli.send_test_alert",
            "Send a test alert through each channel, and say what arrived.",
        ),
    },
    "Trying it out": {
        "demo": ("orchestrator.cli.demo", "Show `up` on two test nodes."),
        "lab": ("fixtures.lab.commands", "Run two test nodes with real kernels on this machine."),
        "graph": ("orchestrator.cli.graph", "Draw a state machine."),
    },
}
"""Each command with its module, and its line in --help."""
COMMANDS = {name: entry for commands in COMMANDS_BY_JOB.values() for name, entry in commands.items()}

COMMAND_SYNONYMS = {
    "start": "up",
    "stop": "down",
    "shutdown": "down",
    "reboot": "restart",
    "upgrade": "update",
    "failover": "move",
    "switchover": "move",
    "migrate": "move",
    "poweroff": "fence",
    "stonith": "fence",
    "snapshot": "versions",
    "version": "--version",
    "log": "journal",
    "logs": "journal",
    "incidents": "history",
    "report": "history",
    "validate": "check",
    "benchmark": "speed",
    "measure": "speed",
    "monitor": "watch",
    "show": "status",
    "daemon": "supervise",
    "notify": "test-alert",
    "who": "clients",
    "smbstatus": "clients",
    "sessions": "clients",
    "open-files": "clients",
    "lsof": "clients",
    "locks": "clients",
    "unlock": "clients",
    "du": "room",
    "df": "room",
    "usage": "room",
    "space": "room",
    "quota": "room",
    "quotas": "room",
    "convmv": "check-files",
    "audit-log": "audit",
    "deleted": "audit",
    "sosreport": "support-bundle",
}
"""What people type who know a command by the name that another program gives it."""
TEST_NODE_COMMANDS = ("lab", "demo")
"""Commands for test nodes. What they refuse is not printed as JSON: `lab ssh` hands its words to a node."""
PORTABLE_COMMANDS = ("explain", "graph", "completion")
"""Commands that do not need Linux. The others need its /proc and its files in memory."""


INTERRUPTED = """\
interrupted
  To see what was done: `orchestrate journal`
  To continue: type the same command again"""


class StdoutClosedError(Exception):
    """The program that read our stdout has ended, as in `orchestrate journal | head -1`."""


class LazyCommandGroup(SuggestingGroup):
    """A group that imports a command's module when the command is run or asked for help.

    `as_json`: the command was typed with --json. `typed`: its words without that and without -c. `files`: what each -c
    named."""

    as_json = False
    typed: tuple[str, ...] = ()
    files: tuple[str, ...] = ()
    other_names = COMMAND_SYNONYMS
    answers = ANSWERS

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """See Group."""
        self.as_json = "--json" in _own_words(args) and not any(name in args for name in TEST_NODE_COMMANDS)
        self.files = _split_off_config_args(args)[0]
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> object:
        """See click.Group. Raises StdoutClosedError, because click would exit with 1, which here means a bug."""
        try:
            return super().invoke(ctx)
        except BrokenPipeError as error:
            raise StdoutClosedError from error

    def list_commands(self, ctx: click.Context) -> list[str]:
        """See click.Group."""
        return list(COMMANDS)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """See click.Group."""
        args = usual_spelling(args)
        self.as_json = "--json" in _own_words(args) and args[0] not in TEST_NODE_COMMANDS
        self.typed = orchestrate_command(*_split_off_config_args(args)[1])
        name, command, rest = super().resolve_command(ctx, args)
        takes_one = (
            command is not None
            and name not in TEST_NODE_COMMANDS
            and not any(one.name == "configs" for one in command.params)
        )
        if takes_one and len(set(self.files)) > 1 and not ctx.resilient_parsing:
            ignored = ", ".join(one for one in dict.fromkeys(self.files) if one != self.files[-1])
            _print_to_stderr(f"warning: `{name}` is about one cluster. It uses {self.files[-1]} and ignores {ignored}")
        return name, command, rest

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """See click.Group."""
        if cmd_name not in COMMANDS:
            return None
        if cmd_name in TEST_NODE_COMMANDS and not (Path(__file__).parents[2] / "fixtures").is_dir():
            raise ConfigError(f"`{cmd_name}` is not copied to the nodes\n  Type it on the machine that set them up")
        command = getattr(importlib.import_module(COMMANDS[cmd_name][0]), cmd_name.replace("-", "_"))
        assert isinstance(command, click.Command)  # noqa: S101 - a wrong line in COMMANDS
        if not isinstance(command, click.Group) and not any(
            one.name in ("config", "configs") for one in command.params
        ):
            command.params.append(
                click.Option(
                    ["-c", "--config"],
                    type=click.Path(path_type=Path),
                    expose_value=False,
                    callback=_store_config_option,
                    help="The file that describes the cluster. It may also stand before the command.",
                )
            )
        return command

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """See click.Group. Completes a command without importing any."""
        if incomplete.startswith("-"):
            return super().shell_complete(ctx, incomplete)
        return [CompletionItem(name, help=text) for name, (_, text) in COMMANDS.items() if name.startswith(incomplete)]

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands without importing any of them."""
        width = max(map(len, COMMANDS))
        for job, commands in COMMANDS_BY_JOB.items():
            with formatter.section(job):
                formatter.write_dl([(name.ljust(width), text) for name, (_, text) in commands.items()])


def _own_words(args: list[str]) -> list[str]:
    """The words before `--`. Those after it may be another program's."""
    return args[: args.index("--")] if "--" in args else args


def _split_off_config_args(args: list[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The files that -c names, and the other words except --json."""
    files, others, words = [], [], iter(_own_words(args))
    for word in words:
        if word in ("-c", "--config"):
            files.append(next(words, ""))
        elif word.startswith(("-c", "--config=")):
            files.append(word.removeprefix("--config=") if word.startswith("--") else word[2:])
        elif word != "--json":
            others.append(word)
    return tuple(files), (*others, *args[len(_own_words(args)) :])


def _store_config_option(ctx: click.Context, _: click.Parameter, value: Path | None) -> None:
    """Store a -c that follows the command, so that `orchestrate status -c FILE` means `orchestrate -c FILE status`."""
    if value is not None:
        ctx.ensure_object(dict)["config"] = value
        GIVEN_CONFIG_PATH.set(value)


def _print_version(ctx: click.Context, _option: click.Parameter, asked: bool) -> None:
    """Print the version and the commit, and exit. Scripts take the last word of the first line."""
    if asked and not ctx.resilient_parsing:
        from orchestrator.commit import source_commit

        click.echo(f"orchestrate, version {__version__}\ncommit {source_commit() or 'unknown'}")
        ctx.exit()


@click.group(cls=LazyCommandGroup, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "-c",
    "--config",
    type=click.Path(path_type=Path),
    envvar="ORCHESTRATE_CONFIG",
    default=Path("cluster.toml"),
    show_default=True,
    help="The file that describes the cluster. `status`, `check`, `watch` and `supervise` also take a folder of them.",
)
@click.option(
    "--log",
    type=click.Path(path_type=Path),
    envvar="ORCHESTRATE_LOG",
    default=None,
    help="Also write a log to this file, as JSON lines.",
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_version,
    help="Show the version and the commit, and exit.",
)
@click.pass_context
def cli(ctx: click.Context, config: Path, log: Path | None) -> None:
    """Start, watch and repair a pair of file servers that DRBD keeps in sync. It works over SSH.

    \b
    Exit codes:
      0    done, or nothing to do
      1    a bug in orchestrate
      2    wrong usage, or a mistake in cluster.toml
      3    refused by a safety rule
      4    a step failed on a node
      5    a deadline passed
      6    a node cannot be reached
      10   there is something to do (plan), or blocks differ (verify)
      74   stdout cannot be written
      75   another orchestrate command is running
      130  interrupted, or a question was answered with no
    """
    if sys.platform != "linux" and ctx.invoked_subcommand not in PORTABLE_COMMANDS:
        raise ConfigError(
            f"`{ctx.invoked_subcommand}` runs on Linux only\n"
            "  Install orchestrate on a Linux machine that reaches both servers by SSH, and type it there"
        )
    ctx.obj = {"config": config, "log": log}
    GIVEN_CONFIG_PATH.set(None if ctx.get_parameter_source("config") is ParameterSource.DEFAULT else config)


def main(argv: list[str] | None = None) -> None:
    """Run a command, and turn every error into a message and an exit code. The traceback of a bug goes to a file."""
    copy_context().run(_run_and_report_errors, argv)  # so that GIVEN_CONFIG_PATH ends with the command


def _run_and_report_errors(argv: list[str] | None) -> None:
    if sys.stdout is None:  # closed by the program that started us
        _print_to_stderr("stdout is closed, so nothing can be printed")
        sys.exit(74)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # as stderr does with a letter that the locale lacks
    cli.as_json, cli.typed = False, ()
    try:
        code: Any = cli.main(args=argv, standalone_mode=False)
        sys.stdout.flush()
    except OrchestrateError as error:
        from orchestrator.cli.error_report import ErrorReport, format_error_message

        _print_to_stderr(format_error_message(error))
        sys.exit(error.code if error.in_result else _print_json_error_if_asked(ErrorReport.from_error(error)))
    except click.ClickException as error:
        from orchestrator.cli.error_report import report_from_usage_error

        error.show()
        sys.exit(_print_json_error_if_asked(report_from_usage_error(error)))
    except (click.Abort, KeyboardInterrupt):
        sys.exit(_print_error_text_and_json(INTERRUPTED, 130))
    except (StdoutClosedError, BrokenPipeError):
        _redirect_stdout_to_null()
        sys.exit(141)
    except Exception as error:  # noqa: BLE001 - the last line of defence: said, written down, and exit 1
        if isinstance(error, OSError) and _is_stdout_write_error(error):
            _redirect_stdout_to_null()
            _print_to_stderr(
                f"stdout cannot be written: {error.strerror}\n  Only the output is lost. Make room, then type the "
                "command again"
            )
            sys.exit(74)
        from orchestrator.logs import write_traceback_file

        sys.exit(
            _print_error_text_and_json(
                f"a bug: {type(error).__name__}: {error}\n"
                f"  Please report it with the traceback: {write_traceback_file(error)}",
                1,
            )
        )
    sys.exit(code if isinstance(code, int) else 0)


def _is_stdout_write_error(error: OSError) -> bool:
    """True if stdout, and not another file, could not be written: one more line fails in the same way."""
    if error.errno not in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO):
        return False
    try:
        print(flush=True)
    except OSError as again:
        return again.errno == error.errno
    return False


def _redirect_stdout_to_null() -> None:
    """Drop what is still to be written. Otherwise Python would try again when it exits, and fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _print_error_text_and_json(text: str, code: int) -> int:
    """Print an error on stderr, and with --json also on stdout. Return the exit code."""
    from orchestrator.cli.error_report import ErrorReport

    _print_to_stderr(text)
    return _print_json_error_if_asked(ErrorReport.parse_message(text, code))


def _print_json_error_if_asked(refusal: ErrorReport) -> int:
    """With --json, print why there is no result in its place. Returns the exit code."""
    if cli.as_json:
        try:
            click.echo(json.dumps({"error": refusal.to_json(cli.typed)}, indent=2))
        except OSError:
            _redirect_stdout_to_null()  # stderr and the exit code say it as well
    return refusal.exit_code


def _print_to_stderr(text: str) -> None:
    text = f"orchestrate: {add_current_config_flag(text)}"
    click.echo(
        wrap_to_width(text, shutil.get_terminal_size().columns)
        if sys.stderr is not None and sys.stderr.isatty()
        else text,
        err=True,
    )
