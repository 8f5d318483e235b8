"""The list of arbiters."""

from __future__ import annotations

from states.model.arbiter import BY_HAND, NO_ARBITER
from states.subjects.fencing.agents import AGENTS
from states.subjects.quorum.arbiter import QUORUM
from states.subjects.witness.arbiter import WITNESS
from states.subjects.witness.installation import next_installation_row

ARBITERS = {one.name: one for one in (NO_ARBITER, BY_HAND, AGENTS, WITNESS, QUORUM)}
INSTALLERS = {WITNESS: next_installation_row}
"""Those that install something on the nodes. Each is also asked while it is not in use, to remove that."""
