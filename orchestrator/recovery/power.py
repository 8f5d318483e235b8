"""Power-cycles a victim that hangs, with its fence agent, so that its recovery can continue without a human.

That loses nothing that could have been saved: data in its memory can no longer reach its disk. The data on its disk are saved when it is
back, because nothing starts there by itself.
"""

from __future__ import annotations

import anyio
from attrs import frozen

from orchestrator.errors import RefusedError
from orchestrator.node.remote import Remote
from orchestrator.run.executor import Executor, Sent
from orchestrator.run.journal import Journal
from orchestrator.run.tenure import Tenure, leased
from orchestrator.run.watch import Watch
from orchestrator.stack.sender import Sender
from states.consent import Consent
from states.facts import ClusterFacts
from states.goal import Do, Goal, Kind, Ledger, Refused, Step
from states.rules.recovery import hung_layers

HANGS_FOR = 30.0
"""Seconds that a victim has to hang before it is power-cycled. A lock manager that recovers also stands still for some seconds."""
BACK_WITHIN = 300.0
"""Seconds a node may take to boot."""
AGAIN = 2.0
"""Seconds between two looks."""


def hanging(goal: Goal, facts: ClusterFacts) -> Consent | None:
    """The agreed recovery whose victim hangs."""
    return next((one for one in goal.consents if facts.nodes and hung_layers(goal, facts.node(one.victim))), None)


@frozen
class Power:
    """Power-cycles a victim from the surviving node, under the lease and by the rules. The journal has the step before it is sent."""

    remote: Remote
    journal: Journal
    goal: Goal
    holder: str
    run_id: str
    watch: Watch

    async def cycle(self, consent: Consent) -> None:
        """Switch the victim off and on, and wait until it is back. Does nothing if it stops hanging by itself.

        Raises RefusedError if a rule refuses, the agent fails, or the victim does not come back."""
        async with leased(self.remote, self.holder, self.watch) as (tenure, seen):
            facts = await self._still_hangs(seen, consent, tenure)
            if facts is None:
                return
            shooter = consent.survivor
            step = Step(Do.POWER_CYCLE, shooter, consent.resource, because=f"{consent.victim} hangs, and only a power cycle helps",
                        event="fenced", says=consent.victim)
            before = facts.node(consent.victim).boot_id
            executor = Executor(self.remote, self.journal, self.goal, self.holder, self.run_id)
            epoch = tenure.epochs.get(shooter, 0)
            _done(await executor.send((step,), Sender(self.remote.config, facts, ""), Ledger(), epoch, self.watch.step), step)
            await self._back(consent.victim, before, tenure)

    async def _still_hangs(self, facts: ClusterFacts, consent: Consent, tenure: Tenure) -> ClusterFacts | None:
        """Wait. Returns the newest facts if the victim has hung long enough, None as soon as it no longer hangs."""
        until = anyio.current_time() + HANGS_FOR
        hung = hung_layers(self.goal, facts.node(consent.victim))
        self.watch.note(f"{consent.victim} hangs ({', '.join(hung)}). If it still hangs in {HANGS_FOR:.0f} s, it is switched off and on.")
        while hung_layers(self.goal, facts.node(consent.victim)):
            if anyio.current_time() >= until:
                return facts
            await anyio.sleep(AGAIN)
            await tenure.renew()
            for name in self.remote.config.names:
                facts = facts.replace((await self.remote.look(name)).facts)
        self.watch.note(f"{consent.victim} no longer hangs.")
        return None

    async def _back(self, node: str, before: str, tenure: Tenure) -> None:
        """Wait until the node answers from another boot."""
        self.watch.note(f"{node} was switched off and on. Waiting until it is back.")
        with anyio.move_on_after(BACK_WITHIN):
            while True:
                facts = (await self.remote.look(node)).facts
                if facts.reachable and facts.boot_id != before:
                    return
                await tenure.renew()
                await anyio.sleep(AGAIN)
        raise RefusedError(Refused("deadline", f"switch {node} off and on", f"{node} did not come back within {BACK_WITHIN:.0f} s",
                                   "look at its console. When it has booted, type the same command again", Kind.DEADLINE))


def _done(sent: Sent, step: Step) -> None:
    result = next(iter(sent.answer.results), None)
    if result is None or result.code != 0:
        said = sent.answer.facts.why if result is None else f"exit {result.code}: {result.text or 'it said nothing'}"
        raise RefusedError(Refused("step-failed", f"switch {step.says} off and on, from {step.node}", said,
                                   f"make sure that {step.says} is off, switch it on by hand, then type the same command "
                                   f"again", Kind.FAILED))
