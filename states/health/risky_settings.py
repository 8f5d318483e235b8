"""The settings of drbd.conf(5), for DRBD 8.4 and 9, by which a resource can lose data. The policies after a split brain
are missing here, because `up` has a rule for them (`model/connection_settings.py`)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from attrs import frozen

from states.health.problem_kinds import UNGUARDED
from states.model.facts import ClusterFacts
from states.model.goal import Goal, WantedResource
from states.model.problem import Problem, ProblemKind, Severity, SideOf
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, advise_decision
from states.model.write_guards import nodes_lacking_quorum_or_fencing
from states.rules.other_cluster_managers import find_resource_manager

RISKY_SETTING = ProblemKind("risky-setting", Severity.NOTICE)
HANDLER_MISSING = ProblemKind("handler-missing", Severity.WARNING)


@frozen
class ResourceSettings:
    """One resource as one node defines it. `values`: by the option's name. `primaries`: how many cluster.toml wants."""

    values: Mapping[str, str]
    copies: int = 2
    primaries: int = 1

    def is_set(self, option: str, default: str = "no") -> bool:
        """Whether the option has another value than its default."""
        return self.values.get(option, default) != default


@frozen
class Risk:
    """`values`: those of the option that have the risk; empty for all. `applies`: a further condition. `harm` follows
    the setting in a sentence. `is_grave`: there is no good reason to keep the setting."""

    option: str
    values: tuple[str, ...]
    harm: str
    remedy: str
    is_grave: bool = False
    applies: Callable[[ResourceSettings], bool] = lambda _: True


def _has_no_majority(found: ResourceSettings) -> bool:
    quorum = found.values["quorum"]
    return quorum.isdecimal() and 0 < 2 * int(quorum) <= found.copies


POWER_CUT, UNLESS_PROTECTED = (
    "a power cut can lose confirmed writes",
    "remove it, unless a battery protects every cache",
)
REMOVE, BOTH_WRITE = "remove it", "both nodes can go on writing when they lose each other"
RISKS: tuple[Risk, ...] = (
    Risk(
        "protocol",
        ("A", "B"),
        "writes are confirmed before the other disk has them, so a take-over can lose the last ones",
        "write `protocol C`",
    ),
    Risk(
        "on-congestion",
        ("pull-ahead", "disconnect"),
        "the other copy falls behind under load, and lacks confirmed writes then",
        REMOVE,
    ),
    Risk("disk-flushes", ("no",), POWER_CUT, UNLESS_PROTECTED),
    Risk("md-flushes", ("no",), "the copies can differ unnoticed after a power cut", UNLESS_PROTECTED),
    Risk(
        "disk-drain",
        ("no",),
        "writes can reach the other disk in a wrong order, so a crash can damage the file system",
        REMOVE,
        is_grave=True,
    ),
    Risk("disk-barrier", ("yes",), "DRBD relies on barriers, which today's kernels may ignore", REMOVE, is_grave=True),
    Risk(
        "disk-timeout",
        (),
        "a disk that answers late can overwrite memory that has other data by then",
        REMOVE,
        is_grave=True,
        applies=lambda found: found.is_set("disk-timeout", "0"),
    ),
    Risk(
        "on-io-error",
        ("pass_on",),
        "a failing disk stays in use, and its copy has bad blocks",
        "write `on-io-error detach`",
    ),
    Risk(
        "on-io-error",
        ("call-local-io-error",),
        "no handler deals with a failing disk",
        "write `on-io-error detach`",
        applies=lambda found: "local-io-error" not in found.values,
    ),
    Risk(
        "size",
        (),
        "DRBD cuts the device to that size, even if the file system is larger",
        "remove it, or keep it as large as the file system",
        applies=lambda found: found.is_set("size", "0"),
    ),
    Risk(
        "csums-alg",
        ("crc32", "crc32c"),
        "a resync can skip a block that differs, because the checksum is short",
        "write `csums-alg sha256`",
    ),
    Risk(
        "rr-conflict",
        ("violently",),
        "a resync can overwrite a Primary below its mounted file system",
        REMOVE,
        is_grave=True,
    ),
    Risk(
        "rr-conflict", ("call-pri-lost", "auto-discard"), "DRBD gives up one node's last writes without asking", REMOVE
    ),
    Risk(
        "always-asbp",
        ("yes",),
        "the policies after a split brain also discard data whose history is unclear",
        REMOVE,
        applies=lambda found: any(found.is_set(f"after-sb-{n}pri", "disconnect") for n in range(3)),
    ),
    Risk(
        "allow-two-primaries",
        ("yes",),
        "both nodes can mount the device, which destroys a file system such as ext4",
        "remove it, unless live migration needs it",
        applies=lambda found: found.primaries < 2,
    ),
    Risk(
        "become-primary-on",
        (),
        "DRBD's boot script can promote a node that has old data",
        "remove it, and let `orchestrate up` promote",
    ),
    Risk("quorum", (), BOTH_WRITE, "write `quorum majority`", is_grave=True, applies=_has_no_majority),
    Risk(
        "fencing",
        ("resource-only",),
        "two Primaries go on writing while the handler runs",
        "write `fencing resource-and-stonith`",
        applies=lambda found: found.primaries == 2,
    ),
    Risk(
        "fencing",
        ("resource-only", "resource-and-stonith"),
        "no node is ever fenced, because there is no `fence-peer` handler",
        "name a handler, or remove it",
        is_grave=True,
        applies=lambda found: "fence-peer" not in found.values,
    ),
    Risk(
        "fence-peer",
        (),
        f"{BOTH_WRITE}, because DRBD calls that handler only with a `fencing` policy",
        "write `fencing resource-and-stonith`, or remove it",
        applies=lambda found: not found.is_set("fencing", "dont-care") and not found.is_set("quorum", "off"),
    ),
)


