"""Compares how a node defines a resource with cluster.toml, by meaning. Pure.

A file that `orchestrate` wrote says so in its first line, and is compared as a whole. In any other definition only
the options that cluster.toml names count.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import frozen

from orchestrator.definitions import obstacles
from orchestrator.definitions.dump import DEFAULTS, Defined, Host, Option, called, meaning, read_definitions
from orchestrator.definitions.edit import Change, edited
from orchestrator.definitions.obstacles import Obstacle
from orchestrator.definitions.resource_file import settings_of
from orchestrator.definitions.running import GUARD_OPTIONS, addresses, wishes
from orchestrator.written import FENCE_PATH, ORIGIN
from states.facts import Definition, Settings
from states.settings import AGREED
from states.vocabulary import Layer

KEYS: dict[Option, str] = {
    ("net", "protocol"): "protocol", ("net", "after-sb-0pri"): "after_sb_0pri", ("net", "after-sb-1pri"): "after_sb_1pri",
    ("net", "after-sb-2pri"): "after_sb_2pri", ("net", "shared-secret"): "shared_secret", ("net", "verify-alg"): "verify_alg",
    ("net", "ping-timeout"): "ping_timeout", ("net", "max-buffers"): "resync.max_buffers", ("disk", "resync-rate"): "resync.rate",
    ("disk", "c-plan-ahead"): "resync.c_plan_ahead", ("disk", "c-max-rate"): "resync.c_max_rate",
    ("disk", "c-min-rate"): "resync.c_min_rate", ("disk", "c-fill-target"): "resync.c_fill_target",
    ("options", "quorum"): "quorum", ("options", "on-no-quorum"): "on_no_quorum",
}
"""The key of cluster.toml, below [resource.NAME], that sets an option."""
NUMBERS = frozenset({"ping_timeout", "resync.max_buffers", "resync.c_plan_ahead"})
TWO, SECRET, HASH = ("net", "allow-two-primaries"), ("net", "shared-secret"), ("net", "cram-hmac-alg")
OURS_ALONE = frozenset({SECRET, HASH, ("net", "verify-alg"), ("options", "quorum"), ("options", "on-no-quorum")})
"""Options that a file of `orchestrate` has only if cluster.toml asks for them."""


@frozen
class Told:
    """What one look says about the definitions on a node.

    `dump`: what drbdadm prints, or the resource's own file if drbdadm was not asked. `refused`: drbdadm's
    complaint, if it cannot read its files. `file`: the text of /etc/drbd.d/NAME.res. `links`: devices that are
    names of others. `source`: the text of another file, if that one
    defines the resource.
    """

    dump: str
    refused: str
    file: str
    links: Mapping[str, str]
    source: str = ""


@frozen
class Read:
    """A definition, the settings it gives a connection, and those that the connection should have. `wished`: the other options that the
    kernel should run with. `ends`: the addresses that it should use."""

    defined: Definition
    filed: Settings = ()
    due: Settings = ()
    wished: Settings = ()
    ends: Settings = ()


def read_definition(
    node: str, name: str, told: Told, wanted: str | None, given: frozenset[str], numbers: frozenset[str] = frozenset({"0"}),
    as_found: bool = False,
) -> Read:
    """One resource on one node. `wanted`: the file we would write; None: do not compare. `given`: the keys that cluster.toml has;
    `numbers`: the volumes; `as_found`: others defined it, so that no file is written for it."""
    found = read_definitions(told.dump)
    mine = next((one for one in found if one.name == name), None)
    filed = settings_of(mine) if mine is not None else ()
    if wanted is None:
        if mine is None:
            return Read(Definition(Layer.DOWN, "no resource file"))
        filed_by_us = read_definitions(told.file) if _is_ours(mine, told) and not as_found else ()
        own = frozenset(option for option in mine.options
                        if KEYS.get(option, "") in given or (option in DEFAULTS and any(option in one.options for one in filed_by_us)))
        return Read(_alone(node, mine, numbers, told), filed, (), wishes(mine, mine, own), () if as_found else addresses(mine))
    ours = read_definitions(wanted)[0]
    if told.refused:
        state = Layer.FAILED if told.file else Layer.DOWN
        return Read(_blocked(state, Definition(state), obstacles.unreadable(node, told.refused)), filed)
    if mine is None:
        hindrance = obstacles.in_the_way(node, ours, found, told.file, told.links)
        if hindrance is None and as_found:
            hindrance = obstacles.undefined(node, name)
        missing = Definition(Layer.DOWN, "no definition", old=told.file, new=wanted)
        return Read(missing if hindrance is None else _blocked(Layer.DOWN, missing, hindrance))
    mine = called(mine, ours)
    written = _is_ours(mine, told) and not as_found  # `init` has replaced the cluster.toml that it was written from
    named = {option for option in ours.options if written or KEYS.get(option, "") in given or option not in KEYS}
    if ours.options.get(TWO) == "yes":
        named.add(("net", "protocol"))  # two Primaries need C
    elif not written:
        named.discard(TWO)  # to allow a second Primary does no harm where one is wanted
    if mine.options.get(HASH):
        named.discard(HASH)  # a secret needs one, whichever it is
    due = {**dict(filed), **{option[1]: ours.options[option] for option in named if option[0] == "net" and option[1] in AGREED}}
    answer = _compared(node, mine, ours, told, frozenset(named), wanted if written else "")
    dropped = {option for option in GUARD_OPTIONS if written and option not in ours.options and option not in mine.options}
    ends = () if as_found or not addresses(mine) else addresses(ours)
    return Read(answer, filed, tuple(sorted(due.items())), wishes(mine, ours, frozenset(named | dropped)), ends)


def _is_ours(mine: Defined, told: Told) -> bool:
    """`orchestrate` wrote it."""
    return ORIGIN in told.file.partition("\n")[0] and mine.file in ("", obstacles.path_of(mine.name))


def _alone(node: str, mine: Defined, numbers: frozenset[str], told: Told) -> Definition:
    """Judge a definition without cluster.toml: can cluster.toml describe it at all?"""
    where = mine.place or obstacles.path_of(mine.name)
    found = Definition(Layer.UP, "present, not compared", where)
    hindrance = obstacles.beyond(node, mine, None, where, written=_is_ours(mine, told))
    hindrance = hindrance or obstacles.other_volumes(node, mine, numbers, where)
    return found if hindrance is None else _blocked(Layer.UP, found, hindrance)


def _compared(node: str, mine: Defined, ours: Defined, told: Told, named: frozenset[Option], wanted: str) -> Definition:
    """`wanted`: the file that we would write, if we wrote the one that is there."""
    written = wanted != ""
    where = mine.place or obstacles.path_of(mine.name)
    hindrance = obstacles.beyond(node, mine, ours, where, written=written)
    hindrance = hindrance or (None if written else obstacles.another_device(node, mine, ours, where, told.links))
    same = Definition(Layer.UP, f"as cluster.toml says, in {where}", where, old=told.file)
    if hindrance is not None:
        return _blocked(Layer.FAILED, same, hindrance)
    voters = mine.voters == ours.voters
    if not written and not voters:
        third = ours.voters[0]
        hindrance = Obstacle("cannot-describe", f"{third} has no part in {mine.name} ({where} on {node})",
                             f"add it to the definition on all nodes, with `disk none;`, or remove [node.{third}] from cluster.toml")
        return _blocked(Layer.FAILED, same, hindrance)
    renumbered = written and not (voters and _numbers(mine) == _numbers(ours))
    changes = [*_options(mine, ours, named, written=written), *(_devices(mine, ours, told.links) if written and not renumbered else ())]
    if _numbers(mine) != _numbers(ours) and written:  # the whole file is ours, and a volume is more than an option
        changes.append(Change((), ("volume", "volumes"), _numbers(mine), _numbers(ours)))
    if not voters:
        changes.append(Change((), ("tie-breaker", "node"), " ".join(mine.voters), " ".join(ours.voters)))
    elsewhere = mine.file not in ("", obstacles.path_of(mine.name))
    if not changes:
        return same
    detail = "; ".join(_difference(one) for one in changes)
    keep = _keys(mine.name, changes)
    text = told.source if elsewhere else told.file
    if not text:
        by_hand = "change it there by hand on both nodes, then run this again"
        hindrance = Obstacle("keep-definition", f"{mine.name} is defined in {where} on {node}, and says otherwise: {detail}",
                             f"{keep}; or {by_hand}" if keep else by_hand)
        return _blocked(Layer.FAILED, same, hindrance)
    remedy = f"{keep}; or run again with --apply-config" if keep else "run again with --apply-config"
    new = wanted.rstrip("\n") if renumbered else edited(text, mine.name, tuple(changes))
    return Definition(Layer.FAILED, detail, where, remedy=remedy, old=text, new=new)


def _numbers(defined: Defined) -> str:
    """The numbers of the volumes, in words."""
    return " ".join(volume.number for volume in defined.hosts[0].volumes)


def _blocked(state: Layer, definition: Definition, why: Obstacle) -> Definition:
    return Definition(state, why.seen, definition.place, why.rule, why.seen, why.remedy, definition.old)


def _options(mine: Defined, ours: Defined, named: frozenset[Option], *, written: bool) -> Iterator[Change]:
    """The options that have to change."""
    for option, wants in ours.options.items():
        has = mine.options.get(option, DEFAULTS.get(option, ""))
        if option in named and meaning(option, has) != meaning(option, wants):
            yield Change((), option, mine.options.get(option), wants)
    fences_no_more = FENCE_PATH in mine.options.get(("handlers", "fence-peer"), "") and ("handlers", "fence-peer") not in ours.options
    fencing = {("handlers", "fence-peer"), ("disk", "fencing")} if fences_no_more else set()
    for option in sorted((OURS_ALONE | fencing) if written else fencing):
        if option in mine.options and option not in ours.options:
            yield Change((), option, mine.options[option], None)


def _devices(mine: Defined, ours: Defined, links: Mapping[str, str]) -> Iterator[Change]:
    """Lines about a node in a file of `orchestrate` that differ because cluster.toml has changed."""
    for theirs, wants in _pairs(mine, ours):
        for has, want in zip(theirs.volumes, wants.volumes, strict=True):
            where = ("on", wants.name, *(("volume", want.number) if len(wants.volumes) > 1 else ()))
            if has.minor != want.minor:
                yield Change(where, ("on", "device"), f"/dev/drbd{has.minor}", f"/dev/drbd{want.minor} minor {want.minor}")
            if links.get(has.disk, has.disk) != links.get(want.disk, want.disk):
                yield Change(where, ("on", "disk"), has.disk, want.disk)
            if has.metadata != want.metadata:
                yield Change(where, ("on", "meta-disk"), has.metadata, want.metadata)
        if wants.address not in theirs.addresses:
            yield Change(("on", wants.name), ("on", "address"), theirs.address, wants.address)


def _pairs(mine: Defined, ours: Defined) -> Iterator[tuple[Host, Host]]:
    hosts = {one.name: one for one in mine.hosts}
    return ((hosts[one.name], one) for one in ours.hosts)


def _difference(change: Change) -> str:
    """One difference, in words. A secret is not shown."""
    name = "/".join((*change.where[1:], *change.option) if not change.where else (*change.where, change.option[1]))
    if change.option == SECRET and change.has and change.wants:
        return f"{name}: the one on the node differs from the one in cluster.toml"
    words = [("(set)" if change.option == SECRET else value) if value else "(absent)" for value in (change.has, change.wants)]
    return f"{name}: the node has {words[0]}, cluster.toml wants {words[1]}"


def _keys(name: str, changes: list[Change]) -> str:
    """What to write into cluster.toml so that the definition can stay as it is; "" if one difference has no key
    there."""
    found = [_key(one) for one in changes]
    if not all(found):
        return ""
    if any(one.option[1].startswith("after-sb") and one.has not in (None, "disconnect") for one in changes):
        found.append("accept_auto_discard = true")
    return f"to keep it, write below [resource.{name}] in cluster.toml: {', '.join(found)}"


def _key(change: Change) -> str:
    has = change.has or DEFAULTS.get(change.option, "")
    if change.option == TWO:  # two Primaries are never advised: an ordinary file system would not survive them
        return "primaries = 1" if has == "no" else ""
    key = KEYS.get(change.option, "")
    if not key or change.where or change.option == SECRET:
        return ""
    return f"{key} = {has}" if key in NUMBERS else f'{key} = "{has}"'
