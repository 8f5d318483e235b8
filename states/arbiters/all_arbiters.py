"""The list of arbiters."""

from __future__ import annotations

from states.arbiters.agents import AGENTS
from states.arbiters.by_hand import BY_HAND, NO_ARBITER
from states.arbiters.quorum.arbiter import QUORUM
from states.arbiters.witness.arbiter import WITNESS
from states.arbiters.witness.installation import next_installation_row

ARBITERS = {one.name: one for one in (NO_ARBITER, BY_HAND, AGENTS, WITNESS, QUORUM)}
INSTALLERS = {WITNESS: next_installation_row}
"""Those that install something on the nodes. Each is also asked while it is not in use, to remove that."""
