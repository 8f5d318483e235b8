"""The set-up that `test_on_nodes.py` shares with other tests."""

from __future__ import annotations

from attrs import evolve

from fixtures.situations import NAMES, situations
from states.model.copy_age import ticket_words
from states.model.facts import NodeFacts
from states.model.goal import RunLedger
from states.model.installation import Installation, NodeLogin
from states.model.state_enums import ConnectionState, DiskState, Node, Role
from states.planning.plan import build_plan
from states.planning.repair.limits import RepairHistory
from states.planning.repair.plan import RepairPolicies
from states.subjects.fencing.agents import AGENTS
from states.watch.supervisor_decision import decide_alarms_and_repair

ONE, OTHER = NAMES
CASES = {each.name: each for each in situations()}
PLAIN = CASES["service-serves"].goal
SERVING = build_plan(PLAIN, CASES["service-serves"].facts).after
GOAL = evolve(
    PLAIN,
    resources=(evolve(PLAIN.resources[0], fencing="resource-and-stonith", arbiter=AGENTS),),
    on_nodes=True,
    hand_over=True,
    cluster="nas",
)


def changed(facts, name, side=None, **more):
    node = evolve(facts.node(name), **more)
    return facts.with_node(node.with_side("r0", node.side("r0").changed(**side)) if side else node)


def with_tickets(facts):
    for node in (one for one in facts.nodes if one.reachable):
        facts = changed(facts, node.name, tickets=(("r0", " ".join(ticket_words(node.side("r0")))),))
    return facts


def lost(facts, name):
    left = next(one for one in NAMES if one != name)
    apart = {"connection": ConnectionState.CONNECTING, "peer_role": Role.UNKNOWN, "peer_disk": DiskState.UNKNOWN}
    return changed(facts, left, apart).with_node(NodeFacts(name, Node.UNREACHABLE, why="no answer"))


def repaired(facts, goal=GOAL):
    """The steps that a supervisor would send, and its alarms."""
    verdict = decide_alarms_and_repair(RepairPolicies(), goal, facts, RunLedger(), RepairHistory(), 0.0)
    items = build_plan(verdict.repair.goal, facts).items if verdict.repair is not None else ()
    return [item.key for item in items], " ".join(f"{one.code}: {one.evidence}" for one in verdict.alarms)


def installed(facts):
    return build_plan(GOAL, bare(facts)).after


def bare(facts):
    for number, name in enumerate(NAMES):
        login = NodeLogin(name, "root", (f"192.0.2.{number}",), 22, "host key", "")
        facts = changed(facts, name, installation=Installation(login=login))
    return facts
