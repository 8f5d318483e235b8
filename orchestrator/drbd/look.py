"""Reads what a look says of DRBD: each resource, and the layers that it needs. Pure. It never raises for what a node
prints."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from attrs import frozen

from orchestrator.config.resource_on_node import VolumePlacement, volumes_with_drbdadm_names
from orchestrator.drbd.backing_disk import parse_backing_disk_facts
from orchestrator.drbd.connection_log import last_disconnect_reason, parse_connection_log
from orchestrator.drbd.definitions.compare_with_config import (
    DefinitionComparison,
    DefinitionTexts,
    compare_definition,
    with_origin_of_file,
)
from orchestrator.drbd.definitions.compare_with_kernel import compare_running_settings
from orchestrator.drbd.definitions.connection_settings import parse_no_quorum_policy, parse_running_net_settings
from orchestrator.drbd.events2 import (
    apply_drbd_event,
    as_unconfigured,
    may_have_new_identifiers,
    parse_events2_line,
    parse_events2_snapshot,
)
from orchestrator.drbd.lost_bitmap import kib_lost_from_bitmap
from orchestrator.drbd.proc_drbd import is_resync_stalled, parse_proc_drbd, parse_resync_rate
from orchestrator.drbd.room import device_growth_from_log, parse_room
from orchestrator.firewall.parse import FirewallPortState, ProtocolAndPort, firewall_state_of_ports
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import DrbdGeneration, LayerFact, NodeFacts
from states.model.fast_evolve import evolve
from states.model.resource_on_node import ResourceOnNode, join_volumes
from states.model.state_enums import ConnectionState, Layer

SCRIPT = read_scripts(
    "drbd/look.sh",
    "drbd/look_generation.sh",
    "drbd/look_definition.sh",
    "drbd/look_disk.sh",
    "drbd/look_growth.sh",
    "drbd/look_room.sh",
    "subjects/disk/sizes.sh",
)


@frozen
class ExpectedResource:
    """What a look is compared with for one resource. `file`: renders the file we would write for a generation of DRBD;
    None: do not compare. `peer`, `port`: where the peer listens. `disk`: our disk. `zeros`: read a whole blank disk.
    `ways`: the protocols and ports on which the peer has to be let in. `given`: the keys that cluster.toml has for the
    resource."""

    resource: str
    minor: int
    disk: str
    file: Callable[[DrbdGeneration], str] | None
    peer: str
    port: int
    zeros: bool = False
    ways: tuple[ProtocolAndPort, ...] = ()
    given: frozenset[str] = frozenset()
    node: str = ""  # the peer's name
    tie: str = ""  # the node without a disk that votes; on that node itself: its own name
    more: tuple[str, ...] = ()  # the addresses of further nodes that have to be let in
    as_found: bool = False  # others defined it
    # its volumes, if there are several or the only one is not as `minor` and `disk` say
    places: tuple[VolumePlacement, ...] = ()
    upgrades: bool = False  # cluster.toml wants DRBD 9

    @property
    def labelled_volumes(self) -> tuple[tuple[str, VolumePlacement], ...]:
        """Each volume, with the name that its sections of a look have."""
        return volumes_with_drbdadm_names(self.resource, self.places or (VolumePlacement(0, self.minor, self.disk),))


def parse_drbd_version(text: str) -> str:
    """The version of the module that is loaded or installed; "" if there is none."""
    match = re.search(r"^(?:version: |absent )(\d\S*)", text, re.MULTILINE)
    return match[1] if match else ""


def drbd_generation(version: str) -> DrbdGeneration:
    """Return the generation of DRBD that a version belongs to. 8.0 to 8.2 are not supported, because they name roles
    differently, so the checks on the node would not see them."""
    numbers = version.split(".")
    if numbers[0] == "9":
        return DrbdGeneration.V9
    return {"8.3": DrbdGeneration.V83, "8.4": DrbdGeneration.V84}.get(".".join(numbers[:2]), DrbdGeneration.UNKNOWN)


def drbd_prerequisite_facts(
    sections: OutputSections, expected: tuple[ExpectedResource, ...], read: dict[str, DefinitionComparison]
) -> tuple[LayerFact, ...]:
    """Return one fact for each layer that DRBD needs. A layer that several resources share gets the first of their
    facts that is not up."""
    facts = {
        "module": _module_layer_fact(sections.get("proc-drbd") or ""),
        "boot": _start_at_boot_layer_fact(sections.get("boot")),
    }
    for one in expected:
        defined = read[one.resource].defined
        for fact in (LayerFact("config", defined.state, defined.detail), _firewall_port_layer_fact(sections, one)):
            worst = facts.get(fact.name)
            facts[fact.name] = fact if worst is None or worst.state is Layer.UP else worst
    return tuple(facts.values())


def read_resource_definition(
    node: str, sections: OutputSections, one: ExpectedResource, generation: DrbdGeneration
) -> DefinitionComparison:
    """Read the definition of a resource. The drbdadm of 8.3 is not asked: there the resource's own file counts."""
    file = sections.get(f"file {one.resource}") or ""
    links = dict(line.split(maxsplit=1) for line in (sections.get("links") or "").splitlines() if " " in line.strip())
    for label, place in one.labelled_volumes:
        disk = re.search(r"^disk (\S+)$", sections.get(f"disk {label}") or "", re.MULTILINE)
        links |= {place.disk: disk[1]} if disk else {}
    dump = sections.get("definitions")
    told = DefinitionTexts(
        file if dump is None else dump,
        (sections.get("unreadable") or "").strip(),
        file,
        links,
        sections.get(f"source {one.resource}") or "",
    )
    read = compare_definition(
        node,
        one.resource,
        told,
        None if one.file is None else one.file(generation),
        one.given,
        frozenset(str(place.number) for _, place in one.labelled_volumes),
        one.as_found,
    )
    return with_origin_of_file(read, file) if one.upgrades else read


