"""Compares the settings that a kernel runs with (`drbdsetup show --show-defaults`) with those that are wished. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from functools import lru_cache

from attrs import evolve

from orchestrator.drbd.definitions.parse_dump import (
    DEFAULTS,
    DefinedResource,
    Option,
    is_same_host_name,
    normalize_option_value,
)
from orchestrator.drbd.definitions.parse_syntax import DrbdConfigSection, parse_drbd_config
from states.model.connection_settings import MUST_MATCH_DEFAULTS
from states.model.resource_on_node import Settings
from states.model.running_config import (
    ADDRESS_SETTING,
    TIE_BREAKER_SETTING,
    WRITE_GUARD_SETTINGS,
    KernelSettings,
    SettingDifference,
)

TUNING_KEYS: dict[Option, str] = {
    ("net", "max-epoch-size"): "max_epoch_size",
    ("net", "sndbuf-size"): "sndbuf_size",
    ("net", "rcvbuf-size"): "rcvbuf_size",
    ("disk", "al-extents"): "al_extents",
    ("disk", "disk-flushes"): "disk_flushes",
    ("disk", "md-flushes"): "md_flushes",
    ("disk", "rs-discard-granularity"): "resync.rs_discard_granularity",
}
"""With the key below [resource.NAME] that sets each."""
FLUSHES = (("disk", "disk-flushes"), ("disk", "md-flushes"))
FITTED_TO_THE_DISK = frozenset({"rs-discard-granularity"})
"""The kernel rounds it to what the disk can discard, so the running value cannot be compared."""


def with_tuning_of_own_file(ours: DefinedResource, mine: DefinedResource, *, edited: bool) -> DefinedResource:
    """What is wanted of a file that `orchestrate` wrote (`mine`). An option whose key has left cluster.toml goes back
    to DRBD's default, unless a person has `edited` the file."""
    dropped = {option: DEFAULTS[option] for option in TUNING_KEYS if option in mine.options and not edited}
    return evolve(ours, options={**dropped, **ours.options}) if dropped else ours


GUARD_OPTIONS = frozenset(option for option in DEFAULTS if option[1] in WRITE_GUARD_SETTINGS)
OptionSection = tuple[tuple[str, ...], str, DrbdConfigSection]
"""The words of `drbdsetup` that change a section of options, the peer that it is about, and the section."""


def wanted_kernel_options(mine: DefinedResource, ours: DefinedResource, named: frozenset[Option]) -> Settings:
    """The options that the kernel has to run with: those that cluster.toml sets (`named`), and the definition's own
    guards. Settings that both sides have to agree on are left to rule same-settings."""
    found = {option: mine.options[option] for option in GUARD_OPTIONS if option in mine.options}
    found |= {option: ours.options.get(option, DEFAULTS.get(option, "")) for option in named}
    if found.get(("options", "quorum"), "off") == "off":
        found.pop(("options", "on-no-quorum"), None)
    return tuple(
        sorted(
            (name, value)
            for (kind, name), value in found.items()
            if kind != "handlers" and name not in MUST_MATCH_DEFAULTS and name not in FITTED_TO_THE_DISK
        )
    )


def replication_addresses(defined: DefinedResource) -> Settings:
    """The address and port of each node; nothing if the nodes talk over several paths or through a proxy."""
    plain = all(len(host.addresses) == 1 for host in defined.hosts) and not defined.proxied
    return tuple((host.name, host.address) for host in defined.hosts) if plain else ()


@lru_cache(4096)  # what one look prints of a large cluster has to fit
def compare_running_settings(text: str, node: str, wished: Settings, ends: Settings) -> KernelSettings | None:
    """The settings of one resource on `node`. `ends`: see `addresses`. None if the text shows no resource, as that of
    8.3 does not."""
    resource = next(parse_drbd_config(text).subsections_of_kind("resource"), None)
    if resource is None or len(resource.words) < 2:
        return None
    guards: dict[str, str] = {}
    differences = []
    wanted = dict(wished)
    for place, peer, section in _option_sections(resource):
        for one in section.statements:
            if one.option_name in WRITE_GUARD_SETTINGS and guards.get(
                one.option_name, wanted.get(one.option_name)
            ) == wanted.get(one.option_name):
                guards[one.option_name] = one.option_value  # of several connections, one that differs counts
            if one.option_name in wanted and normalize_option_value(
                ("", one.option_name), one.option_value
            ) != normalize_option_value(("", one.option_name), wanted[one.option_name]):
                differences.append(
                    SettingDifference(one.option_name, one.option_value, wanted[one.option_name], place, peer)
                )
    voteless = tuple(
        _statement_value(link, "_name")
        for link in resource.subsections_of_kind("connection")
        if _statement_value(link, "peer-tiebreaker") == "no"
    )
    return KernelSettings(
        tuple(sorted(guards.items())),
        (*differences, *_connections_with_old_address(resource, node, dict(ends))),
        voteless,
        _seconds_to_notice_dropped_connection(resource),
    )


