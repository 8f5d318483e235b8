"""Rule other-manager: only one program may manage a resource. Where another one does, we look and explain, and leave it
alone.

A split brain is ended together with that program: Pacemaker is told to pause, and the others have to be paused by hand.
Roles stay theirs.
"""

from __future__ import annotations

from attrs import frozen

from states.model.facts import ClusterFacts, OtherManagerFact
from states.model.goal import Goal, Refused, WantedResource
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.state_enums import Direction, Role
from states.model.step_definition import StepKind

RULE = "other-manager"


@frozen
class ManagerCommands:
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


MANAGER_COMMANDS = {
    "Pacemaker": ManagerCommands(
        "pacemaker",
        "`crm_mon -1`",
        "`pcs resource enable {0}` (crmsh: `crm resource start {0}`)",
        "`pcs resource disable {0}` (crmsh: `crm resource stop {0}`)",
        "`crm_attribute --name maintenance-mode --update true`, then `systemctl disable --now pacemaker` on both nodes",
        demote="`crm_resource --resource {0} --ban --promoted --node {1}`, then run the same command again. "
        "After the recovery: `crm_resource --resource {0} --clear`",
        page="pacemaker",
    ),
    "drbd-reactor": ManagerCommands(
        "drbd-reactor",
        "`drbd-reactorctl status {0}`",
        "`drbd-reactorctl enable {0}`",
        "`drbd-reactorctl disable --now {0}`",
        "`drbd-reactorctl disable {0}` on both nodes",
    ),
    "LINSTOR": ManagerCommands(
        "linstor-satellite",
        "`linstor resource list`",
        "`linstor resource activate NODE {0}`",
        "`linstor resource deactivate NODE {0}`",
    ),
    "Ganeti": ManagerCommands(
        "ganeti-noded", "`gnt-instance list`", "`gnt-instance startup INSTANCE`", "`gnt-instance shutdown INSTANCE`"
    ),
    "Proxmox": ManagerCommands("pve-cluster", "`pvesm status`", "`qm start VMID`", "`qm shutdown VMID`"),
    **{
        program: ManagerCommands(
            unit,
            f"`systemctl status {unit}`",
            f"`systemctl start {unit}`",
            f"`systemctl stop {unit}`, first on the standby",
            page="keepalived",
        )
        for program, unit in (("keepalived", "keepalived"), ("Heartbeat", "heartbeat"))
    },
}


@frozen
class DetectedManager:
    """The program that manages a resource, and the nodes on which it was seen."""

    fact: OtherManagerFact
    nodes: tuple[str, ...]

    @property
    def manager_commands(self) -> ManagerCommands:
        """What is typed to that program."""
        return MANAGER_COMMANDS[self.fact.program]

    @property
    def supports_pausing(self) -> bool:
        """A recovery can tell it to leave the resource alone."""
        return can_manager_be_paused(self.fact)

    def format_command(self, command: str, node: str = "") -> str:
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

    def pause_instructions(self) -> str:
        """What is typed so that it leaves the resource alone, and afterwards so that it manages it again."""
        unit, running = self.manager_commands.unit, self.fact.runs
        if running and self.manager_commands.pause:
            return self.format_command(self.manager_commands.pause)
        stop, start = ("disable --now", "enable --now") if running else ("disable", "enable")
        return f"`systemctl {stop} {unit}` on both nodes (after the recovery: `systemctl {start} {unit}`)"

    def operator_instructions(self, direction: Direction | None = None) -> str:
        """There, or to it: to see the resource, and to start or stop it."""
        see = f"to see it there: {self.format_command(self.manager_commands.see)}"
        if self.fact.ours and direction is None:
            return f"{see}; to end the recovery: orchestrate recover-splitbrain {self.fact.resource}"
        if not self.fact.sure or not self.fact.runs:
            return (
                f"{see}; if `orchestrate` is to manage {self.fact.resource}: `systemctl disable --now "
                f"{self.manager_commands.unit}` on both nodes"
            )
        ways = {
            Direction.UP: f"to start it: {self.format_command(self.manager_commands.up)}",
            Direction.DOWN: f"to stop it: {self.format_command(self.manager_commands.down)}",
        }
        wanted = [ways[direction]] if direction is not None else [*ways.values()]
        if self.manager_commands.page and direction is not Direction.DOWN:
            wanted.append(f"to have `orchestrate` run it instead: orchestrate explain {self.manager_commands.page}")
        return "; ".join((see, *wanted))


