"""A plan is `decide` run against expectations instead of looks: a partial order in which every edge names its need.

Nothing here knows what a good order is; the order is whatever the tables and rules let through.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from attrs import define, evolve, field, frozen

from states.diagnosis.stuck import overdue
from states.diagnosis.words import until
from states.facts import ClusterFacts, Generation
from states.goal import Do, Goal, Kind, Ledger, Look, Reached, Refused, Step, Steps, Waiting, Wanted
from states.machines import recovery
from states.machines import resource as resources
from states.machines.pair import Pair
from states.planning.expect import after_event, after_steps
from states.planning.stack import carries_role
from states.records import with_last_primaries
from states.stacks import spec
from states.table import On

PLANNED_ARCHIVE = "the-archive"
"""Stands for the place of an archive that is yet to be made."""


@frozen
class Item:
    """One line of a plan: a step on a node, or an event that is waited for. `needs` are keys of earlier items."""

    key: str
    what: str
    node: str
    resource: str
    because: str
    needs: tuple[str, ...]
    step: Step | None = None
    waiting: Waiting | None = None


@frozen
class Plan:
    """The items in an order that respects every need; `refused` where the way ends before the goal."""

    items: tuple[Item, ...] = ()
    refused: Refused | None = None
    warnings: tuple[str, ...] = ()
    after: ClusterFacts = field(factory=ClusterFacts)


@define
class Draft:
    """A plan as it grows. Items are found by what they are about, so that a long plan stays quick."""

    items: list[Item] = field(factory=list)
    _places: dict[str, int] = field(factory=dict)
    _about: dict[tuple[str, str], list[Item]] = field(factory=dict)

    def add(self, items: Iterable[Item]) -> None:
        """Put items at the end."""
        for item in tuple(items):  # those that come together do not see each other
            self._places[item.key] = len(self.items)
            self.items.append(item)
            about = [("resource", item.resource)]
            about += [("layer", item.step.layer)] if item.step is not None and item.step.resource == "" else []
            about += [("event", item.waiting.event)] if item.waiting is not None else []
            about += [("demoted", item.node)] if item.step is not None and item.step.do is Do.DEMOTE else []
            for one in about:
                self._about.setdefault(one, []).append(item)

    def __contains__(self, key: str) -> bool:
        return key in self._places

    def about(self, kind: str, names: Iterable[str]) -> list[Item]:
        """The items about these resources, layers of the stack, awaited events or nodes that were demoted, in the plan's order."""
        found = [item for name in names for item in self._about.get((kind, name), ())]
        return sorted(found, key=lambda item: self._places[item.key])

    def last(self, resource: str, nodes: tuple[str, ...]) -> tuple[str, ...]:
        """Keys of the newest item of a resource on each of these nodes; an awaited event counts for both. If that is about one volume,
        also the newest one about each other volume."""
        return tuple(dict.fromkeys(key for node in nodes for key in self._newest(resource, node)))

    def _newest(self, resource: str, node: str) -> Iterator[str]:
        seen: set[int] = set()
        for item in reversed(self._about.get(("resource", resource), ())):
            if item.node not in (node, "") or (item.step and item.step.do is Do.START_LAYER):
                continue
            volume = item.step.volume if item.step is not None else None
            if volume is None or volume in seen:
                if not seen:
                    yield item.key
                return
            seen.add(volume)
            yield item.key


