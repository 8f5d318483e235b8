"""`orchestrate domain`: the pair in an Active Directory."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

import anyio
import click

from orchestrator.cli.busy_notice import run_with_busy_notice
from orchestrator.cli.common import confirm_or_abort, connect_and_look_at_nodes, connect_to_nodes, read_config
from orchestrator.cli.invocation import carry_out_job, open_invocation
from orchestrator.cli.passwords import password_option, read_password
from orchestrator.cli.suggesting_group import SuggestingGroup
from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.domain.join import join_as_step
from orchestrator.subjects.domain.membership import JoinRequest, find_joining_node, serving_by_node
from orchestrator.subjects.domain.node_calls import DomainNodes
from orchestrator.subjects.domain.settings import wanted_membership
from orchestrator.subjects.shares.access import admits_every_user
from orchestrator.subjects.up_down.reach import run_to_goal
from states.model.state_enums import Direction
from states.subjects.domain.facts import DomainOnNode, is_joined, is_trusted


@click.group(cls=SuggestingGroup)
def domain() -> None:
    """Let the users of an Active Directory use the shares."""


@domain.command()
@click.option("--user", default="Administrator", show_default=True, help="A user of the domain who may add computers.")
@password_option
@click.option("--ou", default="", metavar="PATH", help="Where the computer's account is made, such as Servers/Files.")
@click.option("--reuse-account", is_flag=True, help="Take a computer's account of this name if the domain has one.")
@click.option("--yes", is_flag=True, help="Do not ask before shares are opened to every account of the domain.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
@click.pass_obj
def join(
    obj: dict[str, Path | None], user: str, password_stdin: bool, ou: str, reuse_account: bool, yes: bool, as_json: bool
) -> int:
    """Join the [domain] of cluster.toml as one machine, and register the pair's name in DNS.

    Samba is restarted, so clients wait for some seconds. The password is stored nowhere. A pair that has joined already
    only registers its name again, and needs no password."""
    config = read_config(obj)
    if not config.domain.realm:
        raise ConfigError(
            f"{config.path} has no `realm` in [domain]\n  To read how: orchestrate explain active-directory"
        )
    if "%" in user:
        raise click.UsageError(
            "--user takes only a name. Type the password when you are asked, or use --password-stdin"
        )
    facts = anyio.run(connect_and_look_at_nodes, config)
    wanted, serving = wanted_membership(config), serving_by_node(config, facts)
    seen = anyio.run(_find_joining_node, config, serving)
    opened = [name for name, share in config.share.items() if admits_every_user(share) and not is_joined(wanted, seen)]
    exposure = f"every account of {config.domain.realm}, also of a computer, can open these shares: {', '.join(opened)}"
    if opened and not yes:
        confirm_or_abort(f"After the join, {exposure}. To avoid that, name their users in cluster.toml first. Go on?")
    request = None
    if not is_trusted(wanted, seen):
        password = read_password(f"Password of {user}", from_stdin=password_stdin, twice=False)
        request = JoinRequest(user, password, reuse_account, ou)

    join_now = partial(join_as_step, facts=facts, serving=serving, seen=seen, request=request)
    warnings = carry_out_job(obj, config, join_now, notice="Joining")
    warnings += [f"{exposure}. To end that, name their users in `read` and `write`"] * bool(opened)
    for warning in warnings:
        click.echo(f"warning: {warning}", err=True)
    if not is_joined(wanted, seen):
        with open_invocation(obj, config, quiet=False) as typed:
            typed.screen.show_message(f"{wanted.server} has joined. Restarting Samba.")
            run_to_goal(typed, config.build_goal(Direction.UP), waits=False)
    if as_json:
        names = {"realm": wanted.realm, "workgroup": seen.workgroup, "server": wanted.server}
        click.echo(json.dumps({**names, "dns_name": wanted.dns_name, "warnings": warnings}))
    else:
        click.echo(f"{wanted.server} is a member of {config.domain.realm}. Clients use \\\\{wanted.dns_name}.")
        click.echo(f"In `read` and `write`, name its users as '{seen.workgroup}\\USER' or '@{seen.workgroup}\\GROUP'.")
    return 0


async def _find_joining_node(config: Config, serving: dict[str, bool]) -> DomainOnNode:
    async with connect_to_nodes(config, compare=False) as remote:
        find = partial(find_joining_node, DomainNodes(config, remote.transport, serving))
        return await run_with_busy_notice("Looking for a domain controller", find)
