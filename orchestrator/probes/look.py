"""Reads the output of one look. Pure. The script on the node is `look.sh` beside this file.

A section that is missing, cut off or unreadable leaves its facts UNKNOWN. Nothing here raises for what a node
prints.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

from attrs import frozen

from orchestrator.config.places import VolumePlace, named
from orchestrator.definitions.definition import Read, Told, read_definition
from orchestrator.definitions.resource_file import read_quorum, read_show
from orchestrator.definitions.running import read_in_force
from orchestrator.probes.disk import read_disk
from orchestrator.probes.events2 import absent, apply, may_have_rotated, parse_line, read_dump
from orchestrator.probes.firewall import Port, Way, read_ports
from orchestrator.probes.forgotten import forgotten
from orchestrator.probes.grown import read_growth
from orchestrator.probes.kept import read_kept
from orchestrator.probes.kernel_log import trouble
from orchestrator.probes.link_log import link_log
from orchestrator.probes.managers import Ours, read_managers
from orchestrator.probes.proc_drbd import read_proc
from orchestrator.probes.sections import Sections, seconds
from orchestrator.probes.service import programs_of_units
from orchestrator.probes.stack import ExpectedStack, missing_programs, open_sessions, read_stack
from orchestrator.probes.stalled import resync_stalled
from orchestrator.probes.unwatched import unwatched
from orchestrator.probes.watcher import read_watcher
from states.consent import Record
from states.distributions import distribution
from states.evolve import evolve
from states.facts import ClaimFact, FencingFact, Generation, LayerFact, NodeFacts, Side, joined
from states.vocabulary import NO_MODULE, ConnectionState, Layer, Node

SCRIPT = "\n".join(Path(__file__).with_name(name).read_text("utf-8")
                   for name in ("look.sh", "look_definition.sh", "look_disk.sh", "look_managers.sh", "look_kept.sh",
                                "look_grown.sh", "look_watcher.sh"))


@frozen
class Expected:
    """What the look is compared with, per resource: the file we would write for a generation of DRBD (None: do not
    compare), where the peer listens, our disk. `zeros`: read a whole blank disk. `ways`: where the peer has to be let in. `given`: the
    keys that cluster.toml has for the resource."""

    resource: str
    minor: int
    disk: str
    file: Callable[[Generation], str] | None
    peer: str
    port: int
    zeros: bool = False
    ways: tuple[Way, ...] = ()
    given: frozenset[str] = frozenset()
    node: str = ""  # the peer's name
    tie: str = ""  # the node without a disk that votes; on that node itself: its own name
    more: tuple[str, ...] = ()  # the addresses of further nodes that have to be let in
    as_found: bool = False  # others defined it
    places: tuple[VolumePlace, ...] = ()  # its volumes, if there are several or the only one is not as `minor` and `disk` say

    @property
    def volumes(self) -> tuple[tuple[str, VolumePlace], ...]:
        """Each volume, with the name that its sections of a look have."""
        return named(self.resource, self.places or (VolumePlace(0, self.minor, self.disk),))


def read_look(name: str, text: str, expected: tuple[Expected, ...], seen_at: float, stack: ExpectedStack | None = None) -> NodeFacts:
    """Facts of one node. A look that was cut off is no look: the node is then UNREACHABLE, with that as the reason."""
    return read_sections(name, Sections.cut(text), expected, seen_at, stack)


def read_sections(
    name: str, sections: Sections, expected: tuple[Expected, ...], seen_at: float, stack: ExpectedStack | None = None
) -> NodeFacts:
    """As `read_look`, for a text that is split already."""
    head = dict(line.partition(" ")[::2] for line in (sections.get("node") or "").splitlines())
    if not sections.whole or "boot_id" not in head:
        return NodeFacts(name, Node.UNREACHABLE, seen_at, "its answer was cut off")
    version = _version(sections.get("proc-drbd") or "")
    read = {one.resource: _definition(name, sections, one, _generation(version)) for one in expected}
    drbd = _layers(sections, expected, read) if expected else ()  # a node without storage has none of it
    layers = drbd + (read_stack(sections, stack) if stack is not None else ())
    seen = [(one, (one.resource, _side(name, sections, one, read[one.resource]))) for one in expected]
    return NodeFacts(
        name, Node.REACHABLE, seen_at, "", head["boot_id"], head.get("hostname", ""), seconds(head.get("uptime", "")),
        sections.ended, _generation(version), version, layers,
        tuple([side for one, side in seen if one.tie != name]), _claims(sections.get("claims") or ""),
        ties=tuple([side for one, side in seen if one.tie == name]),
        off=tuple((sections.get("off") or "").split()), **_recoveries(sections.get("recovery") or ""),
        fencing=fencing(sections.get("fencing") or ""), kept=read_kept(sections.get("kept")),
        maintenance=(sections.get("maintenance") or "").strip(),
        leased=_leased(sections.get("lease") or "", head["boot_id"], seconds(head.get("uptime", ""))), sessions=open_sessions(sections),
        watcher=read_watcher(sections.get("watcher") or ""),
        user=head.get("user", ""), to_install=_to_install(sections, bool(expected), stack),
        unwatched=unwatched(name, sections, {place.minor for one in expected for _, place in one.volumes}, read),
        managers=read_managers(sections, tuple(Ours(one.resource, one.minor, one.disk) for one in expected)),
    )


def _to_install(sections: Sections, drbd: bool, stack: ExpectedStack | None) -> str:
    """The command that installs what the node lacks, in the words of its distribution."""
    here = distribution(sections.get("os") or "")
    if here is None:
        return ""
    missing = missing_programs(sections.get("packages") or "")
    if drbd:
        missing += missing_programs(sections.get("os") or "")
        missing += ["drbd.ko"] if (sections.get("proc-drbd") or "").strip() in ("absent", "absent none") else []
    return here.install((*missing, *programs_of_units(sections, stack.moving if stack is not None else ())))


def _leased(text: str, boot_id: str, uptime: float) -> str:
    """The holder of the lease, from its file `EPOCH HOLDER BOOT UNTIL`. A lease from an earlier boot has no
    holder."""
    words = text.split()
    if len(words) != 4 or words[1] == "-" or words[2] != boot_id or not words[3].isdecimal():
        return ""
    return words[1] if int(words[3]) > uptime else ""


def _version(text: str) -> str:
    match = re.search(r"^(?:version: |absent )(\d\S*)", text, re.MULTILINE)
    return match[1] if match else ""


def _generation(version: str) -> Generation:
    """The kind of DRBD. 8.0 to 8.2 are not supported: they name roles differently, so the checks on the node would
    not see them."""
    numbers = version.split(".")
    if numbers[0] == "9":
        return Generation.V9
    return {"8.3": Generation.V83, "8.4": Generation.V84}.get(".".join(numbers[:2]), Generation.UNKNOWN)


def _claims(text: str) -> tuple[ClaimFact, ...]:
    found: list[ClaimFact] = []
    for line in text.splitlines():
        words = line.split()
        if words[:1] == ["claim"] and len(words) >= 4:
            found.append(ClaimFact(words[1], words[2], words[3], None, running=False))
        elif words[:1] == ["outcome"] and found and words[-1].isdecimal():
            found[-1] = evolve(found[-1], code=int(words[-1]))
        elif words == ["running"] and found:
            found[-1] = evolve(found[-1], running=True)
    return tuple(found)


def _recoveries(text: str) -> dict[str, Any]:
    """The records of recoveries on the node, and the resources whose record cannot be read. An unread record does
    not mean that there is none."""
    found, unread = [], []
    for line in text.splitlines():
        resource, _, words = line.partition(" ")
        try:
            found.append(Record.parse(resource, words))
        except ValueError:
            unread.append(resource)
    return {"recoveries": tuple(found), "unread": tuple(unread)}


def fencing(text: str) -> tuple[FencingFact, ...]:
    """Parse lines `VICTIM HUNDREDTHS [WORDS]`, as orchestrate-fence writes them."""
    words = (line.split(maxsplit=2) for line in text.splitlines())
    return tuple(FencingFact(one[0], int(one[1]) / 100, one[2] if len(one) > 2 else "")
                 for one in words if len(one) > 1 and one[1].isdecimal())


# -- layers ------------------------------------------------------------------------------------------------------------

def _layers(sections: Sections, expected: tuple[Expected, ...], read: dict[str, Read]) -> tuple[LayerFact, ...]:
    """One fact per layer; a layer shared by several resources is as bad as its worst."""
    loaded = (sections.get("proc-drbd") or "").startswith("version")
    said = (sections.get("proc-drbd") or "").partition("\n")[0]
    if said.startswith("absent"):
        version = said.removeprefix("absent").strip()
        said = NO_MODULE if version in ("", "none") else f"the kernel module is not loaded ({version} is installed)"
    facts = {"module": LayerFact("module", Layer.UP if loaded else Layer.DOWN, said)}
    boot = sections.get("boot")
    facts["boot"] = _boot(boot)
    for one in expected:
        defined = read[one.resource].defined
        for fact in (LayerFact("config", defined.state, defined.detail), _port(sections, one)):
            worst = facts.get(fact.name)
            facts[fact.name] = fact if worst is None or worst.state is Layer.UP else worst
    return tuple(facts.values())


def _definition(node: str, sections: Sections, one: Expected, generation: Generation) -> Read:
    """Read the definition of a resource. The drbdadm of 8.3 is not asked: there the resource's own file counts."""
    file = sections.get(f"file {one.resource}") or ""
    links = dict(line.split(maxsplit=1) for line in (sections.get("links") or "").splitlines() if " " in line.strip())
    for label, place in one.volumes:
        disk = re.search(r"^disk (\S+)$", sections.get(f"disk {label}") or "", re.MULTILINE)
        links |= {place.disk: disk[1]} if disk else {}
    dump = sections.get("definitions")
    told = Told(file if dump is None else dump, (sections.get("unreadable") or "").strip(), file, links,
                sections.get(f"source {one.resource}") or "")
    return read_definition(node, one.resource, told, None if one.file is None else one.file(generation), one.given,
                           frozenset(str(place.number) for _, place in one.volumes), one.as_found)


