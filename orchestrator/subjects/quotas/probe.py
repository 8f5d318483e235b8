"""Asks how full each quota is. A supervisor also gives new users their limits."""

from __future__ import annotations

import anyio
from attrs import asdict

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question, is_watched
from orchestrator.subjects.quotas.limits import ask_quotas, nodes_by_mount
from states.model.facts import ClusterFacts
from states.subjects.quotas.problems import QUOTA_NEARLY_FULL, QUOTAS_OFF, MountQuotas, quota_problems

LIMIT_SECONDS = 30.0


async def _ask(question: Question) -> Answer:
    config, transport = question.config, question.remote.transport
    mounts = list(filter(config.has_quotas, config.mounts))
    nodes, found = nodes_by_mount(config, question.facts), list[MountQuotas]()
    call = "limit" if question.may_repair else "read"
    with anyio.move_on_after(LIMIT_SECONDS):
        for mount in (one for one in mounts if one in nodes):
            try:
                found.append(await ask_quotas(config, transport, nodes[mount], mount, call))
            except StepFailedError:
                if question.may_repair:  # a command says instead that this was not checked
                    raise
    unasked = frozenset(mounts) - {one.mount for one in found}
    problems = question.keep_raised((each for one in found for each in quota_problems(one)), lambda _: bool(unasked))
    figures = {"quotas": [asdict(use) for one in found for use in one.uses]} if found else {}
    return Answer(problems, unasked, frozenset(nodes[one] for one in unasked & nodes.keys()), figures=figures)


def _applies(config: Config, facts: ClusterFacts) -> bool:
    return is_watched(config, facts) and any(map(config.has_quotas, config.mounts))


RULE = AlarmRule(
    (QUOTA_NEARLY_FULL, QUOTAS_OFF),
    _applies,
    every_seconds=60,
    must_last_seconds=60,  # the recycle bin may just be giving way, or `up` may be counting
    first_after_seconds=30,
    only_at_rest=True,
)
PROBES = (Probe("quotas", _ask, RULE),)
