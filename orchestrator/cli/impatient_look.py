"""The look of `status`. It tells what it knows so far, and does not wait long for a node that was fenced."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

import anyio
from attrs import define, evolve, field
from rich.text import Text

from orchestrator.cli.common import connect_to_nodes, wall_clock
from orchestrator.config import Config
from orchestrator.node.look_at_all import look_at_all_nodes
from orchestrator.node.script_runner import NodeReply, NodeScriptRunner
from orchestrator.node_call import run_program
from orchestrator.probes.all_probes import collect_answers
from orchestrator.probes.probe import Question
from orchestrator.run.fencing import ALL_OFF_EXIT_CODE, query_power_status
from orchestrator.subjects.service.run_health_checks import add_health_check_results
from orchestrator.transport import Transport
from states.health.assessment import Assessment
from states.health.unserved import facts_with_probed_outages
from states.model.facts import ClusterFacts, NodeFacts
from states.model.layer_names import describe_layer
from states.model.problem import Problem
from states.model.state_enums import Direction, Layer, Node


def first_answer_lines(config: Config, answers: Mapping[str, NodeFacts], seconds: float) -> list[Text]:
    """Return the lines about the nodes that have answered so far. They have no diagnosis and no advice, because both
    depend on the answer that is missing. `seconds`: waited so far."""
    facts = ClusterFacts(tuple(answers.get(name) or NodeFacts(name, Node.UNREACHABLE) for name in config.node_names))
    serving = Assessment(config.build_goal(Direction.UP), facts).serving.nodes
    lines = [
        line for node in facts.nodes if node.name in answers for line in _node_lines(config, node, node.name in serving)
    ]
    missing = " and ".join(name for name in config.node_names if name not in answers)
    what = f"Waiting for {missing}" if missing else "Asking again"
    return [*lines, Text(f"{what} ... {seconds:.0f} s", "yellow")]


def _node_lines(config: Config, node: NodeFacts, serves: bool) -> Iterator[Text]:
    if not node.reachable:
        yield Text(f"{node.name} {'did not answer in time' if node.late else 'cannot be reached'}", "bold red")
        return
    yield Text(f"{node.name} answers{', and it serves' if serves else ''}", "bold")
    for fencing in node.fencing:
        yield Text(f"  it waits until {fencing.victim} is off", "bold red")
    for fact in node.layers:
        if fact.state in (Layer.HUNG, Layer.FAILED):
            yield Text(f"  {describe_layer(fact.name, fact.state)}: {fact.detail}", "bold red")
    for name in config.resource if node.name in config.storage_nodes else ():
        side = node.side(name)
        states = f"{side.role.value}, {side.disk.value}, {side.connection.value}"
        yield Text(f"  {name} is {'Down' if side.configured is False else states}")


if TYPE_CHECKING:
    from rich.text import Text

KNOWN_OFF_SECONDS = 3.0
"""For which a node that its peer has on record as off is waited for, because it may have been switched on again. A busy
node needs longer, so the end of this time does not show that it is off."""
PROBES_SHARE = 0.5
"""Of the limit for a look. The probes get so long, or all that the look has left of its limit."""
POWER_SWITCH_SECONDS = 5.0
SKEW_SECONDS = 0.1
"""Healthy nodes answer within this time of each other, so nothing is shown before."""
SILENCE_SECONDS = 1.0
"""After which a terminal says what is waited for, if no node has answered."""


@define(eq=False)
class ImpatientLook:
    """One look at a cluster. `limit`: seconds after which a node without an answer is given up as late.
    `read_facts` also fills `probed`, and `unanswered` and `activities` as in `Probed`."""

    config: Config
    limit: float = math.inf
    probed: tuple[Problem, ...] = field(default=(), init=False)
    unanswered: tuple[str, ...] = field(default=(), init=False)
    activities: tuple[str, ...] = field(default=(), init=False)
    answers: dict[str, NodeFacts] = field(factory=dict, init=False)
    _unpowered: tuple[str, ...] = field(default=(), init=False)
    _began: float = field(factory=anyio.current_time, init=False)
    _answered: anyio.Event = field(factory=anyio.Event, init=False)

    async def read_facts(self) -> ClusterFacts:
        """The facts of all nodes, with the results of the services' checks."""
        async with connect_to_nodes(self.config) as remote:
            facts = await look_at_all_nodes(_ImpatientRunner(self, remote.transport))
            async with anyio.create_task_group() as group:
                group.start_soon(self._ask_probes, remote, facts)
                group.start_soon(self._ask_power_switch, remote, facts)
                facts = await add_health_check_results(remote, facts)
        return evolve(facts_with_probed_outages(facts, self.probed), unpowered=self._unpowered)

    async def _ask_power_switch(self, remote: NodeScriptRunner, facts: ClusterFacts) -> None:
        """A switch that is being used for a fence is left alone, because many take only one session."""
        askers = [one for one in map(facts.node, self.config.storage_nodes) if one.reachable and not one.fencing]
        for name in self.config.nodes_with_fence_agent - facts.nodes_fenced if askers else ():
            if not facts.node(name).reachable and not facts.sign_of_life(name) and not facts.is_only_slow(name):
                with anyio.move_on_after(min(POWER_SWITCH_SECONDS, PROBES_SHARE * self.limit)):
                    if (await query_power_status(remote, askers[0].name, name)).code == ALL_OFF_EXIT_CODE:
                        self._unpowered += (name,)

    async def _ask_probes(self, remote: NodeScriptRunner, facts: ClusterFacts) -> None:
        seconds = max(PROBES_SHARE * self.limit, self._began + self.limit - anyio.current_time())
        found = await collect_answers(Question(remote, facts, wall_clock()), seconds)
        self.probed, self.unanswered, self.activities = found.problems, found.unanswered, found.activities

    def lines_so_far(self, _height: int) -> list[Text]:
        """Return the lines about the answers so far, for `run_with_passing_lines`."""

        now = anyio.current_time()
        due = min([self._began + SILENCE_SECONDS, *(node.seen_at + SKEW_SECONDS for node in self.answers.values())])
        return first_answer_lines(self.config, self.answers, now - self._began) if now >= due else []

    def record_answer(self, node: NodeFacts) -> None:
        """Store the facts of a node whose look has ended, and wake the tasks that wait for an answer."""
        self.answers[node.name] = node
        self._answered.set()
        self._answered = anyio.Event()

    async def wait_until_hopeless(self, node: str, transport: Transport) -> str:
        """Wait until the look at this node is to be given up, and return why. For most nodes it never returns."""
        with anyio.move_on_at(math.inf if node in self.answers else self._began + self.limit):
            while not self._is_probably_off(node):
                await self._answered.wait()
            with anyio.move_on_after(KNOWN_OFF_SECONDS) as silence:
                # a node that runs may take long for a look, but not for this
                await run_program(transport, node, ("true",), limit=KNOWN_OFF_SECONDS)
            if silence.cancelled_caught:
                return f"it was fenced earlier, and has not answered within {KNOWN_OFF_SECONDS:.0f} s"
            await anyio.sleep_forever()
        return f"no answer within {self.limit:.3g} s"

    def _is_probably_off(self, node: str) -> bool:
        """Whether the other nodes' answers so far say that this node is off."""
        others = (one for name, one in self.answers.items() if name != node)
        return node in ClusterFacts((NodeFacts(node, Node.UNREACHABLE), *others)).nodes_known_off


class _ImpatientRunner(NodeScriptRunner):
    def __init__(self, look: ImpatientLook, transport: Transport) -> None:
        super().__init__(look.config, transport, anyio.current_time)
        self._look = look

    async def look_at_node(self, node: str, zeros: bool = False) -> NodeReply:
        """See NodeScriptRunner."""
        replies: list[NodeReply] = []

        async def give_up(scope: anyio.CancelScope) -> None:
            why = await self._look.wait_until_hopeless(node, self.transport)
            facts = NodeFacts(node, Node.UNREACHABLE, anyio.current_time(), why, late=True, inconclusive=True)
            replies.append(NodeReply(facts, sent=False))
            scope.cancel()

        async with anyio.create_task_group() as group:
            group.start_soon(give_up, group.cancel_scope)
            replies.append(await super().look_at_node(node, zeros))
            group.cancel_scope.cancel()
        self._look.record_answer(replies[-1].facts)
        return replies[-1]
