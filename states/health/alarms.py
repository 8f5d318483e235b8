"""Derives the alarms of a cluster from the states of its machines. Only the lowest cause of a fault gets an alarm.

An alarm stands as long as its cause is seen. A node in maintenance gets no alarm, but copies whose data has parted
always get one.
"""

from __future__ import annotations

from collections.abc import Iterator

from states.diagnosis.stuck_refusals import WAY_OUT as RESOURCE_WAY_OUT
from states.diagnosis.stuck_refusals import advice_for_pending_fence, evidence_and_advice_for_state
from states.health.outage_alarms import STATUS_ADVICE, outage_alarms
from states.health.problem_kinds import (
    CRITICAL,
    DEGRADED,
    DIVERGED,
    FENCING,
    FROZEN,
    LAYER_DOWN,
    LAYER_FAILED,
    LAYER_HUNG,
    LAYER_STARTING,
    LAYER_UNSEEN,
    NO_TIE_BREAKER,
    NODE_OFF,
    NODE_SLOW,
    NODE_UNREACHABLE,
    NOT_SERVED,
    NOT_WHOLE,
    NOTICE,
    ONE_PRIMARY,
    SPLIT_BRAIN,
    STAND_ALONE,
    SUSPECT,
    SYNC_STALLED,
    SYNCING,
    UNGUARDED,
    UNRELATED,
    UNSEEN,
    WARNING,
)
from states.health.risky_settings import missing_safeguard_problems
from states.health.room import full_file_system_alarms
from states.health.serving_summary import ServingState, ServingSummary, is_out_of_sight
from states.health.unserved import address_alarms
from states.machines.layer_state import can_side_serve_layer, effective_layer_fact, stack_with_services_placed
from states.machines.machine_health import is_at_or_beyond_goal_state
from states.machines.resource import UNCERTAIN_STATES, classify_pair, worst_pair
from states.machines.resource_pair import Pair
from states.model.clients_network import nodes_cut_off
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal, RunState, WantedResource
from states.model.layer_names import describe_layer, plain_name
from states.model.problem import LayerOnNode, Problem, ProblemKind
from states.model.profiles import LayerStack, PlacedLayer, layer_spec_by_name
from states.model.quorum import (
    IO_ERROR,
    has_quorum_without_peer,
    is_primary_without_quorum,
    tie_breaker_is_primary,
)
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command, reword_advice_for_status
from states.model.resource_on_node import ResourceOnNode
from states.model.service_checks import PartlyServingLayer, failed_check_advice
from states.model.state_enums import ConnectionState, DiskState, Layer, Resource, Role
from states.planning.next_step_advice import next_step
from states.planning.plan import build_plan
from states.planning.waiting_advice import advice_while_fence_runs, advice_while_io_frozen
from states.rules.mounted_by_hand import mounted_by_hand_problems
from states.rules.node_reachability import evidence_node_is_running, how_to_fence_node, task_for_silent_node
from states.subjects.splitbrain.problems import EVIDENCE_BY_STATE

S, L = Resource, Layer

ALARM_BY_RESOURCE_STATE = {
    S.SPLIT_BRAIN: (SPLIT_BRAIN, "is in split brain: each node has changes that the other one does not have"),
    S.DIVERGED: (DIVERGED, "does not connect, because DRBD would have to overwrite a Primary"),
    S.UNRELATED: (UNRELATED, "has two disks that never belonged together"),
    S.SUSPECT: (SUSPECT, "is connected, but its two copies hold different data"),
    S.FROZEN: (FROZEN, "is frozen: reads and writes wait"),
    S.SYNC_STALLED: (SYNC_STALLED, "has a resync that does not advance"),
    S.SYNCING: (SYNCING, "is being copied; until that ends, only one node has a good copy"),
    S.DEGRADED: (DEGRADED, "is served by one node only"),
    S.STAND_ALONE: (STAND_ALONE, "has given up its connection"),
    S.UNKNOWN: (UNSEEN, "is in an unknown state on one node"),
    S.PRIMARY: (ONE_PRIMARY, "has one Primary, but two are wanted"),
}
THREE_COPY_ALARM_TEXTS = {
    S.SYNCING: "is being copied to one of its nodes",
    S.DEGRADED: "is served, and one of its nodes is not connected",
}
"""The same states of a resource with three copies."""
ADDRESS_LOST = evolve(LAYER_FAILED, must_last_seconds=20.0)
"""It waits for as long as DRBD's handler does, so that a flap of the interface raises no alarm."""
ALARM_BY_LAYER_STATE = {
    L.DOWN: LAYER_DOWN,
    L.STARTING: LAYER_STARTING,
    L.STOPPING: LAYER_STARTING,
    L.FAILED: LAYER_FAILED,
    L.HUNG: LAYER_HUNG,
    L.UNKNOWN: LAYER_UNSEEN,
}