def _boot(text: str | None) -> LayerFact:
    if text is None:
        return LayerFact("boot", Layer.UNKNOWN, "not seen")
    units = text.split()
    return LayerFact("boot", Layer.DOWN, " ".join(units)) if units else LayerFact("boot", Layer.UP, "nothing of DRBD starts at boot")


def _port(sections: Sections, one: Expected) -> LayerFact:
    port = port_of(sections, one)
    return LayerFact("port", port.state, port.detail, commands=port.commands)


def port_of(sections: Sections, one: Expected) -> Port:
    """The port layer with the commands that would open it."""
    text = sections.get("firewall")
    if ":" in one.peer:
        return Port(Layer.UP, "not looked at: the rules for IPv6 are not read")
    return Port(Layer.UNKNOWN, "not seen") if text is None else read_ports(text, (one.peer, *one.more), one.ways or (("tcp", one.port),))


# -- one side ----------------------------------------------------------------------------------------------------------

def _side(node: str, sections: Sections, one: Expected, read: Read) -> Side:
    return joined(_sharing(tuple([_volume(node, sections, one, read, label, place) for label, place in one.volumes])))


def _sharing(volumes: tuple[Side, ...]) -> tuple[Side, ...]:
    """A volume that the kernel does not have yet will use the connection and the role of the others at once."""
    known = next((one for one in volumes if one.configured), None)
    return volumes if known is None else tuple([
        one if one.configured is not False else evolve(one, role=known.role, connection=known.connection, peer_role=known.peer_role,
                                                       suspended=known.suspended, running=known.running) for one in volumes])


