"""`orchestrate check`."""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import anyio
import click

from orchestrator.advised import finding_document
from orchestrator.cli.common import look_at_all, reaching, read_config
from orchestrator.cli.offline import check_offline
from orchestrator.config import Config
from orchestrator.config.doubts import refusals, unfilled
from orchestrator.names import NotPublishedError, addresses_of, back_end, in_order
from orchestrator.node.hiding import Secrets
from orchestrator.node.remote import Remote
from orchestrator.render import draw_findings, draw_what_next
from orchestrator.run.fencing import ALL_OFF, Power, ask_agents, correct_agent
from orchestrator.written import FENCE_PATH
from states.advice.boot import BootFacts
from states.advice.check import exit_code, findings
from states.advice.finding import Finding, Weight
from states.advice.timing import timing_findings
from states.facts import ClusterFacts
from states.goal import Direction
from states.vocabulary import Layer

SLACK = 4.0
"""Seconds by which fence_delay has to exceed an agent's time: two nodes notice a cut at different moments, and switching off takes
longer than asking. Simulated: 5 s of delay and agents of up to 8 s killed both in 1 of 40 cuts, 10 s in none."""


@click.command()
@click.option("--test-fencing", is_flag=True, help="Also test each fence agent from every other node. No node is switched off.")
@click.option("--offline", is_flag=True, help="Only read cluster.toml: show what it says, and its mistakes.")
@click.option("--json", "as_json", is_flag=True, help="Print the findings as JSON.")
@click.pass_obj
def check(obj: dict[str, Path | None], test_fencing: bool, offline: bool, as_json: bool) -> int:
    """Find dangers, problems and differences from cluster.toml. For each: what is wrong, what was seen, and what to do.

    It changes nothing. The exit code is 0 if it found nothing but notes, 3 if it found a danger or a problem, and 6 if a node cannot be
    reached."""
    if offline:
        if test_fencing:
            raise click.UsageError("--offline contacts no node, so it cannot be used with --test-fencing")
        return check_offline(obj["config"] or Path("cluster.toml"), as_json)
    config = read_config(obj)
    found, facts = anyio.run(_check, config, test_fencing)
    if as_json:
        click.echo(json.dumps([finding_document(one, config.path) for one in found], indent=2))
    else:
        draw_findings(found, sys.stdout)
        draw_what_next(config, facts, sys.stdout)
    return exit_code(found)


async def _check(config: Config, test_fencing: bool) -> tuple[tuple[Finding, ...], ClusterFacts]:
    async with reaching(config) as remote:
        facts = await look_at_all(remote, zeros=True)
        tested = await _test_fencing(remote, facts) if test_fencing else ()
        beside = (*doubts(config), *tested, *old_ssh(config), *read_by_all(config), *page_elsewhere(config), *await published(config))
        boots = await _boots(remote, facts)
        return (*beside, *pace(config, boots), *findings(config.goal(Direction.UP), facts, boots)), facts


def pace(config: Config, boots: tuple[BootFacts, ...]) -> Iterator[Finding]:
    """Whether corosync's time-out fits the nodes; only if each of them was seen."""
    stack = config.stack()
    if stack is not None and "corosync" in stack.layers.places and len(boots) == len(config.names):
        yield from timing_findings(boots, config.corosync.token, config.lost_after)


def old_ssh(config: Config) -> Iterator[Finding]:
    """A note for each node with `legacy`, which allows old ciphers. It is easily forgotten when the node is replaced."""
    for name, node in config.node.items():
        if config.ssh.legacy or node.legacy:
            section = f"[node.{name}]" if node.legacy else "[ssh]"
            yield Finding(Weight.NOTE, name, "SSH to it also allows SHA-1 key exchanges and CBC ciphers, as sshd 5.3 to 7.4 may need",
                          f"legacy = true in {section}", "use it only over a network that you trust. If its sshd is newer, remove that "
                                                         "line")


def read_by_all(config: Config) -> Iterator[Finding]:
    """A note for each file with a password or a private key that every user of this machine may read."""
    section = config.supervise
    named = {config.ssh.key, section.page.token_file, section.page.key or section.page.certificate, section.names.key_file}
    files = {config.file(name) for name in named if name} | ({config.path} if Secrets.of(config).known else set())
    for path in sorted(files):
        mode = path.stat().st_mode if path.exists() else 0  # who needs the file says that it is missing
        if mode & 0o004:
            yield Finding(Weight.NOTE, path.name, "everybody on this machine may read it, and it has a password or a private key",
                          f"{path} has mode {mode & 0o777:04o}", f"chmod o= {shlex.quote(str(path))}")


def page_elsewhere(config: Config) -> Iterator[Finding]:
    """What keeps the supervisor's page from other machines, if it listens for them."""
    from orchestrator.supervisor.tell.http import is_near
    from orchestrator.web import Doorman

    section, doorman = config.supervise, Doorman.of(config)
    host = section.listen.rpartition(":")[0]
    missing = [key for key in ("token_file", "certificate") if not getattr(section.page, key)]
    if section.listen and not is_near(host) and missing:
        yield Finding(Weight.NOTE, "supervise", "its page is not shown to other machines, only the metrics are",
                      f"listen = \"{section.listen}\", and no {' and no '.join(missing)} in [supervise.page]",
                      f"if you want to see the page from elsewhere, write {' and '.join(missing)} into [supervise.page]")
    for what, read in (("password", doorman.password if doorman.token else None), ("certificate", doorman.tls)):
        try:
            if read is not None:
                read()
        except OSError as error:
            yield Finding(Weight.PROBLEM, "supervise", f"its page cannot be shown, because its {what} cannot be used", str(error),
                          "correct the file that [supervise.page] names")


