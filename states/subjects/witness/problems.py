"""What keeps the witness from deciding, and what weakens it. For `check`, `status` and the alarms."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from states.diagnosis.formatting import join_with_and
from states.health.problem_kinds import NO_GUARD
from states.model.facts import ClusterFacts, NodeFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, advise_edit
from states.model.witness import GuardFacts, WatchdogKind, WatchdogLimit, WitnessFault
from states.rules.invariants import BOOT_SECONDS

NO_WITNESS = ProblemKind("no-witness", Severity.WARNING)
MISPLACED = ProblemKind("witness-depends-on-node", Severity.WARNING)
FORGETS_KEYS = ProblemKind("witness-forgets-keys", Severity.NOTICE)
WEAK_WATCHDOG = ProblemKind("weak-watchdog", Severity.NOTICE)
UNSTOPPABLE_WATCHDOG = ProblemKind("unstoppable-watchdog", Severity.NOTICE)
NETWORK_SECONDS = 60.0
"""After a boot. Debian's installer writes `allow-hotplug`, so network-online.target is reached before the link is up."""
CHOOSE_ANOTHER = Advice(
    command=UP,
    first=ManualTask(ManualTaskKind.EDIT_CONFIG, "choose a witness that both nodes reach without each other"),
)
WEAK_WATCHDOGS = {
    WatchdogKind.SOFTWARE: "its watchdog is softdog, which does not reset a kernel or a virtual machine that stands still",
    WatchdogKind.NONE: "it has no watchdog",
}
FAULTS = {
    WitnessFault.SILENT: (
        "the witness does not answer {}",
        Advice(
            command=UP,
            first=ManualTask(ManualTaskKind.MAKE_REACHABLE, "switch the witness on, or repair the network to it"),
        ),
    ),
    WitnessFault.REFUSES: ("the witness refuses the login of {}", Advice("to put the nodes' keys there again", UP)),
    WitnessFault.UNFIT: (
        "the witness cannot record a decision for {}",
        Advice(
            command=UP, first=ManualTask(ManualTaskKind.REPAIR_NODE, "repair the witness, so that it can write to /tmp")
        ),
    ),
}


class WitnessTrouble(NamedTuple):
    """`what`: a sentence without its full stop."""

    what: str
    evidence: str
    advice: Advice


def why_unavailable(facts: ClusterFacts) -> WitnessTrouble | None:
    """Which nodes cannot use the witness, and what the first one has seen."""
    silent = [node for node in facts.nodes if node.reachable and not node.witness.answers]
    if not silent:
        return None
    first = silent[0].witness
    what, advice = FAULTS[first.fault]
    names = join_with_and(node.name for node in silent if node.witness.fault is first.fault)
    return WitnessTrouble(what.format(names), first.trouble or "it has not been tried yet", advice)


def _missing_parts(asking: Iterable[NodeFacts], guarded: Iterable[NodeFacts]) -> Iterator[Problem]:
    if silent := why_unavailable(ClusterFacts(tuple(asking))):
        yield Problem(
            NO_WITNESS, "witness", f"{silent.what}, so no node would take over", silent.evidence, silent.advice
        )
    for name in (node.name for node in guarded if node.witness.guard is None):
        what = f"no guard runs on {name}, so it would keep the service's address after it has lost"
        yield Problem(NO_GUARD, name, what, "its unit orchestrate-guard has no process", Advice("to start it", UP))


def witness_alarms(facts: ClusterFacts, kept: frozenset[str]) -> Iterator[Problem]:
    """`kept`: nodes in maintenance, or shutting down. A node that has just booted has tried nothing yet."""
    nodes = [node for node in facts.nodes if node.reachable and node.name not in kept]
    return _missing_parts(
        asking=(node for node in nodes if node.uptime > (NETWORK_SECONDS if node.witness.trouble else BOOT_SECONDS)),
        guarded=(node for node in nodes if node.uptime > BOOT_SECONDS),
    )


def set_up_findings(facts: ClusterFacts) -> Iterator[Problem]:
    """For `check`: the alarms without their delay, and weaknesses of the set-up."""
    nodes = [node for node in facts.nodes if node.reachable]
    yield from _missing_parts(nodes, nodes)
    if any(node.witness.rewrites_keys for node in nodes):
        yield Problem(
            FORGETS_KEYS,
            "witness",
            "the witness forgets the nodes' keys when it boots, unless they are in its own settings",
            "it has /conf/config.xml, as pfSense and OPNsense have",
            Advice(
                "to print them",
                ("sudo", "cat", "/etc/orchestrate/node/witness_lines"),
                nodes[0].name,
                first=ManualTask(ManualTaskKind.REPAIR_NODE, "in its user manager, add the two lines of the nodes"),
            ),
        )
    for node in nodes:
        yield from _findings_of_node(node, facts)


def _findings_of_node(node: NodeFacts, facts: ClusterFacts) -> Iterator[Problem]:
    found = node.witness
    if found.boot_id and found.boot_id == node.boot_id.replace("-", ""):
        what = f"the witness runs on {node.name}, and would fail with it"
        yield Problem(MISPLACED, "witness", what, "both have the same boot id", CHOOSE_ANOTHER)
    if found.routed_through_peer:
        peer = next(one.name for one in facts.nodes if one is not node)
        what = f"{node.name} reaches the witness through {peer}, so it could not take over"
        yield Problem(MISPLACED, "witness", what, f"its route has {peer} as the gateway", CHOOSE_ANOTHER)
    if found.guard is not None:
        yield from _watchdog_findings(node.name, found.guard)


def _watchdog_findings(node: str, guard: GuardFacts) -> Iterator[Problem]:
    if guard.watchdog in WEAK_WATCHDOGS:
        what = (
            f"{WEAK_WATCHDOGS[guard.watchdog]}. No data is at risk, but if it hangs it could keep the service's address"
        )
        which = (
            "a second watchdog, because Proxmox needs the first one"
            if guard.limit is WatchdogLimit.PROXMOX
            else "its hardware watchdog"
        )
        load = ManualTask(ManualTaskKind.REPAIR_NODE, f"load the driver of {which}", node)
        advice = Advice(command=("systemctl", "restart", "orchestrate-guard"), machine=node, first=load)
        if guard.limit is WatchdogLimit.UNWANTED:
            advice = advise_edit('remove the line watchdog = "none" from [witness]', UP)
        yield Problem(
            WEAK_WATCHDOG,
            node,
            what,
            guard.note,
            advice,
        )
    if guard.limit is WatchdogLimit.NOWAYOUT:
        what = "its watchdog cannot be stopped, so a long stall also resets it as the standby"
        repair = "give the watchdog's driver the option nowayout=0 in /etc/modprobe.d, then reboot the node"
        yield Problem(
            UNSTOPPABLE_WATCHDOG,
            node,
            what,
            guard.note,
            Advice(first=ManualTask(ManualTaskKind.REPAIR_NODE, repair, node)),
        )
