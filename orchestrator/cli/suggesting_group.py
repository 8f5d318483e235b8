"""A command that has commands, and answers a slip with what is meant."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

import click

from orchestrator.text.did_you_mean import did_you_mean_hint


class SuggestingGroup(click.Group):
    """See click.Group. `other_names`: what other programs call a command of this one. `answers`: what to say to a
    guess for which there is no single command."""

    other_names: Mapping[str, str] = MappingProxyType({})
    answers: Mapping[str, str] = MappingProxyType({})

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """See click.Group. If an option stands before the command that has it, the refusal shows its place."""
        typed = tuple(args)
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            name = next((word for word in typed if word in self.list_commands(ctx)), "")
            command = self.get_command(ctx, name) if name else None
            if command is None or not any(error.option_name in one.opts for one in command.params):
                raise
            ctx.fail(f"'{error.option_name}' belongs behind the command: {ctx.command_path} {name} {error.option_name}")

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """See click.Group. `help up` is `up --help`."""
        name, *rest = args
        if name == "help":
            if not rest:
                click.echo(ctx.get_help())
                ctx.exit()
            return self.resolve_command(ctx, [*rest, "--help"])
        if self.get_command(ctx, name) is None:
            if answer := self.answers.get(name.lower()):
                ctx.fail(f"No such command '{name}'. {answer}")
            begun = [command for command in self.list_commands(ctx) if command.startswith(name.lower())]
            other = self.other_names.get(name.lower()) or (begun[0] if len(begun) == 1 else None)
            options = (option for one in self.get_params(ctx) for option in one.opts)
            question = (
                f" Did you mean '{other}'?"
                if other
                else did_you_mean_hint(name, self.list_commands(ctx)) or did_you_mean_hint(name, options)
            )
            if question:
                ctx.fail(f"No such command '{name}'.{question}")
        return super().resolve_command(ctx, args)


SECOND_SPELLINGS = {
    ("backup", "now"): ("backups", "now"),
    ("backup", "run"): ("backups", "now"),
    ("backups", "run"): ("backups", "now"),
    ("backup", "list"): ("backups", "list"),
    ("backup", "stop"): ("backups", "stop"),
    ("backup", "sheet"): ("backups", "sheet"),
    ("backup", "restore"): ("backups", "restore"),
    ("backup", "find"): ("backups", "find"),
    ("splitbrain", "recover"): ("recover-splitbrain",),
    ("splitbrain", "repair"): ("recover-splitbrain",),
    ("recover", "splitbrain"): ("recover-splitbrain",),
}
"""Two words that can mean only one thing, with the words that they stand for."""
ANSWERS = {
    "restore": """What do you want back?
  A file or folder, from a previous version: orchestrate versions restore PATH
  A file or folder, from the backup: orchestrate backups restore PATH
  Files that were saved at a split brain: orchestrate splitbrain put-back ARCHIVE
  The whole pair, on blank servers: orchestrate explain fire"""
}


def usual_spelling(words: list[str]) -> list[str]:
    """Return a command's words with a second spelling replaced. With `--` or `--remove`, the word behind `backup` is the
    name of a resource."""
    names_resource = words[:1] == ["backup"] and ("--" in words or "--remove" in words)
    if len(words) < 2 or names_resource:
        return words
    return [*SECOND_SPELLINGS.get((words[0], words[1]), words[:2]), *words[2:]]