def _module_layer_fact(proc_drbd: str) -> LayerFact:
    said = proc_drbd.partition("\n")[0]
    if not said.startswith("absent"):
        return LayerFact("module", Layer.UP if said.startswith("version") else Layer.DOWN, said)
    if (version := said.removeprefix("absent").strip()) in ("", "none"):
        return LayerFact("module", Layer.DOWN, "the kernel module is not installed", not_installed=True)
    return LayerFact("module", Layer.DOWN, f"the kernel module is not loaded ({version} is installed)")


def _start_at_boot_layer_fact(text: str | None) -> LayerFact:
    if text is None:
        return LayerFact("boot", Layer.UNKNOWN, "not seen")
    units = text.split()
    return (
        LayerFact("boot", Layer.DOWN, " ".join(units), boot_links=tuple(units))
        if units
        else LayerFact("boot", Layer.UP, "nothing of DRBD starts at boot")
    )


def _firewall_port_layer_fact(sections: OutputSections, one: ExpectedResource) -> LayerFact:
    port = replication_port_state(sections, one)
    return LayerFact("port", port.state, port.detail, commands=port.commands)


def replication_port_state(sections: OutputSections, one: ExpectedResource) -> FirewallPortState:
    """The port layer with the commands that would open it."""
    text = sections.get("firewall")
    if ":" in one.peer:
        return FirewallPortState(Layer.UP, "not looked at: the rules for IPv6 are not read")
    return (
        FirewallPortState(Layer.UNKNOWN, "not seen")
        if text is None
        else firewall_state_of_ports(text, (one.peer, *one.more), one.ways or (("tcp", one.port),))
    )


def read_resource_state(
    node: str, sections: OutputSections, one: ExpectedResource, read: DefinitionComparison
) -> ResourceOnNode:
    """Read the state of one resource on one node, with all its volumes."""
    volumes = [_read_volume_state(node, sections, one, read, label, place) for label, place in one.labelled_volumes]
    return join_volumes(tuple(volumes))


def _read_volume_state(
    node: str,
    sections: OutputSections,
    one: ExpectedResource,
    read: DefinitionComparison,
    label: str,
    place: VolumePlacement,
) -> ResourceOnNode:
    side = ResourceOnNode(node).changed(
        filed=read.filed,
        due=read.due,
        defined=read.defined,
        number=place.number,
        metadata_on=place.metadata_device_and_index[0],
        named_in=_line_that_names_disk(node, sections, one, read.defined.place, place.disk),
    )
    if sections.get(f"resource {one.resource}") is None:
        return side
    side = _read_kernel_drbd_state(side, sections, one, label, place)
    if side.configured is None:
        return side
    kernel, marks, disk = (sections.get(f"{kind} {label}") or "" for kind in ("kernel", "marks", "disk"))
    others = tuple(link.peer for link in side.several_peers) or (one.tie,)
    resync = sections.get("proc-drbd") or "", place.minor, sections.get(f"progress {one.resource}") or "", place.number
    if is_resync_stalled(*resync):
        side = side.changed(stalled_at=side.out_of_sync)
    shown = sections.get(f"show {one.resource}") or ""
    side = side.changed(
        resync_rate=parse_resync_rate(*resync),
        running=parse_running_net_settings(shown),
        on_no_quorum=parse_no_quorum_policy(shown),
        **parse_backing_disk_facts(disk, path=place.disk),
        in_force=compare_running_settings(shown, node, read.wished, read.ends),
        room=parse_room(sections.get(f"room {label}") or "", shown, place.minor),
        growth=device_growth_from_log(sections.get("grown") or "", place.minor),
    )
    # the look has one line for each peer, without a name, in the order of the peers' numbers
    for line, link in enumerate(sorted(side.several_peers, key=lambda link: link.node_id) or side.connections[:1]):
        told = _connection_facts_from_log(
            kernel,
            marks,
            tuple(other for other in others if other != link.peer),
            connected=link.state is ConnectionState.CONNECTED,
        )
        if link.peer:
            told["identifiers"] = parse_backing_disk_facts(disk, line).get("identifiers")
        side = side.changed_towards(link.peer, **told)
    return side


