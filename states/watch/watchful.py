"""What is wrong with a cluster, as alarms: read off the machines' states, the lowest cause only, in words for people.

An alarm stands as long as its cause is seen. Who is in maintenance is not alarmed about; what has parted from its peer always is.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from states.advice.served import Answer, served
from states.alarm import Alarm, Severity
from states.diagnosis.stuck import WAY_OUT as RESOURCE_WAY_OUT
from states.diagnosis.stuck import trouble, until_off
from states.evolve import evolve
from states.facts import ClusterFacts, NodeFacts
from states.goal import Goal, Ledger, Run, Wanted
from states.machines.pair import Pair, identifiers_differ
from states.machines.quorum import IO_ERROR, has_majority, lacks_quorum
from states.machines.resource import HEALTHY, OPEN, classify, goal_state
from states.machines.standing import layer_state, serving, side_serves
from states.planning.assessment import SideView, assess_sides
from states.planning.next_step import next_step
from states.planning.remarks import guard_remarks
from states.remedy import UP, Advice, ByHand, Task, ours
from states.rules.reach import heard_of, said_off
from states.stacks import Placed, Stack, spec
from states.vocabulary import ConnectionState, Layer, Resource, Role
from states.watch.names import servers, serves
from states.watch.outage import full_file_systems, is_outage, outages

S, L = Resource, Layer
NOTICE, WARNING, CRITICAL = Severity.NOTICE, Severity.WARNING, Severity.CRITICAL
STATUS = "orchestrate status"

RESOURCES: dict[Resource, tuple[str, Severity, str]] = {
    # state          alarm            severity  what
    S.SPLIT_BRAIN:  ("split-brain",   CRITICAL, "is in split brain: each side has changes that the other one does not have"),
    S.DIVERGED:     ("diverged",      CRITICAL, "does not connect, because DRBD would have to overwrite a Primary"),
    S.UNRELATED:    ("unrelated",     CRITICAL, "has two disks that never belonged together"),
    S.SUSPECT:      ("suspect",       CRITICAL, "is connected, but its two sides hold different data"),
    S.FROZEN:       ("frozen",        CRITICAL, "is frozen: reads and writes wait"),
    S.SYNC_STALLED: ("sync-stalled",  WARNING,  "has a resync that does not advance"),
    S.SYNCING:      ("syncing",       NOTICE,   "is being copied; until that ends, only one side has a good copy"),
    S.DEGRADED:     ("degraded",      WARNING,  "is served by one side only"),
    S.STAND_ALONE:  ("stand-alone",   WARNING,  "has given up its connection"),
    S.UNKNOWN:      ("unseen",        WARNING,  "has a side whose state is not known"),
    S.PRIMARY:      ("one-primary",   WARNING,  "has one Primary, but two are wanted"),
}
OF_A_LINK = {
    S.SYNCING:  "is being copied to one of its nodes",
    S.DEGRADED: "is served, and one of its nodes is not connected",
}
"""The same states of a resource with three copies."""
NOT_SERVED = ("not-served", CRITICAL, "is not served by any node")
"""Every other state in which something is wrong."""
LAYERS: dict[Layer, tuple[str, Severity, str]] = {
    L.DOWN:     ("layer-down",     WARNING,  "is down"),
    L.STARTING: ("layer-starting", NOTICE,   "is starting, or not ready yet"),
    L.STOPPING: ("layer-starting", NOTICE,   "is stopping"),
    L.FAILED:   ("layer-failed",   WARNING,  "has a fault"),
    L.HUNG:     ("layer-hung",     CRITICAL, "hangs"),
    L.UNKNOWN:  ("layer-unseen",   WARNING,  "is in an unknown state"),
}
AT_ONCE = frozenset({"split-brain", "diverged", "unrelated", "suspect", "frozen", "fencing", "node-off", "node-unreachable", "layer-hung",
                     "unguarded"})
"""Alarms that are raised at the first sign, even while a command runs. Others wait for a look, because a command may be the cause."""
ALWAYS = frozenset({S.SPLIT_BRAIN, S.DIVERGED, S.UNRELATED, S.SUSPECT})
"""Raised even for a node in maintenance, because data is in danger."""


def alarms_of(run: Run, kept: frozenset[str], off: frozenset[str]) -> tuple[Alarm, ...]:
    """The alarms for everything that is wrong. `kept`: nodes in maintenance. `off`: machines without alarms."""
    asked, run = run, evolve(run, goal=evolve(run.goal, degraded=bool(run.facts.off)))
    nodes = (alarm for node in run.facts.nodes if node.name not in kept for alarm in _node(run.goal, node, run.facts))
    resources = (alarm for wanted in run.goal.resources if wanted.name not in off for alarm in _resource(run, wanted, kept))
    below = (alarm for wanted in run.goal.resources if wanted.name not in off for alarm in _below(run, wanted, kept))
    layers: Iterable[Alarm] = (*_layers(run.goal, run.facts, kept, off), *_left_behind(run.goal, run.facts, kept | off))
    down = {alarm.key: alarm for alarm in outages(run.goal, run.facts, kept, off)}
    if not _has_services(run.goal) and not any(serves(run.goal, run.facts, name) for name in servers(run.goal)):
        layers = (evolve(alarm, severity=CRITICAL) if alarm.severity is WARNING else alarm for alarm in layers)
    ties = (alarm for wanted in run.goal.resources if wanted.name not in off for alarm in _tie_breaker(run.facts, wanted, kept))
    causes = [alarm for alarm in resources if alarm.key not in down or not _has_services(run.goal)]
    guards = {one.resource: Alarm("unguarded", one.resource, CRITICAL, one.words, "nothing is taken over until that changes", one.advice)
              for wanted in run.goal.resources if wanted.name not in off for one in guard_remarks(run.facts, wanted)}
    said = {alarm.key for alarm in causes}
    found = (*(alarm for key, alarm in down.items() if key not in said), *nodes, *guards.values(), *causes, *ties,
             *{alarm.key: alarm for alarm in below}.values(), *layers, *full_file_systems(run.goal, run.facts, off))
    return _advised(found, asked)


def _has_services(goal: Goal) -> bool:
    return goal.stack is not None and goal.stack.profile == "service"


def _advised(alarms: tuple[Alarm, ...], run: Run) -> tuple[Alarm, ...]:
    """Give the next step of `status` to the alarms that have no advice of their own."""
    storage = {name for wanted in run.goal.resources for name in wanted.nodes}

    def wants_it(alarm: Alarm) -> bool:
        lost = alarm.name == "node-unreachable" and alarm.severity is CRITICAL and alarm.about in storage
        return lost or (alarm.remedy == STATUS and alarm.severity is not NOTICE)

    known = all(node.fresh for node in run.facts.nodes if node.reachable)
    plain = evolve(run.goal, fences=False)  # as for `status`: the step is one that a person takes
    advice = next_step(plain, run.facts, run.ledger) if known and any(map(wants_it, alarms)) else None
    return tuple(evolve(alarm, remedy=advice) if advice is not None and wants_it(alarm) else alarm for alarm in alarms)


# -- nodes -------------------------------------------------------------------------------------------------------------

def _node(goal: Goal, node: NodeFacts, facts: ClusterFacts) -> Iterator[Alarm]:
    if node.reachable:
        for one in node.fencing:
            yield Alarm("fencing", one.victim, CRITICAL, f"{node.name} waits until {one.victim} is off",
                        one.said or "the fence agent has reported no error yet", until_off(goal, facts, node.name, one.victim))
        return
    if node.name in facts.off:
        yield Alarm("node-off", node.name, WARNING, f"{node.name} is off, and the others continue without it", node.why,
                    _by_hand(ByHand.SWITCH_ON, f"switch {node.name} on; it is taken back automatically when it has booted", node.name))
        return
    heard = heard_of(facts, node.name)
    if heard:
        words = f"repair the SSH access to {node.name}; until then nothing is repaired there"
        yield Alarm("node-unreachable", node.name, WARNING, f"{node.name} cannot be reached, but it is running", f"{node.why}; {heard}",
                    _by_hand(ByHand.MAKE_REACHABLE, words, node.name))
    elif _is_spared(goal, facts, node.name):
        yield Alarm("node-unreachable", node.name, WARNING, f"{node.name} cannot be reached, and the others continue without it", node.why,
                    _by_hand(ByHand.MAKE_REACHABLE, f"switch {node.name} on, or repair the network to it", node.name))
    else:
        yield Alarm("node-unreachable", node.name, CRITICAL, f"{node.name} cannot be reached, and it is not known whether it is off",
                    node.why, said_off(goal, node.name))


def _by_hand(kind: ByHand, words: str, node: str) -> Advice:
    return Advice(first=Task(kind, words, node))


def _is_spared(goal: Goal, facts: ClusterFacts, lost: str) -> bool:
    """Every service runs elsewhere, or the lost node has no disk, or every resource has a Primary whose quorum does without it."""
    if _has_services(goal) and served(goal, facts).answer is Answer.YES:
        return True

    def goes_on(wanted: Wanted) -> bool:
        sides = [facts.node(name).side(wanted.name) for name in wanted.nodes if name != lost]
        return lost not in wanted.nodes or any(side.role is Role.PRIMARY and has_majority(side) for side in sides)

    return all(map(goes_on, goal.resources))


# -- resources ---------------------------------------------------------------------------------------------------------

def _resource(run: Run, wanted: Wanted, kept: frozenset[str]) -> Iterator[Alarm]:
    goal, facts = run.goal, run.facts
    pair = Pair.of(facts, wanted, run.ledger)
    state = classify(pair)
    if well(goal, wanted, state) or (kept & set(wanted.nodes) and state not in ALWAYS):
        return
    if state in OPEN and not all(facts.node(name).reachable and facts.node(name).fresh for name in wanted.nodes):
        return  # the node's own alarm says it, or a look is under way
    if pair.unseen and any(side.connected for side in pair.sides):
        return  # it is whole, as far as the one that is seen knows: only the way to the other one is cut
    name, severity, what = RESOURCES.get(state, NOT_SERVED)
    if state not in RESOURCES and pair.primaries:
        name, severity, what = "not-whole", WARNING, "is served, but one side is missing or has a fault"
    sides = "; ".join(f"{side.node} {side.role.value}/{side.disk.value}, {side.connection.value}" for side in pair.sides)
    remedy: str | Advice
    evidence, remedy = trouble(goal, facts, pair, state) if state in RESOURCE_WAY_OUT else (f"{state.value}: {sides}", STATUS)
    failing = [side.node for side in pair.sides if lacks_quorum(side) and side.on_no_quorum == IO_ERROR and not side.suspended]
    writers = [side.node for side in pair.sides if side.role is Role.PRIMARY]
    if state is S.FROZEN and failing:
        what = f"has no quorum on {' and '.join(failing)}: reads and writes fail there"
    elif wanted.links:
        what = OF_A_LINK.get(state, what)
    elif state is S.SPLIT_BRAIN:
        evidence, remedy = _assessed(goal, facts, wanted.name), Advice(command=ours("recover-splitbrain", wanted.name, "--plan"))
    elif state is S.DIVERGED and writers:  # what `status` says of the copies holds only for the moment of its look
        evidence = f"{sides}; {' and '.join(writers)} can still write, so this can become a split brain"
        remedy = remedy if len(writers) == 1 else Advice("to see what each side has changed by now", ours("status"))
    yield Alarm(name, wanted.name, severity, f"{wanted.name} {what}", evidence.removeprefix(f"{state.value}: "), remedy)


def _tie_breaker(facts: ClusterFacts, wanted: Wanted, kept: frozenset[str]) -> Iterator[Alarm]:
    """It is missed while both copies are there: afterwards it is too late."""
    third = wanted.tie_breaker
    sides = [facts.node(name).side(wanted.name) for name in wanted.nodes]
    lost = [side.node for side in sides if side.connected and (side.tie is None or side.tie.connection is not ConnectionState.CONNECTED)]
    if third and lost and third not in kept:
        yield Alarm("no-tie-breaker", wanted.name, WARNING, f"{wanted.name} has no tie-breaker: if a node is lost now, the other one stops",
                    f"{third} is not connected to {' and '.join(lost)}",
                    Advice(command=UP, first=Task(ByHand.MAKE_REACHABLE, f"make {third} reachable", third)))


def _assessed(goal: Goal, facts: ClusterFacts, resource: str) -> str:
    """What each side changed, and what would happen if the sides connected."""
    found = assess_sides(goal, facts, resource)
    idle = [side.node for side in found.sides if side.role != Role.PRIMARY.value]
    free = f"; {found.harmless} has changed nothing" if found.harmless in idle else ""
    return f"{'; '.join(map(_changes, found.sides))}{free}; connecting would end in {found.alone}"


def _changes(side: SideView) -> str:
    """An alert is read later than it was written, so the amount of a Primary is only a lower bound."""
    amount = f"{'?' if side.changed is None else side.changed} KiB{side.remark}"
    if side.role != Role.PRIMARY.value:
        return f"{side.node} ({side.role}) changed {amount}"
    return f"{side.node} ({side.role}) {f'changed {amount} so far, and ' if side.changed else ''}can still write"


def well(goal: Goal, wanted: Wanted, state: Resource) -> bool:
    """A resource is where it should be, or beyond."""
    return state in HEALTHY[HEALTHY.index(goal_state(goal, wanted)):]


def _below(run: Run, wanted: Wanted, kept: frozenset[str]) -> Iterator[Alarm]:
    """DRBD's own layers: files that differ, units that start it at boot. What is not there yet is the resource's alarm."""
    there = well(run.goal, wanted, classify(Pair.of(run.facts, wanted, run.ledger)))
    for node in (run.facts.node(name) for name in wanted.nodes if name not in kept):
        for fact in (node.layer(name) for name in wanted.layers if node.reachable and not spec(name).holds_role):
            if fact.state is L.FAILED or (there and fact.state is L.DOWN):
                name, severity, what = LAYERS[fact.state]
                yield Alarm(name, f"{fact.name} on {node.name}", severity, f"{fact.name} on {node.name} {what}", fact.detail, STATUS)


# -- layers ------------------------------------------------------------------------------------------------------------

def _layers(goal: Goal, facts: ClusterFacts, kept: frozenset[str], off: frozenset[str]) -> Iterator[Alarm]:
    """The lowest that is not Up on each node, for what stands on it cannot be, either, and the lowest that hangs: only a power cycle ends
    that. Without `degraded` a pair says why itself."""
    stack = serving(goal, facts)
    for node in facts.nodes:
        if node.name in kept or not node.reachable:
            continue
        for placed in stack.layers:
            machine = f"{placed.name} on {node.name}"
            fact = layer_state(stack, facts, placed, node.name)
            if node.name not in placed.nodes or machine in off or fact.state is L.UP or not is_lowest(goal, stack, facts, placed, node):
                continue
            if fact.state is L.UNKNOWN and not node.fresh:
                continue  # a look is under way
            name, severity, what = LAYERS[fact.state]
            yield Alarm(name, machine, severity, f"{machine} {what}", fact.detail, STATUS)


def _left_behind(goal: Goal, facts: ClusterFacts, out: frozenset[str]) -> Iterator[Alarm]:
    """What runs of a service on a node that does not serve it. `out`: machines and nodes without alarms."""
    homes = {placed.name: placed.nodes for placed in serving(goal, facts).layers}
    for placed in goal.stack.layers if goal.stack is not None else ():
        for node in placed.nodes if placed.spec.single and placed.spec.stop else ():
            machine, fact = f"{placed.name} on {node}", facts.node(node).layer(placed.name)
            if node not in homes[placed.name] and fact.state not in (L.DOWN, L.UNKNOWN) and not {machine, node} & out:
                what = f"{machine} is not down, though {homes[placed.name][0]} serves"
                yield Alarm("layer-failed", machine, WARNING, what, fact.detail, STATUS)


def is_lowest(goal: Goal, stack: Stack, facts: ClusterFacts, placed: Placed, node: NodeFacts) -> bool:
    """True if the trouble of a layer does not come from below: all that the layer needs is Up, or it hangs and nothing below it does."""
    if placed.spec.data and not side_serves(goal, facts, placed, node.name):
        return False
    below = {layer_state(stack, facts, need, node.name).state for need in stack.below(placed.name)}
    hangs = layer_state(stack, facts, placed, node.name).state is L.HUNG
    return below <= {L.UP} or (hangs and L.HUNG not in below)


# -- what cannot be told -----------------------------------------------------------------------------------------------

def unclear(run: Run, kept: frozenset[str], off: frozenset[str]) -> frozenset[str]:
    """Machines of which nobody can tell now whether they are as they should be: a cause that was seen was not seen to be gone.

    `kept`: nodes in maintenance. `off`: machines. Nobody wants to hear of them, nor of what stood on a node that is known to be off.
    """
    goal, facts = run.goal, run.facts
    resources = {wanted.name for wanted in goal.resources if not kept & set(wanted.nodes) and _hidden(facts, run.ledger, wanted)}
    stack = serving(goal, facts)
    drbd = [(name, one.nodes, one.name, ()) for one in goal.resources if one.name not in off for name in one.layers]
    above = [(placed.name, placed.nodes, placed.resource, stack.below(placed.name)) for placed in stack.layers]
    found, gone = set(resources), kept | facts.off
    for name, places, resource, needs in (*drbd, *above):
        for place in places:
            if place in gone:
                continue
            node = facts.node(place)
            fact = node.layer(name)
            dark = fact.state is L.UNKNOWN or (fact.state is not L.UP and (
                resource in resources or any(layer_state(stack, facts, need, place).state is L.UNKNOWN for need in needs)))
            if dark or not node.fresh:
                found.add(f"{name} on {place}")
    return frozenset(found) - off


def disproved(goal: Goal, facts: ClusterFacts, alarm: Alarm) -> bool:
    """The alarm says that nobody serves a resource, and somebody does."""
    if is_outage(alarm):
        return served(goal, facts).answer is Answer.YES
    return alarm.name == NOT_SERVED[0] and any(node.side(alarm.about).role is Role.PRIMARY for node in facts.nodes)


def may_be_growing(goal: Goal, facts: ClusterFacts, alarm: Alarm) -> bool:
    """The alarm is only about marked blocks, which a resource also has for some seconds after it was enlarged."""
    wanted = goal.resources.find(alarm.about) if alarm.name == "suspect" else None
    return wanted is not None and not identifiers_differ(Pair.of(facts, wanted, Ledger()))


def _hidden(facts: ClusterFacts, ledger: Ledger, wanted: Wanted) -> bool:
    """A side cannot be seen, or something has happened since it was; the one that is connected to it may still be seen."""
    nodes = [facts.node(name) for name in wanted.nodes if name not in facts.off]
    pair = Pair.of(facts, wanted, ledger)
    cut = pair.unseen and any(side.connected for side in pair.sides)
    old = any(node.reachable and not node.fresh for node in nodes)
    return bool(nodes) and (old or cut or classify(pair) is S.UNKNOWN)


def in_order(run: Run) -> frozenset[str]:
    """Machines that are as they should be: resources, and "LAYER on NODE".

    What one node serves for both is in order on both: the other one may take it over again."""
    goal = run.goal
    found = {wanted.name for wanted in goal.resources if well(goal, wanted, classify(Pair.of(run.facts, wanted, run.ledger)))}
    for placed in serving(goal, run.facts).layers:
        up = [node for node in placed.nodes if run.facts.node(node).layer(placed.name).state is L.UP]
        both = goal.stack.placed(placed.name).nodes if goal.stack is not None and placed.spec.single and up else up
        found |= {f"{placed.name} on {node}" for node in both}
    return frozenset(found)
