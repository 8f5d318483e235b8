"""What the stack does next: the layers above and beside DRBD, up from the lowest, down from the top, on all nodes at
once.

`model/profiles` says which layers there are, `machines/layer` how one moves, and `rules/stack_layers` what may not be.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property

from attrs import evolve

from states.machines import layer as layers
from states.machines.layer_state import (
    can_resource_serve_layer,
    can_side_serve_layer,
    effective_layer_fact,
    is_layer_down,
    node_to_run_service,
    stack_with_services_placed,
)
from states.model.facts import ClusterFacts, LayerFact, NodeFacts
from states.model.goal import (
    Decision,
    FreshFactsNeeded,
    Goal,
    GoalReached,
    ReadySteps,
    RefusalKind,
    Refused,
    RunLedger,
    RunState,
    Step,
    Waiting,
    WantedResource,
    wait_for_answers,
)
from states.model.layer_names import describe_layer, plain_name, state_words
from states.model.profiles import NO_STACK, LayerStack, PlacedLayer, layer_spec_by_name, unclustered_samba_warning
from states.model.remedy import ManualTask, ManualTaskKind, advise_decision, advise_repair, task_then_retry_advice
from states.model.state_enums import Direction, DiskState, Layer, Role, TransitionTrigger
from states.model.state_table import next_row_towards_goal
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.model.usual_errors import way_on
from states.planning.one_destructive_step import CLAIM_DEADLINE_SECONDS
from states.planning.step_safety_gate import admit_steps
from states.rules.mixed_versions import VersionConflict, find_version_conflict
from states.rules.node_reachability import advice_for_unreachable_node, hostname_mismatch_refusal
from states.rules.rule_context_and_violation import advise_install_or_repair
from states.rules.stack_layers import advise_on_existing_data, layer_running_on_other_node
from states.subjects.growth.plan import may_still_grow


def decide_stack(run: RunState) -> Decision:
    """The next steps of every layer on every node, or why there are none. Without a stack: Reached."""
    goal, facts = run.goal, run.facts
    stack = goal.stack
    if stack is None:
        return GoalReached()
    strange = next(
        (node for node in facts.nodes if node.name in stack.voters and node.hostname not in ("", node.name)), None
    )
    if strange is not None:
        return hostname_mismatch_refusal(strange)
    if goal.direction is Direction.UP:
        return (
            _stop_layers_for_restart(run, stack)
            or _stop_layers_that_give_way(run, stack)
            or _StackPlanner(goal, facts, run.ledger, stack_with_services_placed(goal, facts)).decide_start_steps()
        )
    return _StackPlanner(goal, facts, run.ledger, stack).decide_stop_steps()


def stop_layers_on_node(run: RunState, own: tuple[PlacedLayer, ...], node: str) -> Decision:
    """The next steps that stop only these layers there, from the top."""
    stack = evolve(run.goal.stack or NO_STACK, layers=own)
    return decide_stack(evolve(run, goal=evolve(run.goal.for_stopping_victim(node), stack=stack)))


def _stop_layers_for_restart(run: RunState, stack: LayerStack) -> Decision | None:
    """Stop the layers that are to be restarted, once in a run. The way up then starts them. None if none has to
    stop."""
    goal, facts = run.goal, run.facts
    for wanted in goal.resources if stack.profile.fails_over and not goal.leaves_all_layers else ():
        node = node_to_run_service(goal, facts, wanted)
        lowest = wanted.restart or _failed_mount_to_remount(run, stack, wanted, node)
        if not lowest or run.ledger.uptime_when_sent(Step(Action.STOP_LAYER, node, "", lowest).key) is not None:
            continue
        own = (stack.layer_by_name(lowest), *stack.layers_above(lowest))
        if any(goal.leaves_layer_alone(one.name, node) for one in own) or is_layer_down(facts.node(node).layer(lowest)):
            continue
        answer = _StackPlanner(
            goal.for_stopping_victim(node), facts, run.ledger, evolve(stack, layers=own)
        ).decide_stop_steps()
        if not isinstance(answer, ReadySteps):
            return answer
        because = f"{lowest} does not work, and is started again"
        return ReadySteps(tuple(evolve(step, because=because, forced=goal.unasked) for step in answer.steps))
    return None


def _stop_layers_that_give_way(run: RunState, stack: LayerStack) -> Decision | None:
    """Stop the layers of `left_alone` on the node that gives way. None if none is left to stop."""
    node = run.goal.gives_way
    if not node:
        return None
    answer = stop_layers_on_node(
        run, tuple(one for one in stack.layers if run.goal.leaves_layer_alone(one.name, node)), node
    )
    return None if isinstance(answer, GoalReached) else answer


def _failed_mount_to_remount(run: RunState, stack: LayerStack, wanted: WantedResource, node: str) -> str:
    """The mount of a service that takes no write, if a person's `up` can mount it anew; else "". A supervisor would
    rather move it."""
    goal, facts = run.goal, run.facts
    known = all(facts.node(name).reachable for name in goal.participating_nodes(wanted.nodes, facts))
    mounts = (
        one for one in stack.layers_on_resource(wanted.name) if one.spec.name == "mount" and known and not goal.unasked
    )
    failed = (one for one in mounts if facts.node(node).layer(one.name).state is Layer.FAILED)
    return next((one.name for one in failed if can_side_serve_layer(goal, facts, one, node)), "")


class _StackPlanner:
    """One decision about the whole stack."""

    def __init__(self, goal: Goal, facts: ClusterFacts, ledger: RunLedger, stack: LayerStack) -> None:
        self.goal, self.facts, self.ledger, self.stack = goal, facts, ledger, stack
        self.steps: list[Step] = []
        self.waits: list[Waiting] = []
        self.missing: list[tuple[PlacedLayer, str]] = []  # layers that are not at the goal, with their nodes
        self.conflicts: list[VersionConflict] = []  # they hold no other layer back, so that one node still serves
        self._effective_facts: dict[tuple[str, str], LayerFact] = {}

    @cached_property
    def nodes_with_mounts(self) -> frozenset[str]:
        """Nodes where a file system is mounted, or may be. Their clients must not lose a layer that runs."""
        mounts = [
            (placed.name, node) for placed in self.stack.layers if placed.spec.name == "mount" for node in placed.nodes
        ]
        return frozenset(node for name, node in mounts if not is_layer_down(self.facts.node(node).layer(name)))

    def _effective_fact(self, placed: PlacedLayer, node: str) -> LayerFact:
        """Return the effective fact of a layer on a node. It is cached, because each layer above asks for it again."""
        known, key = self._effective_facts, (placed.name, node)
        if key not in known:
            known[key] = effective_layer_fact(self.stack, self.facts, placed, node)
        return known[key]

    def decide_start_steps(self) -> Decision:
        """Start every layer whose needs are met, and wait for layers that are starting already."""
        for placed, node in () if self.goal.leaves_all_layers else self._layer_node_pairs(self.stack.layers):
            if not self.goal.leaves_layer_alone(placed.name, node) and (end := self._start(placed, node)):
                return end
        return self._final_decision()

    def _start(self, placed: PlacedLayer, node: str) -> Decision | None:
        fact = self._effective_fact(placed, node)
        if fact.state is Layer.UP:
            early = self._why_started_out_of_order(placed, node)
            return self._stop(placed, node, fact, f"it was started before what it needs: {early}") if early else None
        self.missing.append((placed, node))
        if not self._is_ready_to_start(placed, node) or self._follows_pending_start(placed, node):
            return None
        if made := self._wait_for_shared_layer_creation(placed):
            self.waits.append(made)
            return None
        if conflict := self._version_conflict(placed, node, fact):
            self.conflicts.append(conflict)
            return None
        in_use = placed.spec.renews and fact.state is Layer.FAILED and not self._has_nothing_running_above(placed, node)
        return None if in_use else self._follow_table(placed, node, fact, Direction.UP, placed.spec.because)

    def _version_conflict(self, placed: PlacedLayer, node: str, fact: LayerFact) -> VersionConflict | None:
        if fact.program is None:
            return None
        starting = [
            other
            for other in placed.nodes
            if self._is_step_in_flight(Action.START_LAYER, placed, other)
            or any((step.node, step.layer) == (other, placed.name) for step in self.steps)
        ]
        return find_version_conflict(self.facts, placed, node, starting)

    def decide_stop_steps(self) -> Decision:
        """Stop every layer that nothing stands on any more."""
        for placed, node in self._layer_node_pairs(tuple(reversed(self.stack.layers))):
            fact = self.facts.node(node).layer(placed.name)
            if (
                placed.spec.stop
                and not is_layer_down(fact)
                and (end := self._stop(placed, node, fact, "nothing uses it any more"))
            ):
                return end
        return self._final_decision()

    def _stop(self, placed: PlacedLayer, node: str, fact: LayerFact, because: str) -> Decision | None:
        self.missing.append((placed, node))
        unused = self._has_nothing_running_above(placed, node)
        return self._follow_table(placed, node, fact, Direction.DOWN, because) if unused else None

    def _follow_table(
        self, placed: PlacedLayer, node: str, fact: LayerFact, way: Direction, because: str
    ) -> Decision | None:
        """Note the step or the wait that the table has for the layer's state. A decision holds all other layers back."""
        row = next_row_towards_goal(
            layers.TABLE, fact.state, Layer.UP if way is Direction.UP else Layer.DOWN, way, placed.spec
        )
        if row is None:
            return self._decide_for_stuck_layer(placed, node, fact)
        if row.by is TransitionTrigger.AWAITED:
            why = f"{placed.name} on {node} is {fact.state.value}: {fact.detail}"
            seen = f"{describe_layer(placed.name, fact.state, node)}: {fact.detail}"
            self.waits.append(Waiting(row.event, why, placed.spec.deadline, "", (node,), placed.name, seen=seen))
            return None
        step = Step.from_row(row, node, "", placed.name, because=because)
        answer = admit_steps(RunState(self.goal, self.facts, self.ledger), None, (step,))
        if isinstance(answer, Waiting):  # the step is under way
            return None
        self.steps.append(step)
        return self._wait_for_earlier_run(step, self.facts.nodes) or (answer if isinstance(answer, Refused) else None)

    def _layer_node_pairs(self, order: tuple[PlacedLayer, ...]) -> list[tuple[PlacedLayer, str]]:
        acting = [
            node
            for node in self.goal.participating_nodes(self.stack.nodes, self.facts)
            if not self._is_unreachable_quorum_node(node)
        ]
        if not (self.goal.unasked and self.goal.only):  # on a node that shuts down, only a hand-over acts
            acting = [node for node in acting if not self.facts.node(node).leaving]
        return [(placed, node) for placed in order for node in placed.nodes if node in acting]

    def _is_unreachable_quorum_node(self, node: str) -> bool:
        """Whether this node has no storage and cannot be reached. No layer waits for it, but the goal is not reached
        without it, except for a service."""
        return node in self.stack.voters and not self.facts.node(node).reachable

    def _why_started_out_of_order(self, placed: PlacedLayer, node: str) -> str:
        """Describe what a running layer needs and lacks, because a boot script or a person started it out of order; ""
        if it need not be stopped for that."""
        if not placed.spec.stop or node in self.nodes_with_mounts:
            return ""
        if placed.spec.volume and any(
            self._is_step_in_flight(Action.START_LAYER, self.stack.layer_by_name(need), node) for need in placed.needs
        ):
            return ""  # clvmd's script activates the volumes before it ends
        # who runs has read his files
        below = [need for need in self.stack.layers_below(placed.name) if not need.spec.once and not need.spec.file]
        states = [(need, self.facts.node(node).layer(need.name).state) for need in below]
        # its other parts still serve
        return ", ".join(
            f"{need.name} is {state.value}"
            for need, state in states
            if state is Layer.DOWN or (state is Layer.FAILED and not need.spec.parts)
        )

    def _is_ready_to_start(self, placed: PlacedLayer, node: str) -> bool:
        """Whether all that the layer needs on this node is there. A layer that is made once is made by the first node
        that can."""
        below = self.stack.layers_below(placed.name)
        for need in reversed(below):  # the highest is the most likely to be missing
            if self._effective_fact(need, node).state is not Layer.UP:
                return False
        if placed.spec.data and not can_side_serve_layer(self.goal, self.facts, placed, node):
            return False
        if placed.spec.single and layer_running_on_other_node(self.goal, self.facts, placed, node):
            return False
        if placed.spec.further and not self._can_all_nodes_use_its_disks(placed):
            return False
        if placed.spec.name == "lv" and self._does_group_lack_disks(placed, node):
            return False
        if placed.spec.grows and self._is_group_still_growing(placed):
            return False
        if self.ledger.in_flight and any(self._is_step_in_flight(Action.STOP_LAYER, need, node) for need in below):
            return False
        if placed.spec.copied and not any(
            self.facts.node(one).layer(placed.name).state is Layer.UP for one in placed.nodes
        ):
            return node == self._node_to_create_layer(placed)
        if placed.spec.together and not all(self._could_start_on_node(placed, other) for other in placed.nodes):
            return False
        if placed.spec.joint:
            return node == self._node_to_create_layer(placed) and self._is_ready_on_all_nodes(placed)
        return not placed.spec.once or node == self._node_to_create_layer(placed)

    def _follows_pending_start(self, placed: PlacedLayer, node: str) -> bool:
        keys = (Step(Action.START_LAYER, node, "", name).key for name in placed.spec.after)
        return any(key in self.ledger.in_flight or any(step.key == key for step in self.steps) for key in keys)

    def _can_all_nodes_use_its_disks(self, placed: PlacedLayer) -> bool:
        return all(
            side.role is Role.PRIMARY and side.disk is DiskState.UP_TO_DATE
            for name in placed.resources
            for side in self.facts.resource_sides(name, placed.nodes)
        )

    def _does_group_lack_disks(self, placed: PlacedLayer, node: str) -> bool:
        """Whether further disks are still to be added to the volume group. A new volume waits for them. It does not
        need their layer, or smbd could not be repaired while a new disk is copied."""
        return any(
            one.spec.further and effective_layer_fact(self.stack, self.facts, one, node).state is not Layer.UP
            for one in self.stack.layers_on_resource(placed.resource)
        )

    def _is_group_still_growing(self, placed: PlacedLayer) -> bool:
        """Whether a disk of the layer's volume group is yet to get the room that this layer may need."""
        run = RunState(self.goal, self.facts, self.ledger)
        below = [wanted for wanted in self.goal.resources if wanted.name in placed.resources]
        return any(may_still_grow(run, wanted) for wanted in below)

    def _is_step_in_flight(self, do: StepKind, placed: PlacedLayer, node: str) -> bool:
        """Whether such a step is under way, so that the layer's last seen state is about to change."""
        return bool(self.ledger.in_flight) and Step(do, node, "", placed.name).key in self.ledger.in_flight

    def _wait_for_shared_layer_creation(self, placed: PlacedLayer) -> Waiting | None:
        """Wait until a shared layer (volume group, file system) is completely made, also on the other nodes.

        It is seen before it is whole: a group's maker starts its locks last, and a file system's superblock may reach
        the disk before the rest of it.
        """
        for need in self.stack.layers_below(placed.name):
            for node in need.nodes if need.spec.once else ():
                step = Step(Action.START_LAYER, node, "", need.name)
                if step.key in self.ledger.in_flight:
                    return wait_for_answers()
                if waiting := self._wait_for_earlier_run(step, (self.facts.node(node),)):
                    return waiting
        return None

    def _wait_for_earlier_run(self, step: Step, nodes: Iterable[NodeFacts]) -> Waiting | None:
        """Wait if an earlier run's command for this layer has not ended on one of these nodes."""
        for node in nodes:
            if any(claim.running and claim.resource == step.claim_subject for claim in node.claims):
                return Waiting(
                    "claim_ends",
                    f"{step.layer} is still being made on {node.name}",
                    CLAIM_DEADLINE_SECONDS,
                    "",
                    (node.name,),
                    step.layer,
                    seen=f"an earlier command is still making {plain_name(step.layer, node.name)}",
                )
        return None

    def _could_start_on_node(self, placed: PlacedLayer, node: str) -> bool:
        """Whether the layer runs on this node, or all that it needs there is Up. True for a node that cannot be seen,
        because a safety rule reports that case."""
        if node not in self.goal.participating_nodes(placed.nodes, self.facts) or not self.facts.node(node).reachable:
            return True
        if self.facts.node(node).layer(placed.name).state is not Layer.DOWN:
            return True
        return all(
            effective_layer_fact(self.stack, self.facts, need, node).state is Layer.UP
            for need in self.stack.layers_below(placed.name)
        )

    def _is_ready_on_all_nodes(self, placed: PlacedLayer) -> bool:
        """Whether each node on which the volume is active has made its copy of the layers below."""
        copies = [one for one in self.stack.layers_below(placed.name) if one.spec.copied and one.spec.data]
        return all(
            self.facts.node(node).layer(one.name).state is Layer.UP
            for one in copies
            for node in self.goal.participating_nodes(one.nodes, self.facts)
            if self._may_lower_layers_be_up(one, node)
        )

    def _may_lower_layers_be_up(self, placed: PlacedLayer, node: str) -> bool:
        """Whether the layers directly below this one are there, or may be. That includes a layer that is being
        started."""
        starting = any(Step(Action.START_LAYER, node, "", need).key in self.ledger.in_flight for need in placed.needs)
        own = (need for need in placed.needs if not self.stack.layer_by_name(need).spec.once)  # others made the rest
        return starting or not any(is_layer_down(self.facts.node(node).layer(need)) for need in own)

    def _node_to_create_layer(self, placed: PlacedLayer) -> str | None:
        """The first node, in the order of the file, that serves the data."""
        able = (node for node in placed.nodes if node in self.goal.participating_nodes(self.stack.nodes, self.facts))
        return next((node for node in able if can_side_serve_layer(self.goal, self.facts, placed, node)), None)

    def _has_nothing_running_above(self, placed: PlacedLayer, node: str) -> bool:
        """Whether no layer that needs this one runs on the node. On the way down, a layer that a Primary needs also
        waits until the node has no Primary."""
        stops = [one for one in self.stack.layers_above(placed.name) if one.spec.stop and node in one.nodes]
        if any(
            not is_layer_down(self.facts.node(node).layer(one.name))
            or self._is_step_in_flight(Action.START_LAYER, one, node)
            for one in stops
        ):
            return False
        if self.goal.direction is Direction.UP:  # nothing has the device open yet
            return True
        return not is_layer_needed_by_primary(self.stack, placed) or node_has_no_primary(
            self.goal, self.facts.node(node)
        )

    def _decide_for_stuck_layer(self, placed: PlacedLayer, node: str, fact: LayerFact) -> Decision:
        """Decide what to do if no row leads on from a layer's state: wait, look again, or refuse."""
        if self.ledger.in_flight:
            return wait_for_answers()
        if not self.facts.node(node).fresh:
            return FreshFactsNeeded(
                (node,), f"{describe_layer(placed.name, fact.state, node)}, and something has happened since"
            )
        machine = f"{placed.name} on {node}"
        what = self._describe_attempt(placed.name, node)
        evidence = f"it {state_words(placed.name, fact.state)}: {fact.detail}"
        if placed.spec.once and fact.state is Layer.FAILED:
            return Refused("no-mkfs-over-data", what, evidence, advise_on_existing_data(fact, node), machine=machine)
        rule, remedy = REMEDY_BY_LAYER_STATE.get(fact.state, REMEDY_BY_LAYER_STATE[Layer.UNKNOWN])
        advice = task_then_retry_advice(
            ManualTask(ManualTaskKind.REPAIR_NODE, f"on {node}, {way_on(fact.detail, remedy)}", node)
        )
        advice = advise_install_or_repair(self.facts.node(node), advice) if placed.spec.name == "packages" else advice
        return Refused(rule, what, evidence, advice, RefusalKind.FAILED, machine)

    def _final_decision(self) -> Decision:
        if self.steps:
            return ReadySteps(tuple(self.steps))
        if not self.missing:
            silent = next(
                (
                    node
                    for node in self.goal.participating_nodes(self.stack.nodes, self.facts)
                    if self._is_unreachable_quorum_node(node)
                ),
                None,
            )
            if silent is None or self.stack.profile.fails_over:  # a service has no layer on its tie-breaker
                return GoalReached(self._safety_warnings())
            return self._unreachable_node_refusal(silent)
        if self.ledger.in_flight:
            return wait_for_answers()
        if self.waits:
            return self.waits[0]
        if self.conflicts:
            return self.conflicts[0].refusal()
        placed, node = self.missing[0]
        lacking = self._describe_what_blocks_layer(placed, node)
        remedy = (
            advise_decision("to restart it with all that uses it: orchestrate down, then orchestrate up")
            if not lacking and self.goal.direction is Direction.UP
            else REPAIR_LOWEST_LAYER_ADVICE
        )
        return Refused(
            "layer-needs-lower",
            self._describe_attempt(placed.name, node),
            lacking or self._describe_blocked_restart(placed, node),
            remedy,
            RefusalKind.FAILED,
            f"{placed.name} on {node}",
        )

    def _unreachable_node_refusal(self, node: str) -> Decision:
        """Return the refusal for a node without storage that cannot be reached, when all other nodes are done."""
        remedy = (
            f"the other nodes are done; make {node} reachable. "
            f"{advice_for_unreachable_node(self.goal, self.facts, node)}"
        )
        return Refused(
            "unknown-is-not-down",
            self._describe_attempt("corosync", node),
            f"{node} cannot be reached: {self.facts.node(node).why}",
            remedy,
            RefusalKind.UNREACHABLE,
            f"corosync on {node}",
        )

    def _describe_attempt(self, layer: str, node: str) -> str:
        """Describe the action that is refused: to start, set up or stop a layer on a node."""
        start = "start" if layer_spec_by_name(layer).stop else "set up"
        return f"{start if self.goal.direction is Direction.UP else 'stop'} {plain_name(layer, node)}"

    def _safety_warnings(self) -> tuple[str, ...]:
        """Return warnings about layers that are up, but not as safe as people may think."""
        if self.goal.direction is Direction.DOWN:
            return ()
        if self.stack.profile.fails_over:
            served = (
                one for node in self.facts.nodes for one in node.layers if one.notes and one.kind in ("mount", "units")
            )
            return tuple(f"{what}; {advice}" for one in served for what, advice in one.notes)
        return tuple(filter(None, (self.stack.arbiter.words.both_serve_warning, unclustered_samba_warning(self.stack))))

    def _describe_what_blocks_layer(self, placed: PlacedLayer, node: str) -> str:
        """What a layer that cannot move waits for, in words; "" if only its users keep it from being restarted."""
        if self.goal.direction is Direction.DOWN:
            users = [plain_name(one.name) for one in self.stack.layers_above(placed.name) if one.spec.stop]
            return f"{' or '.join((*users, 'a Primary'))} still needs it"
        for name in placed.resources if placed.spec.data else ():
            if not can_resource_serve_layer(self.goal, self.facts, placed, node, name):
                side = self.facts.node(node).side(name)
                return f"{name} there is {side.role.value} and {side.disk.value}"
        if placed.spec.further and not self._can_all_nodes_use_its_disks(placed):
            return "a disk is added only while it is Primary and UpToDate on both nodes"
        lower = (self.stack.layer_by_name(need) for need in placed.needs)
        facts = [(need.name, effective_layer_fact(self.stack, self.facts, need, node)) for need in lower]
        return ", ".join(
            f"{describe_layer(name, fact.state)}: {fact.detail}" for name, fact in facts if fact.state is not Layer.UP
        )

    def _describe_blocked_restart(self, placed: PlacedLayer, node: str) -> str:
        seen = self.facts.node(node)
        user = next(
            (
                plain_name(one.name)
                for one in self.stack.layers_above(placed.name)
                if seen.layer(one.name).state is Layer.UP
            ),
            "something",
        )
        return f"it has to be restarted ({seen.layer(placed.name).detail}), but {user} uses it"


REPAIR_LOWEST_LAYER_ADVICE = advise_repair(
    "", "repair the first part that does not work; to see it: orchestrate status"
)
REMEDY_BY_LAYER_STATE: dict[Layer, tuple[str, str]] = {
    # state         rule               what a person has to do there, unless the message is a usual one
    Layer.FAILED: ("layer-failed", "correct what was seen. `orchestrate explain layers` says what each part needs"),
    Layer.HUNG: ("layer-hung", "end the hang, as `orchestrate explain 'a hung layer'` describes"),
    Layer.UNKNOWN: ("fresh-facts", "repair the program that has not answered. `orchestrate status --why` quotes it"),
}


def is_layer_needed_by_primary(stack: LayerStack, placed: PlacedLayer) -> bool:
    """Whether a Primary needs this layer, or a layer above it."""
    return placed.spec.holds_role or any(one.spec.holds_role for one in stack.layers_above(placed.name))


def node_has_no_primary(goal: Goal, node: NodeFacts) -> bool:
    """Whether every wanted side on this node was seen not to be Primary."""
    return all(
        node.side(wanted.name).role is Role.SECONDARY or node.side(wanted.name).configured is False
        for wanted in goal.resources
        if node.name in wanted.nodes
    )
