"""What a supervisor does about a service that is started and serves nobody: restart it, move it, or have its node
fenced.

The answer is a changed wish for the resource. The planner and the rules do the rest, as for a `move` that a person has
typed.
"""

from __future__ import annotations

from attrs import evolve, frozen

from states.machines.layer_state import node_to_run_service
from states.model.goal import RunState, Step, WantedResource
from states.model.problem import LayerOnNode
from states.model.profiles import NO_STACK, PlacedLayer
from states.model.quorum import is_primary_without_quorum
from states.model.service_checks import RepairAction, ServiceFault, layer_to_blame, layers_moving_with_service
from states.model.state_enums import Layer, Role
from states.model.step_definition import StepKind
from states.model.step_kinds import Action
from states.planning.move_target import refuse_unfit_move_target
from states.planning.repair.limits import RepairHistory


@frozen
class RepairGivenUp:
    """A restart has not helped, and the service cannot move. `key`: the step that is not sent again; `machine`: what it
    was for."""

    key: str
    machine: LayerOnNode
    why: str


@frozen
class ServiceRepairPlanner:
    """Chooses the repair for one service on the node that serves it. `now`: seconds since the epoch."""

    run: RunState
    wanted: WantedResource
    history: RepairHistory
    now: float

    @property
    def serving_node(self) -> str:
        """The node that serves, or is to."""
        return node_to_run_service(self.run.goal, self.run.facts, self.wanted)

    @property
    def standby_node(self) -> str:
        """The node that could take over."""
        return next(name for name in self.wanted.nodes if name != self.serving_node)

    @property
    def movable_layers(self) -> tuple[PlacedLayer, ...]:
        """The layers that move with the service."""
        return layers_moving_with_service(self.run.goal, self.wanted.name)

    def choose_restart_or_move(self, failing: ServiceFault | None) -> WantedResource | RepairGivenUp:
        """Return the wanted state that repairs the service, or RepairGivenUp. The wanted state is unchanged if no
        repair is needed or possible."""
        goal, node = self.run.goal, self.run.facts.node(self.serving_node)
        if (
            not self.movable_layers
            or self.wanted.name in goal.left_alone
            or (failing is not None and failing.route.server != self.serving_node)
        ):
            return self.wanted
        if not node.reachable:
            return evolve(
                self.wanted, deserted=failing is not None and failing.cure is RepairAction.MOVE and not node.answers
            )
        side = node.side(self.wanted.name)
        if (
            side.role is not Role.PRIMARY
            or side.suspended
            or is_primary_without_quorum(side)
            or self._is_excluded_from_repair(self.serving_node)
        ):
            return self.wanted
        broken = self._unrecoverable_layer()
        if broken is not None:
            again = (
                broken.spec.name == "mount"
                and self._standby_is_seen_or_off()
                and not self._has_used_up_retries(self.serving_node)
            )
            return self._wanted_on_standby_node() or evolve(self.wanted, restart=broken.name if again else "")
        return self.wanted if failing is None else self._repair_for_failed_checks(failing)

    def _unrecoverable_layer(self) -> PlacedLayer | None:
        """A layer that no start will mend on this node: a file system that gave up, a link without carrier, a unit that
        is missing."""
        node = self.run.facts.node(self.serving_node)
        if all(node.layer(one.name).state is Layer.UP for one in self.movable_layers):
            return None
        own = (
            one
            for one in (self.run.goal.stack or NO_STACK).layers_on_resource(self.wanted.name)
            if one.spec.name in ("packages", "mount", "address")
        )
        return next((one for one in own if node.layer(one.name).state is Layer.FAILED), None)

    def _repair_for_failed_checks(self, failing: ServiceFault) -> WantedResource | RepairGivenUp:
        """Restart once on each node, and move once. Only a round that began after the last repair counts."""
        layer = layer_to_blame(self.run.goal, self.run.facts, failing)
        here, there = (Step(Action.STOP_LAYER, node, "", layer).key for node in (self.serving_node, self.standby_node))
        if failing.cure is RepairAction.NONE or any(
            one.at >= failing.at for one in self.history.tried if one.key in (here, there)
        ):
            return self.wanted
        if here in dict(self.history.given_up):
            return RepairGivenUp(here, LayerOnNode(layer, self.serving_node), failing.words)
        if failing.cure is RepairAction.RESTART and not self.history.recent_attempt_count(here, self.now):
            return evolve(self.wanted, restart=layer)
        if self.history.recent_attempt_count(there, self.now) or self._has_used_up_retries(self.serving_node):
            return RepairGivenUp(here, LayerOnNode(layer, self.serving_node), failing.words)
        return self._wanted_on_standby_node() or self.wanted

    def _wanted_on_standby_node(self) -> WantedResource | None:
        """Return the wanted state that moves the service to the standby; None if the standby cannot serve."""
        fit = (
            self.run.facts.node(self.standby_node).reachable
            and refuse_unfit_move_target(self.run, self.wanted, self.standby_node) is None
        )
        if (
            not fit
            or self._is_excluded_from_repair(self.standby_node)
            or self._has_used_up_retries(self.serving_node)
            or self._has_used_up_retries(self.standby_node, Action.START_LAYER)
        ):
            return None
        return evolve(self.wanted, nodes=(self.standby_node, self.serving_node), to=self.standby_node)

    def _standby_is_seen_or_off(self) -> bool:
        """Whether the standby is reachable or fenced. Only then is a file system mounted anew."""
        return self.run.facts.node(self.standby_node).reachable or self.standby_node in self.run.facts.nodes_fenced

    def _is_excluded_from_repair(self, node: str) -> bool:
        return any(self.run.goal.leaves_layer_alone(one.name, node) for one in self.movable_layers)

    def _has_used_up_retries(self, node: str, do: StepKind = Action.STOP_LAYER) -> bool:
        return any(
            self.history.is_step_given_up(Step(do, node, "", one.name).key, self.now) for one in self.movable_layers
        )
