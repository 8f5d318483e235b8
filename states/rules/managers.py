"""Rule other-manager: only one program may manage a resource. Where another one does, we look and explain, and leave it alone.

A split brain is ended together with that program: Pacemaker is told to pause, and the others have to be paused by hand.
Roles stay theirs.
"""

from __future__ import annotations

from attrs import frozen

from states.facts import ClusterFacts, ManagerFact
from states.goal import Direction, Do, Goal, Refused, Wanted
from states.remedy import Advice, ByHand, Task
from states.vocabulary import Role

RULE = "other-manager"


@frozen
class Ways:
    """What is typed to a program, with {} for the resource's name there. `pause`: so that it leaves the resource alone;
    `demote`: so that it takes the Primary role from node {1}, and later may give it back.
    `page`: tells how `orchestrate` takes over from it."""

    unit: str
    see: str
    up: str
    down: str
    pause: str = ""
    demote: str = ""
    page: str = ""


WAYS = {
    "Pacemaker": Ways(
        "pacemaker", "`crm_mon -1`", "`pcs resource enable {0}` (crmsh: `crm resource start {0}`)",
        "`pcs resource disable {0}` (crmsh: `crm resource stop {0}`)",
        "`crm_attribute --name maintenance-mode --update true`, then `systemctl disable --now pacemaker` on both nodes",
        demote="`crm_resource --resource {0} --ban --promoted --node {1}`, then run the same command again. "
               "After the recovery: `crm_resource --resource {0} --clear`", page="pacemaker"),
    "drbd-reactor": Ways(
        "drbd-reactor", "`drbd-reactorctl status {0}`", "`drbd-reactorctl enable {0}`", "`drbd-reactorctl disable --now {0}`",
        "`drbd-reactorctl disable {0}` on both nodes"),
    "LINSTOR": Ways(
        "linstor-satellite", "`linstor resource list`", "`linstor resource activate NODE {0}`", "`linstor resource deactivate NODE {0}`"),
    "Ganeti": Ways("ganeti-noded", "`gnt-instance list`", "`gnt-instance startup INSTANCE`", "`gnt-instance shutdown INSTANCE`"),
    "Proxmox": Ways("pve-cluster", "`pvesm status`", "`qm start VMID`", "`qm shutdown VMID`"),
}


@frozen
class Managed:
    """The program that manages a resource, and the nodes on which it was seen."""

    fact: ManagerFact
    nodes: tuple[str, ...]

    @property
    def ways(self) -> Ways:
        """What is typed to that program."""
        return WAYS[self.fact.program]

    @property
    def steps_aside(self) -> bool:
        """A recovery can tell it to leave the resource alone."""
        return can_be_paused(self.fact)

    def typed(self, command: str, node: str = "") -> str:
        """One of its commands, with the resource's name there."""
        return command.format(self.fact.called or self.fact.resource, node)

    def __str__(self) -> str:
        program, where, name = self.fact.program, " and ".join(self.nodes), self.fact.resource
        if not self.fact.sure:
            return f"{program} runs on {where}, and it is not known whether it manages {name}"
        called = f" (there: {self.fact.called})" if self.fact.called not in ("", name) else ""
        if not self.fact.runs:
            return f"{program} manages {name}{called}. {program} is stopped now, but the next boot of {where} starts it"
        if self.fact.paused:
            by = "a recovery has told it" if self.fact.ours else "it was told"
            return f"{program} on {where} manages {name}{called}, but {by} to leave {name} alone"
        return f"{program} on {where} manages {name}{called}"

    def how_to_pause(self) -> str:
        """What is typed so that it leaves the resource alone, and afterwards so that it manages it again."""
        unit, running = self.ways.unit, self.fact.runs
        if running and self.ways.pause:
            return self.typed(self.ways.pause)
        stop, start = ("disable --now", "enable --now") if running else ("disable", "enable")
        return f"`systemctl {stop} {unit}` on both nodes (after the recovery: `systemctl {start} {unit}`)"

    def what_to_type(self, direction: Direction | None = None) -> str:
        """There, or to it: to see the resource, and to start or stop it."""
        see = f"to see it there: {self.typed(self.ways.see)}"
        if self.fact.ours and direction is None:
            return f"{see}; to end the recovery: orchestrate recover-splitbrain {self.fact.resource}"
        if not self.fact.sure or not self.fact.runs:
            return f"{see}; if `orchestrate` is to manage {self.fact.resource}: `systemctl disable --now {self.ways.unit}` on both nodes"
        ways = {Direction.UP: f"to start it: {self.typed(self.ways.up)}", Direction.DOWN: f"to stop it: {self.typed(self.ways.down)}"}
        wanted = [ways[direction]] if direction is not None else [*ways.values()]
        if self.ways.page and direction is not Direction.DOWN:
            wanted.append(f"to have `orchestrate` run it instead: orchestrate explain {self.ways.page}")
        return "; ".join((see, *wanted))


