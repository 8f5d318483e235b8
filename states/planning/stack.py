"""What the stack does next: the layers above and beside DRBD, up from the lowest, down from the top, on all nodes at once.

Which layers there are is `stacks`' data, how one layer moves is `layer`'s table, what may never be is in `stack_rules`.
"""

from __future__ import annotations

from functools import cached_property

from attrs import evolve

from states.facts import ClusterFacts, LayerFact, NodeFacts
from states.goal import Decision, Direction, Do, Goal, Kind, Ledger, Look, Reached, Refused, Run, Step, Steps, Waiting, Wanted
from states.machines import layer as layers
from states.machines.standing import home, is_down, layer_state, serving, side_serves
from states.planning.one_at_a_time import CLAIM_DEADLINE
from states.remedy import ByHand, Task, then_again
from states.rules.asked import KEEP_DATA, repair_there
from states.rules.reach import or_alone, other_name
from states.rules.stack import elsewhere, judge_layer
from states.stacks import Placed, Stack, plain_samba
from states.table import Row, towards
from states.vocabulary import By, Layer, Role


def decide_stack(run: Run) -> Decision:
    """The next steps of every layer on every node, or why there are none. Without a stack: Reached."""
    goal, facts = run.goal, run.facts
    stack = goal.stack
    if stack is None:
        return Reached()
    strange = next((node for node in facts.nodes if node.name in stack.voters and node.hostname not in ("", node.name)), None)
    if strange is not None:
        return other_name(strange)
    if goal.direction is Direction.UP:
        return _restart(run, stack) or _Way(goal, facts, run.ledger, serving(goal, facts)).up()
    return _Way(goal, facts, run.ledger, stack).down()


def _restart(run: Run, stack: Stack) -> Decision | None:
    """Stop the layers that are to be restarted, once in a run. The way up then starts them. None if none has to stop."""
    goal, facts = run.goal, run.facts
    for wanted in goal.resources if stack.profile == "service" and not goal.still else ():
        node = home(goal, facts, wanted)
        lowest = wanted.restart or _gave_up(run, stack, wanted, node)
        if not lowest or run.ledger.began(Step(Do.STOP_LAYER, node, "", lowest).key) is not None:
            continue
        own = (stack.placed(lowest), *stack.above(lowest))
        if any(goal.leaves(one.name, node) for one in own) or is_down(facts.node(node).layer(lowest)):
            continue
        answer = _Way(goal.for_victim(node), facts, run.ledger, evolve(stack, layers=own)).down()
        if not isinstance(answer, Steps):
            return answer
        because = f"{lowest} does not work, and is started again"
        return Steps(tuple(evolve(step, because=because, forced=goal.unasked) for step in answer.steps))
    return None


def _gave_up(run: Run, stack: Stack, wanted: Wanted, node: str) -> str:
    """The mount of a service that takes no write, if a person's `up` can mount it anew; else "". A supervisor would rather move it."""
    goal, facts = run.goal, run.facts
    known = all(facts.node(name).reachable for name in goal.acting(wanted.nodes, facts))
    mounts = (one for one in stack.on(wanted.name) if one.spec.name == "mount" and known and not goal.unasked)
    failed = (one for one in mounts if facts.node(node).layer(one.name).state is Layer.FAILED)
    return next((one.name for one in failed if side_serves(goal, facts, one, node)), "")


