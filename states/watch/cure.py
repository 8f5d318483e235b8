"""What a supervisor does about a service that is started and serves nobody: restart it, move it, or have its node fenced.

The answer is a changed wish for the resource. The planner and the rules do the rest, as for a `move` that a person has typed.
"""

from __future__ import annotations

from attrs import evolve, frozen

from states.checks import Cure, Failing, layer_of, moving_layers
from states.goal import Do, Run, Step, Wanted
from states.machines.quorum import lacks_quorum
from states.machines.standing import home
from states.planning.service import unfit_to_serve
from states.stacks import NO_STACK, Placed
from states.vocabulary import Layer, Role
from states.watch.flap import History


@frozen
class GiveUp:
    """A restart has not helped, and the service cannot move. `key`: the step that is not sent again; `machine`: what it was for."""

    key: str
    machine: str
    why: str


@frozen
class Case:
    """One service on the node that serves it. `now`: seconds since the epoch."""

    run: Run
    wanted: Wanted
    history: History
    now: float

    @property
    def here(self) -> str:
        """The node that serves, or is to."""
        return home(self.run.goal, self.run.facts, self.wanted)

    @property
    def other(self) -> str:
        """The node that could take over."""
        return next(name for name in self.wanted.nodes if name != self.here)

    @property
    def layers(self) -> tuple[Placed, ...]:
        """What moves."""
        return moving_layers(self.run.goal, self.wanted.name)

    def cure(self, failing: Failing | None) -> Wanted | GiveUp:
        """The wish that mends the service; the wish as it is, if there is nothing to mend or no way to."""
        goal, node = self.run.goal, self.run.facts.node(self.here)
        if not self.layers or self.wanted.name in goal.leave or (failing is not None and failing.route.server != self.here):
            return self.wanted
        if not node.reachable:
            return evolve(self.wanted, deserted=failing is not None and failing.cure is Cure.MOVE and not node.answers)
        side = node.side(self.wanted.name)
        if side.role is not Role.PRIMARY or side.suspended or lacks_quorum(side) or self._left(self.here):
            return self.wanted
        broken = self._broken()
        if broken is not None:
            again = broken.spec.name == "mount" and self._other_is_known() and not self._spent(self.here)
            return self._moved() or evolve(self.wanted, restart=broken.name if again else "")
        return self.wanted if failing is None else self._checks_fail(failing)

    def _broken(self) -> Placed | None:
        """A layer that no start will mend on this node: a file system that gave up, a link without carrier, a unit that is missing."""
        node = self.run.facts.node(self.here)
        if all(node.layer(one.name).state is Layer.UP for one in self.layers):
            return None
        own = (one for one in (self.run.goal.stack or NO_STACK).on(self.wanted.name) if one.spec.name in ("packages", "mount", "address"))
        return next((one for one in own if node.layer(one.name).state is Layer.FAILED), None)

    def _checks_fail(self, failing: Failing) -> Wanted | GiveUp:
        """Restart once on each node, and move once. Only a round that began after the last repair counts."""
        layer = layer_of(self.run.goal, self.run.facts, failing)
        here, there = (Step(Do.STOP_LAYER, node, "", layer).key for node in (self.here, self.other))
        if failing.cure is Cure.NONE or any(one.at >= failing.at for one in self.history.tried if one.key in (here, there)):
            return self.wanted
        if here in dict(self.history.given_up):
            return GiveUp(here, f"{layer} on {self.here}", failing.words)
        if failing.cure is Cure.RESTART and not self.history.times(here, self.now):
            return evolve(self.wanted, restart=layer)
        if self.history.times(there, self.now) or self._spent(self.here):
            return GiveUp(here, f"{layer} on {self.here}", failing.words)
        return self._moved() or self.wanted

    def _moved(self) -> Wanted | None:
        """The wish for the other node, if that one can serve."""
        fit = self.run.facts.node(self.other).reachable and unfit_to_serve(self.run, self.wanted, self.other) is None
        if not fit or self._left(self.other) or self._spent(self.here) or self._spent(self.other, Do.START_LAYER):
            return None
        return evolve(self.wanted, nodes=(self.other, self.here), to=self.other)

    def _other_is_known(self) -> bool:
        """A file system is mounted anew only if the other node is seen, or known to be off."""
        return self.run.facts.node(self.other).reachable or self.other in self.run.facts.off

    def _left(self, node: str) -> bool:
        return any(self.run.goal.leaves(one.name, node) for one in self.layers)

    def _spent(self, node: str, do: Do = Do.STOP_LAYER) -> bool:
        return any(self.history.stopped(Step(do, node, "", one.name).key, self.now) for one in self.layers)
