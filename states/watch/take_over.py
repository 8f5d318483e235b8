"""What the alarms say while a lost node is dealt with automatically, so that nobody is called to a take-over that needs nobody."""

from __future__ import annotations

from attrs import evolve

from states.advice.services import stopped_by
from states.alarm import Alarm, Severity
from states.facts import ClusterFacts
from states.goal import Goal
from states.remedy import Advice, ByHand, Task
from states.rules.reach import heard_of
from states.watch.outage import is_outage

OF_A_LOST_NODE = frozenset({"node-unreachable", "fencing", "frozen"})


def replaced(goal: Goal, facts: ClusterFacts) -> tuple[str, str] | None:
    """The node of a service that is lost, and the one that can go on without a person. None if there is no such pair."""
    if goal.stack is None or goal.stack.profile != "service" or stopped_by(goal) == "manual":
        return None
    storage = dict.fromkeys(name for wanted in goal.resources for name in wanted.nodes)
    lost = [name for name in storage if not facts.node(name).reachable]
    left = [name for name in storage if name not in lost]
    if len(lost) != 1 or len(left) != 1 or heard_of(facts, lost[0]):
        return None
    agent_failed = any(one.said for one in facts.node(left[0]).fencing)
    return None if agent_failed else (lost[0], left[0])


def during_take_over(alarms: tuple[Alarm, ...], lost: str, left: str) -> tuple[Alarm, ...]:
    """The same alarms, with the advice to wait. Only the outage stays critical, if it lasts."""
    wait = Advice(first=Task(ByHand.WAIT, f"wait: {left} takes over automatically, and goes on without {lost}", left))

    def calmed(alarm: Alarm) -> Alarm:
        if is_outage(alarm):
            return evolve(alarm, remedy=wait)
        return evolve(alarm, severity=Severity.WARNING, remedy=wait) if alarm.name in OF_A_LOST_NODE else alarm

    return tuple(map(calmed, alarms))
