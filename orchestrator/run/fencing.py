"""Switches a node off, records that it is off, or asks its agents. All use the fencing script on the other nodes (`fence.sh`)."""

from __future__ import annotations

import re

from attrs import frozen

from orchestrator.commands import Command, Effect
from orchestrator.errors import RefusedError, StepFailedError
from orchestrator.heard import heard
from orchestrator.node.remote import Remote
from orchestrator.transport import Exited
from orchestrator.written import FENCE_PATH
from states.facts import ClusterFacts
from states.goal import Kind, Refused
from states.remedy import Advice, ByHand, Task, ours
from states.rules.reach import connected_to

NO_ANSWER = 255
ALL_OFF = 3
"""The exit code of `--status` if all devices of one level say that the node is off."""


@frozen
class Power:
    """What a node's agents say. `code`: of the script. `off`, `on`: the agents that say so. `trouble`: the words of those that failed."""

    code: int
    off: tuple[str, ...] = ()
    on: tuple[str, ...] = ()
    trouble: str = ""


async def ask_agents(remote: Remote, shooter: str, victim: str) -> Power:
    """Ask each agent of the victim for its status, on another node. Nothing is switched."""
    outcome = await remote.transport.run(Command(shooter, (FENCE_PATH, "--status", victim), Effect.READ,
                                                 remote.config.fence_seconds(victim)))
    if not isinstance(outcome, Exited):
        return Power(NO_ANSWER, trouble=str(outcome))
    said = re.findall(r"^(.+) says (ON|OFF)$", heard(outcome.stdout), re.MULTILINE)
    off, on = (tuple(agent for agent, state in said if state == wanted) for wanted in ("OFF", "ON"))
    return Power(outcome.code, off, on, "; ".join((heard(outcome.stderr or (b"" if said else outcome.stdout))).strip().splitlines()))


def correct_agent(victim: str) -> Advice:
    """For an agent that switches something else than the node."""
    task = Task(ByHand.EDIT_CONFIG, f"correct the address or the plug in [node.{victim}.fence]", victim)
    return Advice(command=ours("up", "--apply-config"), first=task)


def by_hand(victim: str) -> Advice:
    """For a node that no agent switches off."""
    task = Task(ByHand.SWITCH_OFF, f"cut the power of {victim} by hand", victim)
    return Advice("then", ours("fence-ack", victim), cost=f"If {victim} still runs, both nodes will write", first=task)


async def switch_off(remote: Remote, facts: ClusterFacts, victim: str) -> str:
    """Switch a node off with its fence agents, from the first node that can, and return that node. Raises RefusedError if no other node
    can be reached or the agents are those of another machine, StepFailedError if they fail on each node, or the victim still answers."""
    shooters = [node.name for node in facts.nodes if node.reachable and node.name != victim and node.name in remote.config.storage]
    if not shooters:
        raise RefusedError(Refused("unknown-is-not-down", f"fence {victim}", "no other node can be reached, and its fence agent runs there",
                                   Advice(first=Task(ByHand.SWITCH_OFF, f"switch {victim} off by hand", victim)), Kind.UNREACHABLE))
    said = ""
    for shooter in shooters:
        await _refuse_wrong_plug(remote, facts, shooter, victim)
        code, said = await _far(remote, shooter, "--node", victim, remote.config.fence_seconds(victim))
        if code == 0:
            await _refuse_survivor(remote, facts, shooter, victim)
            return shooter
    raise StepFailedError(f"{victim} could not be switched off.\n  seen: {said}\n  next: {by_hand(victim)}")


async def _refuse_wrong_plug(remote: Remote, facts: ClusterFacts, shooter: str, victim: str) -> None:
    """An agent that finds its plug off does nothing, and succeeds."""
    if not _answers(facts, victim):
        return
    power = await ask_agents(remote, shooter, victim)
    if power.code == ALL_OFF:
        raise RefusedError(Refused("unknown-is-not-down", f"fence {victim}",
                                   f"{victim} answers, but {' and '.join(power.off)} says that it is off", correct_agent(victim)))


async def _refuse_survivor(remote: Remote, before: ClusterFacts, shooter: str, victim: str) -> None:
    """Take back the record of a node that still answers SSH in the same boot. The script sees only what answers its pings."""
    if not _answers(before, victim):
        return
    now = (await remote.look(victim)).facts
    fence = remote.config.node[victim].fence
    rebooted = fence is not None and fence.action == "reboot" and not (now.boot_id and now.boot_id == before.node(victim).boot_id)
    if rebooted or not (now.reachable or now.answers):
        return
    outcome = await remote.transport.run(Command(shooter, ("rm", "-f", f"/run/orchestrate/off.{victim}"), Effect.IDEMPOTENT, 20.0))
    kept = "" if isinstance(outcome, Exited) and outcome.code == 0 else f". {shooter} did not answer, and still treats it as off"
    raise StepFailedError(f"{victim} is not off.\n  seen: its fence agent succeeded, but {victim} still answers{kept}\n"
                          f"  next: {correct_agent(victim)}")


async def acknowledge(remote: Remote, facts: ClusterFacts, victim: str) -> list[str]:
    """Tell every node that can be reached that the victim is off. Returns the nodes that were told. Raises RefusedError if the victim still
    answers, StepFailedError if a node refuses."""
    shown = alive(facts, victim)
    if shown:
        advice = Advice(f"to switch {victim} off", ours("fence", victim), cost=f"Programs on {victim} lose what they have not written")
        raise RefusedError(Refused("unknown-is-not-down", f"fence-ack {victim}", f"{victim} is running: {shown}",
                                   advice if victim in remote.config.agents else by_hand(victim)))
    told = []
    for node in facts.nodes:
        if node.reachable and node.name in remote.config.storage:  # nothing waits for fencing on a node without storage
            code, said = await _far(remote, node.name, "--ack", victim, remote.config.lost_after + 45)
            if code != 0:
                raise StepFailedError(f"{victim} was not recorded as off.\n  seen: {said}\n  next: {by_hand(victim)}")
            told.append(node.name)
    if not told:
        raise RefusedError(Refused("unknown-is-not-down", f"fence-ack {victim}", "no other node can be reached",
                                   Advice(first=Task(ByHand.MAKE_REACHABLE, "make another node reachable")), Kind.UNREACHABLE))
    return told


def alive(facts: ClusterFacts, victim: str) -> str:
    """What shows that the victim is running: it answers, or its DRBD is connected to another node. "" if nothing shows it."""
    return "it answers" if _answers(facts, victim) else connected_to(facts, victim)


def _answers(facts: ClusterFacts, victim: str) -> bool:
    node = facts.node(victim)
    return node.reachable or node.answers or "hangs" in node.why


async def _far(remote: Remote, node: str, word: str, victim: str, limit: float) -> tuple[int, str]:
    outcome = await remote.transport.run(Command(node, (FENCE_PATH, word, victim), Effect.IDEMPOTENT, limit))
    if not isinstance(outcome, Exited):
        return NO_ANSWER, f"no answer from {node}: {outcome}"
    return outcome.code, f"{node}: {heard(outcome.stderr or outcome.stdout).strip() or f'exit {outcome.code}'}"
