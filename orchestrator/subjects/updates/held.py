"""Reads which updates are held back on the nodes, and keeps the record of the nightly update's last setback there."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.text.output_sections import OutputSections, parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.subjects.updates.nightly import HeldUpdates, Setback, parse_setback

SCRIPT = read_scripts("subjects/updates/hold_back.sh")


async def read_held_updates(transport: Transport, nodes: Iterable[str]) -> list[HeldUpdates]:
    """A node that does not answer is left out."""
    answers = await ask_each(nodes, lambda node: call_node(transport, node, SCRIPT, ("look_held_updates",)))
    return [_parse(node, text) for node, one in answers.items() if (text := output_of(one)) is not None]


def _parse(node: str, text: str) -> HeldUpdates:
    said = OutputSections.parse(text)
    return HeldUpdates(
        node,
        tuple((said.get("waiting") or "").split()),
        parse_seconds(said.get("since") or ""),
        said.get("automatic") is not None,
        parse_setback(said.get("setback") or ""),
        bool(said.get("unfinished")),
    )


async def note_setback(transport: Transport, nodes: Iterable[str], setback: Setback | None) -> None:
    """Give each node the record, or remove it. One node that takes it is enough. If none does, the alarm comes when
    the updates have waited too long."""
    call = ("forget_setback",) if setback is None else ("note_setback", setback.as_json())
    await ask_each(nodes, lambda node: call_node(transport, node, SCRIPT, call, effect=CommandEffect.IDEMPOTENT))
