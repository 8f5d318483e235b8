"""Builds a plan by running `decide` against expectations instead of looks. A plan is a partial order in which every
edge names its need.

Nothing here knows what a good order is; the order is whatever the tables and rules let through.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from attrs import define, evolve, field, frozen

from states.diagnosis.formatting import describe_awaited_event
from states.diagnosis.stuck_refusals import refusal_for_wait_timeout
from states.machines import resource as resources
from states.machines.all_tables import MACHINES, STEP_KINDS
from states.machines.resource import worst_pair
from states.machines.state_tracker import TABLES
from states.model.copy_age import ledger_preferring_last_primary
from states.model.disk_activation import DISK_ACTIVATED
from states.model.facts import ClusterFacts, DrbdGeneration
from states.model.goal import (
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    Step,
    Waiting,
    WantedResource,
)
from states.model.profiles import layer_spec_by_name
from states.model.remedy import advise_decision
from states.model.state_enums import Recovery
from states.model.state_table import OnNodes
from states.model.step_kinds import Action
from states.planning.decide import decide
from states.planning.expected_effects import facts_after_event, facts_after_steps
from states.planning.stack_layers import is_layer_needed_by_primary

PLANNED_ARCHIVE = "the-archive"
"""Stands for the place of an archive that is yet to be made."""


@frozen
class PlanItem:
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

    items: tuple[PlanItem, ...] = ()
    refused: Refused | None = None
    warnings: tuple[str, ...] = ()
    after: ClusterFacts = field(factory=ClusterFacts)


@define
class PlanBuilder:
    """A plan as it grows. Items are found by what they are about, so that a long plan stays quick."""

    items: list[PlanItem] = field(factory=list)
    _places: dict[str, int] = field(factory=dict)
    _about: dict[tuple[str, str], list[PlanItem]] = field(factory=dict)

    def append_items(self, items: Iterable[PlanItem]) -> None:
        """Put items at the end."""
        for item in tuple(items):  # those that come together do not see each other
            self._places[item.key] = len(self.items)
            self.items.append(item)
            about = [("resource", item.resource)]
            about += [("layer", item.step.layer)] if item.step is not None and item.step.resource == "" else []
            about += [("event", item.waiting.event)] if item.waiting is not None else []
            about += [("demoted", item.node)] if item.step is not None and item.step.kind is Action.DEMOTE else []
            for one in about:
                self._about.setdefault(one, []).append(item)

    def __contains__(self, key: str) -> bool:
        return key in self._places

    def items_about(self, kind: str, names: Iterable[str]) -> list[PlanItem]:
        """The items about these resources, layers of the stack, awaited events or nodes that were demoted, in the
        plan's order."""
        found = [item for name in names for item in self._about.get((kind, name), ())]
        return sorted(found, key=lambda item: self._places[item.key])

    def latest_item_keys(self, resource: str, nodes: tuple[str, ...]) -> tuple[str, ...]:
        """Keys of the newest item of a resource on each of these nodes; an awaited event counts for both. If that is
        about one volume, also the newest one about each other volume."""
        return tuple(dict.fromkeys(key for node in nodes for key in self._latest_keys_on_node(resource, node)))

    def _latest_keys_on_node(self, resource: str, node: str) -> Iterator[str]:
        seen: set[int] = set()
        for item in reversed(self._about.get(("resource", resource), ())):
            if item.node not in (node, "") or (item.step and item.step.kind is Action.START_LAYER):
                continue
            volume = item.step.volume if item.step is not None else None
            if volume is None or volume in seen:
                if not seen:
                    yield item.key
                return
            seen.add(volume)
            yield item.key


def build_plan(goal: Goal, facts: ClusterFacts, ledger: RunLedger | None = None) -> Plan:
    """Plan the steps from `facts` to `goal`, with their reasons. Their number has no limit, but the plan ends if the
    same facts come again."""

    ledger = ledger_preferring_last_primary(goal, facts, ledger or RunLedger())
    draft = PlanBuilder()
    items = draft.items
    wanted = {one.name: one for one in goal.resources}
    been: set[tuple[ClusterFacts, RunLedger]] = set()
    while True:
        answer = decide(goal, facts, ledger)
        if isinstance(answer, GoalReached):
            return Plan(tuple(items), warnings=answer.warnings, after=facts)
        if isinstance(answer, Refused):
            return Plan(
                tuple(items),
                refused=_end_plan_until_module_loaded(answer, items, facts)
                or _end_plan_until_disk_released(items)
                or answer,
                after=facts,
            )
        if isinstance(answer, FreshFactsNeeded):
            return Plan(tuple(items), refused=_needs_fresh_facts_refusal(answer), after=facts)
        if isinstance(answer, Waiting) and answer.event == "settled":
            return Plan(
                tuple(items), refused=_refusal_instead_of_waiting(answer, facts, wanted[answer.resource]), after=facts
            )
        if isinstance(answer, Waiting) and answer.event == DISK_ACTIVATED:
            draft.append_items([_plan_item_for_wait(answer, draft, wanted[answer.resource])])
            unread = FreshFactsNeeded(answer.nodes, "the disk can be read once LVM has activated it")
            return Plan(tuple(items), refused=_needs_fresh_facts_refusal(unread), after=facts)
        if (facts, ledger) in been:
            return Plan(tuple(items), refused=_endless_loop_refusal(goal, answer), after=facts)
        been.add((facts, ledger))
        if isinstance(answer, Waiting):
            for waiting in (answer, *answer.beside):
                draft.append_items([_plan_item_for_wait(waiting, draft, wanted.get(waiting.resource))])
                facts = facts_after_event(facts, waiting, wanted.get(waiting.resource))
        if isinstance(answer, ReadySteps):
            steps = (*answer.steps, *answer.later)
            draft.append_items(_plan_item_for_step(step, draft, goal, wanted) for step in steps)
            facts = facts_after_steps(facts, steps, wanted, goal.stack)
            ledger = ledger_after_steps(ledger, steps)


