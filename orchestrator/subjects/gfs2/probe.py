"""Finds the nodes that lack the limit although their kernel needs it, or whose kernel never frees what it caches."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.gfs2.cache_limit import (
    CACHE_LIMIT_NOT_APPLIED,
    FIRST_SLOW_LINUX,
    SCRIPT,
    UNIT,
    most_cached_files,
)
from orchestrator.subjects.gfs2.write_cache import ask_write_caches
from states.health.next_kernel import HARM, RULE, advise_other_kernel, leaks, linux_series
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer

KERNEL_LEAKS = ProblemKind(RULE, Severity.NOTICE)


async def find_leaking_kernels(question: Question) -> list[Problem]:
    """Return a problem for each node that mounts GFS2 with a kernel that leaks memory. `up` asks, because
    it starts a pair that exists all the same."""
    return [one for one in (await _ask_cache_limit(question)).problems if one.kind is KERNEL_LEAKS]


async def _ask_cache_limit(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport

    async def ask(node: str) -> str | None:
        return output_of(await call_node(transport, node, SCRIPT, ("look_cache_limit",), effect=CommandEffect.READ))

    mounting = [
        node.name
        for node in question.facts.nodes
        if any(node.layer(f"mount {name}").state is Layer.UP for name in config.filesystem)
    ]
    answers = await ask_each(mounting, ask)
    problems = (one for node, said in answers.items() if said for one in _problems_of_node(config, node, said))
    return Answer(problems, unheard=frozenset(node for node, said in answers.items() if said is None))


def _problems_of_node(config: Config, node: str, said: str) -> Iterator[Problem]:
    release, _, stopped = said.strip().partition("\n")
    if stopped and most_cached_files(config) and linux_series(release) >= FIRST_SLOW_LINUX:
        yield Problem(
            CACHE_LIMIT_NOT_APPLIED,
            node,
            "a take-over can last many minutes after clients have used many files",
            f"{UNIT} does not run on Linux {release}",
            Advice("to start it", UP),
        )
    if leaks(release) and config.refuses_leaking_kernels:
        yield Problem(
            KERNEL_LEAKS,
            node,
            f"this kernel {HARM}",
            f"{node} runs Linux {release}, and the fault is known in that series",
            advise_other_kernel(f"give {node} another kernel"),
        )


PROBES = (Probe("cache limit", _ask_cache_limit, slow=True), Probe("write cache", ask_write_caches, slow=True))