def find_resource_manager(facts: ClusterFacts, resource: str) -> DetectedManager | None:
    """The program that manages a resource. A sure finding comes before a possible one, a running program before one
    that will start."""
    seen = [(fact, node.name) for node in facts.nodes for fact in node.managers if fact.resource == resource]
    if not seen:
        return None
    first = min((fact for fact, _ in seen), key=lambda fact: (not fact.sure, not fact.runs, fact.paused))
    return DetectedManager(
        first, tuple(name for fact, name in seen if (fact.program, fact.runs) == (first.program, first.runs))
    )


def refuse_foreign_managed_resource(goal: Goal, facts: ClusterFacts, wanted: WantedResource) -> Refused | None:
    """The refusal for a resource that is not ours to manage."""
    found = find_resource_manager(facts, wanted.name)
    if found is None:
        return None
    what = f"{goal.direction.value} {wanted.name}"
    if not is_operator_recovery(goal, wanted.name):
        return Refused(
            RULE,
            what,
            str(found),
            Advice(first=ManualTask(ManualTaskKind.DECIDE, found.operator_instructions(goal.direction))),
        )
    if found.fact.paused or found.supports_pausing:
        return None
    return Refused(
        RULE,
        what,
        str(found),
        f"first make {found.fact.program} leave {wanted.name} alone: "
        f"{found.pause_instructions()}; then run the same command again",
    )


def can_manager_be_paused(fact: OtherManagerFact) -> bool:
    """It has a maintenance mode for a single resource, and runs, so that it can be told."""
    return fact.program == "Pacemaker" and fact.sure and fact.runs


def is_operator_recovery(goal: Goal, resource: str) -> bool:
    """A human ends a split brain of that resource with this run."""
    return not goal.unasked and any(one.resource == resource for one in goal.consents)


def refuse_step_under_other_manager(
    facts: ClusterFacts, goal: Goal, resource: str, do: StepKind
) -> tuple[str, str] | None:
    """The rule: what was seen and what to type, or None."""
    if do.leaves_drbd_alone and not goal.unasked:
        return _refuse_pause_if_victim_primary(facts, goal, resource) if do.pauses_manager else None
    found = [(fact, node.name) for node in facts.nodes for fact in node.managers if fact.resource == resource]
    told = {fact.program for fact, _ in found if can_manager_be_paused(fact) and fact.paused}
    for fact, node in found:
        paused = fact.paused or (fact.program in told and not fact.runs)  # it reads that before it does anything
        if not (paused and is_operator_recovery(goal, resource) and not do.manager_only):
            return str(DetectedManager(fact, (node,))), DetectedManager(fact, (node,)).operator_instructions()
    return None


def _refuse_pause_if_victim_primary(facts: ClusterFacts, goal: Goal, resource: str) -> tuple[str, str] | None:
    """A program that is paused has to find the roles that it gave. So the victim has to be Secondary before."""
    found = find_resource_manager(facts, resource)
    victim = next((one.victim for one in goal.consents if one.resource == resource), "")
    if found is None or not victim or facts.node(victim).side(resource).role is not Role.PRIMARY:
        return None
    program = found.fact.program
    return (
        f"{program} has made {resource} Primary on {victim}, so that its data is in use there",
        f"first let {program} make it Secondary there: {found.format_command(found.manager_commands.demote, victim)}",
    )