def _endless_loop_refusal(goal: Goal, answer: ReadySteps | Waiting) -> Refused:
    """The refusal for a plan that runs in a circle: the same facts came twice."""
    if isinstance(answer, ReadySteps):
        what = ", ".join(step.key for step in answer.steps)
    else:
        what = f"{answer.event} of {answer.resource or answer.layer}"
    return Refused(
        "no-row",
        f"plan for {goal.direction.value}",
        f"the tables lead in circles: {what} comes again and again",
        advise_decision("this is a bug in the tables: please report it"),
    )


def _end_plan_until_module_loaded(refused: Refused, items: list[PlanItem], facts: ClusterFacts) -> Refused | None:
    """End the plan with a request for fresh facts, if it is refused for want of a version that will be known once the
    module is loaded. The run itself would go on."""
    unread = tuple(node.name for node in facts.nodes if node.generation is DrbdGeneration.UNKNOWN)
    loads = any(item.step is not None and item.step.layer == "module" for item in items)
    if refused.rule != "fresh-facts" or not unread or not loads:
        return None
    return _needs_fresh_facts_refusal(
        FreshFactsNeeded(unread, "the version of DRBD can be read once its module is loaded")
    )


def _end_plan_until_disk_released(items: list[PlanItem]) -> Refused | None:
    """End the plan with a request for fresh facts, if it releases a disk. A disk that something else uses cannot be
    read until it is released."""
    nodes = tuple(
        dict.fromkeys(item.node for item in items if item.step is not None and item.step.kind is Action.RELEASE)
    )
    return (
        _needs_fresh_facts_refusal(FreshFactsNeeded(nodes, "what the disk holds can be read once it is released"))
        if nodes
        else None
    )


def _needs_fresh_facts_refusal(answer: FreshFactsNeeded) -> Refused:
    return Refused(
        "fresh-facts",
        f"plan for {' and '.join(answer.nodes)}",
        answer.why,
        "`orchestrate up` does the steps above, then looks, and does the rest",
        RefusalKind.FAILED,
    )


def _refusal_instead_of_waiting(waiting: Waiting, facts: ClusterFacts, wanted: WantedResource) -> Refused:
    """Return the refusal that would follow if this wait timed out. A plan does not assume that a suspicion goes
    away."""
    pair = worst_pair(facts, wanted, RunLedger())
    return refusal_for_wait_timeout(waiting, facts, pair, resources.classify_pair(pair), 0.0)


def ledger_after_steps(ledger: RunLedger, steps: tuple[Step, ...]) -> RunLedger:
    """What a run is expected to remember of these steps."""
    chosen = {step.resource: step.node for step in steps if step.kind in (Action.FORCE_PRIMARY, Action.CLEAR_BITMAP)}
    archives = {step.resource: PLANNED_ARCHIVE for step in steps if step.kind.saves}
    connects = {step.resource for step in steps if step.kind is Action.CONNECT}
    return evolve(
        ledger,
        planned_connects=ledger.planned_connects | connects,
        chosen=tuple({**dict(ledger.chosen), **chosen}.items()),
        archives=tuple({**dict(ledger.archives_valid_after(steps)), **archives}.items()),
    )


def _plan_item_for_step(step: Step, draft: PlanBuilder, goal: Goal, wanted: dict[str, WantedResource]) -> PlanItem:
    if step.resource and step.resource not in wanted:  # it is gone from cluster.toml
        lower = draft.latest_item_keys(step.resource, (step.node,))
    else:
        lower = (
            resource_step_dependencies(step, draft, wanted[step.resource])
            if step.resource
            else _stack_step_dependencies(step, draft, goal)
        )
    return PlanItem(step.key, describe_step(step), step.node, step.resource or "stack", step.because, lower, step)


