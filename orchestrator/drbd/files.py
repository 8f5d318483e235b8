"""The files DRBD reads, made from cluster.toml."""

from __future__ import annotations

from operator import attrgetter

from orchestrator.config import Config, ResourceSection, drbd_net_settings
from orchestrator.config.resource_on_node import VolumePlacement
from orchestrator.config.sections import service_of_resource
from orchestrator.drbd.definitions.compare_with_kernel import TUNING_KEYS
from orchestrator.text.config_syntax_helpers import FENCE_PATH, GENERATED_FILE_NOTICE, brace_block, join_nonempty_lines
from states.model.facts import DrbdGeneration

QUOTED = frozenset({"shared-secret"})
FLAGS_83 = frozenset({"allow-two-primaries"})
OUTSIDE_NET_83 = frozenset({"protocol", "verify-alg", "csums-alg"})
"""Of 8.3's syntax: what is a switch, and what stands outside of `net`."""
FENCING = "fencing resource-and-stonith;"
MIN_PING_TIMEOUT_TENTHS = 20
"""Tenths of a second that a peer's answer may take where silence has it fenced."""


def render_resource_file(config: Config, name: str, generation: DrbdGeneration) -> str:
    """The .res file of one resource, the same for every node."""
    section, fenced = config.resource[name], config.wanted_resource_state(name).fencing != "dont-care"
    handler = f"{FENCE_PATH} {'--service' if config.needs_tickets(name) else '--drbd'}"
    old = generation is DrbdGeneration.V83
    nodes, policy = config.storage_nodes, config.no_quorum_policy(name) if generation is DrbdGeneration.V9 else ""
    if generation is DrbdGeneration.V9 and config.tie_breaker_node(name):
        nodes = (*nodes, config.tie_breaker_node(name))
    watched = _is_peer_watched(config, name) or (name not in config.found and len(nodes) > 2)
    given = frozenset[str]() if old else config.given.get(name, frozenset())
    return join_nonempty_lines(
        f"# {name}: {GENERATED_FILE_NOTICE}",
        brace_block(
            f"resource {name}",
            brace_block("options", "quorum majority;", f"on-no-quorum {policy};") if policy else "",
            f"protocol {section.protocol};" if old else "",
            _render_net_section(section, generation, given, fenced=fenced, watched=watched),
            brace_block(
                "disk",
                FENCING if fenced and generation is not DrbdGeneration.V9 else "",
                "" if old else _render_resync_options(section),
                *_render_tuning(section, "disk", given),
            ),
            brace_block("handlers", f'fence-peer "{handler}";' if fenced else ""),
            _render_syncer_section(section) if old else "",
            *(_render_host_section(config, name, node, generation) for node in nodes),
            brace_block("connection-mesh", f"hosts {' '.join(nodes)};") if len(nodes) > 2 else "",
        ),
    )


def _is_peer_watched(config: Config, name: str) -> bool:
    serves = name not in config.found and service_of_resource(config, name) is not None
    return serves or config.wanted_resource_state(name).fencing != "dont-care"


def seconds_to_notice_lost_peer(config: Config, name: str) -> float:
    """Return how long DRBD takes to notice a lost peer: ping-int plus ping-timeout. In a file that is not ours,
    ping-int is taken to have its default."""
    tenths = config.resource[name].ping_timeout
    return 1 + max(tenths, MIN_PING_TIMEOUT_TENTHS) / 10 if _is_peer_watched(config, name) else 10 + tenths / 10


def _render_net_section(
    section: ResourceSection, generation: DrbdGeneration, given: frozenset[str], *, fenced: bool, watched: bool
) -> str:
    """Render the `net` section. `watched`: a silent peer has consequences, so DRBD pings often, and waits long enough
    for the answer of a busy peer."""
    settings = drbd_net_settings(section)
    switches = ""
    if generation is DrbdGeneration.V83:
        settings = tuple((key, value) for key, value in settings if key not in FLAGS_83 | OUTSIDE_NET_83)
        switches = "allow-two-primaries;" if section.primaries == 2 else ""
    return brace_block(
        "net",
        switches,
        *(f'{key} "{value}";' if key in QUOTED else f"{key} {value};" for key, value in settings),
        f"max-buffers {section.resync.max_buffers};",
        f"ping-timeout {max(section.ping_timeout, MIN_PING_TIMEOUT_TENTHS) if watched else section.ping_timeout};",
        "ping-int 1;" if watched else "",
        FENCING if fenced and generation is DrbdGeneration.V9 else "",
        *_render_tuning(section, "net", given),
    )


def _render_tuning(section: ResourceSection, kind: str, given: frozenset[str]) -> list[str]:
    values = {
        name: attrgetter(key)(section) for (where, name), key in TUNING_KEYS.items() if where == kind and key in given
    }
    return [
        f"{name} {'yes' if value is True else 'no' if value is False else value};" for name, value in values.items()
    ]


def _render_resync_options(section: ResourceSection) -> str:
    resync = section.resync
    return (
        f"c-plan-ahead {resync.c_plan_ahead};\nresync-rate {resync.rate};\nc-max-rate {resync.c_max_rate};\n"
        f"c-min-rate {resync.c_min_rate};\nc-fill-target {resync.c_fill_target};"
    )


def _render_syncer_section(section: ResourceSection) -> str:
    hashes = (("verify-alg", section.verify_alg), ("csums-alg", section.csums_alg))
    return brace_block("syncer", f"rate {section.resync.rate};", *(f"{key} {name};" for key, name in hashes if name))


def _render_host_section(config: Config, name: str, node: str, generation: DrbdGeneration) -> str:
    place = config.resource_placement(name, node)
    number = f"node-id {config.drbd_node_id(name, node)};" if generation is DrbdGeneration.V9 else ""
    host = f"ipv6 [{place.address}]" if ":" in place.address else place.address
    address = f"address {host}:{place.port};"
    if len(place.volumes) == 1 and place.volumes[0].number == 0:
        device, disk, metadata = _render_volume_lines(place.volumes[0], generation)
        return brace_block(f"on {node}", number, device, disk, address, metadata)
    return brace_block(
        f"on {node}",
        number,
        address,
        *(brace_block(f"volume {one.number}", *_render_volume_lines(one, generation)) for one in place.volumes),
    )


def _render_volume_lines(volume: VolumePlacement, generation: DrbdGeneration) -> tuple[str, str, str]:
    old = generation is DrbdGeneration.V83
    flexible = "flexible-" if old and volume.metadata_device_and_index[1] == "flex-external" else ""
    return (
        f"device /dev/drbd{volume.minor}{'' if old else f' minor {volume.minor}'};",
        f"disk {volume.disk};",
        f"{flexible}meta-disk {volume.metadata};" if volume.disk != "none" else "",
    )
