"""Finds the nodes whose kernel needs the limit, and that lack it."""

from __future__ import annotations

import re

from orchestrator.abilities.gfs2_cache.install import (
    CACHE_LIMIT_NOT_APPLIED,
    FIRST_SLOW_LINUX,
    SCRIPT,
    UNIT,
    most_cached_files,
)
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.remote_command import CommandEffect
from states.model.problem import Problem
from states.model.remedy import UP, Advice
from states.model.state_enums import Layer


async def _ask_cache_limit(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport

    async def ask(node: str) -> str | None:
        return output_of(await call_node(transport, node, SCRIPT, ("look_cache_limit",), effect=CommandEffect.READ))

    mounting = [
        node.name
        for node in question.facts.nodes
        if any(node.layer(f"mount {name}").state is Layer.UP for name in config.filesystem)
    ]
    releases = await ask_each(mounting if most_cached_files(config) else (), ask)
    problems = (
        Problem(
            CACHE_LIMIT_NOT_APPLIED,
            node,
            "a take-over can last many minutes after clients have used many files",
            f"{UNIT} does not run on Linux {release.strip()}",
            Advice("to start it", UP),
        )
        for node, release in releases.items()
        if release and tuple(map(int, re.findall(r"\d+", release)[:2])) >= FIRST_SLOW_LINUX
    )
    return Answer(problems, unheard=frozenset(node for node, release in releases.items() if release is None))


PROBES = (Probe("cache limit", _ask_cache_limit, slow=True),)
