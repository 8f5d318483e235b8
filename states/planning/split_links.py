"""Chooses the two nodes that a recovery is about, if a resource has three copies.

A split brain belongs to a link, and a recovery ends it there as it does for a pair. A third node with the victim's data is then merely
behind, and the way up brings it forward. One with changes of its own needs a recovery of its own.
"""

from __future__ import annotations

from states.consent import token_of
from states.evolve import evolve
from states.facts import ClusterFacts
from states.goal import Goal, Ledger, Wanted
from states.links import between
from states.machines import recovery
from states.machines.pair import Pair
from states.planning.assessment import agreed
from states.rules.recovery import written_by_third


def on_link(goal: Goal, link: Wanted) -> Goal:
    """The goal with a link in the place of its resource. Which node is Primary is decided later, for all three."""
    return evolve(goal, resources=goal.resources.put(evolve(link, primaries=0))) if link.is_link else goal


def to_recover(goal: Goal, facts: ClusterFacts, wanted: Wanted) -> tuple[Wanted, ...]:
    """The link whose recovery has begun; else those that can be recovered now; else the worst one. Of a pair: the pair itself."""
    if not wanted.links:
        return (wanted,)
    for link in wanted.links:
        if agreed(on_link(goal, link), between(facts, link), wanted.name) is not None:
            return (link,)
    return _offered(facts, wanted) or (Pair.of(facts, wanted, Ledger()).wanted,)


def chosen(goal: Goal, facts: ClusterFacts, wanted: Wanted, victim: str | None, token: str | None) -> tuple[Wanted, ...]:
    """The links that an operator can mean by this victim and this token. Several only if their other nodes hold different data."""
    links = to_recover(goal, facts, wanted)
    if victim is None or not wanted.links:
        return links[:1]
    own = [link for link in links if victim in link.nodes]
    named = [link for link in own if token_of(wanted.name, recovery.shown(facts, link)) == token]
    others = next(link for link in wanted.links if victim not in link.nodes)
    alike = recovery.same_data(Pair.of(between(facts, others), others, Ledger()))
    return tuple(named or (own[:1] if alike else own))


def _offered(facts: ClusterFacts, wanted: Wanted) -> tuple[Wanted, ...]:
    """A Primary stands for the node that gets its writes."""
    split = tuple(link for link in wanted.links if recovery.split((Pair.of(between(facts, link), link, Ledger()),)))
    return tuple(link for link in split if written_by_third(between(facts, link), link) is None) or split
