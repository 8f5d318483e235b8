"""Asks whether the thin pools below DRBD have room for a full copy, which also writes the zeros."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

from orchestrator.config import Config
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.subjects.versions.files import volume_of_mapper_name
from orchestrator.subjects.versions.reports import SCRIPT, parse_answer, possibly_thin_disks
from orchestrator.subjects.versions.validate import CSUMS_ALG
from orchestrator.transport import Transport
from states.model.problem import Problem
from states.subjects.versions.problems import full_copy_problem

VOLUME_LINE = re.compile(r"^volume (\S+) (\S+) \d+ (\d+) thin (\d+) ", re.MULTILINE)


async def full_copy_findings(config: Config, transport: Transport, nodes: Iterable[str]) -> list[Problem]:
    """Return a problem for each thin pool that lacks room for a full copy. Only storage nodes that answer are
    checked."""

    async def ask(node: str) -> list[Problem]:
        words = [
            word
            for name, section in config.resource.items()
            if not section.csums_alg and not re.search("[1-9]", section.resync.rs_discard_granularity)
            for volume in config.resource_placement(name, node).volumes
            if volume.disk in possibly_thin_disks(config, node)
            for word in (name, "found" if name in config.found else "described", volume.disk)
        ]
        said = output_of(await call_node(transport, node, SCRIPT, ("show_thin_volumes", *words))) if words else None
        return parse_full_copy_problems(node, said or "")

    answers = await ask_each((node for node in nodes if node in config.storage_nodes), ask)
    return [problem for problems in answers.values() for problem in problems]


def parse_full_copy_problems(node: str, said: str) -> list[Problem]:
    """Parse the output of `show_thin_volumes`, and return the problems that a full copy would cause. Volumes that share
    a pool are added up."""
    unmapped: dict[str, Counter[str]] = {}
    for resource, pool, sectors, mapped in VOLUME_LINE.findall(said):
        unmapped.setdefault(volume_of_mapper_name(pool), Counter())[resource] += (int(sectors) - int(mapped)) * 512
    answer = parse_answer(node, said)
    found = (
        full_copy_problem(pool, unmapped.get(pool.name, {}), CSUMS_ALG) for pool in (answer.pools if answer else ())
    )
    return list(filter(None, found))