def _line_that_names_disk(
    node: str, sections: OutputSections, one: ExpectedResource, defined_at: str, disk: str
) -> str:
    """Return FILE:LINE of the disk in a definition that others wrote, or "". The node's own section takes precedence
    over the lines that all nodes share."""
    if not one.as_found:
        return ""
    text = re.sub(r"#.*", "", sections.get(f"source {one.resource}") or sections.get(f"file {one.resource}") or "")
    named = [found.start() for found in re.finditer(rf'\bdisk\s+"?{re.escape(disk)}["\s;]', text)]
    if not named or not defined_at:  # it is in a file that this one includes
        return defined_at
    own = re.search(rf'\bresource\s+"?{re.escape(one.resource)}\b.*?\bon\s+"?{re.escape(node)}["\s{{]', text, re.DOTALL)
    at = next((start for start in named if own is not None and start >= own.end()), named[0])
    return f"{defined_at.partition(':')[0]}:{len(text[: at + 1].splitlines())}"


def _connection_facts_from_log(kernel: str, marks: str, others: tuple[str, ...], *, connected: bool) -> dict[str, Any]:
    """What the kernel's log tells of one connection. `others`: the node's other peers."""
    kernel = drop_lines_of_other_peers(kernel, *others)
    if connected or not kernel:
        return {
            "forgotten": kib_lost_from_bitmap(drop_lines_of_other_peers(marks, *others)) if connected else 0,
            "trouble": None,
            "log": None,
        }
    return {"forgotten": 0, "trouble": last_disconnect_reason(kernel), "log": parse_connection_log(kernel)}


def drop_lines_of_other_peers(kernel: str, *others: str) -> str:
    """The kernel's lines without those about the connections to other peers."""
    named = tuple(f" {other}: " for other in others if other)
    return (
        "".join(line for line in kernel.splitlines(keepends=True) if not any(name in line for name in named))
        if named
        else kernel
    )


def _read_kernel_drbd_state(
    side: ResourceOnNode, sections: OutputSections, one: ExpectedResource, label: str, place: VolumePlacement
) -> ResourceOnNode:
    """What the kernel knows: from /proc/drbd (8.x) or events2 (9). Nothing if the module is not loaded."""
    proc = sections.get("proc-drbd")
    if proc is None:
        return side
    if not proc.startswith("version"):
        return as_unconfigured(side)
    if proc.startswith("version: 8"):
        sectors = (sections.get(f"size {label}") or "").strip()
        return parse_proc_drbd(proc, place.minor, side).changed(size=int(sectors) // 2 if sectors.isdecimal() else None)
    events = sections.get(f"events {one.resource}")
    return (
        side
        if events is None or "failed " in events
        else parse_events2_snapshot(events, side, one.resource, one.tie).towards((one.node,))
    )


def _refresh_volume_counters(
    before: ResourceOnNode, sections: OutputSections, one: ExpectedResource, label: str, place: VolumePlacement
) -> ResourceOnNode:
    after = _read_kernel_drbd_state(before, sections, one, label, place)
    return after.changed(
        resync_rate=parse_resync_rate(sections.get("proc-drbd") or "", place.minor, "", place.number),
        identifiers=before.identifiers if not may_have_new_identifiers(before, after) else None,
        size=before.volume.size,
    )


def refresh_resync_counters(
    node: NodeFacts, text: str, expected: tuple[ExpectedResource, ...], seen_at: float
) -> NodeFacts:
    """Return the node's facts with the resync counters in `text`. The facts stay unchanged if `text` was cut off."""
    sections = OutputSections.parse(text)
    if not sections.whole:
        return node
    for one in expected:
        side = node.side(one.resource)
        events = sections.get(f"events {one.resource}")
        if events is not None:  # DRBD 9
            for event in filter(None, map(parse_events2_line, events.splitlines())):
                side = apply_drbd_event(event, side)
            node = evolve(node.with_side(one.resource, side), seen_at=seen_at)
            continue
        before = [
            side.of_volume(place.number) if side.has_several_volumes else side for _, place in one.labelled_volumes
        ]
        after = tuple(
            [
                _refresh_volume_counters(old, sections, one, *volume)
                for old, volume in zip(before, one.labelled_volumes, strict=True)
            ]
        )
        if all(volume.configured is not None for volume in after):
            node = evolve(node.with_side(one.resource, join_volumes(after)), seen_at=seen_at)
    return node
