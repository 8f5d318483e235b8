"""Compares the settings that a kernel runs with (`drbdsetup show --show-defaults`) with those that are wished. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from functools import lru_cache

from orchestrator.definitions.dump import DEFAULTS, Defined, Option, meaning, same_host
from orchestrator.definitions.syntax import Section, parse
from states.facts import Settings
from states.in_force import ADDRESS, GUARDS, Difference, InForce
from states.settings import AGREED

GUARD_OPTIONS = frozenset(option for option in DEFAULTS if option[1] in GUARDS)
Place = tuple[tuple[str, ...], str, Section]
"""The words of `drbdsetup` that change a section of options, the peer that it is about, and the section."""


def wishes(mine: Defined, ours: Defined, named: frozenset[Option]) -> Settings:
    """The options that the kernel has to run with: those that cluster.toml sets (`named`), and the definition's own guards. Settings that
    both sides have to agree on are left to rule same-settings."""
    found = {option: mine.options[option] for option in GUARD_OPTIONS if option in mine.options}
    found |= {option: ours.options.get(option, DEFAULTS.get(option, "")) for option in named}
    if found.get(("options", "quorum"), "off") == "off":
        found.pop(("options", "on-no-quorum"), None)
    return tuple(sorted((name, value) for (kind, name), value in found.items() if kind != "handlers" and name not in AGREED))


def addresses(defined: Defined) -> Settings:
    """The address and port of each node; nothing if the nodes talk over several paths or through a proxy."""
    plain = all(len(host.addresses) == 1 for host in defined.hosts) and not defined.proxied
    return tuple((host.name, host.address) for host in defined.hosts) if plain else ()


@lru_cache(4096)  # what one look prints of a large cluster has to fit
def read_in_force(text: str, node: str, wished: Settings, ends: Settings) -> InForce | None:
    """The settings of one resource on `node`. `ends`: see `addresses`. None if the text shows no resource, as that of 8.3 does not."""
    resource = next(parse(text).inside("resource"), None)
    if resource is None or len(resource.words) < 2:
        return None
    guards: dict[str, str] = {}
    differences = []
    wanted = dict(wished)
    for place, peer, section in _places(resource):
        for one in section.statements:
            if one.name in GUARDS and guards.get(one.name, wanted.get(one.name)) == wanted.get(one.name):
                guards[one.name] = one.value  # of several connections, one that differs counts
            if one.name in wanted and meaning(("", one.name), one.value) != meaning(("", one.name), wanted[one.name]):
                differences.append(Difference(one.name, one.value, wanted[one.name], place, peer))
    voteless = tuple(_value(link, "_name") for link in resource.inside("connection") if _value(link, "peer-tiebreaker") == "no")
    return InForce(tuple(sorted(guards.items())), (*differences, *_moved(resource, node, dict(ends))), voteless)


def _places(resource: Section) -> Iterator[Place]:
    """Every section of options. 8.4 has one connection, named by its addresses; 9 has one for each peer, named by its number."""
    name = resource.words[1]
    yield from ((("resource-options", name), "", section) for section in resource.inside("options"))
    yield from ((("net-options", *_ends_84(resource)), "", section) for section in resource.inside("net"))
    for volume in (volume for host in resource.inside("_this_host") for volume in host.inside("volume")):
        minor = _value(volume, "device").rpartition(" ")[2]
        yield from ((("disk-options", minor), "", section) for section in volume.inside("disk"))
    for link in resource.inside("connection"):
        number, peer = _value(link, "_peer_node_id"), _value(link, "_name")
        yield from ((("net-options", name, number), peer, section) for section in link.inside("net"))
        for volume in link.inside("volume"):
            place = ("peer-device-options", name, number, *volume.words[1:2])
            yield from ((place, peer, section) for section in volume.inside("disk") if _value(section, "bitmap") != "no")


def _value(section: Section, name: str) -> str:
    return next((one.value for one in section.walk() if one.name == name), "")


def _ends_84(resource: Section) -> tuple[str, ...]:
    """Both addresses as `drbdsetup` takes them, such as ipv4:192.0.2.1:7789; nothing without a connection."""
    found = (_value(section, "address") for kind in ("_this_host", "_remote_host") for section in resource.inside(kind))
    return tuple(text.replace(" ", ":") for text in found if text)


def _moved(resource: Section, node: str, ends: dict[str, str]) -> Iterator[Difference]:
    """Connections that run between other addresses than the definition has. `place`: the words that take such a connection away."""
    own = next((name for name in ends if same_host(name, node)), "")
    others = [name for name in ends if name != own]
    old = _ends_84(resource)
    if own and len(old) == 2 and len(others) == 1:
        yield from _other_ends(old, (ends[own], ends[others[0]]), old, others[0])
    for link in resource.inside("connection") if own else ():
        peer = next((name for name in others if same_host(name, _value(link, "_name"))), "")
        paths = [tuple(_value(path, kind).replace(" ", ":") for kind in ("_this_host", "_remote_host")) for path in link.inside("path")]
        if peer and len(paths) == 1:
            place = (resource.words[1], _value(link, "_peer_node_id"), *paths[0])
            yield from _other_ends(paths[0], (ends[own], ends[peer]), place, peer)


def _other_ends(running: tuple[str, ...], wished: tuple[str, str], place: tuple[str, ...], peer: str) -> Iterator[Difference]:
    runs = tuple(end.partition(":")[2] for end in running)
    if tuple(map(_plain, runs)) != tuple(map(_plain, wished)):
        yield Difference(ADDRESS, " to ".join(runs), " to ".join(wished), place, peer)


def _plain(end: str) -> tuple[str, str]:
    """Address and port, so that two spellings of one IPv6 address are equal."""
    address, _, port = end.rpartition(":")
    try:
        return str(ipaddress.ip_address(address.strip("[]").partition("%")[0])), port
    except ValueError:
        return address, port