def manager_of(facts: ClusterFacts, resource: str) -> Managed | None:
    """The program that manages a resource. A sure finding comes before a possible one, a running program before one that will start."""
    seen = [(fact, node.name) for node in facts.nodes for fact in node.managers if fact.resource == resource]
    if not seen:
        return None
    first = min((fact for fact, _ in seen), key=lambda fact: (not fact.sure, not fact.runs, fact.paused))
    return Managed(first, tuple(name for fact, name in seen if (fact.program, fact.runs) == (first.program, first.runs)))


def managed(goal: Goal, facts: ClusterFacts, wanted: Wanted) -> Refused | None:
    """The refusal for a resource that is not ours to manage."""
    found = manager_of(facts, wanted.name)
    if found is None:
        return None
    what = f"{goal.direction.value} {wanted.name}"
    if not recovers(goal, wanted.name):
        return Refused(RULE, what, str(found), Advice(first=Task(ByHand.DECIDE, found.what_to_type(goal.direction))))
    if found.fact.paused or found.steps_aside:
        return None
    return Refused(RULE, what, str(found), f"first make {found.fact.program} leave {wanted.name} alone: "
                                           f"{found.how_to_pause()}; then run the same command again")


def can_be_paused(fact: ManagerFact) -> bool:
    """It has a maintenance mode for a single resource, and runs, so that it can be told."""
    return fact.program == "Pacemaker" and fact.sure and fact.runs


def recovers(goal: Goal, resource: str) -> bool:
    """A human ends a split brain of that resource with this run."""
    return not goal.unasked and any(one.resource == resource for one in goal.consents)


WORDS = frozenset({Do.RECORD_CONSENT, Do.PAUSE_MANAGER, Do.RESUME_MANAGER, Do.FORGET})
"""Steps that leave DRBD as it is. What a node has on record of a recovery is ours, whoever manages the resource."""
ROLES = frozenset({Do.PROMOTE, Do.PROMOTE_ALONE, Do.FORCE_PRIMARY, Do.CLEAR_BITMAP, Do.CREATE_METADATA})
"""Steps that a recovery does not need. They stay the other manager's, even while it is paused."""


def other_manager(facts: ClusterFacts, goal: Goal, resource: str, do: Do) -> tuple[str, str] | None:
    """The rule: what was seen and what to type, or None."""
    if do in WORDS and not goal.unasked:
        return _roles_stay(facts, goal, resource) if do is Do.PAUSE_MANAGER else None
    found = [(fact, node.name) for node in facts.nodes for fact in node.managers if fact.resource == resource]
    told = {fact.program for fact, _ in found if can_be_paused(fact) and fact.paused}
    for fact, node in found:
        paused = fact.paused or (fact.program in told and not fact.runs)  # it reads that before it does anything
        if not (paused and recovers(goal, resource) and do not in ROLES):
            return str(Managed(fact, (node,))), Managed(fact, (node,)).what_to_type()
    return None


def _roles_stay(facts: ClusterFacts, goal: Goal, resource: str) -> tuple[str, str] | None:
    """A program that is paused has to find the roles that it gave. So the victim has to be Secondary before."""
    found = manager_of(facts, resource)
    victim = next((one.victim for one in goal.consents if one.resource == resource), "")
    if found is None or not victim or facts.node(victim).side(resource).role is not Role.PRIMARY:
        return None
    program = found.fact.program
    return (f"{program} has made {resource} Primary on {victim}, so that its data is in use there",
            f"first let {program} make it Secondary there: {found.typed(found.ways.demote, victim)}")