def cluster_alarms(
    run: RunState, serving: ServingSummary, kept: frozenset[str], off: frozenset[str]
) -> tuple[Problem, ...]:
    """Return the alarms of nodes, resources and layers. `kept`: nodes in maintenance. `off`: machines without
    alarms."""
    goal, facts = evolve(run.goal, degraded=bool(run.facts.nodes_fenced)), run.facts
    pairs = [(wanted, worst_pair(facts, wanted, run.ledger)) for wanted in goal.resources if wanted.name not in off]
    outages = {one.key: one for one in outage_alarms(goal, facts, serving, kept, off)}
    # One key has one alarm. That of a service names its clients, and that of a cluster file system its resource.
    resources = {
        one.key: one
        for wanted, pair in pairs
        for one in _resource_alarms(goal, facts, wanted, pair, kept)
        if not (serving.services and one.key in outages)
    }
    layers = [*_layer_alarms(goal, facts, kept, off), *_service_on_standby_alarms(goal, facts, kept | off)]
    if not serving.services and not serving.nodes:
        layers = [evolve(one, severity=CRITICAL) if one.severity is WARNING else one for one in layers]
    found = (
        *(one for one in outages.values() if one.key not in resources),
        *(one for node in facts.nodes if node.name not in kept for one in _node_alarms(goal, facts, serving, node)),
        *(one for wanted, pair in pairs for one in _missing_safeguard_alarms(goal, facts, wanted, pair)),
        *resources.values(),
        *(one for wanted, pair in pairs for one in _missing_tie_breaker_alarms(facts, wanted, kept)),
        *(one for wanted, pair in pairs for one in _drbd_prerequisite_alarms(goal, facts, wanted, pair, kept)),
        *layers,
        *mounted_by_hand_problems(goal, facts),
        *address_alarms(facts, kept),
        *full_file_system_alarms(goal, facts, off),
    )
    alarms = tuple({one.key: one for one in found}.values())
    if (wait := advice_while_fence_runs(goal, facts)) is not None:
        alarms = tuple(evolve(one, advice=wait) if one.is_outage or one.kind.take_over_ends else one for one in alarms)
    return _with_one_advice_for_lost_node(_add_next_step_advice(alarms, run), run)


def _with_one_advice_for_lost_node(alarms: tuple[Problem, ...], run: RunState) -> tuple[Problem, ...]:
    """Give a resource that only lacks a lost node the advice of that node's own alarm."""
    of_node = {one.about: one.advice for one in alarms if one.kind in (NODE_OFF, NODE_UNREACHABLE)}
    of_resource = {one.name: of_node[name] for one in run.goal.resources for name in one.nodes if name in of_node}
    usual = reword_advice_for_status(RESOURCE_WAY_OUT[S.DEGRADED][1])
    return tuple(
        evolve(one, advice=of_resource.get(one.about, one.advice)) if one.advice == usual else one for one in alarms
    )


