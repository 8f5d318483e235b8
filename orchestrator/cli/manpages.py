"""The man pages, from the texts that --help prints."""

from __future__ import annotations

import re

import click

from orchestrator import __version__


def render_man_pages() -> dict[str, str]:
    """Every page by its file's name: orchestrate.1, and orchestrate-COMMAND.1."""
    from orchestrator.cli import COMMANDS, cli

    root = click.Context(cli, info_name="orchestrate")
    commands = "".join(
        f".TP\n.BR orchestrate\\-{_escape_troff(name)} (1)\n{_escape_troff(text)}\n"
        for name, (_, text) in COMMANDS.items()
    )
    found = {
        "orchestrate.1": _render_command_page(root, cli, "Start, watch and repair a pair of file servers")
        + f".SH COMMANDS\n{commands}"
    }
    for name, (_, short) in COMMANDS.items():
        command = cli.get_command(root, name)
        if command is not None:
            context = click.Context(command, info_name=name, parent=root)
            found[f"orchestrate-{name}.1"] = (
                _render_command_page(context, command, short) + ".SH SEE ALSO\n.BR orchestrate (1)\n"
            )
    return found


def _render_command_page(ctx: click.Context, command: click.Command, short: str) -> str:
    name = ctx.command_path.replace(" ", "-")
    usage = " ".join([ctx.command_path, *command.collect_usage_pieces(ctx)])
    parts = [
        f'.TH "{name.upper()}" "1" "" "orchestrate {__version__}" "User Commands"',
        ".SH NAME",
        f"{_escape_troff(name)} \\- {_escape_troff(short)}",
        ".SH SYNOPSIS",
        f".B {_escape_troff(usage)}",
        ".SH DESCRIPTION",
        *_help_to_troff_paragraphs(command.help or ""),
    ]
    if isinstance(command, click.Group) and ctx.parent is not None:
        inner = [(one, command.get_command(ctx, one)) for one in command.list_commands(ctx)]
        parts += [
            ".SH COMMANDS",
            *(
                f".TP\n.B {_escape_troff(one)}\n{_escape_troff(found.get_short_help_str(200))}"
                for one, found in inner
                if found
            ),
        ]
    options = [one for one in command.get_params(ctx) if isinstance(one, click.Option)]
    records = [record for one in options if (record := one.get_help_record(ctx)) is not None]
    if records:
        parts += [
            ".SH OPTIONS",
            *(f".TP\n.B {_escape_troff(option)}\n{_escape_troff(text)}" for option, text in records),
        ]
    return "\n".join(parts) + "\n"


def _help_to_troff_paragraphs(text: str) -> list[str]:
    """Help's paragraphs. One that begins with \\b keeps its lines."""
    found = []
    for part in re.split(r"\n\s*\n", text.strip()):
        if part.lstrip().startswith("\b"):
            lines = [_escape_troff(line) for line in part.split("\n")[1:]]
            found += [".PP", ".nf", *lines, ".fi"]
        else:
            found += [".PP", _escape_troff(" ".join(part.split()))]
    return found


def _escape_troff(text: str) -> str:
    """Text as troff prints it: a backslash, a hyphen, and a dot or a quote at the beginning of a line mean
    themselves."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^([.'])", r"\\&\1", text, flags=re.MULTILINE)
