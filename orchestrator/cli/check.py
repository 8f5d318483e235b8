"""`orchestrate check`."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.abilities.comparison.run import compare_nodes
from orchestrator.abilities.symptoms.read import find_symptoms
from orchestrator.advice_output import finding_to_json
from orchestrator.cli.check_as_found import as_found_findings
from orchestrator.cli.check_folder import check_folder, check_folder_offline
from orchestrator.cli.check_offline import check_offline
from orchestrator.cli.check_upkeep import upkeep_findings
from orchestrator.cli.common import connect_to_nodes, look_at_all_nodes, read_config, wall_clock
from orchestrator.config import Config
from orchestrator.config.fence import unsafe_agent_problems
from orchestrator.config.folder import is_folder
from orchestrator.config.shared_settings import files_with_any_text
from orchestrator.config.tolerated_mistakes import unexpanded_variable_warnings
from orchestrator.file_server.domain.membership import domain_findings, serving_by_node
from orchestrator.file_server.domain.node_calls import DomainNodes
from orchestrator.file_server.shares.unknown_names import unknown_name_findings
from orchestrator.names import NamePublishError, our_addresses, sorted_addresses
from orchestrator.names.create import create_back_end
from orchestrator.node.redacting_transport import SecretRedactor
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.render import print_findings, print_supervisor_and_next_step
from orchestrator.run.fencing import ALL_OFF_EXIT_CODE, PowerStatus, query_power_status, wrong_agent_advice
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from states.health.boot_facts import BootFacts
from states.health.cluster_findings import collect_findings, exit_code_for_findings
from states.health.corosync_token import token_timeout_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, CHECK, UP, Advice, advise_decision, advise_edit
from states.model.state_enums import Direction, Layer

UNSAFE_AGENT = ProblemKind("unsafe-agent", Severity.WARNING)
UNEXPANDED_VARIABLE = ProblemKind("unexpanded-variable", Severity.NOTICE)
LEGACY_SSH = ProblemKind("legacy-ssh", Severity.NOTICE)
SECRET_READABLE = ProblemKind("secret-readable", Severity.NOTICE)
PAGE_ONLY_LOCAL = ProblemKind("page-only-local", Severity.NOTICE)
PAGE_UNUSABLE = ProblemKind("page-unusable", Severity.WARNING)
NAME_UNREAD = ProblemKind("name-unread", Severity.WARNING)
STRAY_ADDRESSES = ProblemKind("stray-addresses", Severity.NOTICE)
NO_FENCING_TO_TEST = ProblemKind("no-fencing-to-test", Severity.NOTICE)
AGENTS_NOT_INSTALLED = ProblemKind("agents-not-installed", Severity.WARNING)
AGENT_OF_ANOTHER_MACHINE = ProblemKind("agent-of-another-machine", Severity.CRITICAL)
AGENT_FAILS = ProblemKind("agent-fails", Severity.CRITICAL)
AGENT_SLOW = ProblemKind("agent-slow", Severity.WARNING)


FENCE_DELAY_MARGIN_SECONDS = 4.0
"""Seconds by which fence_delay has to exceed an agent's time: two nodes notice a cut at different moments, and
switching off takes longer than asking. Simulated: 5 s of delay and agents of up to 8 s killed both in 1 of 40 cuts, 10
s in none."""


@click.command()
@click.option(
    "--test-fencing", is_flag=True, help="Also test each fence agent from every other node. No node is switched off."
)
@click.option("--offline", is_flag=True, help="Only read cluster.toml: show what it says, and its mistakes.")
@click.option("--json", "as_json", is_flag=True, help="Print the findings as JSON.")
@click.pass_obj
def check(obj: dict[str, Path | None], test_fencing: bool, offline: bool, as_json: bool) -> int:
    """Find dangers, problems and differences from cluster.toml. For each: what is wrong, what was seen, and what to do.

    It changes nothing. The exit code is 0 if it found nothing but notes, 3 if it found a danger or a problem, and 6 if
    a node cannot be reached. With -c FOLDER, it prints one line for each cluster, the worst first."""
    path = obj["config"] or Path("cluster.toml")
    if offline:
        if test_fencing:
            raise click.UsageError("--offline contacts no node, so it cannot be used with --test-fencing")
        return (check_folder_offline if is_folder(path) else check_offline)(path, as_json)
    if is_folder(path):
        command = "check --test-fencing" if test_fencing else "check"
        return check_folder(path, lambda config: _collect_findings(config, test_fencing), command, as_json)
    config = read_config(obj)
    found, facts = anyio.run(_collect_findings, config, test_fencing)
    if as_json:
        click.echo(json.dumps([finding_to_json(one, config.path) for one in found], indent=2))
    else:
        print_findings(found, sys.stdout)
        print_supervisor_and_next_step(config, facts, sys.stdout, found)
    return exit_code_for_findings(found)


async def _collect_findings(config: Config, test_fencing: bool) -> tuple[tuple[Problem, ...], ClusterFacts]:
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote, zeros=True)
        tested = await _test_fence_agents(remote, facts) if test_fencing else ()
        beside = (
            *config_warning_findings(config),
            *tested,
            *legacy_ssh_findings(config),
            *world_readable_findings(config),
            *status_page_access_findings(config),
            *await stray_dns_address_findings(config),
        )
        boots = await _read_boot_facts(remote, facts)
        return (
            *beside,
            *await find_symptoms(remote, facts, wall_clock(), notes=True),
            *await upkeep_findings(remote, facts),
            *await as_found_findings(remote, facts),
            *await unknown_name_findings(config, remote.transport, facts),
            *await compare_nodes(remote.transport, config, facts),
            *await domain_findings(DomainNodes(config, remote.transport, serving_by_node(config, facts))),
            *corosync_token_findings(config, boots),
            *collect_findings(config.build_goal(Direction.UP), facts, boots),
        ), facts


def corosync_token_findings(config: Config, boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    """Whether corosync's time-out fits the nodes; only if each of them was seen."""
    stack = config.build_layer_stack()
    if stack is not None and "corosync" in stack.layers.index_by_name and len(boots) == len(config.node_names):
        yield from token_timeout_findings(boots, config.corosync.token, config.node_loss_seconds)