def _add_next_step_advice(alarms: tuple[Problem, ...], run: RunState) -> tuple[Problem, ...]:
    """Give the next step of `status` to the alarms that have no advice of their own."""
    storage = {name for wanted in run.goal.resources for name in wanted.nodes}

    def needs_advice(alarm: Problem) -> bool:
        lost = alarm.kind is NODE_UNREACHABLE and alarm.severity is CRITICAL and alarm.about in storage
        return (lost and not is_out_of_sight(run.facts)) or (
            alarm.advice == STATUS_ADVICE and alarm.severity is not NOTICE
        )

    known = all(node.fresh for node in run.facts.nodes if node.reachable)
    plain = evolve(run.goal, fences=False)  # as for `status`: the step is one that a person takes
    advice = next_step(plain, run.facts, run.ledger) if known and any(map(needs_advice, alarms)) else None
    # on old facts nobody is told to fence: the lost node may be the only one with the newest data
    advice = advice if known else STATUS_ADVICE
    return tuple(
        evolve(alarm, advice=advice) if advice is not None and needs_advice(alarm) else alarm for alarm in alarms
    )


# -- nodes -------------------------------------------------------------------------------------------------------------


def _advise_switching_on(goal: Goal, node: str) -> Advice:
    words = f"{goal.arbiter.words.bring_back.format(peer=node)}; it is taken back automatically when it has booted"
    return Advice(first=ManualTask(ManualTaskKind.SWITCH_ON, words, node))


def _node_alarms(goal: Goal, facts: ClusterFacts, serving: ServingSummary, node: NodeFacts) -> Iterator[Problem]:
    name, words = node.name, goal.arbiter.words
    why = " ".join(filter(None, (facts.describe_fence_of(name), node.why)))
    others = "the others continue" if len(facts.nodes) > 2 else "the other node continues"
    goes_on = f", and {others} without it" * bool(serving.nodes or serving.answer is ServingState.YES)
    if node.reachable:
        for one in node.fencing:
            yield Problem(
                FENCING,
                one.victim,
                words.waits.format(node=name, peer=one.victim),
                one.said or words.no_error_yet,
                advice_for_pending_fence(goal, facts, name, one.victim),
            )
    elif name in facts.nodes_known_off:
        yield Problem(
            NODE_OFF,
            name,
            f"{name} {facts.describe_off()}{goes_on}",
            why,
            _advise_switching_on(goal, name),
        )
    elif name in nodes_cut_off(facts):
        return  # that has its own alarm, and explains why SSH fails
    elif facts.is_only_slow(name):
        yield slow_node_problem(facts, name)
    elif heard := evidence_node_is_running(facts, name):
        task = ManualTask(
            ManualTaskKind.MAKE_REACHABLE,
            f"repair the SSH access to {name}; until then nothing is repaired there",
            name,
        )
        yield Problem(
            NODE_UNREACHABLE,
            name,
            f"{name} cannot be reached, but it is running",
            f"{node.why}; {heard}",
            failed_check_advice(facts, f"addresses on {name}") or Advice(first=task),
        )
    elif (
        name in facts.nodes_fenced
        or (serving.services and serving.is_running)
        or _resources_survive_node_loss(goal, facts, name)
    ):
        yield Problem(
            NODE_UNREACHABLE,
            name,
            f"{name} {facts.describe_silence(name)}{goes_on}",
            why,
            Advice(first=task_for_silent_node(facts, name)),
        )
    elif is_out_of_sight(facts):
        way = f"check the network from this machine to {name}. If that works, switch {name} on"
        yield Problem(
            NODE_UNREACHABLE,
            name,
            f"{name} {facts.describe_silence(name)}, and no other node answers, so it is not known whether clients are served",
            node.why,
            Advice(first=ManualTask(ManualTaskKind.MAKE_REACHABLE, way, name)),
            CRITICAL,
        )
    else:
        yield Problem(
            NODE_UNREACHABLE,
            name,
            f"{name} {facts.describe_silence(name)}"
            + ", and it is not known whether it is off" * (name not in facts.unpowered),
            node.why,
            how_to_fence_node(goal, name),
            CRITICAL,
        )