def _stack_step_dependencies(step: Step, draft: PlanBuilder, goal: Goal) -> tuple[str, ...]:
    """Keys of the earlier items a layer of the stack waits for: what is below it (above it, going down) and its data's
    role."""
    if goal.stack is None:
        raise ValueError(f"{step.key}: a step of the stack in a cluster without one")
    placed = goal.stack.layer_by_name(step.layer)
    above = {one.name for one in goal.stack.layers_above(placed.name)}
    names = set(placed.needs) if step.kind is Action.START_LAYER else above
    all_nodes = placed.spec.joint or (placed.spec.together and step.kind is Action.START_LAYER)
    found = [
        item.key
        for item in draft.items_about("layer", names)
        if item.node == step.node
        or all_nodes
        or (item.step is not None and goal.stack.layer_by_name(item.step.layer).spec.once)
    ]
    if step.kind is Action.START_LAYER:  # what ran too early was stopped first; a copy needs what is copied
        found += [
            item.key
            for item in draft.items_about("layer", {step.layer, *above})
            if item.node == step.node and item.step is not None and item.step.kind is Action.STOP_LAYER
        ]
        found += [item.key for item in draft.items_about("layer", (step.layer,)) if placed.spec.copied]
        found += [item.key for item in draft.items_about("event", ("solved",))]
    roles = [
        key
        for name in placed.resources
        for key in [
            item.key
            for item in draft.items_about("resource", (name,))
            if placed.spec.data and (item.node in (step.node, "") or placed.spec.further)
        ][-1:]
    ]
    if step.kind is Action.STOP_LAYER and is_layer_needed_by_primary(goal.stack, placed):
        roles = [item.key for item in draft.items_about("demoted", (step.node,))][-1:]
    return tuple(dict.fromkeys((*found, *roles)))


def resource_step_dependencies(step: Step, draft: PlanBuilder, wanted: WantedResource) -> tuple[str, ...]:
    """Keys of the earlier items this step waits for: its layers, and what came last on its own node or on both."""
    if step.kind is Action.START_LAYER:
        earlier = (
            Step(one, step.node, step.resource).key for one in STEP_KINDS.values() if one.before_layer == step.layer
        )
        before = (*_layer_start_keys(step, layer_spec_by_name(step.layer).needs), *earlier)
        return tuple(key for key in before if key in draft)
    rows = (*resources.TABLE, *TABLES[Recovery], *MACHINES["upgrade"])
    row = next((row for row in rows if row.event == step.event), None)
    if row is None:  # one after the other; each node connects to the tie-breaker by itself
        return draft.latest_item_keys(
            step.resource, (step.node,) if step.row in MACHINES["tie-breaker"] else wanted.nodes
        )
    alone = row.on is OnNodes.EACH and row.when is None
    lower = tuple(key for key in _layer_start_keys(step, row.layers) if key in draft)
    return lower + draft.latest_item_keys(step.resource, (step.node,) if alone else wanted.nodes)


def _layer_start_keys(step: Step, layers: tuple[str, ...]) -> list[str]:
    """A layer is started for the step's resource, or for the stack."""
    return [Step(Action.START_LAYER, step.node, owner, name).key for owner in (step.resource, "") for name in layers]


def _plan_item_for_wait(waiting: Waiting, draft: PlanBuilder, wanted: WantedResource | None) -> PlanItem:
    of_a_link = wanted is not None and bool(wanted.node_pair_links)
    what = f"wait until {describe_awaited_event(waiting.event, waiting.layer)}" + (
        f" ({' and '.join(waiting.nodes)})" if of_a_link else ""
    )
    if waiting.deadline and not waiting.layer:
        what += f", at most {waiting.deadline:.0f} s"
    found = draft.latest_item_keys(waiting.resource, waiting.nodes)
    key = f"{waiting.event}:{waiting.resource}"
    if waiting.layer or waiting.event == "claim_ends" or of_a_link:  # there may be one for each node
        key = ":".join((waiting.event, waiting.resource or waiting.layer.replace(" ", "-"), *waiting.nodes))
    return PlanItem(key, what, "", waiting.resource or "stack", waiting.why, found, waiting=waiting)


def describe_step(step: Step) -> str:
    """One step in words."""
    if step.kind is Action.START_LAYER:
        return layer_spec_by_name(step.layer).start
    if step.part:
        return f"{step.kind.words} the {step.part}"
    what = layer_spec_by_name(step.layer).stop if step.kind is Action.STOP_LAYER else step.kind.words
    what += f" to {step.peer}" if step.peer and step.kind is Action.CONNECT else ""
    return what if step.volume is None else f"{what} (volume {step.volume})"


def append_plan(earlier: Plan, later: Plan) -> Plan:
    """One plan of two runs, of which the second begins when the first has ended. A key that comes again gets its place
    in the plan as a suffix."""
    taken = {item.key for item in earlier.items}
    last = tuple(item.key for item in earlier.items[-1:])
    keys: dict[str, str] = {}
    items = list(earlier.items)
    for item in later.items:
        needs = tuple(keys[key] for key in item.needs) or last
        keys[item.key] = f"{item.key}:{len(items) + 1}" if item.key in taken else item.key
        items.append(evolve(item, key=keys[item.key], needs=needs))
    return evolve(later, items=tuple(items))
