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
