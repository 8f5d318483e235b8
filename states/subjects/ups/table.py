"""The table of a stop for the UPS. Its conditions ask the `Power`. The state is found from the nodes alone, so any
supervisor can go on at any moment."""

from __future__ import annotations

from enum import Enum

from states.model.facts import ClusterFacts
from states.model.state_enums import TransitionTrigger
from states.model.state_table import Row
from states.rules.jobs import why_node_is_not_stopped
from states.subjects.ups.facts import Power


class PairOnUps(Enum):
    """How far the pair is in a stop. A held node has the mark of `down`, so no supervisor repairs it or fences for it."""

    SERVING = "Serving"
    HELD = "Held"
    STOPPED = "Stopped"
    RELEASED = "Released"


P, AWAITED = PairOnUps, TransitionTrigger.AWAITED

# The steps are those of `down`, and of the supervisor's repairs.
# fmt: off
TABLE = (
    #   event              from       to          by
    Row("hold_nodes",      P.SERVING, P.HELD,     AWAITED, when=lambda power: power.must_stop, because="the battery is running out"),
    Row("stop_pair",       P.HELD,    P.STOPPED,  AWAITED, when=lambda power: not power.may_start, because="the shares stop first, and DRBD last"),
    Row("release_early",   P.HELD,    P.RELEASED, AWAITED, when=lambda power: power.may_start, because="the mains are back before the stop has ended"),
    Row("release_nodes",   P.STOPPED, P.RELEASED, AWAITED, when=lambda power: power.may_start, because="the mains are back, so the supervisor starts the pair"),
)
# fmt: on


def state_on_ups(facts: ClusterFacts, power: Power) -> PairOnUps:
    """Find the state. A node that a person has stopped, or works on, counts as held."""
    answering, marked = [node for node in facts.nodes if node.reachable], {one.node for one in power.stops}
    is_free = any(not node.maintenance and node.name not in marked for node in answering)
    if (power.must_stop and is_free) or not (power.must_stop or marked):
        return P.SERVING
    return P.HELD if any(map(why_node_is_not_stopped, answering)) else P.STOPPED
