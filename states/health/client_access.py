"""`orchestrate check`'s findings about what keeps clients out though everything runs: firewalld and SELinux. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from states.health.boot_facts import BootFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_script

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
