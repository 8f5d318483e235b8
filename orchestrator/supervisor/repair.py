"""Carries out one repair of the supervisor: a run of the engine that gives its lease to any command that asks."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum

import anyio
from attrs import define, frozen

from orchestrator.errors import LeaseHeldError, OrchestrateError
from orchestrator.node.lease import is_dead
from orchestrator.node.remote import Remote
from orchestrator.run.engine import Engine
from orchestrator.run.journal import Journal
from orchestrator.run.watch import Silent
from states.facts import NodeFacts
from states.goal import Do, Ledger, Step
from states.vocabulary import Role
from states.watch.flap import steps_of
from states.watch.picture import Picture
from states.watch.supervise import Repair

LEAVE = 0.7
"""Seconds that giving the lease back may take, so that the supervisor can end within one second."""

UNFIT = 76
"""The exit code of a step that found its node other than it was seen."""


class End(Enum):
    """How a repair ended."""

    DONE = "done"          # all was sent that could be; what came of it is seen, not said
    YIELDED = "yielded"    # a command is at work, or asked for the lease
    FAILED = "failed"


@frozen
class Came:
    """The result of a repair. `sent`: key and machine of every step that was sent."""

    end: End
    said: str
    sent: tuple[tuple[str, str], ...] = ()


def came_to_nothing(key: str, code: int) -> bool:
    """The step was not begun, or a fence agent has switched nobody off: it is asked again until it can."""
    return code == UNFIT or (code != 0 and key.startswith(Do.FENCE_PEER.value))


def primary_lost(before: Picture, now: Picture) -> bool:
    """The only Primary of a resource has just become unreachable."""
    lost = [node for node in before.facts.nodes if node.reachable and not now.facts.node(node.name).reachable]
    return any(one.primaries == 1 and node.side(one.name).role is Role.PRIMARY for node in lost for one in now.goal.resources)


@define
class Telling(Silent):
    """Reports the current step to `tell`, and keeps a list of all steps."""

    tell: Callable[[str], None]
    steps: list[Step]

    def step(self, step: Step) -> None:
        """See Watch."""
        self.steps.append(step)
        if not step.follows:  # one that stands on others is told when it is known to have begun
            self.tell(f"repairing: {step.words}")

    def done(self, key: str, code: int, seconds: float) -> None:
        """See Watch."""
        if came_to_nothing(key, code):
            self.steps[:] = [step for step in self.steps if step.key != key or not (step.follows or step.do is Do.FENCE_PEER)]
            return
        step = next((step for step in reversed(self.steps) if step.key == key), None)
        if step is not None and step.follows:
            self.tell(f"repairing: {step.words}")

    def note(self, text: str) -> None:
        """See Watch."""
        self.tell(text)


async def carry_out(
    repair: Repair, remote: Remote, journal: Journal, ledger: Ledger, holder: str, run_id: str, tell: Callable[[str], None],
    dead: Callable[[str], bool] = is_dead, unseen: tuple[NodeFacts, ...] = (), scope: anyio.CancelScope | None = None,
) -> Came:
    """Take the lease, send the steps, and give the lease back. Never raises for what a node, a rule or a command
    does. `unseen`: nodes that do not answer. `scope`: cancelled if a node is lost meanwhile."""
    watch = Telling(tell, [])
    engine = Engine(remote, journal, repair.goal, holder, run_id, watch, Ledger(newest=ledger.newest), dead,
                    leave_within=LEAVE, unseen=unseen)
    said = "broken off, because a node was lost"
    try:
        with scope or anyio.CancelScope():
            reached = await engine.run({"kind": "repair", "run": run_id, "why": repair.why, "machines": list(repair.machines)})
            said = "; ".join(reached.warnings)
    except LeaseHeldError as error:
        return Came(End.YIELDED, str(error), steps_of(tuple(watch.steps)))
    except OrchestrateError as error:
        return Came(End.FAILED, str(error), steps_of(tuple(watch.steps)))
    return Came(End.DONE, said, steps_of(tuple(watch.steps)))
