"""The look of `status`, and what it prints as text and as JSON."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from itertools import count
from pathlib import Path

import anyio
import click
from attrs import asdict, evolve

from orchestrator.advice_output import (
    GIVEN_CONFIG_PATH,
    add_config_flag_to_commands,
    add_current_config_flag,
    advice_to_json,
    finding_to_json,
)
from orchestrator.cli.common import complete_config_from_nodes, journal_path, read_config
from orchestrator.cli.impatient_look import ImpatientLook
from orchestrator.cli.overview import row_from_facts
from orchestrator.cli.passing_lines import run_with_passing_lines
from orchestrator.cli.status_plugin import cluster_plugin_text
from orchestrator.config import Config
from orchestrator.config.digest import config_digest
from orchestrator.config.folder import is_folder
from orchestrator.drbd.forecasts import forecasts_to_json
from orchestrator.node.job_record import job_to_json
from orchestrator.node.records import drill_to_json
from orchestrator.node.verdict import StatusTexts
from orchestrator.probes.all_probes import gaps_among
from orchestrator.probes.health import cluster_health, status_exit_code, verdict_of
from orchestrator.render import Line, problem_lines
from orchestrator.render.addresses import addresses_to_json
from orchestrator.render.next_step import next_step_lines
from orchestrator.render.status import print_all_that_was_seen, print_lines, screen_lines
from orchestrator.subjects.verify.records import VerifyResultReader
from states.diagnosis import Cause
from states.health.assessment import Assessment
from states.health.cluster_findings import find_differences
from states.health.last_tests import last_drill, last_successes
from states.health.resync_summary import RunningResync, running_resyncs
from states.health.room import file_system_rooms
from states.health.verdict import Verdict
from states.health.worst_node_pair import diagnose_worst_node_pair, pairs_worst_first
from states.machines.resource import worst_pair
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RunLedger, WantedResource
from states.model.per_volume_facts import facts_per_volume, volume_numbers
from states.model.problem import Problem, SideOf
from states.model.remedy import STATUS, Advice, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.state_enums import Direction, Layer
from states.model.verify_record import VerifyResult, last_verifies
from states.rules.jobs import unfinished_jobs
from states.rules.other_cluster_managers import find_resource_manager
from states.subjects.preparation.plan import UNPREPARED
from states.watch.cluster_health import HealthLevel
from states.watch.leadership import supervisor_status_of_nodes
from states.watch.state_colours import shown_state


def look_and_print(
    obj: dict[str, Path | None], nodes: tuple[str, ...], *, as_json: bool, why: bool, layers: bool
) -> int:
    """Look at the nodes, print the status, and return the exit code."""
    path = obj["config"] or Path("cluster.toml")
    if is_folder(path) and not nodes:
        return _status_of_folder(path, as_json, why)
    config = anyio.run(_discover_config_from_nodes, nodes) if nodes else read_config(obj)
    facts, probed, activities = anyio.run(_read_facts_with_checks, config, as_json)
    verified = _read_verify_results(config, facts)
    if as_json:
        click.echo(json.dumps(status_to_json(config, facts, verified, nodes, probed), indent=2))
    else:
        print_status(config, facts, verified, nodes, probed, why=why, layers=layers, activities=activities)
    return status_exit_code(facts, (*cluster_health(config, facts, probed).alarms, *probed))


def describe_healthy_pair(
    config: Config, facts: ClusterFacts, verified: Mapping[str, VerifyResult], activities: tuple[str, ...]
) -> StatusTexts | None:
    """Return what `status` and its plugin would print, for a supervisor's verdict. None if anything is wrong."""
    row, verdict = row_from_facts(config, facts), verdict_of(config, facts)
    if row.health.level is not HealthLevel.OK or row.health.alarms or verdict.advice:
        return None
    lines = status_screen(config, facts, verdict, verified, activities)
    return StatusTexts(tuple((one.text, one.style) for one in lines), cluster_plugin_text(row, facts))