def plan(goal: Goal, facts: ClusterFacts, ledger: Ledger | None = None) -> Plan:
    """What would be done from `facts` to `goal`, and why. However many steps that takes: it ends where the same facts come again."""
    from states.planning.decide import decide

    ledger = with_last_primaries(goal, facts, ledger or Ledger())
    draft = Draft()
    items = draft.items
    wanted = {one.name: one for one in goal.resources}
    been: set[tuple[ClusterFacts, Ledger]] = set()
    while True:
        answer = decide(goal, facts, ledger)
        if isinstance(answer, Reached):
            return Plan(tuple(items), warnings=answer.warnings, after=facts)
        if isinstance(answer, Refused):
            return Plan(tuple(items), refused=_not_yet(answer, items, facts) or _unread_yet(items) or answer, after=facts)
        if isinstance(answer, Look):
            return Plan(tuple(items), refused=_unsure(answer), after=facts)
        if isinstance(answer, Waiting) and answer.event == "settled":
            return Plan(tuple(items), refused=_suspect(answer, facts, wanted[answer.resource]), after=facts)
        if (facts, ledger) in been:
            return Plan(tuple(items), refused=_in_circles(goal, answer), after=facts)
        been.add((facts, ledger))
        if isinstance(answer, Waiting):
            for waiting in (answer, *answer.beside):
                draft.add([_awaited(waiting, draft, wanted.get(waiting.resource))])
                facts = after_event(facts, waiting, wanted.get(waiting.resource))
        if isinstance(answer, Steps):
            steps = (*answer.steps, *answer.later)
            draft.add(_planned(step, draft, goal, wanted) for step in steps)
            facts = after_steps(facts, steps, wanted, goal.stack)
            ledger = _remember(ledger, steps)


def _in_circles(goal: Goal, answer: Steps | Waiting) -> Refused:
    """The refusal for a plan that runs in a circle: the same facts came twice."""
    if isinstance(answer, Steps):
        what = ", ".join(step.key for step in answer.steps)
    else:
        what = f"{answer.event} of {answer.resource or answer.layer}"
    return Refused("no-row", f"plan for {goal.direction.value}", f"the tables lead in circles: {what} comes again and again",
                   "this is a bug in the tables: please report it")


def _not_yet(refused: Refused, items: list[Item], facts: ClusterFacts) -> Refused | None:
    """A refusal for want of a version that will be known once the module is loaded is the plan's end, not the run's."""
    unread = tuple(node.name for node in facts.nodes if node.generation is Generation.UNKNOWN)
    loads = any(item.step is not None and item.step.layer == "module" for item in items)
    if refused.rule != "fresh-facts" or not unread or not loads:
        return None
    return _unsure(Look(unread, "the version of DRBD can be read once its module is loaded"))


def _unread_yet(items: list[Item]) -> Refused | None:
    """A disk that something else has cannot be read: what is on it is known once it is released."""
    nodes = tuple(dict.fromkeys(item.node for item in items if item.step is not None and item.step.do is Do.RELEASE))
    return _unsure(Look(nodes, "what the disk holds can be read once it is released")) if nodes else None


def _unsure(answer: Look) -> Refused:
    return Refused("fresh-facts", f"plan for {' and '.join(answer.nodes)}", answer.why,
                   "`orchestrate up` does the steps above, then looks, and does the rest", Kind.FAILED)


def _suspect(waiting: Waiting, facts: ClusterFacts, wanted: Wanted) -> Refused:
    """A plan does not hope that a suspicion goes away."""
    pair = Pair.of(facts, wanted, Ledger())
    return overdue(waiting, facts, pair, resources.classify(pair), 0.0)


def _remember(ledger: Ledger, steps: tuple[Step, ...]) -> Ledger:
    chosen = {step.resource: step.node for step in steps if step.do in (Do.FORCE_PRIMARY, Do.CLEAR_BITMAP)}
    archives = {step.resource: PLANNED_ARCHIVE for step in steps if step.do is Do.SAVE}
    return evolve(ledger, chosen=tuple({**dict(ledger.chosen), **chosen}.items()),
                  archives=tuple({**dict(ledger.archived(steps)), **archives}.items()))


def _planned(step: Step, draft: Draft, goal: Goal, wanted: dict[str, Wanted]) -> Item:
    if step.record is not None:  # its resource may be gone from cluster.toml
        lower = draft.last(step.resource, (step.node,))
    else:
        lower = needs(step, draft, wanted[step.resource]) if step.resource else _stack_needs(step, draft, goal)
    return Item(step.key, describe(step), step.node, step.resource or "stack", step.because, lower, step)


