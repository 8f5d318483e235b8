"""What `check` says of layers that work: an unprotected mount, and what keeps clients out."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.boot_facts import BootFacts
from states.model.facts import ClusterFacts
from states.model.goal import Goal
from states.model.layer_names import plain_name
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_script, orchestrate_command
from states.model.state_enums import Layer
from states.rules.mixed_versions import version_conflicts

LAYER_WEAKNESS = ProblemKind("layer-weakness", Severity.NOTICE)
MOUNT_POINT_UNPROTECTED = ProblemKind("mount-point-unprotected", Severity.NOTICE)
SAMBA_VERSIONS_DIFFER = ProblemKind("samba-versions-differ", Severity.NOTICE)


def working_layer_findings(goal: Goal, facts: ClusterFacts) -> Iterator[Problem]:
    """The notes of every layer on every node."""
    for conflict in version_conflicts(goal.stack, facts) if goal.stack is not None else ():
        what = f"{plain_name(conflict.layer)} could not be started there now"
        how = Advice("to read how both nodes get the same version", orchestrate_command("explain", "updates"))
        yield Problem(SAMBA_VERSIONS_DIFFER, conflict.node, what, conflict.evidence, how)
    for node, fact in ((seen.name, one) for seen in facts.nodes for one in seen.layers):
        for what, advice in fact.notes:
            yield Problem(LAYER_WEAKNESS, node, what, f"{plain_name(fact.name)}: {fact.detail}", advice)
        if fact.kind == "sealed" and fact.state is Layer.DOWN:
            yield Problem(
                MOUNT_POINT_UNPROTECTED,
                node,
                "an empty mount point is not protected",
                fact.detail,
                Advice("to protect it", UP),
            )


CLIENTS_BLOCKED = ProblemKind("clients-blocked", Severity.NOTICE)
SHARE_LABEL = ProblemKind("share-label", Severity.NOTICE)


SERVICE_DISPLAY_NAMES = {"samba": "Samba", "nfs": "NFS"}


def client_access_findings(boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    """Notes only: clients may come from another network, and a share may be a folder with a label of its own."""
    for boot in boots:
        for one in boot.closed:
            zone = f" --zone={one.zone}" if one.zone else ""
            yield Problem(
                CLIENTS_BLOCKED,
                boot.node,
                f"firewalld does not let clients in to {SERVICE_DISPLAY_NAMES[one.service]}",
                f"{one.address} is in zone {one.zone or '?'}: {one.rule}",
                advise_script(
                    boot.node,
                    "to let them in",
                    f"firewall-cmd --permanent{zone} --add-service={one.service} && firewall-cmd --reload",
                ),
            )
        for mount, label in boot.labels:
            yield Problem(
                SHARE_LABEL,
                boot.node,
                f"SELinux may keep Samba out of {mount}",
                f"its label is {label}, and samba_export_all_rw is off",
                advise_script(
                    boot.node,
                    "to label it as a share",
                    f'semanage fcontext -a -t samba_share_t "{mount}(/.*)?" && restorecon -R "{mount}"',
                ),
            )
