"""`orchestrate completion`: installs completion for a shell, and the man pages, for the user who types it."""

from __future__ import annotations

import json
import os
from pathlib import Path

import click
from click.shell_completion import get_completion_class

from orchestrator.cli.manpages import render_man_pages
from orchestrator.config.schema import cluster_schema
from orchestrator.durable_files import write_atomically
from orchestrator.errors import ConfigError

SCRIPT_PATHS = {
    "bash": "bash-completion/completions/orchestrate",
    "zsh": "zsh/site-functions/_orchestrate",
    "fish": "fish/vendor_completions.d/orchestrate.fish",
}
"""Where each shell looks, below ~/.local/share."""
SCHEMA = "orchestrate/cluster.schema.json"
ACTIVATION_HINTS = {
    "bash": "Open a new shell. It needs the package bash-completion.",
    "zsh": "Write this into ~/.zshrc, above the line with compinit, then open a new shell:\n  fpath+=({folder})",
    "fish": "Open a new shell.",
}


@click.command()
@click.argument("shell", type=click.Choice(list(SCRIPT_PATHS)), required=False)
@click.option("--print", "only_print", is_flag=True, help="Print the script for the shell. Write no file.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def completion(shell: str | None, only_print: bool, as_json: bool) -> int:
    """Let SHELL complete commands, options, nodes, resources, services and topics of `explain`.

    Without SHELL it is the one that you use. It writes below ~/.local/share, and also puts the man pages there: `man
    orchestrate`. The last line that it prints lets your editor complete and check a cluster.toml."""
    name = shell or Path(os.environ.get("SHELL", "")).name
    if name not in SCRIPT_PATHS:
        raise ConfigError(
            f"there is no completion for {name or 'an unknown shell'}. Type one of: "
            + ", ".join(f"orchestrate completion {one}" for one in SCRIPT_PATHS)
        )
    script = completion_script(name)
    if only_print:
        click.echo(json.dumps({"shell": name, "script": script}) if as_json else script)
        return 0
    share = Path(os.environ.get("XDG_DATA_HOME") or Path.home() / ".local" / "share")
    place = share / SCRIPT_PATHS[name]
    try:
        files = {
            place: script,
            share / SCHEMA: cluster_schema(),
            **{share / "man" / f"man{page[-1]}" / page: text for page, text in render_man_pages().items()},
        }
        for path, text in files.items():
            _write_creating_folders(path, text)
    except OSError as error:
        raise ConfigError(
            f"{error.filename} cannot be written: {error.strerror}\n"
            f"  To print the script instead: orchestrate completion {name} --print"
        ) from error
    if as_json:
        click.echo(json.dumps({"shell": name, "written": list(map(str, files))}))
        return 0
    click.echo(
        f"Written: {place}, and the man pages.\n{ACTIVATION_HINTS[name].format(folder=place.parent)}\n"
        f"For your editor, write this as the first line of cluster.toml:\n  #:schema {share / SCHEMA}"
    )
    return 0


def completion_script(shell: str) -> str:
    """The script that click makes for a shell."""
    from orchestrator.cli import cli

    found = get_completion_class(shell)
    if found is None:
        raise ConfigError(f"there is no completion for {shell}")
    return found(cli, {}, "orchestrate", "_ORCHESTRATE_COMPLETE").source()


def _write_creating_folders(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, text.encode())