def _volume(node: str, sections: Sections, one: Expected, read: Read, label: str, place: VolumePlace) -> Side:
    side = Side(node, filed=read.filed, due=read.due, defined=read.defined, volume=place.number, metadata_on=place.meta_words[0])
    if sections.get(f"resource {one.resource}") is None:
        return side
    side = _kernel_view(side, sections, one, label, place)
    if side.configured is None:
        return side
    kernel, marks, disk = (sections.get(f"{kind} {label}") or "" for kind in ("kernel", "marks", "disk"))
    others = tuple(link.peer for link in side.links) or (one.tie,)
    links = tuple(evolve(link, identifiers=read_disk(disk, at).get("identifiers"), **_logged(
        kernel, marks, tuple(other for other in others if other != link.peer), connected=link.connection is ConnectionState.CONNECTED,
    )) for at, link in enumerate(side.links))
    if resync_stalled(sections.get("proc-drbd") or "", place.minor, sections.get(f"progress {one.resource}") or "", place.number):
        side = evolve(side, stalled_at=side.out_of_sync)
    shown = sections.get(f"show {one.resource}") or ""
    return evolve(
        side, running=read_show(shown), on_no_quorum=read_quorum(shown), links=links, **read_disk(disk, _line_of_peer(side)),
        in_force=read_in_force(shown, node, read.wished, read.ends), growth=read_growth(sections.get("grown") or "", place.minor),
        **_logged(kernel, marks, tuple(other for other in others if other != side.peer), connected=side.connected),
    )


