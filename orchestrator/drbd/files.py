"""The files DRBD reads, made from cluster.toml."""

from __future__ import annotations

from orchestrator.config import (
    Config,
    ResourceSection,
    net_settings,
    replication_address,  # noqa: F401  # people's own scripts import it from here
)
from orchestrator.config.places import VolumePlace
from orchestrator.config.service import service_on
from orchestrator.written import FENCE_PATH, ORIGIN, block, lines
from states.facts import Generation

QUOTED = frozenset({"shared-secret"})
FLAGS_83 = frozenset({"allow-two-primaries"})
ELSEWHERE_83 = frozenset({"protocol", "verify-alg"})
"""Of 8.3's syntax: what is a switch, and what stands outside of `net`."""
FENCING = "fencing resource-and-stonith;"
PATIENT = 20
"""Tenths of a second that a peer's answer may take where silence has it fenced."""


def resource_file(config: Config, name: str, generation: Generation) -> str:
    """The .res file of one resource, the same for every node."""
    section, fenced = config.resource[name], config.wanted(name).fencing != "dont-care"
    old = generation is Generation.V83
    nodes, policy = config.storage, config.on_no_quorum(name) if generation is Generation.V9 else ""
    if generation is Generation.V9 and config.tie_breaker(name):
        nodes = (*nodes, config.tie_breaker(name))
    watched = fenced or (name not in config.found and (service_on(config, name) is not None or len(nodes) > 2))
    return lines(f"# {name}: {ORIGIN}", block(
        f"resource {name}",
        block("options", "quorum majority;", f"on-no-quorum {policy};") if policy else "",
        f"protocol {section.protocol};" if old else "",
        _net(section, generation, fenced=fenced, watched=watched),
        block("disk", FENCING if fenced and generation is not Generation.V9 else "", "" if old else _resync(section)),
        block("handlers", f'fence-peer "{FENCE_PATH} --drbd";' if fenced else ""),
        _syncer(section) if old else "",
        *(_side(config, name, node, generation) for node in nodes),
        block("connection-mesh", f"hosts {' '.join(nodes)};") if len(nodes) > 2 else "",
    ))


def _net(section: ResourceSection, generation: Generation, *, fenced: bool, watched: bool) -> str:
    """`watched`: something follows from a peer's silence, so it is noticed soon, and not taken from a busy node's."""
    settings = net_settings(section)
    switches = ""
    if generation is Generation.V83:
        settings = tuple((key, value) for key, value in settings if key not in FLAGS_83 | ELSEWHERE_83)
        switches = "allow-two-primaries;" if section.primaries == 2 else ""
    return block(
        "net",
        switches,
        *(f'{key} "{value}";' if key in QUOTED else f"{key} {value};" for key, value in settings),
        f"max-buffers {section.resync.max_buffers};",
        f"ping-timeout {max(section.ping_timeout, PATIENT) if watched else section.ping_timeout};",
        "ping-int 1;" if watched else "",
        FENCING if fenced and generation is Generation.V9 else "",
    )


def _resync(section: ResourceSection) -> str:
    resync = section.resync
    return (f"c-plan-ahead {resync.c_plan_ahead};\nresync-rate {resync.rate};\nc-max-rate {resync.c_max_rate};\n"
            f"c-min-rate {resync.c_min_rate};\nc-fill-target {resync.c_fill_target};")


def _syncer(section: ResourceSection) -> str:
    return block("syncer", f"rate {section.resync.rate};", f"verify-alg {section.verify_alg};" if section.verify_alg else "")


def _side(config: Config, name: str, node: str, generation: Generation) -> str:
    place = config.place(name, node)
    number = f"node-id {(*config.storage, *config.voters).index(node)};" if generation is Generation.V9 else ""
    host = f"ipv6 [{place.address}]" if ":" in place.address else place.address
    address = f"address {host}:{place.port};"
    if len(place.volumes) == 1 and place.volumes[0].number == 0:
        device, disk, metadata = _volume(place.volumes[0], generation)
        return block(f"on {node}", number, device, disk, address, metadata)
    return block(f"on {node}", number, address, *(block(f"volume {one.number}", *_volume(one, generation)) for one in place.volumes))


def _volume(volume: VolumePlace, generation: Generation) -> tuple[str, str, str]:
    old = generation is Generation.V83
    flexible = "flexible-" if old and volume.meta_words[1] == "flex-external" else ""
    return (f"device /dev/drbd{volume.minor}{'' if old else f' minor {volume.minor}'};", f"disk {volume.disk};",
            f"{flexible}meta-disk {volume.metadata};" if volume.disk != "none" else "")
