"""Asks each node whether Samba reports to its flusher."""

from __future__ import annotations

from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects.flusher.install import FLUSHER_FAILED, look_at_flushers
from orchestrator.subjects.flusher.samba_lines import has_flusher
from states.model.state_enums import Layer


async def _ask_flushers(question: Question) -> Answer:
    """Before the first `up` has finished, no node has the file server's settings."""
    config, nodes = question.config, question.facts.nodes
    is_served = any(one.kind == "mount" and one.state is Layer.UP for node in nodes for one in node.layers)
    if not has_flusher(config) or not is_served:
        return Answer()
    return await look_at_flushers(question)


RULE = AlarmRule(
    (FLUSHER_FAILED,),
    lambda config, _: config.supervise.policy != "off" and has_flusher(config),
    every_seconds=120,
    must_last_seconds=30,  # systemd starts it again, and `up` installs it last
    first_after_seconds=120,
    while_raised_seconds=20,
    only_at_rest=True,
)
PROBES = (Probe("flusher", _ask_flushers, RULE),)
