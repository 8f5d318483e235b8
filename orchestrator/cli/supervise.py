"""`orchestrate supervise`."""

from __future__ import annotations

import json
import linecache
import sys
from collections.abc import Mapping
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.advice_output import GIVEN_CONFIG_PATH, add_config_flag_to_commands, advice_to_json
from orchestrator.cli.common import (
    complete_config_from_nodes,
    connect_to_nodes,
    journal_path,
    make_transport,
    wall_clock,
)
from orchestrator.config import Config
from orchestrator.drbd.forecasts import repair_policies
from orchestrator.durable_files import owner_only_umask
from orchestrator.errors import OrchestrateError
from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.node.lease import own_holder_id
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.verdict import StatusTexts
from orchestrator.probes.all_probes import alarms_among, ask_probes
from orchestrator.probes.probe import Question
from orchestrator.supervisor.daemon import SupervisorDaemon, load_all_configs
from orchestrator.text.wrap_text import one_sentence_per_line
from states.model.facts import ClusterFacts
from states.model.goal import RunLedger
from states.model.problem import Problem
from states.model.state_enums import Direction
from states.model.verify_record import VerifyResult
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import SupervisorDecision
from states.watch.supervisor_decision import decide_alarms_and_repair


@click.command()
@click.option(
    "-c",
    "--config",
    "configs",
    multiple=True,
    type=click.Path(path_type=Path),
    help="A cluster.toml, or a folder of them. Can be given more than once.",
)
@click.option(
    "--check",
    "only_check",
    is_flag=True,
    help="Print what it would repair and which alarms it would raise now, and end. Changes nothing.",
)
@click.option(
    "--standby", is_flag=True, help="If another supervisor watches, wait and take over when that one ends or vanishes."
)
@click.option(
    "--log-format",
    type=click.Choice([form.value for form in LogFormat]),
    default=None,
    help="The format of the log on stderr. Default: text on a terminal, else JSON lines.",
)
@click.option(
    "--json", "as_json", is_flag=True, help="Print the result of --check as JSON. Without --check: --log-format json."
)
@click.pass_obj
def supervise(
    obj: dict[str, Path | None],
    configs: tuple[Path, ...],
    only_check: bool,
    standby: bool,
    log_format: str | None,
    as_json: bool,
) -> int:
    """Watch clusters, repair what can be repaired without losing data, and raise alarms for the rest.

    It runs until SIGTERM. SIGHUP makes it read cluster.toml again. Commands that you type (`up`, `down`, ...) go
    first: the supervisor lets go of the nodes for them. The exit code is 75 if another supervisor watches the cluster
    already. With --standby, or with on_nodes in cluster.toml, it waits for its turn instead."""
    paths = configs or (obj["config"] or Path("cluster.toml"),)
    if only_check:
        return _dry_run_all_clusters(paths, as_json=as_json)
    form = (
        LogFormat(log_format)
        if log_format
        else LogFormat.CONSOLE
        if sys.stderr.isatty() and not as_json
        else LogFormat.JSON
    )
    linecache.clearcache()  # the source attrs has written for every class: 0.7 MiB that nobody reads
    with owner_only_umask(), BackgroundLogWriter(sys.stderr, form) as told:
        anyio.run(
            SupervisorDaemon(
                paths,
                make_transport,
                journal_path,
                own_holder_id(),
                wall_clock,
                told.log,
                standby,
                describe=_describe_status,
            ).run
        )
    return 0