def slow_node_problem(facts: ClusterFacts, name: str) -> Problem:
    """The problem of a node that `is_only_slow`."""
    heard = evidence_node_is_running(facts, name)
    return Problem(
        NODE_SLOW,
        name,
        f"{name} did not answer in time{', but it is running' if heard else ''}",
        "; ".join(filter(None, (facts.node(name).why, heard))),
        Advice(first=task_for_silent_node(facts, name)),
    )


def _resources_survive_node_loss(goal: Goal, facts: ClusterFacts, lost: str) -> bool:
    """Whether each resource does without the lost node. It does if that node has no copy, or if another node is Primary
    and has quorum without the lost node, or has seen it leave in order."""

    def resource_survives(wanted: WantedResource) -> bool:
        sides = [facts.node(name).side(wanted.name) for name in wanted.nodes if name != lost]
        return lost not in wanted.nodes or any(
            side.role is Role.PRIMARY and (has_quorum_without_peer(side) or has_left_in_order(side)) for side in sides
        )

    def has_left_in_order(side: ResourceOnNode) -> bool:
        return goal.hand_over and side.peer_disk in (DiskState.OUTDATED, DiskState.INCONSISTENT) and not side.suspended

    return all(map(resource_survives, goal.resources))


# -- resources ---------------------------------------------------------------------------------------------------------


def _kind_and_words(
    facts: ClusterFacts, wanted: WantedResource, pair: Pair, state: Resource
) -> tuple[ProblemKind, str]:
    has_good_disk = any(DiskState.UP_TO_DATE in (one.disk, one.peer_disk) for one in pair.primary_sides)
    if pair.primary_sides and not has_good_disk and (state is S.DEGRADED or state not in ALARM_BY_RESOURCE_STATE):
        return DEGRADED if state is S.DEGRADED else NOT_WHOLE, "is Primary, but has no good disk"
    if state in ALARM_BY_RESOURCE_STATE:
        return ALARM_BY_RESOURCE_STATE[state]
    if pair.primary_sides:
        return NOT_WHOLE, "is served, but one node is missing or has a fault"
    if tie_breaker_is_primary(facts, wanted):
        return NOT_WHOLE, f"is Primary on {wanted.tie_breaker}, which has no disk"
    return NOT_SERVED, "is not served by any node"


def _resource_alarms(
    goal: Goal, facts: ClusterFacts, wanted: WantedResource, pair: Pair, kept: frozenset[str]
) -> Iterator[Problem]:
    state = classify_pair(pair)
    kind, what = _kind_and_words(facts, wanted, pair, state)
    if is_at_or_beyond_goal_state(goal, wanted, state) or (kept & set(wanted.nodes) and not kind.in_maintenance):
        return
    if state in UNCERTAIN_STATES and not all(
        facts.node(name).reachable and facts.node(name).fresh for name in wanted.nodes
    ):
        return  # the node's own alarm says it, or a look is under way
    if pair.has_unobserved_side and any(side.connected for side in pair.sides):
        return  # it is whole, as far as the one that is seen knows: only the way to the other one is cut
    sides = "; ".join(
        f"{side.node} {side.role.value}/{side.disk.value}, {side.connection.value}" for side in pair.sides
    )
    remedy: str | Advice
    evidence, remedy = (
        evidence_and_advice_for_state(goal, facts, pair, state) if state in RESOURCE_WAY_OUT else (sides, STATUS_ADVICE)
    )
    if state is S.INCONSISTENT and remedy == RESOURCE_WAY_OUT[state][1]:
        remedy = _advise_first_copy(goal, facts)
    elif state is S.DEGRADED and remedy == RESOURCE_WAY_OUT[state][1] and not pair.has_unobserved_side:
        remedy = STATUS_ADVICE  # both nodes answer, so there is none to switch on
    failing = [
        side.node
        for side in pair.sides
        if is_primary_without_quorum(side) and side.on_no_quorum == IO_ERROR and not side.suspended
    ]
    writers = [side.node for side in pair.sides if side.role is Role.PRIMARY]
    if state is S.FROZEN and failing:
        what = f"has no quorum on {' and '.join(failing)}: reads and writes fail there"
    elif wanted.node_pair_links:
        what = THREE_COPY_ALARM_TEXTS.get(state, what)
    elif state is S.FROZEN and not pair.has_unobserved_side:
        remedy = advice_while_io_frozen(goal, facts) or remedy
    elif state is S.SPLIT_BRAIN:
        remedy = Advice(command=orchestrate_command("recover-splitbrain", wanted.name, "--plan"))
    elif state is S.DIVERGED and writers:  # what `status` says of the copies holds only for the moment of its look
        evidence = f"{sides}; {' and '.join(writers)} can still write, so this can become a split brain"
        remedy = (
            remedy
            if len(writers) == 1
            else Advice("to see what each node has changed by now", orchestrate_command("status"))
        )
    evidence = _evidence_of_subjects(goal, facts, wanted, state) or evidence
    yield Problem(kind, wanted.name, f"{wanted.name} {what}", evidence.removeprefix(f"{state.value}: "), remedy)


