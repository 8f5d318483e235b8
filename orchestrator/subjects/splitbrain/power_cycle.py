"""Power-cycles a victim that hangs, with its fence agent, so that its recovery can continue without a human.

That loses nothing that could have been saved: data in its memory can no longer reach its disk. The data on its disk are
saved when it is back, because nothing starts there by itself.
"""

from __future__ import annotations

import anyio
from attrs import frozen

from orchestrator.errors import RefusedError
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.journal import Journal
from orchestrator.run.lease_holder import LeaseHolder, hold_lease
from orchestrator.run.progress_listener import ProgressListener
from orchestrator.run.step_executor import BatchResult, StepExecutor
from states.model.consent import Consent
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RefusalKind, Refused, RunLedger, Step
from states.model.layer_names import plain_name
from states.model.state_enums import Recovery
from states.subjects.splitbrain import steps as kinds
from states.subjects.splitbrain.rules import hung_layer_names
from states.subjects.splitbrain.table import ON_REQUEST

HANG_SECONDS = 30.0
"""Seconds that a victim has to hang before it is power-cycled. A lock manager that recovers also stands still for some
seconds."""
POLL_SECONDS = 2.0
"""Seconds between two looks."""


def recovery_with_hung_victim(goal: Goal, facts: ClusterFacts) -> Consent | None:
    """The agreed recovery whose victim hangs."""
    return next((one for one in goal.consents if facts.nodes and hung_layer_names(goal, facts.node(one.victim))), None)


@frozen
class VictimPowerCycler:
    """Power-cycles a victim from the surviving node, under the lease and by the rules. The journal has the step before
    it is sent."""

    remote: NodeScriptRunner
    journal: Journal
    goal: Goal
    holder: str
    run_id: str
    watch: ProgressListener

    async def cycle_if_still_hung(self, consent: Consent) -> None:
        """Switch the victim off and on, and wait until it is back. Does nothing if it stops hanging by itself.

        Raises RefusedError if a rule refuses, the agent fails, or the victim does not come back."""
        async with hold_lease(self.remote, self.holder, self.watch) as (tenure, seen):
            facts = await self._wait_to_confirm_hang(seen, consent, tenure)
            if facts is None:
                return
            shooter = consent.survivor
            step = Step.on_request(
                ON_REQUEST,
                Recovery.CONSENTED,
                kinds.POWER_CYCLE,
                shooter,
                consent.resource,
                words={"victim": consent.victim},
                victim=consent.victim,
            )
            before = facts.node(consent.victim).boot_id
            executor = StepExecutor(self.remote, self.journal, self.goal, self.holder, self.run_id)
            epoch = tenure.epochs.get(shooter, 0)
            _refuse_if_step_failed(
                await executor.send_steps(
                    (step,), StepContext(self.remote.config, facts, ""), RunLedger(), epoch, self.watch.on_step_sent
                ),
                step,
            )
            await self._wait_for_reboot(consent.victim, before, tenure)

    async def _wait_to_confirm_hang(
        self, facts: ClusterFacts, consent: Consent, tenure: LeaseHolder
    ) -> ClusterFacts | None:
        """Watch whether the victim goes on hanging. Return the newest facts if it has hung long enough, or None as soon
        as it no longer hangs."""
        until = anyio.current_time() + HANG_SECONDS
        hung = hung_layer_names(self.goal, facts.node(consent.victim))
        self.watch.show_message(
            f"{consent.victim} hangs ({', '.join(map(plain_name, hung))}). If it still hangs in {HANG_SECONDS:.0f} s, it is switched "
            "off and on."
        )
        while hung_layer_names(self.goal, facts.node(consent.victim)):
            if anyio.current_time() >= until:
                return facts
            await anyio.sleep(POLL_SECONDS)
            await tenure.renew_due()
            for name in self.remote.config.node_names:
                facts = facts.with_node((await self.remote.look_at_node(name)).facts)
        self.watch.show_message(f"{consent.victim} no longer hangs.")
        return None

    async def _wait_for_reboot(self, node: str, before: str, tenure: LeaseHolder) -> None:
        """Wait until the node answers from another boot."""
        self.watch.show_message(f"{node} was switched off and on. Waiting until it is back.")
        limit = self.remote.config.cluster.boot_timeout
        with anyio.move_on_after(limit):
            while True:
                facts = (await self.remote.look_at_node(node)).facts
                if facts.reachable and facts.boot_id != before:
                    return
                await tenure.renew_due()
                await anyio.sleep(POLL_SECONDS)
        raise RefusedError(
            Refused(
                "deadline",
                f"switch {node} off and on",
                f"{node} did not come back within {limit:.0f} s (cluster.boot_timeout)",
                "look at its console. When it has booted, type the same command again",
                RefusalKind.DEADLINE,
            )
        )


def _refuse_if_step_failed(sent: BatchResult, step: Step) -> None:
    result = next(iter(sent.answer.results), None)
    if result is None or result.code != 0:
        said = sent.answer.facts.why if result is None else f"exit {result.code}: {result.text or 'it said nothing'}"
        raise RefusedError(
            Refused(
                "step-failed",
                f"switch {step.victim} off and on, from {step.node}",
                said,
                f"make sure that {step.victim} is off, switch it on by hand, then type the same command again",
                RefusalKind.FAILED,
            )
        )
