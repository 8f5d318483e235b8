"""Finds the disks below a mounted GFS2 that have their write cache on. Each mount turns it off, and so does `up`."""

from __future__ import annotations

from orchestrator.config.mount_options import needs_write_through
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.probe import Answer, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision
from states.model.state_enums import Layer

WRITE_CACHE_ON = ProblemKind("write-cache-on", Severity.WARNING)
SCRIPT = read_scripts("subjects/gfs2/write_cache.sh")


async def turn_write_caches_off(question: Question) -> tuple[Problem, ...]:
    """Return a problem for each node with a disk that keeps its cache."""
    advice = advise_decision(
        "install `nvme-cli` for an NVMe disk, or use other disks, or a UPS and `write_cache = true` in [filesystem.NAME]",
        "write cache",
    )
    return (await _call_nodes(question, "turn_caches_off", CommandEffect.IDEMPOTENT, advice)).problems


async def ask_write_caches(question: Question) -> Answer:
    """Changes nothing."""
    return await _call_nodes(question, "list_caching_disks", CommandEffect.READ, Advice("to turn it off", UP))


async def _call_nodes(question: Question, function: str, effect: CommandEffect, advice: Advice) -> Answer:
    config = question.config
    names = [name for name in config.filesystem if needs_write_through(config, name)]
    calls = [(function, config.lvm_device(name)) for name in names]

    async def ask(node: str) -> str | None:
        return output_of(await call_node(question.remote.transport, node, SCRIPT, *calls, effect=effect))

    mounting = (
        node.name
        for node in question.facts.nodes
        if any(node.layer(f"mount {name}").state is Layer.UP for name in names)
    )
    answers = await ask_each(mounting, ask)
    problems = (
        Problem(
            WRITE_CACHE_ON,
            node,
            "a power cut of both nodes can lose the last confirmed write",
            f"{node} has the write cache of {', '.join(sorted(set(said.split())))} on, which GFS2 does not always flush",
            advice,
        )
        for node, said in answers.items()
        if said
    )
    return Answer(problems, unheard=frozenset(node for node, said in answers.items() if said is None))
