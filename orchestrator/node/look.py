"""Reads the output of one look. Pure. The script on the node is `look.sh` beside this file.

A section that is missing, cut off or unreadable leaves its facts UNKNOWN. Nothing here raises for what a node
prints.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from orchestrator.config import Config
from orchestrator.drbd.look import SCRIPT as DRBD_SCRIPT
from orchestrator.drbd.look import (
    ExpectedResource,
    drbd_generation,
    drbd_prerequisite_facts,
    parse_drbd_version,
    read_resource_definition,
    read_resource_state,
)
from orchestrator.drbd.other_resources import resources_not_in_config
from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.profiles import read_stack_layer_facts
from orchestrator.layers.state_reader_helpers import count_smb_sessions, missing_programs
from orchestrator.node.job_record import parse_jobs
from orchestrator.node.other_managers import ConfiguredResource, find_other_cluster_managers
from orchestrator.node.records import parse_node_records, parse_supervisor_lock
from orchestrator.subjects.fencing import node_facts as fencing_node_facts
from orchestrator.subjects.installation import node_facts as installation_node_facts
from orchestrator.text.output_sections import OutputSections, parse_seconds
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.consent import RecoveryRecord
from states.model.distributions import PACKAGES, parse_os_release
from states.model.facts import NodeFacts, OperationClaimFact
from states.model.fast_evolve import evolve
from states.model.state_enums import Node

SCRIPT = "\n".join(
    (
        read_scripts("node/look.sh", "node/look_managers.sh", "node/look_records.sh", "node/look_supervisor_lock.sh"),
        read_scripts("node/look_job.sh", "node/load.sh", "firewall/look.sh"),
        fencing_node_facts.LOOK_SCRIPT,
        installation_node_facts.LOOK_SCRIPT,
        DRBD_SCRIPT,
    )
)
"""The functions that look at a node of any cluster. Those of a profile follow them."""


FactsReader = Callable[[OutputSections], dict[str, Any]]
"""Reads some fields of NodeFacts from a look."""


def readers_of_subjects(config: Config | None, node: str) -> tuple[FactsReader, ...]:
    """Without a configuration, they read only what needs no comparison with it."""
    return fencing_node_facts.facts_reader(config, node), installation_node_facts.facts_reader(config, node)


def node_facts_from_sections(
    name: str,
    sections: OutputSections,
    expected: tuple[ExpectedResource, ...],
    seen_at: float,
    stack: ExpectedStack | None = None,
    readers: Iterable[FactsReader] = (),
) -> NodeFacts:
    """Read the facts of one node from the sections of a look. If the look was cut off, the node is UNREACHABLE, with
    that as the reason."""
    head = dict(line.partition(" ")[::2] for line in (sections.get("node") or "").splitlines())
    if not sections.whole or "boot_id" not in head:
        return NodeFacts(name, Node.UNREACHABLE, seen_at, "its answer was cut off")
    version = parse_drbd_version(sections.get("proc-drbd") or "")
    read = {one.resource: read_resource_definition(name, sections, one, drbd_generation(version)) for one in expected}
    # a node without storage has none of it
    drbd = drbd_prerequisite_facts(sections, expected, read) if expected else ()
    layers = drbd + (read_stack_layer_facts(sections, stack) if stack is not None else ())
    seen = [(one, (one.resource, read_resource_state(name, sections, one, read[one.resource]))) for one in expected]
    updates = sections.get("updates")
    of_subjects = {
        key: value for one in readers or readers_of_subjects(None, name) for key, value in one(sections).items()
    }
    lacks = of_subjects["installation"].lacks if "installation" in of_subjects else ()
    return NodeFacts(
        name,
        Node.REACHABLE,
        seen_at,
        "",
        head["boot_id"],
        head.get("hostname", ""),
        parse_seconds(head.get("uptime", "")),
        sections.ended,
        drbd_generation(version),
        version,
        layers,
        tuple([side for one, side in seen if one.tie != name]),
        _parse_step_claims(sections.get("claims") or ""),
        tie_breakers=tuple([side for one, side in seen if one.tie == name]),
        off=tuple((sections.get("off") or "").split()),
        freeze_uptimes=tuple(parse_seconds(word) / 100 for word in (sections.get("froze") or "").split()),
        off_since=parse_seconds(sections.get("off-since") or "") / 100,
        **_parse_recovery_records(sections.get("recovery") or ""),
        **of_subjects,
        waiting_updates=None if updates is None else tuple(updates.split()),
        records=parse_node_records(sections.get("kept")),
        maintenance=(sections.get("maintenance") or "").strip(),
        lease_holder=_current_lease_holder(
            sections.get("lease") or "", head["boot_id"], parse_seconds(head.get("uptime", ""))
        ),
        lease_epoch=int(parse_seconds((sections.get("lease") or "").strip().partition(" ")[0])),
        jobs=parse_jobs(sections, head["boot_id"], parse_seconds(head.get("uptime", ""))),
        sessions=count_smb_sessions(sections),
        watcher_logged_in=bool((sections.get("watcher") or "").strip()),
        watcher=parse_supervisor_lock(sections.get("watcher") or ""),
        user=head.get("user", ""),
        next_version=head.get("next_version", ""),
        to_install=_package_install_command(sections, bool(expected), stack, lacks),
        unwatched=resources_not_in_config(
            name, sections, {place.minor for one in expected for _, place in one.labelled_volumes}, read
        ),
        managers=find_other_cluster_managers(
            sections, tuple(ConfiguredResource(one.resource, one.minor, one.disk) for one in expected)
        ),
    )


def _package_install_command(
    sections: OutputSections, drbd: bool, stack: ExpectedStack | None, lacks: tuple[str, ...]
) -> str:
    """The command that installs what the node lacks, in the words of its distribution."""
    here = parse_os_release(sections.get("os") or "")
    if here is None:
        return ""
    missing = missing_programs(sections.get("packages") or "") + [name for name in lacks if name in PACKAGES]
    if drbd:
        missing += missing_programs(sections.get("os") or "")
        missing += ["drbd.ko"] if (sections.get("proc-drbd") or "").strip() in ("absent", "absent none") else []
    if stack is not None:
        missing += (name for one in stack.profile.subjects for name in one.missing_programs(sections, stack))
    return here.install_command(tuple(missing))


def _current_lease_holder(text: str, boot_id: str, uptime: float) -> str:
    """The holder of the lease, from its file `EPOCH HOLDER BOOT UNTIL`. A lease from an earlier boot has no
    holder."""
    words = text.split()
    if len(words) != 4 or words[1] == "-" or words[2] != boot_id or not words[3].isdecimal():
        return ""
    return words[1] if int(words[3]) > uptime else ""


def _parse_step_claims(text: str) -> tuple[OperationClaimFact, ...]:
    found: list[OperationClaimFact] = []
    for line in text.splitlines():
        words = line.split()
        if words[:1] == ["claim"] and len(words) >= 4:
            found.append(OperationClaimFact(words[1], words[2], words[3], None, running=False))
        elif words[:1] == ["outcome"] and found and words[-1].isdecimal():
            found[-1] = evolve(found[-1], code=int(words[-1]))
        elif words == ["running"] and found:
            found[-1] = evolve(found[-1], running=True)
    return tuple(found)


def _parse_recovery_records(text: str) -> dict[str, Any]:
    """The records of recoveries on the node, and the resources whose record cannot be read. An unread record does
    not mean that there is none."""
    found, unread = [], []
    for line in text.splitlines():
        resource, _, words = line.partition(" ")
        try:
            found.append(RecoveryRecord.parse(resource, words))
        except ValueError:
            unread.append(resource)
    return {"recoveries": tuple(found), "unreadable_recoveries": tuple(unread)}
