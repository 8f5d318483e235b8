"""Reads `drbdadm dump` into values, in which two spellings of one meaning are equal. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from attrs import evolve, frozen

from orchestrator.drbd.definitions.parse_syntax import DrbdConfigSection, Statement, parse_drbd_config
from states.model.connection_settings import MUST_MATCH_DEFAULTS

Option = tuple[str, str]
"""Section and name of an option, as DRBD 8.4 has them: ("net", "protocol")."""

RELOCATED_OPTIONS: dict[Option, Option] = {
    # where else it may stand            where 8.4 has it
    ("", "protocol"): ("net", "protocol"),
    ("syncer", "rate"): ("disk", "resync-rate"),
    ("syncer", "verify-alg"): ("net", "verify-alg"),
    ("syncer", "csums-alg"): ("net", "csums-alg"),
    ("syncer", "data-integrity-alg"): ("net", "data-integrity-alg"),
    ("syncer", "c-plan-ahead"): ("disk", "c-plan-ahead"),
    ("syncer", "c-fill-target"): ("disk", "c-fill-target"),
    ("syncer", "c-max-rate"): ("disk", "c-max-rate"),
    ("syncer", "c-min-rate"): ("disk", "c-min-rate"),
    ("syncer", "al-extents"): ("disk", "al-extents"),
    ("net", "fencing"): ("disk", "fencing"),
}
"""Options that 8.3 had in another place, and one that 9 has moved. Each drbdadm reads `fencing` only in its own
place."""

DEFAULTS: dict[Option, str] = {
    **{("net", name): value for name, value in MUST_MATCH_DEFAULTS.items()},
    ("net", "max-buffers"): "2048",
    ("net", "ping-timeout"): "5",
    ("net", "ping-int"): "10",
    ("disk", "fencing"): "dont-care",
    ("disk", "resync-rate"): "250k",
    ("disk", "c-plan-ahead"): "20",
    ("disk", "c-fill-target"): "100s",
    ("disk", "c-max-rate"): "102400k",
    ("disk", "c-min-rate"): "250k",
    ("net", "max-epoch-size"): "2048",
    ("net", "sndbuf-size"): "0",
    ("net", "rcvbuf-size"): "0",
    ("disk", "al-extents"): "1237",
    ("disk", "disk-flushes"): "yes",
    ("disk", "md-flushes"): "yes",
    ("disk", "rs-discard-granularity"): "0",
    ("options", "quorum"): "off",
    ("options", "on-no-quorum"): "suspend-io",
}
"""The value of an option that is not set (`drbdsetup xml-help`, drbd-utils 9.22)."""

BYTES = {"s": 512, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
UNITS = {"resync-rate": "k", "c-max-rate": "k", "c-min-rate": "k", "c-fill-target": "s"}
"""The unit of a number without a unit."""


@frozen
class DefinedVolume:
    """One volume on one node. `metadata`: "internal", or the device that has it."""

    number: str
    minor: str
    disk: str
    metadata: str


@frozen
class DefinedHost:
    """One node of a resource; `addresses` with their ports, one for each path to the peer."""

    name: str
    addresses: tuple[str, ...]
    volumes: tuple[DefinedVolume, ...]
    node_id: int | None = None  # only DRBD 9 has one

    @property
    def address(self) -> str:
        """Its address on the first path."""
        return self.addresses[0] if self.addresses else ""

    @property
    def is_diskless(self) -> bool:
        """It has the devices and no disk."""
        return bool(self.volumes) and all(volume.disk == "none" for volume in self.volumes)


@frozen
class DefinedResource:
    """One resource. `place`: file and line, if drbdadm says them. `ignored`: it has no section for the node that was
    asked."""

    name: str
    place: str
    ignored: bool
    stacked: bool
    hosts: tuple[DefinedHost, ...]
    options: dict[Option, str]
    proxied: bool = False  # DRBD Proxy stands between the nodes

    @property
    def tie_breaker_names(self) -> tuple[str, ...]:
        """Nodes that have no disk: DRBD's tie-breakers."""
        return tuple(host.name for host in self.hosts if host.is_diskless)

    @property
    def without_tie_breakers(self) -> DefinedResource:
        """The same without them."""
        return (
            evolve(self, hosts=tuple(host for host in self.hosts if not host.is_diskless))
            if self.tie_breaker_names
            else self
        )

    @property
    def file_path(self) -> str:
        """The file that contains the definition."""
        return self.place.rpartition(":")[0]


@lru_cache(4096)
def normalize_option_value(option: Option, value: str) -> str:
    """A value in one unit; numbers with small letters."""
    number = re.fullmatch(r"(\d+)([skmgSKMG]?)", value)
    if number is None:
        return value
    unit = number[2].lower() or UNITS.get(option[1], "")
    return str(int(number[1]) * BYTES.get(unit, 1))


def is_same_host_name(one: str, other: str) -> bool:
    """Two names of one machine for the drbdadm of DRBD 9: one may lack its domain, and small letters are as good as
    capital ones."""
    (short, _, domain), (name, _, another) = one.lower().partition("."), other.lower().partition(".")
    return short == name and (domain == another or not (domain and another))


