"""Whether a pair can rehearse a take-over now, and what to do after a drill that did not end."""

from __future__ import annotations

from attrs import frozen

from states.health.data_safety import CopiesState, cluster_data_safety
from states.health.service_status import service_statuses
from states.health.serving_summary import summarize_serving, why_unreachable
from states.health.take_over_readiness import TakeOver, take_over_readiness
from states.health.what_if import Forecaster
from states.machines.addresses import address_holders
from states.model.facts import ClusterFacts
from states.model.goal import Goal, RefusalKind, Refused
from states.model.job import JobKind
from states.model.remedy import STATUS, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.planning.next_step_advice import next_step
from states.planning.repair.plan import RepairPolicies
from states.rules.jobs import job_to_resume
from states.rules.supervisor_limits import refuse_node_in_maintenance

CHECK = Advice("to see what each fault would do", orchestrate_command("check"))


@frozen
class DrillPlan:
    """Which node a drill crashes, and what it expects then. `victim` is crashed, if it still runs in the boot
    `boot_id`. `services`: those that it serves; none where both nodes serve. `expected_seconds`: the forecast of the
    pause. `addresses`: those of both nodes, the victim's last. `supervised`: a supervisor will start the victim's
    layers again."""

    victim: str
    standby: str
    boot_id: str
    services: tuple[str, ...]
    expected_seconds: float
    addresses: tuple[str, ...] = ()
    supervised: bool = True


def refuse_drill(seen: str, advice: Advice, kind: RefusalKind = RefusalKind.RULE) -> Refused:
    """Return the refusal for a pair that is not fit for a drill."""
    return Refused("drill-needs-take-over", "drill", seen, advice, kind)


def refuse_unless_whole(goal: Goal, facts: ClusterFacts) -> Refused | None:
    """Refuse a drill unless all nodes answer, both copies are in sync, and nothing is left to do."""
    advice, data = next_step(goal, facts), cluster_data_safety(goal, facts)
    if dark := next((node for node in facts.nodes if not node.reachable), None):
        seen = f"{dark.name} cannot be reached: {why_unreachable(dark)}"
        return refuse_drill(seen, advice or Advice(command=STATUS), RefusalKind.UNREACHABLE)
    if data.copies is not CopiesState.EQUAL:
        return refuse_drill(data.summary.rstrip("."), advice or Advice(command=STATUS))
    if stopped := next((one for one in service_statuses(goal, facts) if not one.runs or one.also), None):
        return refuse_drill(stopped.description, advice or Advice(command=STATUS))
    obstacles = {} if service_statuses(goal, facts) else summarize_serving(goal, facts).obstacles
    if idle := next((f"{name} does not serve: {why}" for name, why in obstacles.items() if why), ""):
        return refuse_drill(idle, advice or Advice(command=STATUS))
    return None if advice is None else refuse_drill("The pair is not yet as cluster.toml describes it", advice)


def plan_drill(forecaster: Forecaster, service: str, own_boot_id: str, node: str = "") -> DrillPlan | Refused:
    """Plan a drill, or refuse it. The drill crashes `node`, or else the node that serves `service`, which is "" where
    both nodes serve. `own_boot_id`: of the machine on which the command was typed."""
    goal, facts = forecaster.goal, forecaster.facts
    if (refused := refuse_unless_whole(goal, facts)) is not None:
        return refused
    if kept := refuse_node_in_maintenance(facts, tuple(one.name for one in facts.nodes)):
        return Refused("drill-needs-take-over", "drill", *kept)
    places = {one.name: one.node for one in service_statuses(goal, facts)}
    victim = facts.node(node or (places[service] if service else _node_worth_crashing(goal, facts, own_boot_id)))
    if places and victim.name not in places.values():
        advice = Advice("to crash the node that serves", orchestrate_command("drill"))
        return refuse_drill(f"{victim.name} serves nothing, so no take-over would follow", advice)
    standby = next(name for name in goal.resources[0].nodes if name != victim.name)
    if victim.boot_id == own_boot_id:
        again = orchestrate_command("drill", *(("--node", victim.name) if node or not service else (service,)))
        advice = Advice("to rehearse a take-over", again, machine=standby)
        return Refused("drill-from-elsewhere", "drill", f"this machine is {victim.name}, which would crash", advice)
    if busy := next((node for node in facts.nodes if node.lease_holder or node.leaving), None):
        seen = f"{busy.name} is shutting down" if busy.leaving else f"a command or a repair is at work on {busy.name}"
        return refuse_drill(seen, Advice(command=STATUS, first=_wait("wait until that has ended")))
    forecast = forecaster.node_dies(victim.name)
    if forecast.seconds is None or standby not in forecast.serving:
        return refuse_drill(forecast.sentence.rstrip("."), CHECK)
    readiness = take_over_readiness(goal, facts, forecaster.policies)
    if readiness is not None and readiness.answer is not TakeOver.AUTOMATIC:
        return refuse_drill(readiness.summary.rstrip("."), CHECK)
    served = tuple(name for name, node in places.items() if node == victim.name)
    holders = address_holders(facts)
    addresses = tuple(sorted(holders, key=lambda address: (holders[address] == victim.name, address)))
    repaired = bool(places) or (forecaster.is_supervised and forecaster.policies == RepairPolicies())
    return DrillPlan(victim.name, standby, victim.boot_id, served, forecast.seconds, addresses, repaired)


def _node_worth_crashing(goal: Goal, facts: ClusterFacts, own_boot_id: str) -> str:
    """Choose a node that is not this machine, and if possible one with an address."""
    holders = address_holders(facts).values()
    return min(goal.resources[0].nodes, key=lambda name: (facts.node(name).boot_id == own_boot_id, name not in holders))


def describe_pair(goal: Goal, facts: ClusterFacts) -> str:
    """Say in words whether clients are served, and whether the data is safe."""
    return f"{summarize_serving(goal, facts).summary} {cluster_data_safety(goal, facts).summary}"


def steps_after_unfinished_drill(goal: Goal, facts: ClusterFacts, plan: DrillPlan, *, early: bool) -> list[Advice]:
    """What brings the pair back to where it was, in order. `early`: the take-over may still be under way."""
    statuses = [one for one in service_statuses(goal, facts) if one.name in plan.services]
    runs = all(one.runs for one in statuses) and bool(statuses or summarize_serving(goal, facts).nodes)
    if early and not runs:
        return [Advice(command=STATUS, first=_wait(f"wait until {plan.standby} has taken over"))]
    first = next_step(goal, facts)
    moves = [
        Advice(f"to move {one.name} back", orchestrate_command("move", one.name, "--to", plan.victim))
        for one in statuses
        if one.node != plan.victim
    ]
    return moves if first is None else [first, *moves]


def _wait(words: str) -> ManualTask:
    return ManualTask(ManualTaskKind.WAIT, words)


def plan_rest_of_drill(goal: Goal, facts: ClusterFacts) -> DrillPlan | None:
    """Return the plan of a drill that was killed after its crash; None if there is no such drill. Whether a supervisor
    starts its victim is not known any more."""
    job = job_to_resume(facts, JobKind.DRILL)
    if job is None or facts.node(job.node).boot_id == job.boot_id:
        return None
    standby = next(name for name in goal.resources[0].nodes if name != job.node)
    return DrillPlan(job.node, standby, job.boot_id, job.services, 0.0, supervised=False)
