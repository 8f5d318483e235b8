"""Records a fence that a person has typed, and finds the next step."""

from __future__ import annotations

from pathlib import Path

import anyio

from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.history import NodeHistoryError, append_history_on_node
from orchestrator.run.journal import Journal, JournalError, last_known_identifiers
from states.history.records import Deed
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import RunLedger
from states.model.remedy import Advice
from states.model.state_enums import Direction, Node
from states.planning.next_step_advice import next_step


async def record_fence(
    remote: NodeScriptRunner, journal: Path, deed: Deed, told: list[str]
) -> tuple[RunLedger, list[str]]:
    """Record who typed the command, where and when: in the journal, and in the history on the nodes that were told,
    where a supervisor finds it. The nodes go on already, so what cannot be written is only returned as a warning."""
    ledger, warnings = RunLedger(), []
    try:
        with Journal(journal, lambda: deed.at) as opened:
            opened.write({"at": deed.at, "kind": deed.what.value, "node": deed.node, "by": deed.by, "told": told})
            ledger = RunLedger(newest=last_known_identifiers(opened.past))
    except JournalError as error:
        warnings.append(str(error))
    for node in told:
        try:
            await append_history_on_node(remote.transport, node, remote.config.cluster.name, [deed])
        except NodeHistoryError as error:
            warnings.append(f"the history on {node} does not have this command: {error}")
    return ledger, warnings


async def next_step_after_fence(
    remote: NodeScriptRunner, before: ClusterFacts, ledger: RunLedger, victim: str
) -> Advice | None:
    """The next step, from a fresh look at the other nodes. To wait for the one that is off would only cost time."""
    off = NodeFacts(victim, Node.UNREACHABLE, anyio.current_time(), "it is off")
    nodes = [
        off if node.name == victim else (await remote.look_at_node(node.name)).facts if node.reachable else node
        for node in before.nodes
    ]
    return next_step(remote.config.build_goal(Direction.UP), ClusterFacts(tuple(nodes)), ledger)