def risky_setting_findings(resource: str, by_node: Mapping[str, ResourceSettings]) -> Iterator[Problem]:
    """Yield one finding for each risk that the resource has on some node."""
    for risk in RISKS:
        values = {node: found.values[risk.option] for node, found in by_node.items() if _has_risk(found, risk)}
        if values:
            value = next(iter(values.values()))
            yield Problem(
                RISKY_SETTING,
                resource,
                f"with this `{risk.option}`, {risk.harm}",
                f"`{risk.option} {value};` in DRBD's configuration on {' and '.join(values)}",
                advise_decision(f"{risk.remedy}. Then type on both nodes: drbdadm adjust {resource}"),
                Severity.WARNING if risk.is_grave else Severity.NOTICE,
                cause=risk.option,
            )


def _has_risk(found: ResourceSettings, risk: Risk) -> bool:
    value = found.values.get(risk.option)
    return value is not None and value in (risk.values or (value,)) and risk.applies(found)


def missing_handler_finding(resource: str, node: str, program: str) -> Problem:
    """Return the finding that a node lacks the program of the resource's `fence-peer`."""
    return Problem(
        HANDLER_MISSING,
        node,
        f"DRBD cannot fence the other node for {resource}, because its handler is missing",
        f"`fence-peer` names {program}, which is no program on {node}",
        advise_decision(f"install it, or change `fence-peer` and `fencing` of {resource} in DRBD's configuration"),
    )


def missing_safeguard_problems(facts: ClusterFacts, wanted: WantedResource) -> Iterator[Problem]:
    """Yield a problem for each node that could go on writing if it were cut off."""
    for node, words in nodes_lacking_quorum_or_fencing(facts, wanted):
        seen = facts.node(node).reachable
        said = (
            f"{wanted.name} on {node} {'runs' if seen else 'was last seen'} with {words}, so {node} could write while "
            "it is cut off"
        )
        away = Advice(first=ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make {node} reachable", node))
        yield Problem(
            UNGUARDED,
            SideOf(wanted.name, node),
            "it runs without the quorum or fencing that is wished",
            said,
            restore_settings_advice(facts, wanted, node) if seen else away,
        )


def why_takeover_is_disabled(goal: Goal, facts: ClusterFacts) -> str:
    """Return a sentence that says why DRBD's running settings rule out a take-over, or "" if they do not. The sentence
    replaces the promise about a lost node."""
    for wanted in goal.resources:
        for node, words in nodes_lacking_quorum_or_fencing(facts, wanted):
            runs = "runs" if facts.node(node).reachable else "may run"
            return f"Nothing is taken over while {wanted.name} on {node} {runs} with {words}."
        for side in facts.resource_sides(wanted.name, wanted.nodes) if wanted.on_no_quorum else ():
            if side.configured and side.in_force is not None and not side.on_no_quorum:
                return f"Nothing is taken over, because DRBD on {side.node} has no quorum."
            if side.in_force is not None and wanted.tie_breaker in side.in_force.voteless:
                return (
                    f"Nothing is taken over, because DRBD on {side.node} does not count the vote of "
                    f"{wanted.tie_breaker}."
                )
    return ""


def restore_settings_advice(facts: ClusterFacts, wanted: WantedResource, node: str) -> Advice:
    """How the wished settings of a resource come into force on a node."""
    if find_resource_manager(facts, wanted.name) is not None:
        return Advice("to load the settings of its file", ("drbdadm", "adjust", wanted.name), node)
    return Advice("to put the wished settings into force", UP)