def _stack_needs(step: Step, draft: Draft, goal: Goal) -> tuple[str, ...]:
    """Keys of the earlier items a layer of the stack waits for: what is below it (above it, going down) and its data's role."""
    if goal.stack is None:
        raise ValueError(f"{step.key}: a step of the stack in a cluster without one")
    placed = goal.stack.placed(step.layer)
    above = {one.name for one in goal.stack.above(placed.name)}
    names = set(placed.needs) if step.do is Do.START_LAYER else above
    all_nodes = placed.spec.joint or (placed.spec.together and step.do is Do.START_LAYER)
    found = [item.key for item in draft.about("layer", names)
             if item.node == step.node or all_nodes or (item.step is not None and goal.stack.placed(item.step.layer).spec.once)]
    if step.do is Do.START_LAYER:  # what ran too early was stopped first; a copy needs what is copied
        found += [item.key for item in draft.about("layer", {step.layer, *above})
                  if item.node == step.node and item.step is not None and item.step.do is Do.STOP_LAYER]
        found += [item.key for item in draft.about("layer", (step.layer,)) if placed.spec.copied]
        found += [item.key for item in draft.about("event", ("solved",))]
    roles = [item.key for item in draft.about("resource", (placed.resource,)) if placed.spec.data and item.node in (step.node, "")]
    if step.do is Do.STOP_LAYER and carries_role(goal.stack, placed):
        roles = [item.key for item in draft.about("demoted", (step.node,))]
    return tuple(dict.fromkeys((*found, *roles[-1:])))


def needs(step: Step, draft: Draft, wanted: Wanted) -> tuple[str, ...]:
    """Keys of the earlier items this step waits for: its layers, and what came last on its own node or on both."""
    if step.do is Do.START_LAYER:
        return tuple(key for key in _layer_keys(step, spec(step.layer).needs) if key in draft)
    row = next((row for row in (*resources.TABLE, *recovery.TABLE) if row.event == step.event), None)
    if row is None:  # a step of a side that starts alone: one after the other
        return draft.last(step.resource, (step.node,))
    alone = row.on is On.EACH and row.when is None
    lower = tuple(key for key in (*_layer_keys(step, row.layers), *_stack_keys(step, row.layers)) if key in draft)
    return lower + draft.last(step.resource, (step.node,) if alone else wanted.nodes)


def _stack_keys(step: Step, layers: tuple[str, ...]) -> list[str]:
    return [Step(Do.START_LAYER, step.node, "", name).key for name in layers]


def _layer_keys(step: Step, layers: tuple[str, ...]) -> list[str]:
    return [f"{Do.START_LAYER.value}:{name}:{step.resource}:{step.node}" for name in layers]


def _awaited(waiting: Waiting, draft: Draft, wanted: Wanted | None) -> Item:
    of_a_link = wanted is not None and bool(wanted.links)
    what = f"wait until {until(waiting.event, waiting.layer)}" + (f" ({' and '.join(waiting.nodes)})" if of_a_link else "")
    if waiting.deadline and not waiting.layer:
        what += f", at most {waiting.deadline:.0f} s"
    found = draft.last(waiting.resource, waiting.nodes)
    key = f"{waiting.event}:{waiting.resource}"
    if waiting.layer or waiting.event == "claim_ends" or of_a_link:  # there may be one for each node
        key = ":".join((waiting.event, waiting.resource or waiting.layer.replace(" ", "-"), *waiting.nodes))
    return Item(key, what, "", waiting.resource or "stack", waiting.why, found, waiting=waiting)


def describe(step: Step) -> str:
    """One step in words."""
    if step.do is Do.START_LAYER:
        return spec(step.layer).start
    what = spec(step.layer).stop if step.do is Do.STOP_LAYER else step.do.value.replace("-", " ")
    what += f" to {step.peer}" if step.peer and step.do is Do.CONNECT else ""
    return what if step.volume is None else f"{what} (volume {step.volume})"