def _record_lines(config: Config, facts: ClusterFacts, verified: Mapping[str, VerifyResult]) -> Iterator[Line]:
    """Yield when the routine work has last succeeded. A verify that has found a difference is in yellow."""
    for found in (verified[name] for name in config.resource if name in verified):
        if is_verify_result_current(found, config, facts):
            yield Line(format_last_verify(found), "yellow" * bool(found.blocks))
    if successes := last_successes(facts):
        times = {job.replace("-", " "): datetime.fromtimestamp(at).astimezone() for job, at in successes.items()}
        yield Line(" ".join(f"Last {job}: {at:%Y-%m-%d %H:%M}." for job, at in times.items()))
    if config.backup.repository and "backup" not in successes and any(node.records for node in facts.nodes):
        yield Line("The nodes have no record of a backup yet.")


def _gap_lines(verdict: Verdict) -> Iterator[Line]:
    return (line for one in gaps_among(verdict.problems) for line in problem_lines(one))


def status_screen(
    config: Config,
    facts: ClusterFacts,
    verdict: Verdict,
    verified: Mapping[str, VerifyResult],
    activities: Sequence[str] = (),
) -> list[Line]:
    """The lines of a plain `status`. `activities`: those that the probes have seen."""
    unprepared = {one.about for one in verdict.problems if one.kind is UNPREPARED}
    if unprepared == set(config.node_names) and not any(
        side.configured for node in facts.nodes for _, side in node.sides
    ):
        problems = (line for one in verdict.problems if one.kind is UNPREPARED for line in problem_lines(one))
        last = next_step_lines(verdict.advice) if verdict.advice else []
        return [Line("No files are served."), *problems, *(Line(one, "bold") for one in last)]
    records = list(_record_lines(config, facts, verified))
    news = [*(one for one in records if one.style), *(Line(f"{one}.") for one in activities), *_gap_lines(verdict)]
    return screen_lines(config, facts, verdict, standing=[one for one in records if not one.style], news=news)


def print_status(
    config: Config,
    facts: ClusterFacts,
    verified: Mapping[str, VerifyResult],
    typed: tuple[str, ...] = (),
    probed: tuple[Problem, ...] = (),
    *,
    why: bool = False,
    layers: bool = False,
    activities: tuple[str, ...] = (),
) -> None:
    """Print the status as text. The other arguments are those of `status_to_json` and `status_screen`."""
    verdict = _verdict_for_command(config, facts, typed, probed)
    if why or layers:
        more = (*_record_lines(config, facts, verified), *(Line(f"{one}.") for one in activities), *_gap_lines(verdict))
        print_all_that_was_seen(config, facts, verdict, sys.stdout, why=why, more=more)
    else:
        print_lines(status_screen(config, facts, verdict, verified, activities), sys.stdout)


async def _discover_config_from_nodes(nodes: tuple[str, ...]) -> Config:
    from orchestrator.cli.discover import discover_cluster

    return (await discover_cluster(nodes, wait=False))[0]


async def _read_facts_with_checks(
    config: Config, quiet: bool
) -> tuple[ClusterFacts, tuple[Problem, ...], tuple[str, ...]]:
    look = ImpatientLook(config)
    facts = await (look.read_facts() if quiet else run_with_passing_lines(look.lines_so_far, look.read_facts))
    return facts, look.probed, look.activities


def _read_verify_results(config: Config, facts: ClusterFacts) -> Mapping[str, VerifyResult]:
    """Return the newest verify result of each resource, from this machine's journal or from a node."""
    verifications = VerifyResultReader(journal_path(config))
    try:
        verifications.read_new_records()
    except OSError as error:
        click.echo(f"The result of the last verify cannot be read: {error.filename}: {error.strerror}", err=True)
    found = (*last_verifies(facts).values(), *verifications.last.values())
    return {one.resource: one for one in sorted(found, key=lambda one: one.at)}


def _status_of_folder(folder: Path, as_json: bool, why: bool) -> int:
    from orchestrator.cli.overview import Overview, show_overview
    from orchestrator.render.overview import ClusterRow

    if why:
        raise click.UsageError("--why is about one cluster. Name its file with -c, not the folder")

    async def make_row(written: Config) -> ClusterRow:
        config = await complete_config_from_nodes(written)
        facts, probed, _ = await _read_facts_with_checks(config, quiet=True)
        row = row_from_facts(config, facts, probed=probed)
        row = evolve(row, exit_code=status_exit_code(facts, (*row.health.alarms, *probed)))
        if not as_json:
            return row
        return evolve(
            row, details={"status": status_to_json(config, facts, _read_verify_results(config, facts), (), probed)}
        )

    return show_overview(Overview.read(folder), make_row, "status", as_json)