def _logged(kernel: str, marks: str, others: tuple[str, ...], *, connected: bool) -> dict[str, Any]:
    """What the kernel's log tells of one connection. `others`: the node's other peers."""
    kernel = about_pair(kernel, *others)
    if connected or not kernel:
        return {"forgotten": forgotten(about_pair(marks, *others)) if connected else 0, "trouble": None, "link": None}
    return {"forgotten": 0, "trouble": trouble(kernel), "link": link_log(kernel)}


def about_pair(kernel: str, *others: str) -> str:
    """The kernel's lines without those about the connections to other peers."""
    named = tuple(f" {other}: " for other in others if other)
    return "".join(line for line in kernel.splitlines(keepends=True) if not any(name in line for name in named)) if named else kernel


def _line_of_peer(side: Side) -> int:
    """The line of `get-gi` for one peer. It prints one line for each peer, without a name, in the order of the
    peers' numbers."""
    return next((at for at, link in enumerate(side.links) if link.peer == side.peer), 0)


def _kernel_view(side: Side, sections: Sections, one: Expected, label: str, place: VolumePlace) -> Side:
    """What the kernel knows: from /proc/drbd (8.x) or events2 (9). Nothing if the module is not loaded."""
    proc = sections.get("proc-drbd")
    if proc is None:
        return side
    if not proc.startswith("version"):
        return absent(side)
    if proc.startswith("version: 8"):
        sectors = (sections.get(f"size {label}") or "").strip()
        return evolve(read_proc(proc, place.minor, side), size=int(sectors) // 2 if sectors.isdecimal() else None)
    events = sections.get(f"events {one.resource}")
    return side if events is None or "failed " in events else read_dump(events, side, one.resource, one.tie).towards((one.node,))


def _glanced(before: Side, sections: Sections, one: Expected, label: str, place: VolumePlace) -> Side:
    after = _kernel_view(before, sections, one, label, place)
    return evolve(after, identifiers=before.identifiers if not may_have_rotated(before, after) else None, size=before.size)


def read_glance(node: NodeFacts, text: str, expected: tuple[Expected, ...], seen_at: float) -> NodeFacts:
    """The node's facts with the counters of a glance folded in; unchanged if it was cut off."""
    sections = Sections.cut(text)
    if not sections.whole:
        return node
    for one in expected:
        side = node.side(one.resource)
        events = sections.get(f"events {one.resource}")
        if events is not None:  # DRBD 9
            for event in filter(None, map(parse_line, events.splitlines())):
                side = apply(event, side)
            node = evolve(node.with_side(one.resource, side), seen_at=seen_at)
            continue
        before = tuple([side.of_volume(place.number) for _, place in one.volumes] if side.volumes else [side])
        after = tuple([_glanced(old, sections, one, *volume) for old, volume in zip(before, one.volumes, strict=True)])
        if all(volume.configured is not None for volume in after):
            node = evolve(node.with_side(one.resource, joined(_sharing(after))), seen_at=seen_at)
    return node