def _dry_run_all_clusters(paths: tuple[Path, ...], *, as_json: bool) -> int:
    """Judge all clusters at once. One that cannot be judged does not hold back the others: its error is raised at the
    end."""
    errors: list[OrchestrateError] = []
    configs = load_all_configs(paths, lambda _, error: errors.append(error))
    verdicts: dict[Path, SupervisorDecision] = {}

    async def judge_one_cluster(config: Config) -> None:
        try:
            verdicts[config.path] = await _decide_alarms_and_repair(config)
        except OrchestrateError as error:
            errors.append(error)

    async def judge_all_clusters() -> None:
        async with anyio.create_task_group() as group:
            for config in configs.values():
                group.start_soon(judge_one_cluster, config)

    anyio.run(judge_all_clusters)
    found = [(config, verdicts[config.path]) for config in configs.values() if config.path in verdicts]
    if not as_json:
        for config, verdict in found:
            _print_dry_run_result(
                config.cluster.name, verdict, None if config.path == Path("cluster.toml") else config.path
            )
    elif found:
        click.echo(
            json.dumps(
                [dry_run_result_to_json(config.cluster.name, verdict, config.path) for config, verdict in found],
                indent=2,
            )
        )
    if errors and not found:
        raise errors[0]
    for error in errors:
        click.echo(f"Not checked: {error}", err=True)
    codes = (10 if verdict.repair is not None else 3 if verdict.alarms else 0 for _, verdict in found)
    return errors[0].code if errors else max(codes)


def dry_run_result_to_json(cluster: str, verdict: SupervisorDecision, file: Path | None = None) -> dict[str, object]:
    """Return what --check found, as the document that `--json` prints. `file`: the cluster.toml that commands name."""
    alarms = [
        {
            "name": one.code,
            "about": one.about,
            "severity": one.severity.value,
            "what": one.what,
            "seen": one.evidence or None,
            "type_next": add_config_flag_to_commands(one.remedy, file) or None,
            "advice": advice_to_json(one.advice, file),
        }
        for one in verdict.alarms
    ]
    return {"cluster": cluster, "alarms": alarms, "repair": verdict.repair.why if verdict.repair is not None else None}


def _print_dry_run_result(cluster: str, verdict: SupervisorDecision, file: Path | None = None) -> None:
    """Print what --check found."""
    from orchestrator.render import make_console, print_wrapped

    out = make_console(sys.stdout)
    GIVEN_CONFIG_PATH.set(file)  # of several clusters, each has its own
    print_wrapped(out, f"cluster {cluster}")
    for alarm in verdict.alarms:
        print_wrapped(out, add_config_flag_to_commands(format_alarm(alarm), file))
    if verdict.repair is not None:
        print_wrapped(out, f"A supervisor would repair this now: {verdict.repair.why}")
    else:
        print_wrapped(out, f"A supervisor would repair nothing now{': ' + verdict.why if verdict.why else '.'}")


async def _decide_alarms_and_repair(config: Config) -> SupervisorDecision:
    config = await complete_config_from_nodes(config)
    async with connect_to_nodes(config) as remote:
        facts = await look_at_all_nodes(remote)
        probed = alarms_among(await ask_probes(Question(remote, facts, wall_clock())), config, facts)
    section = config.supervise
    leased = next((node.lease_holder for node in facts.nodes if node.lease_holder), "")
    decision = decide_alarms_and_repair(
        repair_policies(config),
        config.build_goal(Direction.UP),
        facts,
        RunLedger(),
        RepairHistory(section.flaps, section.flap_window),
        wall_clock(),
        leased,
    )
    return evolve(decision, alarms=(*decision.alarms, *probed))


def format_alarm(alarm: Problem) -> str:
    """Format an alarm, with its remedy below it."""
    evidence = f": {alarm.evidence}" if alarm.evidence else ""
    return f"{alarm.severity.value}: {alarm.what} ({alarm.code}){evidence}" + (
        f"\n    {one_sentence_per_line(alarm.remedy, ' ' * 4)}" if alarm.remedy else ""
    )


def _describe_status(
    config: Config, facts: ClusterFacts, verified: Mapping[str, VerifyResult], activities: tuple[str, ...]
) -> StatusTexts | None:
    from orchestrator.cli.status_report import describe_healthy_pair  # only a leader on a node needs that memory

    return describe_healthy_pair(config, facts, verified, activities)