def _verdict_for_command(
    config: Config, facts: ClusterFacts, nodes: tuple[str, ...], probed: tuple[Problem, ...]
) -> Verdict:
    verdict = verdict_of(config, facts, probed)
    return evolve(verdict, advice=_advice_without_file(config, verdict.advice, nodes))


def _advice_without_file(config: Config, advice: Advice | None, nodes: tuple[str, ...]) -> Advice | None:
    """`nodes`: the nodes that were typed in place of a cluster.toml. Most commands need that file."""
    if advice is None or not nodes:
        return advice
    if advice.command[:2] == STATUS:
        return evolve(advice, command=(*advice.command, *nodes))
    if add_config_flag_to_commands(str(advice), config.path) == str(advice) and "cluster.toml" not in str(advice):
        return advice
    file = GIVEN_CONFIG_PATH.get() or Path("cluster.toml")
    free = next(
        path for number in count() if not (path := file.with_stem(f"{file.stem}-{number}") if number else file).exists()
    )
    named = () if free == Path("cluster.toml") else ("-c", str(free))
    return Advice(
        f"to write the {free} that the repair needs, without changing anything on the nodes",
        orchestrate_command(*named, "init", *nodes),
    )


def is_verify_result_current(found: VerifyResult, config: Config, facts: ClusterFacts) -> bool:
    """Whether a verify result still holds. A result with differing blocks always holds. A clean result holds only while
    both copies are connected and in sync."""
    return (
        bool(found.blocks)
        or diagnose_worst_node_pair(facts, config.wanted_resource_state(found.resource)).kind is Cause.HEALTHY
    )


def _seconds_since(node: NodeFacts, since: float | None) -> float | None:
    return None if since is None else round(max(0.0, node.ended - since), 1)


def format_last_verify(found: VerifyResult) -> str:
    """The result of the last verify, on one line."""
    when = datetime.fromtimestamp(found.at).astimezone().isoformat(" ", "seconds")
    wrong = f"{found.blocks} blocks differ: {found.repair_instructions}"
    return f"{found.resource}: last verified {when}: {wrong if found.blocks else 'both copies are the same'}"


def _side_to_json(side: ResourceOnNode) -> dict[str, object]:
    return {
        "role": side.role.value,
        "disk": side.disk.value,
        "connection": side.connection.value,
        "replication": side.replication.value,
        "out_of_sync": side.out_of_sync,
        "size": side.volume.size,
        "identifiers": str(side.identifiers) if side.identifiers else None,
        "trouble": side.peer_device.trouble.text if side.peer_device.trouble else None,
        "quorum": side.volume.quorum if side.on_no_quorum else None,
    }


def _resync_to_json(resync: RunningResync) -> dict[str, object]:
    seconds = resync.estimate.seconds_left
    return {
        "good_copies": list(resync.sources),
        "target": resync.target,
        "left": resync.estimate.left,
        "rate": resync.estimate.rate,
        "seconds_left": None if seconds is None else round(seconds),
    }


def _volumes_to_json(facts: ClusterFacts, wanted: WantedResource) -> dict[str, object]:
    """Return the state of each volume by its number, with the keys that a resource has in the JSON."""
    pairs = {
        number: worst_pair(view, wanted, RunLedger())
        for number, view in zip(volume_numbers(facts, wanted.name), facts_per_volume(facts, wanted.name), strict=True)
    }
    return {
        str(number): {
            "state": shown_state(pair).value,
            "handshake": pair.predicted_handshake.verdict.value,
            "sides": {side.node: _side_to_json(side) for side in pair.sides},
        }
        for number, pair in pairs.items()
    }