def legacy_ssh_findings(config: Config) -> Iterator[Problem]:
    """A note for each node with `legacy`, which allows old ciphers. It is easily forgotten when the node is
    replaced."""
    for name, node in config.node.items():
        if config.ssh.legacy or node.legacy:
            section = f"[node.{name}]" if node.legacy else "[ssh]"
            yield Problem(
                LEGACY_SSH,
                name,
                "SSH to it also allows SHA-1 key exchanges and CBC ciphers, as sshd 5.3 to 7.4 may need",
                f"legacy = true in {section}",
                advise_decision("use it only over a network that you trust. If its sshd is newer, remove that line"),
            )


def world_readable_findings(config: Config) -> Iterator[Problem]:
    """A note for each file with a password or a private key that every user of this machine may read."""
    section = config.supervise
    named = {
        config.ssh.key,
        section.page.token_file,
        section.page.key or section.page.certificate,
        section.names.key_file,
    }
    files = {config.resolve_path(name) for name in named if name}
    files |= files_with_any_text(config.path, SecretRedactor.from_config(config).known)
    for path in sorted(files):
        mode = path.stat().st_mode if path.exists() else 0  # who needs the file says that it is missing
        if mode & 0o004:
            yield Problem(
                SECRET_READABLE,
                path.name,
                "everybody on this machine may read it, and it has a password or a private key",
                f"{path} has mode {mode & 0o777:04o}",
                Advice("to protect it", ("chmod", "o=", str(path.absolute()))),
            )


def status_page_access_findings(config: Config) -> Iterator[Problem]:
    """What keeps the supervisor's page from other machines, if it listens for them."""
    from orchestrator.supervisor.listeners.http_server import is_loopback
    from orchestrator.web import PageAccessGuard

    section, doorman = config.supervise, PageAccessGuard.from_config(config)
    host = section.listen.rpartition(":")[0]
    missing = [key for key in ("token_file", "certificate") if not getattr(section.page, key)]
    if section.listen and not is_loopback(host) and missing:
        yield Problem(
            PAGE_ONLY_LOCAL,
            "supervise",
            "its page is not shown to other machines, only the metrics are",
            f'listen = "{section.listen}", and no {" and no ".join(missing)} in [supervise.page]',
            advise_decision(
                f"if you want to see the page from elsewhere, write {' and '.join(missing)} into [supervise.page]"
            ),
        )
    for what, read in (
        ("password", doorman.read_password if doorman.token else None),
        ("certificate", doorman.tls_context_factory),
    ):
        try:
            if read is not None:
                read()
        except OSError as error:
            yield Problem(
                PAGE_UNUSABLE,
                "supervise",
                f"its page cannot be shown, because its {what} cannot be used",
                str(error),
                advise_edit("correct the file that [supervise.page] names"),
            )


async def stray_dns_address_findings(config: Config) -> tuple[Problem, ...]:
    """Addresses of the clients' name that belong to no node. A supervisor removes only addresses of its nodes."""
    names = config.supervise.names
    if not names.backend:
        return ()
    try:
        found = await create_back_end(config).read_addresses()
    except NamePublishError as error:
        return (
            Problem(
                NAME_UNREAD,
                "names",
                f"the addresses of {names.name} cannot be read",
                str(error),
                advise_edit(error.remedy or "correct [supervise.names], or the server that it names", CHECK),
            ),
        )
    strangers = sorted_addresses((found or frozenset()) - our_addresses(config))
    if not strangers:
        return ()
    return (
        Problem(
            STRAY_ADDRESSES,
            "names",
            f"{names.name} also has addresses that belong to no node, where clients may find no server",
            ", ".join(map(str, strangers)),
            advise_decision("if they are stale, remove them by hand"),
        ),
    )


