"""The problems that follow from the nodes' symptoms, and how they change the next step."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence

from states.diagnosis.failed_step import task_if_disk_has_failed
from states.health.unserved import LOCKS_WAIT, SHARE_REFUSES, WRITES_WAIT
from states.history.records import read_step_key
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.problem import Depth, LayerOnNode, Problem, ProblemKind, Severity, SideOf, worst_first
from states.model.remedy import (
    CHECK,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_edit,
    advise_repair,
    orchestrate_command,
)
from states.model.state_enums import DiskState, Layer, Role
from states.model.usual_errors import way_on
from states.planning.plan import build_plan
from states.planning.waiting_advice import advise_power_cut
from states.subjects.symptoms.facts import STALL_SECONDS, BreakCause, ConnectionBreak, NodeSymptoms

LOCK_WAIT_SECONDS = 60
"""After so long, an SMB client gives a request up."""


def waiting_lock_problems(goal: Goal, facts: ClusterFacts, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    """Yield a problem if a task has waited too long for a lock of GFS2. A node is blamed only if its kernel has lost a
    request, because the other node may be the one that holds the lock."""
    waiting = {seen.node: [one for one in seen.lock_waiters if one[0] >= LOCK_WAIT_SECONDS] for seen in nodes}
    if not any(waiting.values()) or any(_explains_the_wait(facts, seen) for seen in nodes):
        return
    node = max((seen for seen in nodes if waiting[seen.node]), key=lambda seen: seen.has_lost_lock_request)
    seconds, name = max(waiting[node.node])
    evidence = f"{name} on {node.node} has waited for at least {seconds} s"
    advice = advise_decision("find the node that holds the lock", "locks-wait")
    if node.has_lost_lock_request:
        evidence += ", and that node's kernel has lost a request for a lock"
        advice = advise_power_cut(goal, facts, node.node)
    yield Problem(LOCKS_WAIT, goal.cluster, "some files hang, because GFS2 waits for their locks", evidence, advice)


def _explains_the_wait(facts: ClusterFacts, seen: NodeSymptoms) -> bool:
    node = facts.node(seen.node)
    return (
        bool(seen.waiting)
        or any(side.suspended for _, side in node.sides)
        or any(fact.awaits_fencing or fact.needs_reboot for fact in node.layers)
    )


STEP_FAILED = ProblemKind("step-failed", Severity.WARNING)
FAILED_ON_STANDBY = ProblemKind("failed-on-standby", Severity.NOTICE)
LARGE_PACKETS_LOST = ProblemKind("large-packets-lost", Severity.WARNING, depth=Depth.NETWORK)
PACKETS_LOST = ProblemKind("packets-lost", Severity.WARNING, depth=Depth.NETWORK)
BUFFERS_CHANGED = ProblemKind("buffers-changed", Severity.WARNING)
DIGEST_FAILED = ProblemKind("digest-failed", Severity.WARNING)
CONNECTION_BREAKS = ProblemKind("connection-breaks", Severity.NOTICE)
FILE_SYSTEM_ERRORS = ProblemKind("file-system-errors", Severity.WARNING)
ADDRESS_TAKEN = ProblemKind("address-taken", Severity.WARNING)
MAYBE_RESTORED = ProblemKind("maybe-restored", Severity.NOTICE)
SYSTEM_DISK_FULL = ProblemKind("system-disk-full", Severity.WARNING, comes_first=True, depth=Depth.NODE)
ALARM_KINDS = (
    SYSTEM_DISK_FULL,
    WRITES_WAIT,
    LOCKS_WAIT,
    LARGE_PACKETS_LOST,
    PACKETS_LOST,
    BUFFERS_CHANGED,
    DIGEST_FAILED,
    FILE_SYSTEM_ERRORS,
    ADDRESS_TAKEN,
    SHARE_REFUSES,
)
"""A failed step has the alarms of its layer and of its repair."""

HOUR_SECONDS, DAY_SECONDS, WEEK_SECONDS = 3600, 86400, 7 * 86400
FREQUENT_BREAKS = 3
"""In one day. Fewer are explained by a power cut, or by work on the network."""
STUCK_RESENDS = 4
"""TCP has then tried one packet for 3 s or more. A link that is only full does not lose the same packet so often."""
QUIET_SECONDS = dict.fromkeys((PACKETS_LOST.code, LARGE_PACKETS_LOST.code), 300.0)
"""After which these alarms end. A bad link shows only while DRBD is connected, and one packet is stuck."""


def symptom_problems(
    goal: Goal, facts: ClusterFacts, nodes: Sequence[NodeSymptoms], verified_ago: Mapping[str, float]
) -> tuple[Problem, ...]:
    """Return the problems that the nodes' symptoms show, the worst first. `verified_ago`: seconds since the last
    complete verify of each resource began."""
    found = [*_failed_steps(goal, facts, nodes), *_damaged_file_systems(goal, nodes), *_full_system_disks(nodes)]
    found += waiting_lock_problems(goal, facts, nodes)
    for name in (wanted.name for wanted in goal.resources):
        lost = worst_first(_lost_packets(name, nodes))[:1]  # both ends see the same fault
        found += (*lost, *_waiting_writes(name, nodes, lost))
        found += _broken_connections(name, nodes)
        found += _standbys_that_may_be_restored(name, facts, nodes, verified_ago.get(name, WEEK_SECONDS))
    return worst_first(found)


def next_step_with_symptoms(planned: Advice | None, problems: Sequence[Problem]) -> Advice | None:
    """The planned step, unless it repeats what has failed or waits for packets that do not arrive."""
    serious = [one for one in problems if one.severity is not Severity.NOTICE]
    blocking: tuple[ProblemKind, ...] = ()
    if planned is None or (planned.first is not None and planned.first.kind is ManualTaskKind.WAIT):
        blocking = (WRITES_WAIT, LOCKS_WAIT, LARGE_PACKETS_LOST, PACKETS_LOST, SHARE_REFUSES)
        blocking += (FILE_SYSTEM_ERRORS,) if planned is None else ()
    elif planned.first is None and planned.command == UP:
        blocking = (STEP_FAILED,)
    causes = [one for one in serious if one.kind.comes_first]
    return next((one.advice for one in causes or serious if one.kind in blocking or one.kind.comes_first), planned)


def is_explained_by_maintenance(storage_nodes: Sequence[str], facts: ClusterFacts, problem: Problem) -> bool:
    """Whether a node in maintenance explains this problem. Work on one node explains its own symptoms and those of the
    link, but not what happens to the clients of the other node. A stored alarm has kept only the code of its kind."""
    kept = {name for name in storage_nodes if facts.node(name).maintenance}
    if isinstance(problem.subject, LayerOnNode | SideOf):
        return problem.subject.node in kept
    if kept and problem.code == WRITES_WAIT.code:
        return all(facts.node(name).side(problem.about).role is not Role.PRIMARY for name in set(storage_nodes) - kept)
    return bool(kept) and problem.code not in (ADDRESS_TAKEN.code, LOCKS_WAIT.code, FILE_SYSTEM_ERRORS.code)


def address_taken_problem(service: str, address: str, asker: str, mac: str) -> Problem:
    """Return the problem that a machine outside the cluster answers for the address of a service."""
    return Problem(
        ADDRESS_TAKEN,
        service,
        f"another machine has {address}, so clients may reach that machine instead",
        f"{mac} answers when {asker} asks for that address, and no node has this MAC address",
        advise_edit(f"take {address} from that machine, or write a free `address` in [service.{service}]", UP),
    )


def _full_system_disks(nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    for seen in (one for one in nodes if one.full_mounts):
        full, first = " and ".join(seen.full_mounts), shlex.quote(seen.full_mounts[0])
        task = f"on {seen.node}, make room in {full}. `du -xh {first} | sort -h | tail` shows what takes it"
        evidence = "Samba and a take-over have to write there"
        yield Problem(
            SYSTEM_DISK_FULL,
            seen.node,
            f"{seen.node} has no room in {full}",
            evidence,
            advise_repair(seen.node, task, UP),
        )


def _failed_steps(goal: Goal, facts: ClusterFacts, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    failures = [(seen.node, one) for seen in nodes for one in seen.failures]
    planned = {item.step.key for item in build_plan(goal, facts).items if item.step is not None} if failures else set()
    for node, one in failures:
        what = f"the last attempt to {one.what} has failed"
        if one.key in planned:
            disk = task_if_disk_has_failed(read_step_key(one.key).kind, node, one.said)
            advice = Advice(command=UP, first=disk) if disk else advise_repair(node, one.task, UP)
            yield Problem(STEP_FAILED, node, what, one.said, advice)
        elif one.starts and facts.node(node).layer(one.starts).state is Layer.DOWN:
            advice = advise_repair(node, f"{one.task}. Then try that node with `orchestrate move`")
            if goal.stack is not None and goal.stack.profile.fails_over:
                yield Problem(FAILED_ON_STANDBY, node, f"{what}, so a take-over may fail, too", one.said, advice)


def _waiting_writes(resource: str, nodes: Sequence[NodeSymptoms], lost: Sequence[Problem]) -> Iterator[Problem]:
    """Yield a problem if DRBD completes no writes on this resource. A disk is blamed only if writes wait for it, and
    the network only if it loses packets."""
    waiting = [(seen.node, one) for seen in nodes for one in seen.waiting if one.resource == resource]
    for writer, above in [(node, one) for node, one in waiting if not one.disk][:1]:
        node, cause = next(((node, one) for node, one in waiting if one.disk), (writer, above))
        what = f"clients wait, because DRBD on {writer} has completed no write for {STALL_SECONDS} s"
        if cause.disk:
            what = f"clients wait, because the disk of {node} stands still"
            seen = f"{cause.disk} on {node} and DRBD on {writer} have completed no write for {STALL_SECONDS} s"
            tools = "`dmesg`, `smartctl` and `dmsetup info`"
            task = way_on(cause.said, f"test {cause.disk} and what lies below it, with {tools}")
            advice = advise_repair(node, f"on {node}, {task}", CHECK)
        elif lost:
            seen, advice = lost[0].what, lost[0].advice
        else:
            seen = "no disk was seen to stand still, and no packet to be lost"
            task = "look on both nodes for a suspended volume with `dmsetup info`, and for a blocked task with `dmesg`"
            advice = advise_repair("", task, CHECK)
        quoted = f'. The kernel of {node} said: "{cause.said}"' if cause.said else ""
        yield Problem(WRITES_WAIT, resource, what, seen + quoted, advice)


def _damaged_file_systems(goal: Goal, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    met = [one for seen in nodes for one in (*seen.file_systems, *seen.recorded_damage)]
    for name in (wanted.name for wanted in goal.resources):
        worst = max((one for one in met if one.resource == name), key=lambda one: one.needs_repair, default=None)
        if worst is None:
            continue
        if goal.stack is None or not any(one.spec.name == "mount" for one in goal.stack.layers_on_resource(name)):
            advice = advise_decision("choose a time to check it, because clients are not served meanwhile", "fsck")
        elif worst.needs_repair:
            cost = "Clients cannot work while the repair runs"
            advice = Advice("to repair it", orchestrate_command("fsck", "--repair", name), cost=cost)
        else:
            advice = Advice("to check it, while clients go on working", orchestrate_command("fsck", name))
        what = f"the file system at {worst.device} {'is' if worst.needs_repair else 'may be'} damaged"
        yield Problem(FILE_SYSTEM_ERRORS, name, what, worst.said, advice)


def _breaks_within(seconds: float, resource: str, seen: NodeSymptoms) -> list[ConnectionBreak]:
    return [one for one in seen.breaks if one.resource == resource and one.seconds_ago < seconds]


def _advise_network_repair(words: str) -> Advice:
    return Advice(command=CHECK, first=ManualTask(ManualTaskKind.REPAIR_NETWORK, words))


def _lost_packets(resource: str, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    """Yield a problem for each replication path that loses packets. Lost pings alone are a note, because some firewalls
    drop only large pings."""
    paths = [(seen.node, one) for seen in nodes for one in seen.paths if one.resource == resource]
    causes = {one.cause for seen in nodes for one in _breaks_within(HOUR_SECONDS, resource, seen)}
    suffers = BreakCause.SEND_TIMEOUT in causes or any(one.resent >= STUCK_RESENDS for _, one in paths)
    for node, path in sorted(paths, key=lambda one: not one[1].lost_bytes):
        network = f"the network from {node} to {path.peer}"
        if path.lost_bytes:
            yield Problem(
                LARGE_PACKETS_LOST,
                resource,
                f"{network} loses large packets, so writes and resyncs {'' if suffers else 'may '}stand still",
                f"small pings pass, and those of {path.lost_bytes} bytes, the MTU of {path.interface}, do not",
                _advise_network_repair(
                    f"give every port between the nodes an MTU of {path.lost_bytes} or more, or lower the MTU on both nodes"
                ),
                Severity.WARNING if suffers else Severity.NOTICE,
            )
        elif path.resent >= STUCK_RESENDS:
            yield Problem(
                PACKETS_LOST,
                resource,
                f"{network} loses DRBD's packets, so writes and resyncs stand still",
                f"TCP has sent one packet {path.resent} more times without an answer",
                _advise_network_repair("check the cables, the switch, the MTU and the firewalls between the nodes"),
            )


def _broken_connections(resource: str, nodes: Sequence[NodeSymptoms]) -> Iterator[Problem]:
    """Yield a problem if the connection breaks often, or over a checksum. A changed buffer also shows as a wrong digest
    at the other end, so that cause is checked first."""
    today = {seen.node: _breaks_within(DAY_SECONDS, resource, seen) for seen in nodes}
    for cause, kind, why, task in (
        (
            BreakCause.CHANGED_BUFFER,
            BUFFERS_CHANGED,
            "a program changes its data while DRBD sends it",
            "remove data-integrity-alg from DRBD's configuration on both nodes",
        ),
        (
            BreakCause.WRONG_DIGEST,
            DIGEST_FAILED,
            "data arrives with a wrong checksum",
            "test the network cards, the cables and the memory of both nodes",
        ),
    ):
        for node, breaks in today.items():
            if such := [one for one in breaks if one.cause is cause]:
                what, advice = f"the connection breaks because {why}", advise_decision(task, "data-integrity-alg")
                severity = Severity.WARNING if such[-1].seconds_ago < HOUR_SECONDS else Severity.NOTICE
                yield Problem(kind, resource, what, _describe_breaks(node, such), advice, severity)
                return
    node = max(today, key=lambda name: len(today[name]), default="")
    if node and len(today[node]) >= FREQUENT_BREAKS:
        advice = advise_decision("unless you have caused that, look up the kernel's reason", "symptoms")
        what = "the connection breaks again and again"
        yield Problem(CONNECTION_BREAKS, resource, what, _describe_breaks(node, today[node]), advice)


def _describe_breaks(node: str, breaks: Sequence[ConnectionBreak]) -> str:
    often = "once" if len(breaks) == 1 else f"{len(breaks)} times"
    last = breaks[-1]
    return f'{often} within a day. The kernel of {node} said {last.seconds_ago / 60:.0f} min ago: "{last.said}"'


def _standbys_that_may_be_restored(
    resource: str, facts: ClusterFacts, nodes: Sequence[NodeSymptoms], verified_ago: float
) -> Iterator[Problem]:
    """Yield a notice for each virtual standby that may have been restored from a snapshot. To DRBD a restored disk
    looks like one that has lost its power, so only a comparison tells them apart."""
    primaries = (seen for seen in nodes if facts.node(seen.node).side(resource).role is Role.PRIMARY)
    breaks = [one for seen in primaries for one in _breaks_within(min(verified_ago, WEEK_SECONDS), resource, seen)]
    for node in (facts.node(seen.node) for seen in nodes if seen.is_virtual):
        side = node.side(resource)
        ready = side.role is Role.SECONDARY and side.connected and side.disk is DiskState.UP_TO_DATE
        # a virtual machine may have booted before its peer misses it
        if ready and any(-60 < one.seconds_ago - node.uptime < DAY_SECONDS for one in breaks):
            yield Problem(
                MAYBE_RESTORED,
                SideOf(resource, node.name),
                "if this virtual machine was restored from a snapshot, its copy is old although DRBD calls it UpToDate",
                "the Primary lost it without notice, it has booted, and the copies were not compared since",
                advise_decision("if it was restored, have it copied anew before it serves", "restored"),
            )
