"""`orchestrate status`."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping
from datetime import datetime
from itertools import count
from pathlib import Path

import anyio
import click
from attrs import evolve

from orchestrator.advised import TYPED_FILE, advice_document, as_typed, with_file
from orchestrator.cli.common import journal_path, look_at_all, reaching, read_config
from orchestrator.config import Config
from orchestrator.config.digest import digest_of
from orchestrator.node.checking import checked
from orchestrator.run.verified import Verifications
from states.advice.copies import diagnose_worst, links_of
from states.advice.served import served
from states.advice.services import services
from states.diagnosis import Cause
from states.facts import ClusterFacts, NodeFacts, Side
from states.goal import Direction, Ledger, Wanted
from states.machines.pair import Pair
from states.machines.resource import classify
from states.planning.next_step import next_step
from states.planning.remarks import remarks
from states.remedy import STATUS, Advice, ours
from states.rules.managers import manager_of
from states.rules.verify import Verification
from states.supervision import supervision
from states.vocabulary import Layer
from states.volumes import by_volume, numbers_of


@click.command()
@click.argument("nodes", nargs=-1, metavar="[NODE]...")
@click.option("--json", "as_json", is_flag=True, help="Print facts, states and diagnoses as JSON.")
@click.option("--why", is_flag=True, help="Also print what each diagnosis is based on.")
@click.pass_obj
def status(obj: dict[str, Path | None], nodes: tuple[str, ...], as_json: bool, why: bool) -> int:
    """Show whether files are served, the state of both nodes, what is wrong, and what to type.

    With NODE, as you type it for `ssh`, no cluster.toml is needed.

    It changes nothing. The exit code is 6 if a node cannot be reached."""
    config = anyio.run(_found, nodes) if nodes else read_config(obj)
    facts = anyio.run(_look, config)
    verifications = Verifications(journal_path(config))
    try:
        verifications.read()
    except OSError as error:
        click.echo(f"The result of the last verify cannot be read: {error.filename}: {error.strerror}", err=True)
    if as_json:
        click.echo(json.dumps(as_document(config, facts, verifications.last, nodes), indent=2))
    else:
        from orchestrator.render import draw_advice, draw_seen

        draw_seen(config, facts, sys.stdout, why=why)
        for name in config.resource:
            if name in verifications.last and still_counts(verifications.last[name], config, facts):
                click.echo(as_typed(in_words(verifications.last[name])))
        draw_advice(_advice(config, facts, nodes), sys.stdout)
    return 0 if all(node.reachable for node in facts.nodes) else 6


async def _found(nodes: tuple[str, ...]) -> Config:
    from orchestrator.cli.init import find_cluster

    return (await find_cluster(nodes, wait=False))[0]


async def _look(config: Config) -> ClusterFacts:
    async with reaching(config) as remote:
        return await checked(remote, await look_at_all(remote))


def _advice(config: Config, facts: ClusterFacts, nodes: tuple[str, ...]) -> Advice | None:
    """The next step. `nodes`: those that were typed in place of a cluster.toml, which most commands need."""
    advice = next_step(config.goal(Direction.UP), facts)
    if advice is None or not nodes:
        return advice
    if advice.command[:2] == STATUS:
        return evolve(advice, command=(*advice.command, *nodes))
    if with_file(str(advice), config.path) == str(advice) and "cluster.toml" not in str(advice):
        return advice
    file = TYPED_FILE.get() or Path("cluster.toml")
    free = next(path for number in count() if not (path := file.with_stem(f"{file.stem}-{number}") if number else file).exists())
    named = () if free == Path("cluster.toml") else ("-c", str(free))
    return Advice(f"to write the {free} that the repair needs, without changing anything on the nodes", ours(*named, "init", *nodes))


def still_counts(found: Verification, config: Config, facts: ClusterFacts) -> bool:
    """Blocks that differed always do. "The same" holds only for two copies that are connected and in sync now."""
    return bool(found.blocks) or diagnose_worst(facts, config.wanted(found.resource)).kind is Cause.HEALTHY


def _age(node: NodeFacts, since: float | None) -> float | None:
    return None if since is None else round(max(0.0, node.ended - since), 1)


def in_words(found: Verification) -> str:
    """The result of the last verify, on one line."""
    when = datetime.fromtimestamp(found.at).astimezone().isoformat(" ", "seconds")
    wrong = f"{found.blocks} blocks differ: {found.mend}"
    return f"{found.resource}: last verified {when}: {wrong if found.blocks else 'both sides are the same'}"


def _side(side: Side) -> dict[str, object]:
    return {
        "role": side.role.value, "disk": side.disk.value, "connection": side.connection.value,
        "replication": side.replication.value, "out_of_sync": side.out_of_sync, "size": side.size,
        "identifiers": str(side.identifiers) if side.identifiers else None,
        "trouble": side.trouble.text if side.trouble else None, "quorum": side.quorum if side.on_no_quorum else None,
    }


def _volumes(facts: ClusterFacts, wanted: Wanted) -> dict[str, object]:
    """Each of several volumes by its number, in the words of a resource."""
    pairs = {number: Pair.of(view, wanted, Ledger())
             for number, view in zip(numbers_of(facts, wanted.name), by_volume(facts, wanted.name), strict=True)}
    return {str(number): {"state": classify(pair).value, "handshake": pair.prediction.verdict.value,
                          "sides": {side.node: _side(side) for side in pair.sides}} for number, pair in pairs.items()}


def as_document(
    config: Config, facts: ClusterFacts, verified: Mapping[str, Verification], typed: tuple[str, ...] = ()
) -> dict[str, object]:
    """The output of `--json`. Sizes and out-of-sync are KiB; `seconds` counts from when something began to hang or to wait. None: not
    known. `typed`: the nodes that were typed in place of a cluster.toml."""
    nodes = {
        node.name: {"state": node.state.value, "why": node.why or None, "maintenance": node.maintenance or None,
                    "drbd": node.version or None, "boot_id": node.boot_id,
                    "layers": {fact.name: fact.state.value for fact in node.layers}, "smb_sessions": node.sessions,
                    "not_up": {fact.name: fact.detail for fact in node.layers if fact.state is not Layer.UP},
                    "hung": {fact.name: {"why": fact.detail, "seconds": _age(node, fact.since)}
                             for fact in node.layers if fact.state is Layer.HUNG},
                    "fencing": [{"node": one.victim, "seconds": _age(node, one.since), "said": one.said} for one in node.fencing]}
        for node in facts.nodes
    }
    resources: dict[str, object] = {}
    for name in config.resource:
        wanted = config.wanted(name)
        pair, *others = links_of(facts, wanted)
        found = diagnose_worst(facts, wanted)
        last = verified.get(name)
        manager = manager_of(facts, name)
        volumes = {"volumes": _volumes(facts, wanted)} if numbers_of(facts, name) else {}
        resources[name] = {
            "verified": {"at": last.at, "node": last.node, "blocks": last.blocks} if last is not None else None,
            "state": classify(pair).value, "managed_by": manager.fact.program if manager is not None else None,
            "handshake": pair.prediction.verdict.value,
            "diagnosis": {"kind": found.kind.value, "summary": found.summary, "type_next": as_typed(found.type_next) or None,
                          "evidence": list(found.evidence)},
            "sides": {node: _side(facts.node(node).side(name)) for node in wanted.nodes}, **volumes,
            **({"links": [{"nodes": [side.node for side in one.sides], "state": classify(one).value} for one in (pair, *others)]}
               if others else {}),
        }
    goal = config.goal(Direction.UP)
    answer = served(goal, facts)
    moving = {"services": {one.name: {"node": one.node, "runs": one.runs, "why": one.why or None} for one in services(goal, facts)}}
    told = {"answer": answer.answer.value, "nodes": list(answer.nodes), "summary": answer.summary}
    watching = supervision([node.watcher for node in facts.nodes if node.reachable], digest_of(config))
    advice = advice_document(_advice(config, facts, typed), None if typed else config.path)
    return {"cluster": config.cluster.name, "served": told, "nodes": nodes, "resources": resources, **(moving if config.service else {}),
            "supervisor": {"watches": watching.watched, "same_file": watching.same_file},
            "differences": [{"kind": one.kind.value, "resource": one.resource, "node": one.node, "summary": one.words}
                            for one in remarks(goal, facts)], "advice": advice}
