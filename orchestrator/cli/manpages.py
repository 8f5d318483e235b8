"""The man pages, from the texts that --help prints and from the descriptions of the keys of cluster.toml."""

from __future__ import annotations

import re

import click
from attrs import NOTHING

from orchestrator import __version__
from orchestrator.config.section_introspection import describe_section, section_classes_by_heading
from orchestrator.documentation_search import LINK
from orchestrator.text.write_toml import toml_value

CONFIG_INTRODUCTION = """One TOML file describes the cluster. It contains passwords, so give it the mode 600. Relative
paths start at its folder.

`orchestrate init` writes the file, and `orchestrate check --offline` lists its mistakes.
`orchestrate explain configuration` shows an example."""


def render_man_pages() -> dict[str, str]:
    """Every page by its file's name: orchestrate.1, orchestrate-COMMAND[-SUBCOMMAND].1, and cluster.toml.5."""
    from orchestrator.cli import COMMANDS, cli

    root = click.Context(cli, info_name="orchestrate")
    commands = "".join(
        f".TP\n.BR orchestrate\\-{_escape_troff(name)} (1)\n{_escape_troff(text)}\n"
        for name, (_, text) in COMMANDS.items()
    )
    found = {
        "orchestrate.1": _render_command_page(root, cli, "Start, watch and repair a pair of file servers")
        + f".SH COMMANDS\n{commands}"
        + _see_also("cluster.toml.5"),
        "cluster.toml.5": _render_config_page(),
    }
    for name, (_, short) in COMMANDS.items():
        command = cli.get_command(root, name)
        if command is not None:
            context = click.Context(command, info_name=name, parent=root)
            found |= _render_with_subcommands(context, short)
    return found


def _render_with_subcommands(ctx: click.Context, short: str) -> dict[str, str]:
    """The page of a command, and one for each of its subcommands."""
    command = ctx.command
    found: dict[str, str] = {}
    if isinstance(command, click.Group):
        for name in command.list_commands(ctx):
            inner = command.get_command(ctx, name)
            if inner is not None and not inner.hidden:
                context = click.Context(inner, info_name=name, parent=ctx)
                found |= _render_with_subcommands(context, inner.get_short_help_str(200))
    words = ctx.command_path.split()
    related = _see_also(f"{'-'.join(words[:-1])}.1", *found)
    return {f"{'-'.join(words)}.1": _render_command_page(ctx, command, short) + related, **found}


def _see_also(*files: str) -> str:
    pages = (file.rsplit(".", 1) for file in files)
    return ".SH SEE ALSO\n" + ",\n".join(f".BR {_escape_troff(name)} ({part})" for name, part in pages) + "\n"


def _render_config_page() -> str:
    parts = [
        f'.TH "CLUSTER.TOML" "5" "" "orchestrate {__version__}" "File Formats"',
        ".SH NAME",
        "cluster.toml \\- the description of a pair of file servers",
        ".SH DESCRIPTION",
        *_help_to_troff_paragraphs(CONFIG_INTRODUCTION),
        ".SH SECTIONS",
    ]
    for section in map(describe_section, section_classes_by_heading().values()):
        parts += [f".SS {section.heading}", *_help_to_troff_paragraphs(_without_markdown(section.text))]
        for name, key in section.keys.items():
            if key.default is NOTHING:
                default = "Required."
            else:
                default = f"Default: {'not set' if key.default is None else toml_value(key.default)}."
            lines = (key.meaning, f"Values: {key.values}. {default}")
            parts += [f".TP\n.B {name}", "\n.br\n".join(_escape_troff(_without_markdown(line)) for line in lines)]
    return "\n".join((*parts, _see_also("orchestrate.1")))


def _without_markdown(text: str) -> str:
    return LINK.sub(r"\1", text).replace("**", "").replace("`", "")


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
