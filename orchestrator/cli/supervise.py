"""`orchestrate supervise`."""

from __future__ import annotations

import gc
import json
import linecache
import sys
from pathlib import Path

import anyio
import click

from orchestrator.advised import TYPED_FILE, advice_document, with_file
from orchestrator.cli.common import journal_path, look_at_all, make_transport, reaching, wall_clock, with_definitions
from orchestrator.config import Config
from orchestrator.durable import private_files
from orchestrator.errors import OrchestrateError
from orchestrator.logs import Form, Told
from orchestrator.node.lease import holder
from orchestrator.supervisor.service import Service, read_all
from orchestrator.wrapped import by_sentence
from states.alarm import Alarm
from states.goal import Direction, Ledger
from states.watch.flap import History
from states.watch.supervise import Policies, Verdict, judge


@click.command()
@click.option("-c", "--config", "configs", multiple=True, type=click.Path(path_type=Path),
              help="A cluster.toml, or a folder of them. Can be given more than once.")
@click.option("--check", "only_check", is_flag=True, help="Print what it would repair and which alarms it would raise now, and end. "
                                                          "Changes nothing.")
@click.option("--standby", is_flag=True, help="If another supervisor watches, wait and take over when that one ends or vanishes.")
@click.option("--log-format", type=click.Choice([form.value for form in Form]), default=None,
              help="The format of the log on stderr. Default: text on a terminal, else JSON lines.")
@click.option("--json", "as_json", is_flag=True,
              help="Print the result of --check as JSON. Without --check: --log-format json.")
@click.pass_obj
def supervise(
    obj: dict[str, Path | None], configs: tuple[Path, ...], only_check: bool, standby: bool, log_format: str | None, as_json: bool
) -> int:
    """Watch clusters, repair what can be repaired without losing data, and raise alarms for the rest.

    It runs until SIGTERM. SIGHUP makes it read cluster.toml again. Commands that you type (`up`, `down`, ...) go
    first: the supervisor lets go of the nodes for them. The exit code is 75 if another supervisor watches the cluster already, unless
    you give --standby."""
    paths = configs or (obj["config"] or Path("cluster.toml"),)
    if only_check:
        return _check(paths, as_json=as_json)
    form = Form(log_format) if log_format else Form.CONSOLE if sys.stderr.isatty() and not as_json else Form.JSON
    linecache.clearcache()  # the source attrs has written for every class: 0.7 MiB that nobody reads
    try:
        with private_files(), Told(sys.stderr, form) as told:
            anyio.run(Service(paths, make_transport, journal_path, holder(), wall_clock, told.log, standby).run)
    finally:
        gc.freeze()  # else Python looks through all objects once more before it ends: 0.15 s of CPU, on a busy machine seconds
    return 0


def _check(paths: tuple[Path, ...], *, as_json: bool) -> int:
    """Judge all clusters at once. One that cannot be judged does not hold back the others: its error is raised at the end."""
    errors: list[OrchestrateError] = []
    configs = read_all(paths, lambda _, error: errors.append(error))
    verdicts: dict[Path, Verdict] = {}

    async def one(config: Config) -> None:
        try:
            verdicts[config.path] = await _judge(config)
        except OrchestrateError as error:
            errors.append(error)

    async def each() -> None:
        async with anyio.create_task_group() as group:
            for config in configs.values():
                group.start_soon(one, config)

    anyio.run(each)
    found = [(config, verdicts[config.path]) for config in configs.values() if config.path in verdicts]
    if not as_json:
        for config, verdict in found:
            _draw(config.cluster.name, verdict, None if config.path == Path("cluster.toml") else config.path)
    elif found:
        click.echo(json.dumps([as_document(config.cluster.name, verdict, config.path) for config, verdict in found], indent=2))
    if errors and not found:
        raise errors[0]
    for error in errors:
        click.echo(f"Not checked: {error}", err=True)
    codes = (10 if verdict.repair is not None else 3 if verdict.alarms else 0 for _, verdict in found)
    return errors[0].code if errors else max(codes)


def as_document(cluster: str, verdict: Verdict, file: Path | None = None) -> dict[str, object]:
    """What --check found, for scripts. `file`: the cluster.toml that commands name."""
    alarms = [{"name": one.name, "about": one.about, "severity": one.severity.value, "what": one.what, "seen": one.evidence or None,
               "type_next": with_file(one.remedy, file) or None, "advice": advice_document(one.advice, file)} for one in verdict.alarms]
    return {"cluster": cluster, "alarms": alarms, "repair": verdict.repair.why if verdict.repair is not None else None}


def _draw(cluster: str, verdict: Verdict, file: Path | None = None) -> None:
    """Print what --check found."""
    from orchestrator.render import console, say

    out = console(sys.stdout)
    TYPED_FILE.set(file)  # of several clusters, each has its own
    say(out, f"cluster {cluster}")
    for alarm in verdict.alarms:
        say(out, with_file(words(alarm), file))
    if verdict.repair is not None:
        say(out, f"A supervisor would repair this now: {verdict.repair.why}")
    else:
        say(out, f"A supervisor would repair nothing now{': ' + verdict.why if verdict.why else '.'}")


async def _judge(config: Config) -> Verdict:
    config = await with_definitions(config)
    async with reaching(config) as remote:
        facts = await look_at_all(remote)
    section = config.supervise
    policies = Policies(section.policy, section.resources, section.layers)
    leased = next((node.leased for node in facts.nodes if node.leased), "")
    return judge(policies, config.goal(Direction.UP), facts, Ledger(), History(section.flaps, section.flap_window), wall_clock(), leased)


def words(alarm: Alarm) -> str:
    """An alarm, and below it what to do."""
    evidence = f": {alarm.evidence}" if alarm.evidence else ""
    return f"{alarm.severity.value}: {alarm.what} ({alarm.name}){evidence}" + (
        f"\n    {by_sentence(alarm.remedy, ' ' * 4)}" if alarm.remedy else "")