class _Way:
    """One decision about the whole stack."""

    def __init__(self, goal: Goal, facts: ClusterFacts, ledger: Ledger, stack: Stack) -> None:
        self.goal, self.facts, self.ledger, self.stack = goal, facts, ledger, stack

    @cached_property
    def in_use(self) -> frozenset[str]:
        """Nodes where a file system is mounted, or may be: nothing is taken away from who is served."""
        mounts = [(placed.name, node) for placed in self.stack.layers if placed.spec.name == "mount" for node in placed.nodes]
        return frozenset(node for name, node in mounts if not is_down(self.facts.node(node).layer(name)))

    def up(self) -> Decision:
        """Every layer whose needs are met is started; what is started already is waited for."""
        steps: list[Step] = []
        waiting: Waiting | None = None
        missing: list[tuple[Placed, str]] = []
        for placed, node in () if self.goal.still else self._places(self.stack.layers):
            if self._silent(node) or self.goal.leaves(placed.name, node):
                continue
            fact = layer_state(self.stack, self.facts, placed, node)
            early = fact.state is Layer.UP and self._early(placed, node)
            if fact.state is Layer.UP and not early:
                continue
            missing.append((placed, node))
            if early:
                answer = self._stop(placed, node, f"it was started before what it needs: {early}")
                if isinstance(answer, Refused | Waiting):
                    return answer
                steps += answer
                continue
            if not self._ready(placed, node):
                continue
            made = self._being_made(placed)
            if made is not None:
                waiting = waiting or made
                continue
            row = towards(layers.TABLE, fact.state, Layer.UP, Direction.UP, placed.spec)
            if row is None:
                return self._stuck(placed, node, fact)
            if placed.spec.renews and fact.state is Layer.FAILED and not self._bare(placed, node):
                continue
            if row.by is By.AWAITED:
                waiting = waiting or Waiting(row.event, f"{placed.name} on {node} is {fact.state.value}: {fact.detail}",
                                             placed.spec.deadline, "", (node,), placed.name)
                continue
            step = self._step(Do.START_LAYER, placed, node, placed.spec.because, row.event)
            answer = self._allow(step, row.rules)
            if isinstance(answer, Refused | Waiting):
                return answer
            steps += answer
        return self._answer(steps, waiting, missing)

    def down(self) -> Decision:
        """Every layer nothing stands on any more is stopped."""
        steps: list[Step] = []
        waiting: Waiting | None = None
        missing: list[tuple[Placed, str]] = []
        for placed, node in self._places(tuple(reversed(self.stack.layers))):
            if self._silent(node):
                continue
            fact = self.facts.node(node).layer(placed.name)
            if not placed.spec.stop or is_down(fact):
                continue
            missing.append((placed, node))
            if not self._bare(placed, node):
                continue
            row = towards(layers.TABLE, fact.state, Layer.DOWN, Direction.DOWN, placed.spec)
            if row is None:
                return self._stuck(placed, node, fact)
            if row.by is By.AWAITED:
                waiting = waiting or Waiting(row.event, f"{placed.name} on {node} is {fact.state.value}: {fact.detail}",
                                             placed.spec.deadline, "", (node,), placed.name)
                continue
            answer = self._stop(placed, node, "nothing uses it any more", row)
            if isinstance(answer, Refused | Waiting):
                return answer
            steps += answer
        return self._answer(steps, waiting, missing)

    def _places(self, order: tuple[Placed, ...]) -> list[tuple[Placed, str]]:
        acting = self.goal.acting(self.stack.nodes, self.facts)
        return [(placed, node) for placed in order for node in placed.nodes if node in acting]

    def _silent(self, node: str) -> bool:
        """A node without storage that cannot be seen: nobody waits for it, and the goal is not reached without it."""
        return node in self.stack.voters and not self.facts.node(node).reachable

    def _step(self, do: Do, placed: Placed, node: str, because: str, event: str) -> Step:
        return Step(do, node, "", placed.name, because, event=event)

    def _stop(self, placed: Placed, node: str, because: str, row: Row | None = None) -> list[Step] | Refused | Waiting:
        """Stop it, if nothing stands on it on this node."""
        if not self._bare(placed, node):
            return []
        step = self._step(Do.STOP_LAYER, placed, node, because, row.event if row is not None else "stop")
        return self._allow(step, row.rules if row is not None else ("stop-from-top",))

    def _early(self, placed: Placed, node: str) -> str:
        """What a running layer needs and has not, in words: a boot script or a hand started it out of order."""
        if not placed.spec.stop or node in self.in_use:
            return ""
        if placed.spec.volume and any(self._sent(Do.START_LAYER, self.stack.placed(need), node) for need in placed.needs):
            return ""  # clvmd's script activates the volumes before it ends
        below = [need for need in self.stack.below(placed.name) if not need.spec.once and not need.spec.file]  # who runs has read his files
        states = [(need, self.facts.node(node).layer(need.name).state) for need in below]
        return ", ".join(f"{need.name} is {state.value}" for need, state in states
                         if state is Layer.DOWN or (state is Layer.FAILED and not need.spec.parts))  # its other parts still serve

    def _ready(self, placed: Placed, node: str) -> bool:
        """What it needs on this node is there; what is made once is made by the first node that can."""
        if placed.spec.data and not side_serves(self.goal, self.facts, placed, node):
            return False
        if placed.spec.single and elsewhere(self.goal, self.facts, placed, node):
            return False
        below = self.stack.below(placed.name)
        if any(layer_state(self.stack, self.facts, need, node).state is not Layer.UP for need in below):
            return False
        if any(self._sent(Do.STOP_LAYER, need, node) for need in below):
            return False
        if placed.spec.copied and not any(self.facts.node(one).layer(placed.name).state is Layer.UP for one in placed.nodes):
            return node == self._maker(placed)
        if placed.spec.together and not all(self._could_start(placed, other) for other in placed.nodes):
            return False
        if placed.spec.joint:
            return node == self._maker(placed) and self._ready_everywhere(placed)
        return not placed.spec.once or node == self._maker(placed)

    def _sent(self, do: Do, placed: Placed, node: str) -> bool:
        """Such a step is on its way, and how that layer was seen is not how it will be."""
        return bool(self.ledger.in_flight) and Step(do, node, "", placed.name).key in self.ledger.in_flight

    def _being_made(self, placed: Placed) -> Waiting | None:
        """Wait until a shared layer (volume group, file system) is completely made, also on the other nodes.

        It is seen before it is whole: a group's maker starts its locks last, and a file system's superblock may reach the disk before
        the rest of it.
        """
        for need in self.stack.below(placed.name):
            for node in need.nodes if need.spec.once else ():
                step = Step(Do.START_LAYER, node, "", need.name)
                if step.key in self.ledger.in_flight:
                    return Waiting("answers", "steps are being carried out", None)
                if any(claim.running and claim.resource == step.claims for claim in self.facts.node(node).claims):
                    return self._claim_ends(step, node)
        return None

    def _claim_ends(self, step: Step, node: str) -> Waiting:
        return Waiting("claim_ends", f"{step.layer} is still being made on {node}", CLAIM_DEADLINE, "", (node,), step.layer)

    def _could_start(self, placed: Placed, node: str) -> bool:
        """It runs there, or all that it needs there is Up. Who cannot be seen could; the rule says what is wrong with that."""
        if node not in self.goal.acting(placed.nodes, self.facts) or not self.facts.node(node).reachable:
            return True
        if self.facts.node(node).layer(placed.name).state is not Layer.DOWN:
            return True
        return all(layer_state(self.stack, self.facts, need, node).state is Layer.UP for need in self.stack.below(placed.name))

    def _ready_everywhere(self, placed: Placed) -> bool:
        """Wherever the volume is active, this node's copy of what is below has been made."""
        copies = [one for one in self.stack.below(placed.name) if one.spec.copied and one.spec.data]
        return all(self.facts.node(node).layer(one.name).state is Layer.UP for one in copies
                   for node in self.goal.acting(one.nodes, self.facts) if self._carried(one, node))

    def _carried(self, placed: Placed, node: str) -> bool:
        """What it stands on directly is there, or may be: also while it is being started."""
        starting = any(Step(Do.START_LAYER, node, "", need).key in self.ledger.in_flight for need in placed.needs)
        return starting or not any(is_down(self.facts.node(node).layer(need)) for need in placed.needs)

    def _maker(self, placed: Placed) -> str | None:
        """The first node, in the order of the file, that serves the data."""
        able = (node for node in placed.nodes if node in self.goal.acting(self.stack.nodes, self.facts))
        return next((node for node in able if side_serves(self.goal, self.facts, placed, node)), None)

    def _bare(self, placed: Placed, node: str) -> bool:
        """Nothing that needs it is running on this node; no Primary is left where it carries the role."""
        stops = [one for one in self.stack.above(placed.name) if one.spec.stop and node in one.nodes]
        if any(not is_down(self.facts.node(node).layer(one.name)) or self._sent(Do.START_LAYER, one, node) for one in stops):
            return False
        if self.goal.direction is Direction.UP:  # nothing has the device open yet
            return True
        return not carries_role(self.stack, placed) or no_primary(self.goal, self.facts.node(node))

    def _running(self, step: Step) -> str | None:
        """A node on which an earlier run's command for this layer has not ended."""
        for node in self.facts.nodes:
            if any(claim.running and claim.resource == step.claims for claim in node.claims):
                return node.name
        return None

    def _allow(self, step: Step, rules: tuple[str, ...]) -> list[Step] | Refused | Waiting:
        if step.key in self.ledger.in_flight:
            return []
        claim = self._running(step)
        if claim is not None:
            return self._claim_ends(step, claim)
        seen = dict(self.ledger.failed).get(step.key)
        what = step.words
        if seen is not None:
            return Refused("step-failed", what, seen, repair_there(self.facts.node(step.node)), Kind.FAILED, f"{step.layer} on {step.node}")
        violation = judge_layer(self.facts, step, self.goal, rules)
        if violation is not None:
            return Refused(violation.rule, what, violation.evidence, violation.advice, violation.kind, f"{step.layer} on {step.node}")
        return [step]

    def _stuck(self, placed: Placed, node: str, fact: LayerFact) -> Decision:
        """No row leads on from what was seen."""
        if self.ledger.in_flight:
            return Waiting("answers", "steps are being carried out", None)
        if not self.facts.node(node).fresh:
            return Look((node,), f"{placed.name} there is {fact.state.value}, and something has happened since")
        machine = f"{placed.name} on {node}"
        what, evidence = f"{self.goal.direction.value} {machine}", f"it is {fact.state.value}: {fact.detail}"
        if placed.spec.once and fact.state is Layer.FAILED:
            return Refused("no-mkfs-over-data", what, evidence, KEEP_DATA, machine=machine)
        rule, remedy = WAY_OUT.get(fact.state, WAY_OUT[Layer.UNKNOWN])
        advice = then_again(Task(ByHand.REPAIR_NODE, remedy.format(node), node))
        advice = repair_there(self.facts.node(node), advice) if placed.spec.name == "packages" else advice
        return Refused(rule, what, evidence, advice, Kind.FAILED, machine)

    def _answer(self, steps: list[Step], waiting: Waiting | None, missing: list[tuple[Placed, str]]) -> Decision:
        if steps:
            return Steps(tuple(steps))
        if not missing:
            silent = next((node for node in self.goal.acting(self.stack.nodes, self.facts) if self._silent(node)), None)
            if silent is None or self.stack.profile == "service":  # a service has no layer on its tie-breaker
                return Reached(self._warnings())
            return self._unseen(silent)
        if self.ledger.in_flight:
            return Waiting("answers", "steps are being carried out", None)
        if waiting is not None:
            return waiting
        placed, node = missing[0]
        lacking = self._lacking(placed, node)
        remedy = f"to restart it with all that uses it: {AGAIN}" if not lacking and self.goal.direction is Direction.UP else LOWEST
        return Refused("layer-needs-lower", f"{self.goal.direction.value} {placed.name} on {node}", lacking or self._in_use(placed, node),
                       remedy, Kind.FAILED, f"{placed.name} on {node}")

    def _unseen(self, node: str) -> Decision:
        """All the others are there."""
        remedy = f"the other nodes are done; make {node} reachable. {or_alone(self.goal, self.facts, node)}"
        return Refused("unknown-is-not-down", f"{self.goal.direction.value} corosync on {node}",
                       f"{node} cannot be reached: {self.facts.node(node).why}", remedy, Kind.UNREACHABLE, f"corosync on {node}")

    def _warnings(self) -> tuple[str, ...]:
        """What is up and yet not as safe as people may think."""
        if self.goal.direction is Direction.DOWN or self.stack.profile == "service":
            return ()
        fencing = {"none": "there is no fencing (accept_no_fencing): if the nodes lose each other, both go on writing",
                   "manual": "fencing is by hand: if the nodes lose each other, both stop until you type `orchestrate fence-ack NODE`"}
        return tuple(text for text in (fencing.get(self.stack.fencing, ""), plain_samba(self.stack)) if text)

    def _lacking(self, placed: Placed, node: str) -> str:
        """What a layer that cannot move waits for, in words; "" if only its users keep it from being restarted."""
        if self.goal.direction is Direction.DOWN:
            return f"{', '.join(one.name for one in self.stack.above(placed.name))} or a Primary still needs it"
        if placed.spec.data and not side_serves(self.goal, self.facts, placed, node):
            side = self.facts.node(node).side(placed.resource)
            return f"{placed.resource} there is {side.role.value} and {side.disk.value}"
        lower = (self.stack.placed(need) for need in placed.needs)
        facts = [(need.name, layer_state(self.stack, self.facts, need, node)) for need in lower]
        return ", ".join(f"{name} is {fact.state.value}: {fact.detail}" for name, fact in facts if fact.state is not Layer.UP)

    def _in_use(self, placed: Placed, node: str) -> str:
        seen = self.facts.node(node)
        user = next((one.name for one in self.stack.above(placed.name) if seen.layer(one.name).state is Layer.UP), "something")
        return f"it has to be restarted ({seen.layer(placed.name).detail}), but {user} uses it"


AGAIN = "orchestrate down, then orchestrate up"
LOWEST = "repair the lowest layer that is not Up; to see it: orchestrate status"
WAY_OUT: dict[Layer, tuple[str, str]] = {
    # state         rule               what a person has to do; {} is the node
    Layer.FAILED:  ("layer-failed",  "remove the cause on {}"),
    Layer.HUNG:    ("layer-hung",    "remove the cause of the hang on {}, as `orchestrate explain 'a hung layer'` describes"),
    Layer.UNKNOWN: ("fresh-facts",   "on {}, remove the cause that `orchestrate status --why` shows"),
}


def carries_role(stack: Stack, placed: Placed) -> bool:
    """A Primary needs it, or something it carries is needed by a Primary."""
    return placed.spec.holds_role or any(one.spec.holds_role for one in stack.above(placed.name))


def no_primary(goal: Goal, node: NodeFacts) -> bool:
    """Every wanted side on this node was seen not to be Primary."""
    return all(node.side(wanted.name).role is Role.SECONDARY or node.side(wanted.name).configured is False
               for wanted in goal.resources if node.name in wanted.nodes)