async def published(config: Config) -> tuple[Finding, ...]:
    """Addresses of the clients' name that belong to no node. A supervisor removes only addresses of its nodes."""
    names = config.supervise.names
    if not names.backend:
        return ()
    try:
        found = await back_end(config).read()
    except NotPublishedError as error:
        return (Finding(Weight.PROBLEM, "names", f"the addresses of {names.name} cannot be read", str(error),
                        error.remedy or "look there"),)
    strangers = in_order((found or frozenset()) - frozenset().union(*addresses_of(config).values()))
    if not strangers:
        return ()
    return (Finding(Weight.NOTE, "names", f"{names.name} also has addresses that belong to no node, where clients may find no server",
                    ", ".join(map(str, strangers)), "if they are stale, remove them by hand"),)


async def _boots(remote: Remote, facts: ClusterFacts) -> tuple[BootFacts, ...]:
    """What a boot starts, of every node that answered; all at once."""
    seen: dict[str, BootFacts] = {}

    async def one(name: str) -> None:
        seen[name] = await remote.boot(name)

    async with anyio.create_task_group() as group:
        for node in facts.nodes:
            if node.reachable:
                group.start_soon(one, node.name)
    return tuple(seen[node.name] for node in facts.nodes if node.name in seen)


async def _test_fencing(remote: Remote, facts: ClusterFacts) -> tuple[Finding, ...]:
    """Ask every node's fence agent for its status, from every other node that can be reached, all at once."""
    if remote.config.stack() is None:
        return (Finding(Weight.NOTE, "fencing", "there is no fencing to test", "no [filesystem.NAME] and no [service.NAME]",
                        "nothing: fencing works only with one of them"),)
    found: list[Finding] = []

    async def ask(shooter: str, victim: str) -> None:
        began = anyio.current_time()
        power = await ask_agents(remote, shooter, victim)
        found.extend(_of_agents(remote.config, facts, shooter, victim, power, anyio.current_time() - began))

    async with anyio.create_task_group() as group:
        for node in facts.nodes:
            for victim in remote.config.names:
                if node.reachable and node.name != victim and node.name in remote.config.storage:
                    group.start_soon(ask, node.name, victim)
    return tuple(found)


def _of_agents(config: Config, facts: ClusterFacts, shooter: str, victim: str, power: Power, took: float) -> Iterator[Finding]:
    """What follows from the answers of one node's agents. `took`: seconds, for all of them."""
    older = power.code == 0 and victim in config.agents and not power.on and not power.off
    if older or power.code in (126, 127):
        yield Finding(Weight.PROBLEM, shooter, "its fence agents cannot be tested yet",
                      f"{FENCE_PATH} is {'of an earlier release' if older else 'not there'}",
                      "type `orchestrate up`, which puts it there, then test again")
        return
    if power.off and (facts.node(victim).reachable or facts.node(victim).answers):
        yield Finding(Weight.DANGER, shooter, f"its fence agent says that {victim} is off, but {victim} is running. Fencing would not "
                      "stop it", f"{' and '.join(power.off)} says OFF, and {victim} answers", str(correct_agent(victim)))
    if power.code != 0 and (power.trouble or power.code != ALL_OFF):
        written = facts.node(shooter).layer("files").state is Layer.UP
        then = "then test again" if written else "then type `orchestrate up --apply-config` (the node has other options), and test again"
        what = f"one of its fence agents for {victim} fails" if power.on or power.off else f"it cannot fence {victim}"
        yield Finding(Weight.DANGER, shooter, what, power.trouble or "the agent printed nothing",
                      f"correct [node.{victim}.fence], its power device or the network to it, {then}")
    elif took + SLACK > config.corosync.fence_delay and config.filesystem:
        yield Finding(Weight.PROBLEM, shooter, f"the fence agent for {victim} is slow, so both nodes may switch each other off",
                      f"it took {took:.1f} s to answer, and fence_delay is {config.corosync.fence_delay:g} s",
                      f"write fence_delay = {took + 2 * SLACK:.0f} or more in [corosync]")


def doubts(config: Config) -> Iterator[Finding]:
    """Fence agents that are refused, and secrets that look like variables."""
    distrusted = {f"node.{name}.fence.": name for name, node in config.node.items() if node.fence is not None and node.fence.distrust}
    for weight, texts in ((Weight.PROBLEM, refusals(config)), (Weight.NOTE, unfilled(config))):
        for text in texts:
            key, _, rest = text.partition(": ")
            what, _, remedy = rest.rpartition(". ")
            node = next((name for start, name in distrusted.items() if key.startswith(start) and weight is Weight.PROBLEM), "")
            unused = f". The agent is not used, so {node} has to be switched off by hand" if node else ""
            yield Finding(Weight.DANGER if node else weight, config.path.name, what + unused, key, remedy[0].lower() + remedy[1:])
