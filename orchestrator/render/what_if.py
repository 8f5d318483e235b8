"""The table of `check` that says what would happen if something failed now."""

from __future__ import annotations

from rich.table import Table
from rich.text import Text

from orchestrator.config import Config
from orchestrator.drbd.forecasts import build_forecaster
from states.model.facts import ClusterFacts


def what_if_table(config: Config, facts: ClusterFacts) -> Table | None:
    """A row for each fault; None if no node serves, or one does not answer."""
    table = Table("if, now,", "then serves", "you have to act", "clients wait", "")
    for one in build_forecaster(config, facts).all_faults():
        wait = "until then" if one.seconds is None else f"about {one.seconds:.0f} s" if one.seconds else "no"
        note = one.risk or one.note
        cells = (one.fault, ", ".join(one.serving) or "no node", "yes" if one.needs_person else "no", wait, note)
        table.add_row(*map(Text, cells), style="yellow" if one.needs_person or one.risk else "")
    return table if table.row_count else None
