"""`orchestrate check`: what is wrong with a cluster or weak in its set-up. For a folder, the worst finding of each
cluster."""

from __future__ import annotations

import json
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

import anyio
import click

from orchestrator.advice_output import finding_to_json
from orchestrator.cli.check_offline import check_offline, offline_findings, parse_config_offline
from orchestrator.cli.common import complete_config_from_nodes, connect_to_nodes, read_config, wall_clock
from orchestrator.cli.overview import Overview, show_overview
from orchestrator.config import Config
from orchestrator.config.errors import ConfigMistakesError
from orchestrator.config.folder import is_folder
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.probes.all_probes import ask_probes
from orchestrator.probes.health import cluster_health, verdict_of
from orchestrator.probes.probe import Question
from orchestrator.render import print_findings
from orchestrator.render.overview import ClusterRow
from orchestrator.render.status import print_end_of_check
from orchestrator.run.fencing import ALL_OFF_EXIT_CODE, PowerStatus, query_power_status, wrong_agent_advice
from orchestrator.subjects.service.run_health_checks import add_health_check_results
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from states.health.assessment import Assessment
from states.health.cluster_findings import exit_code_for_findings, with_standing_alarms
from states.health.serving_summary import ServingState
from states.health.unserved import facts_with_probed_outages
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, UP, Advice, advise_decision, advise_edit
from states.model.state_enums import Direction, Layer
from states.watch.cluster_health import judge_findings

CollectFindings = Callable[[Config], Awaitable[tuple[tuple[Problem, ...], ClusterFacts]]]


def check_folder(folder: Path, collect: CollectFindings, command: str, as_json: bool) -> int:
    """Check all clusters at once, and return the exit code. `command`: what checks one of them in the same way."""

    async def make_row(written: Config) -> ClusterRow:
        config = await complete_config_from_nodes(written)
        found, facts = await collect(config)
        served = Assessment(config.build_goal(Direction.UP), facts).serving.answer
        return _row_from_findings(config, found, served, exit_code_for_findings(found))

    return show_overview(Overview.read(folder), make_row, command, as_json)


def check_folder_offline(folder: Path, as_json: bool) -> int:
    """Only read the files, and return the exit code."""
    notes: dict[Path, tuple[Problem, ...]] = {}

    def read_file(path: Path) -> Config:
        parsed = parse_config_offline(path)
        if parsed.mistakes:
            raise ConfigMistakesError(path, parsed.mistakes)
        notes[path] = offline_findings(path, parsed)
        return parsed.config

    async def make_row(config: Config) -> ClusterRow:
        return _row_from_findings(config, notes[config.path], None, 0)

    return show_overview(Overview.read(folder, read_file), make_row, "check --offline", as_json)


def _row_from_findings(
    config: Config, found: tuple[Problem, ...], served: ServingState | None, code: int
) -> ClusterRow:
    details: dict[str, object] = {"findings": [finding_to_json(one, config.path) for one in found]}
    return ClusterRow(config.path, config.cluster.name, judge_findings(found, served), code, details)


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
        print_end_of_check(config, facts, verdict_of(config, facts, found), sys.stdout)
    return exit_code_for_findings(found)


async def _collect_findings(config: Config, test_fencing: bool) -> tuple[tuple[Problem, ...], ClusterFacts]:
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote, zeros=True)
        tested = await _test_fence_agents(remote, facts) if test_fencing else ()
        probed = await ask_probes(Question(remote, facts, wall_clock(), thorough=True))
        facts = facts_with_probed_outages(await add_health_check_results(remote, facts), probed)
    return findings_of_check(config, facts, (*tested, *probed)), facts


def findings_of_check(config: Config, facts: ClusterFacts, probed: tuple[Problem, ...]) -> tuple[Problem, ...]:
    """What the probes have found, and every alarm that the look shows."""
    return with_standing_alarms(probed, cluster_health(config, facts).alarms, config.build_goal(Direction.UP), facts)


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
    """Yield the findings from the answers of one node's fence agents. `took`: seconds, for all of the agents."""
    if power.code in (126, 127):
        yield Problem(
            AGENTS_NOT_INSTALLED,
            shooter,
            "its fence agents cannot be tested yet",
            f"{FENCE_PATH} is not there",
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
                (*CHECK, "--test-fencing") if written else UP,
            ),
        )
    elif took + FENCE_DELAY_MARGIN_SECONDS > config.corosync.fence_delay and config.has_gfs2:
        yield Problem(
            AGENT_SLOW,
            shooter,
            f"the fence agent for {victim} is slow, so both nodes may switch each other off",
            f"it took {took:.1f} s to answer, and fence_delay is {config.corosync.fence_delay:g} s",
            advise_edit(f"write fence_delay = {took + 2 * FENCE_DELAY_MARGIN_SECONDS:.0f} or more in [corosync]", UP),
        )
