"""The machine of one node, as far as an orchestrator that comes by SSH can know it.

Unreachable says nothing about what the node does: it counts as Primary and mounted until it is fenced and that is
confirmed (rule unknown-is-not-down). This table only names the moves that are seen. The steps that switch a node off
are rows of `failover`.
"""

from __future__ import annotations

from states.model.state_enums import Node, TransitionTrigger
from states.model.state_table import Row

N = Node

# fmt: off
TABLE: tuple[Row, ...] = (
    #   event        from           to             by
    Row("lost",      N.REACHABLE,   N.UNREACHABLE, TransitionTrigger.FEARED),
    Row("answers",   N.UNREACHABLE, N.REACHABLE,   TransitionTrigger.AWAITED, because="the node may be booting"),
    Row("shot",      N.UNREACHABLE, N.FENCING,     TransitionTrigger.FEARED),
    Row("confirmed", N.FENCING,     N.FENCED,      TransitionTrigger.AWAITED, because="the power device confirms"),
    Row("missed",    N.FENCING,     N.UNREACHABLE, TransitionTrigger.FEARED),
    Row("back",      N.FENCED,      N.REACHABLE,   TransitionTrigger.AWAITED, because="the node boots"),
)
# fmt: on