def with_host_names_of(found: DefinedResource, like: DefinedResource) -> DefinedResource:
    """The same with the nodes' names as `like` has them. Where it has their addresses only (`floating`), `ignored` does
    not count."""
    names = {host.address: host.name for host in like.hosts}
    # of more peers, the kernel has the names as they are in the definition
    if len(like.hosts) == 2 and not found.ignored:
        names |= {
            host.name: one.name for host in found.hosts for one in like.hosts if is_same_host_name(host.name, one.name)
        }
    hosts = tuple(evolve(host, name=names.get(host.name, host.name)) for host in found.hosts)
    return found if hosts == found.hosts else evolve(found, hosts=hosts, ignored=False)


HEAD = re.compile(
    r"^# resource (\S+) on \S+: (ignored|not ignored), (stacked|not stacked)$(?:\n# defined at (\S+)$)?", re.MULTILINE
)


@lru_cache(4096)  # a cluster's files all have to fit: each look asks for every one
def parse_definitions(text: str) -> tuple[DefinedResource, ...]:
    """Every resource of a dump, or of a file, with the options that all of them have in common."""
    top = parse_drbd_config(text)
    heads = {match[1]: match.groups()[1:] for match in HEAD.finditer(text)}
    common = dict(option for section in top.subsections_of_kind("common") for option in _parse_options(section))
    found = []
    for section in top.subsections_of_kind("resource"):
        name = section.words[1] if len(section.words) > 1 else ""
        ignored, stacked, place = heads.get(name, ("", "", ""))
        found.append(
            DefinedResource(
                name,
                place or "",
                ignored == "ignored",
                stacked == "stacked",
                tuple(_parse_hosts(section)),
                {**common, **dict(_parse_options(section))},
                _has_nested_section(section, "proxy"),
            )
        )
    return tuple(found)


def _has_nested_section(section: DrbdConfigSection, kind: str) -> bool:
    """A section of this kind is in it, at any depth."""
    left = [section]
    while left and left[-1].kind != kind and "via" not in left[-1].words:
        left += left.pop().sections
    return bool(left)


def _parse_options(section: DrbdConfigSection) -> Iterator[tuple[Option, str]]:
    """The options of a resource, or of `common`; what a connection or a volume has for itself comes last, and
    counts."""
    for one in section.statements:
        if one.option_name == "protocol":
            yield ("net", "protocol"), one.option_value
    for inner in section.sections:
        if inner.kind in ("connection", "connection-mesh", "volume", "on"):
            yield from _parse_options(inner)
            continue
        for one in inner.statements:
            option = inner.kind, one.option_name
            yield RELOCATED_OPTIONS.get(option, option), one.option_value


def _parse_hosts(resource: DrbdConfigSection) -> Iterator[DefinedHost]:
    """Each node, with the settings that stand above its section for all nodes. Without names (`floating`), a node
    is its address."""
    above = _settings_by_volume(resource)
    for section in resource.sections:
        if section.kind not in ("on", "floating", "stacked-on-top-of"):
            continue
        own = _settings_by_volume(section)
        merged = {number: {**above.get(number, {}), **own.get(number, {})} for number in {**above, **own}}
        volumes = tuple(_volume_from_settings(number, told) for number, told in sorted(merged.items()))
        addresses = [one.words[-1] for one in section.statements if one.option_name == "address"]
        for name in section.words[1:] if section.kind == "on" else (section.words[-1],):
            paths = [
                one.words[-1]
                for link in resource.subsections_of_kind("connection")
                for one in link.all_statements()
                if one.words[:2] == ("host", name)
            ]
            number = next((one.words[-1] for one in section.statements if one.option_name == "node-id"), "")
            yield DefinedHost(
                name, tuple(addresses or paths or [name]), volumes, int(number) if number.isdecimal() else None
            )


def _settings_by_volume(section: DrbdConfigSection) -> dict[str, dict[str, tuple[str, ...]]]:
    """The volumes of a section. Without a `volume` around it, a setting belongs to volume 0."""
    found = {
        one.words[1]: _parse_device_statements(one.statements)
        for one in section.subsections_of_kind("volume")
        if len(one.words) > 1
    }
    bare = _parse_device_statements(section.statements)
    return {"0": bare, **found} if bare else found


def _parse_device_statements(statements: tuple[Statement, ...]) -> dict[str, tuple[str, ...]]:
    names = {"device": "device", "disk": "disk", "meta-disk": "meta-disk", "flexible-meta-disk": "meta-disk"}
    return {
        names[one.option_name]: one.words[1:] for one in statements if one.option_name in names and len(one.words) > 1
    }


def _volume_from_settings(number: str, told: dict[str, tuple[str, ...]]) -> DefinedVolume:
    device = told.get("device", ("",))
    minor = device[device.index("minor") + 1] if "minor" in device[:-1] else re.sub(r"^.*\D", "", device[0])
    return DefinedVolume(number, minor, told.get("disk", ("",))[0], "".join(told.get("meta-disk", ("internal",))))