def status_to_json(
    config: Config,
    facts: ClusterFacts,
    verified: Mapping[str, VerifyResult],
    typed: tuple[str, ...] = (),
    probed: tuple[Problem, ...] = (),
) -> dict[str, object]:
    """The output of `--json`. Sizes and out-of-sync are KiB; `seconds` counts from when something began to hang or to
    wait. None: not known. `typed`: the nodes that were typed in place of a cluster.toml. `probed`: what
    the probes have found."""
    nodes = {
        node.name: {
            "state": node.state.value,
            "why": node.why or None,
            "maintenance": node.maintenance or None,
            "drbd": node.version or None,
            "boot_id": node.boot_id,
            "layers": {fact.name: fact.state.value for fact in node.layers},
            "smb_sessions": node.sessions,
            "not_up": {fact.name: fact.detail for fact in node.layers if fact.state is not Layer.UP},
            "hung": {
                fact.name: {"why": fact.detail, "seconds": _seconds_since(node, fact.since)}
                for fact in node.layers
                if fact.state is Layer.HUNG
            },
            "fencing": [
                {"node": one.victim, "seconds": _seconds_since(node, one.since), "said": one.said}
                for one in node.fencing
            ],
        }
        for node in facts.nodes
    }
    goal = config.build_goal(Direction.UP)
    resyncs = running_resyncs(goal, facts)
    resources: dict[str, object] = {}
    for name in config.resource:
        wanted = config.wanted_resource_state(name)
        pair, *others = pairs_worst_first(facts, wanted)
        found = diagnose_worst_node_pair(facts, wanted)
        last = verified.get(name)
        manager = find_resource_manager(facts, name)
        volumes = {"volumes": _volumes_to_json(facts, wanted)} if volume_numbers(facts, name) else {}
        resources[name] = {
            "verified": {"at": last.at, "node": last.node, "blocks": last.blocks} if last is not None else None,
            "state": shown_state(pair).value,
            "managed_by": manager.fact.program if manager is not None else None,
            "handshake": pair.predicted_handshake.verdict.value,
            "diagnosis": {
                "kind": found.kind.value,
                "summary": found.summary,
                "type_next": add_current_config_flag(found.advice_text) or None,
                "evidence": list(found.evidence),
            },
            "sides": {node: _side_to_json(facts.node(node).side(name)) for node in wanted.nodes},
            "resync": _resync_to_json(resyncs[name]) if name in resyncs else None,
            **volumes,
            **(
                {
                    "links": [
                        {"nodes": [side.node for side in one.sides], "state": shown_state(one).value}
                        for one in (pair, *others)
                    ]
                }
                if others
                else {}
            ),
        }
    answer = Assessment(goal, facts).serving
    moving = {
        "services": {one.name: {"node": one.node, "runs": one.runs, "why": one.why or None} for one in answer.services},
    }
    ready = {**forecasts_to_json(config, facts), "drill": drill_to_json(last_drill(facts))}
    told = {"answer": answer.answer.value, "nodes": list(answer.nodes), "summary": answer.summary}
    watching = supervisor_status_of_nodes(facts, config_digest(config))
    verdict = _verdict_for_command(config, facts, typed, probed)
    return {
        "cluster": config.cluster.name,
        "served": told,
        "nodes": nodes,
        "resources": resources,
        **(moving if config.has_services else {}),
        **(ready if config.above_drbd else {}),
        **addresses_to_json(config, facts),
        "supervisor": {"watches": watching.watched, "same_file": watching.same_file},
        "differences": [
            {"kind": one.code, "resource": one.subject.resource, "node": one.subject.node, "summary": one.evidence}
            for one in find_differences(goal, facts)
            if isinstance(one.subject, SideOf)
        ],
        "alarms": [
            {**finding_to_json(one, config.path), "about": one.about, "severity": one.severity.value}
            for one in cluster_health(config, facts, probed).alarms
        ],
        "room": {one.name: {"node": one.node, **asdict(one.room)} for one in file_system_rooms(goal, facts)},
        **({"jobs": jobs} if (jobs := list(map(job_to_json, unfinished_jobs(facts)))) else {}),
        **({"last_success": successes} if (successes := last_successes(facts)) else {}),
        **({"symptoms": [finding_to_json(one, config.path) for one in probed]} if probed else {}),
        "verdict": {
            "cause": verdict.cause and finding_to_json(verdict.cause, config.path),
            "repairs_itself": verdict.repairs_itself,
            "text": "\n".join(
                add_current_config_flag(one.text) for one in status_screen(config, facts, verdict, verified)
            ),
        },
        "advice": advice_to_json(verdict.advice, None if typed else config.path),
    }