def _evidence_of_subjects(goal: Goal, facts: ClusterFacts, wanted: WantedResource, state: Resource) -> str:
    """Empty unless a subject knows more about this state of a resource with two copies."""
    describe = None if wanted.node_pair_links else EVIDENCE_BY_STATE.get(state)
    return describe(goal, facts, wanted.name) if describe is not None else ""


def _missing_safeguard_alarms(goal: Goal, facts: ClusterFacts, wanted: WantedResource, pair: Pair) -> Iterator[Problem]:
    """`up` changes settings only on a resource that is whole. Any other fault of the resource has to be mended first."""
    is_whole = is_at_or_beyond_goal_state(goal, wanted, classify_pair(pair)) and not pair.has_unobserved_side
    for one in missing_safeguard_problems(facts, wanted):
        advice = STATUS_ADVICE if one.advice.command == UP and not is_whole else one.advice
        yield Problem(UNGUARDED, wanted.name, one.evidence, "nothing is taken over until that changes", advice)


def _missing_tie_breaker_alarms(facts: ClusterFacts, wanted: WantedResource, kept: frozenset[str]) -> Iterator[Problem]:
    """Yield an alarm if the tie-breaker is not connected while both copies are. After the loss of a node, the alarm
    would come too late."""
    third = wanted.tie_breaker
    sides = [facts.node(name).side(wanted.name) for name in wanted.nodes]
    lost = [
        side.node
        for side in sides
        if side.connected and (side.tie is None or side.tie.state is not ConnectionState.CONNECTED)
    ]
    if third and lost and third not in kept:
        yield Problem(
            NO_TIE_BREAKER,
            wanted.name,
            f"{wanted.name} has no tie-breaker: if a node is lost now, the other one stops",
            f"{third} is not connected to {' and '.join(lost)}",
            Advice(command=UP, first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {third} reachable", third)),
        )


def _drbd_prerequisite_alarms(
    goal: Goal, facts: ClusterFacts, wanted: WantedResource, pair: Pair, kept: frozenset[str]
) -> Iterator[Problem]:
    """Yield the alarms of DRBD's own layers, such as files that differ, or units that start DRBD at boot. A layer that
    is down gets none until the resource is up, because the resource's alarm covers that."""
    there = is_at_or_beyond_goal_state(goal, wanted, classify_pair(pair))
    for node in (facts.node(name) for name in wanted.nodes if name not in kept):
        for fact in (
            node.layer(name) for name in wanted.layers if node.reachable and not layer_spec_by_name(name).holds_role
        ):
            if fact.state is L.FAILED and fact.name == "config" and _lacks_replication_address(goal, node):
                what = f"{node.name} has lost its address for replication"
                yield Problem(ADDRESS_LOST, LayerOnNode(fact.name, node.name), what, fact.detail, STATUS_ADVICE)
            elif fact.state is L.FAILED or (there and fact.state is L.DOWN):
                yield _alarm_of_layer(fact, node.name)


def _lacks_replication_address(goal: Goal, node: NodeFacts) -> bool:
    definitions = (node.side(one.name).defined for one in goal.resources if node.name in one.nodes)
    return any(one is not None and one.lacks_address for one in definitions)


# -- layers ------------------------------------------------------------------------------------------------------------


def _alarm_of_layer(fact: LayerFact, node: str) -> Problem:
    kind, what = ALARM_BY_LAYER_STATE[fact.state], describe_layer(fact.name, fact.state, node)
    return Problem(kind, LayerOnNode(fact.name, node), what, fact.detail, STATUS_ADVICE)


def _layer_alarms(goal: Goal, facts: ClusterFacts, kept: frozenset[str], off: frozenset[str]) -> Iterator[Problem]:
    """Yield an alarm for the lowest layer that is not Up on each node. The lowest layer that hangs gets one, too,
    because only a power cycle ends a hang."""
    stack = stack_with_services_placed(goal, facts)
    for node in (node for node in facts.nodes if node.reachable and node.name not in kept):
        for placed in (placed for placed in stack.layers if node.name in placed.nodes):
            fact = effective_layer_fact(stack, facts, placed, node.name)
            if (
                fact.state is not L.UP
                and not isinstance(fact, PartlyServingLayer)
                and not (placed.name == "addresses" and fact.state is L.STARTING and node.name in nodes_cut_off(facts))
                and (node.fresh or fact.state is not L.UNKNOWN)  # else a look is under way
                and f"{placed.name} on {node.name}" not in off
                and is_lowest_faulty_layer(goal, stack, facts, placed, node)
            ):
                yield _alarm_of_layer(fact, node.name)


def _service_on_standby_alarms(goal: Goal, facts: ClusterFacts, out: frozenset[str]) -> Iterator[Problem]:
    """Yield an alarm for each layer of a service that is not down on a node that does not serve it. `out`: machines and
    nodes without alarms."""
    homes = {placed.name: placed.nodes for placed in stack_with_services_placed(goal, facts).layers}
    for placed in goal.stack.layers if goal.stack is not None else ():
        for node in placed.nodes if placed.spec.single and placed.spec.stop else ():
            machine, fact = f"{placed.name} on {node}", facts.node(node).layer(placed.name)
            if node not in homes[placed.name] and fact.state not in (L.DOWN, L.UNKNOWN) and not {machine, node} & out:
                what = f"{plain_name(placed.name, node)} is not down, though {homes[placed.name][0]} serves"
                yield Problem(LAYER_FAILED, LayerOnNode(placed.name, node), what, fact.detail, STATUS_ADVICE)


def is_lowest_faulty_layer(
    goal: Goal, stack: LayerStack, facts: ClusterFacts, placed: PlacedLayer, node: NodeFacts
) -> bool:
    """True if the trouble of a layer does not come from below: all that the layer needs is Up, or it hangs and nothing
    below it does. A hang that only a reboot ends stays after everything below it is repaired."""
    if node.layer(placed.name).needs_reboot:
        return True
    if placed.spec.data and not can_side_serve_layer(goal, facts, placed, node.name):
        return False
    below = {effective_layer_fact(stack, facts, need, node.name).state for need in stack.layers_below(placed.name)}
    hangs = effective_layer_fact(stack, facts, placed, node.name).state is L.HUNG
    return below <= {L.UP} or (hangs and L.HUNG not in below)


def _advise_first_copy(goal: Goal, facts: ClusterFacts) -> Advice:
    """If a disk has data, `up` would only ask for a decision."""
    refused = build_plan(evolve(goal, unasked=False), facts).refused
    if refused is not None and refused.rule == "no-force-primary":
        return refused.advice
    return Advice("to make the first copy", UP)
