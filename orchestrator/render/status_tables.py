"""The tables of `status --layers`."""

from __future__ import annotations

from rich.table import Table
from rich.text import Text

from orchestrator.config import Config
from orchestrator.render import colour_of_state
from states.diagnosis.quorum import describe_tie_breaker_links
from states.health.worst_node_pair import pairs_worst_first
from states.machines.layer_state import effective_layer_fact
from states.machines.resource_pair import crash_overcount_note
from states.model.facts import ClusterFacts
from states.model.layer_names import plain_label
from states.model.profiles import LayerStack
from states.model.quorum import tie_breaker_is_primary
from states.model.size_format import format_size
from states.watch.state_colours import (
    connection_state_label,
    shown_state,
)


def resource_status_table(config: Config, facts: ClusterFacts, *, roomy: bool) -> Table:
    """Build the table with each resource's state and its sides."""
    padding = 1 if roomy else 0  # both sides' names have to be whole
    table = Table(
        title=f"cluster {config.cluster.name}", title_justify="left", title_style="bold", padding=(0, padding)
    )
    for heading in ("resource", "state", "node", "role", "disk", "connection", "out of sync"):
        table.add_column(heading, overflow="fold")
    for name in config.resource:
        wanted = config.wanted_resource_state(name)
        state = shown_state(pairs_worst_first(facts, wanted)[0])
        for number, node in enumerate(wanted.nodes):
            side = facts.node(node).side(name)
            links = [side.towards([peer]) for peer in wanted.nodes if peer != node]
            link = ", ".join(dict.fromkeys(map(connection_state_label, links)))
            table.add_row(
                name if number == 0 else "",
                Text(state.value, colour_of_state(state)) if number == 0 else "",
                side.node,
                # DRBD says nothing of a resource that is down, so its disk may well be healthy
                *(("Down", "-", "-") if side.configured is False else (side.role.value, side.disk.value, link)),
                "?" if side.out_of_sync is None else format_size(side.out_of_sync) + crash_overcount_note(side),
            )
        if wanted.tie_breaker:
            role = "Primary" if tie_breaker_is_primary(facts, wanted) else "tie-breaker"
            table.add_row("", "", wanted.tie_breaker, role, "none", describe_tie_breaker_links(facts, wanted), "-")
    return table


def layer_status_table(stack: LayerStack, facts: ClusterFacts) -> Table:
    """Build the table with a row for each layer, lowest first, and a column for each node."""
    table = Table()
    table.add_column("part")
    for node in stack.nodes:
        table.add_column(node)
    for placed in stack.layers:
        cells = []
        for node in stack.nodes:
            fact = effective_layer_fact(stack, facts, placed, node)
            unseen = node not in placed.nodes or not facts.node(node).reachable
            cells.append(
                Text("-" if node not in placed.nodes else "not seen")
                if unseen
                else Text(fact.state.value, colour_of_state(fact.state))
            )
            if placed.name == "samba" and not unseen and facts.node(node).sessions is not None:
                count = facts.node(node).sessions
                cells[-1].append(f", {count} session{'' if count == 1 else 's'}", "default")
        table.add_row(plain_label(placed.name), *cells)
    return table
