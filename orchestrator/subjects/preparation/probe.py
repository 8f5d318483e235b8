"""Tells `check` if the owner's login still has sudo without a password."""

from __future__ import annotations

from orchestrator.probes.probe import Answer, Probe, Question
from orchestrator.subjects.preparation.sudo_rule import find_sudo_rules


async def _ask_sudo_rules(question: Question) -> Answer:
    return Answer(await find_sudo_rules(question.config, question.remote.transport, question.facts))


PROBES = (Probe("sudo", _ask_sudo_rules, slow=True),)