async def _read_boot_facts(remote: NodeScriptRunner, facts: ClusterFacts) -> tuple[BootFacts, ...]:
    """What a boot starts, of every node that answered; all at once."""
    seen: dict[str, BootFacts] = {}

    async def read_node_boot_facts(name: str) -> None:
        seen[name] = await remote.fetch_boot_facts(name)

    async with anyio.create_task_group() as group:
        for node in facts.nodes:
            if node.reachable:
                group.start_soon(read_node_boot_facts, node.name)
    return tuple(seen[node.name] for node in facts.nodes if node.name in seen)


async def _test_fence_agents(remote: NodeScriptRunner, facts: ClusterFacts) -> tuple[Problem, ...]:
    """Ask every node's fence agent for its status, from every other node that can be reached, all at once."""
    if remote.config.build_layer_stack() is None:
        return (
            Problem(
                NO_FENCING_TO_TEST,
                "fencing",
                "there is no fencing to test",
                "no [filesystem.NAME] and no [service.NAME]",
                advise_decision("if you want fencing, write one of them", "fencing"),
            ),
        )
    found: list[Problem] = []

    async def query_agent_status(shooter: str, victim: str) -> None:
        began = anyio.current_time()
        power = await query_power_status(remote, shooter, victim)
        found.extend(_fence_agent_findings(remote.config, facts, shooter, victim, power, anyio.current_time() - began))

    async with anyio.create_task_group() as group:
        for node in facts.nodes:
            for victim in remote.config.node_names:
                if node.reachable and node.name != victim and node.name in remote.config.storage_nodes:
                    group.start_soon(query_agent_status, node.name, victim)
    return tuple(found)


def _fence_agent_findings(
    config: Config, facts: ClusterFacts, shooter: str, victim: str, power: PowerStatus, took: float
) -> Iterator[Problem]:
    """What follows from the answers of one node's agents. `took`: seconds, for all of them."""
    older = power.code == 0 and victim in config.nodes_with_fence_agent and not power.on and not power.off
    if older or power.code in (126, 127):
        yield Problem(
            AGENTS_NOT_INSTALLED,
            shooter,
            "its fence agents cannot be tested yet",
            f"{FENCE_PATH} is {'of an earlier release' if older else 'not there'}",
            Advice("to put it there", UP),
        )
        return
    if power.off and (facts.node(victim).reachable or facts.node(victim).answers):
        yield Problem(
            AGENT_OF_ANOTHER_MACHINE,
            shooter,
            f"its fence agent says that {victim} is off, but {victim} is running. Fencing would not stop it",
            f"{' and '.join(power.off)} says OFF, and {victim} answers",
            wrong_agent_advice(victim),
        )
    if power.code != 0 and (power.trouble or power.code != ALL_OFF_EXIT_CODE):
        written = facts.node(shooter).layer("files").state is Layer.UP
        what = f"one of its fence agents for {victim} fails" if power.on or power.off else f"it cannot fence {victim}"
        yield Problem(
            AGENT_FAILS,
            shooter,
            what,
            power.trouble or "the agent printed nothing",
            advise_edit(
                f"correct [node.{victim}.fence], its power device or the network to it",
                (*CHECK, "--test-fencing") if written else APPLY_CONFIG,
            ),
        )
    elif took + FENCE_DELAY_MARGIN_SECONDS > config.corosync.fence_delay and config.filesystem:
        yield Problem(
            AGENT_SLOW,
            shooter,
            f"the fence agent for {victim} is slow, so both nodes may switch each other off",
            f"it took {took:.1f} s to answer, and fence_delay is {config.corosync.fence_delay:g} s",
            advise_edit(
                f"write fence_delay = {took + 2 * FENCE_DELAY_MARGIN_SECONDS:.0f} or more in [corosync]", APPLY_CONFIG
            ),
        )


def config_warning_findings(config: Config) -> Iterator[Problem]:
    """Fence agents that are refused, and secrets that look like variables."""
    for name, node in config.node.items():
        for text in unsafe_agent_problems(name, node.fence):
            found = _finding_from_warning(UNSAFE_AGENT, config, text)
            if node.fence is not None and node.fence.why_agent_untrusted:
                what = f"{found.what}. The agent is not used, so {name} has to be switched off by hand"
                found = evolve(found, what=what, severity=Severity.CRITICAL)
            yield found
    for text in unexpanded_variable_warnings(config):
        yield _finding_from_warning(UNEXPANDED_VARIABLE, config, text)


def _finding_from_warning(kind: ProblemKind, config: Config, text: str) -> Problem:
    """`text`: as the configuration reports it, `key: what is wrong. What to do`."""
    key, _, rest = text.partition(": ")
    what, _, remedy = rest.rpartition(". ")
    return Problem(kind, config.path.name, what, key, advise_edit(remedy[0].lower() + remedy[1:]))