def _seconds_to_notice_dropped_connection(resource: DrbdConfigSection) -> float:
    """DRBD waits ping-int for a packet, then ping-timeout for the answer to a ping. It repeats the wait that is under
    way if data has come meanwhile (drbd_receiver.c, drbd_ack_receiver)."""
    words = (_statement_value(resource, name) for name in ("ping-int", "ping-timeout"))
    interval, tenths = (int(word) if word.isdecimal() else usual for word, usual in zip(words, (10, 5), strict=True))
    return max(2 * interval + tenths / 10, 2 * tenths / 10)


def _option_sections(resource: DrbdConfigSection) -> Iterator[OptionSection]:
    """Every section of options. 8.4 has one connection, named by its addresses; 9 has one for each peer, named by its
    number."""
    name = resource.words[1]
    yield from ((("resource-options", name), "", section) for section in resource.subsections_of_kind("options"))
    yield from (
        (("net-options", *_drbd84_endpoints(resource)), "", section) for section in resource.subsections_of_kind("net")
    )
    for volume in (
        volume for host in resource.subsections_of_kind("_this_host") for volume in host.subsections_of_kind("volume")
    ):
        minor = _statement_value(volume, "device").rpartition(" ")[2]
        yield from ((("disk-options", minor), "", section) for section in volume.subsections_of_kind("disk"))
    for link in resource.subsections_of_kind("connection"):
        number, peer = _statement_value(link, "_peer_node_id"), _statement_value(link, "_name")
        yield from ((("net-options", name, number), peer, section) for section in link.subsections_of_kind("net"))
        for volume in link.subsections_of_kind("volume"):
            place = ("peer-device-options", name, number, *volume.words[1:2])
            yield from (
                (place, peer, section)
                for section in volume.subsections_of_kind("disk")
                if _statement_value(section, "bitmap") != "no"
            )


def _statement_value(section: DrbdConfigSection, name: str) -> str:
    return next((one.option_value for one in section.all_statements() if one.option_name == name), "")


def _drbd84_endpoints(resource: DrbdConfigSection) -> tuple[str, ...]:
    """Both addresses as `drbdsetup` takes them, such as ipv4:192.0.2.1:7789; nothing without a connection."""
    found = (
        _statement_value(section, "address")
        for kind in ("_this_host", "_remote_host")
        for section in resource.subsections_of_kind(kind)
    )
    return tuple(text.replace(" ", ":") for text in found if text)


def _connections_with_old_address(
    resource: DrbdConfigSection, node: str, ends: dict[str, str]
) -> Iterator[SettingDifference]:
    """Connections that run between other addresses than the definition has, or to a tie-breaker that it lacks.
    `place`: the words that take such a connection away."""
    own = next((name for name in ends if is_same_host_name(name, node)), "")
    others = [name for name in ends if name != own]
    old = _drbd84_endpoints(resource)
    if own and len(old) == 2 and len(others) == 1:
        yield from _endpoint_difference(old, (ends[own], ends[others[0]]), old, others[0])
    for link in resource.subsections_of_kind("connection") if own else ():
        peer = next((name for name in others if is_same_host_name(name, _statement_value(link, "_name"))), "")
        paths = [
            tuple(_statement_value(path, kind).replace(" ", ":") for kind in ("_this_host", "_remote_host"))
            for path in link.subsections_of_kind("path")
        ]
        if not peer and _statement_value(link, "bitmap") == "no":
            name, number = _statement_value(link, "_name"), _statement_value(link, "_peer_node_id")
            yield SettingDifference(TIE_BREAKER_SETTING, name, "none", ("del-peer", resource.words[1], number), name)
        if peer and len(paths) == 1:
            place = (resource.words[1], _statement_value(link, "_peer_node_id"), *paths[0])
            yield from _endpoint_difference(paths[0], (ends[own], ends[peer]), place, peer)


def _endpoint_difference(
    running: tuple[str, ...], wished: tuple[str, str], place: tuple[str, ...], peer: str
) -> Iterator[SettingDifference]:
    runs = tuple(end.partition(":")[2] for end in running)
    if tuple(map(_normalize_endpoint, runs)) != tuple(map(_normalize_endpoint, wished)):
        yield SettingDifference(ADDRESS_SETTING, " to ".join(runs), " to ".join(wished), place, peer)


def _normalize_endpoint(end: str) -> tuple[str, str]:
    """Address and port, so that two spellings of one IPv6 address are equal."""
    address, _, port = end.rpartition(":")
    try:
        return str(ipaddress.ip_address(address.strip("[]").partition("%")[0])), port
    except ValueError:
        return address, port
