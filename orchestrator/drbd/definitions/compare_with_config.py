"""Compares how a node defines a resource with cluster.toml, by meaning. Pure.

A file that `orchestrate` wrote says so in its first line, and is compared as a whole. In any other definition only
the options that cluster.toml names count.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import frozen

from orchestrator.drbd.definitions import definition_problems
from orchestrator.drbd.definitions.checksum_line import is_unchanged
from orchestrator.drbd.definitions.compare_with_kernel import (
    FLUSHES,
    GUARD_OPTIONS,
    TUNING_KEYS,
    replication_addresses,
    wanted_kernel_options,
    with_tuning_of_own_file,
)
from orchestrator.drbd.definitions.connection_settings import defined_net_settings
from orchestrator.drbd.definitions.definition_problems import DefinitionObstacle
from orchestrator.drbd.definitions.edit_options import OptionChange, apply_option_changes
from orchestrator.drbd.definitions.parse_dump import (
    DEFAULTS,
    DefinedHost,
    DefinedResource,
    Option,
    normalize_option_value,
    parse_definitions,
    with_host_names_of,
)
from orchestrator.text.config_syntax_helpers import FENCE_PATH, GENERATED_FILE_NOTICE
from states.model.change import Change
from states.model.connection_settings import MUST_MATCH_DEFAULTS
from states.model.fast_evolve import evolve
from states.model.resource_on_node import DefinitionFact, Settings
from states.model.state_enums import Layer

KEYS: dict[Option, str] = {
    ("net", "protocol"): "protocol",
    ("net", "after-sb-0pri"): "after_sb_0pri",
    ("net", "after-sb-1pri"): "after_sb_1pri",
    ("net", "after-sb-2pri"): "after_sb_2pri",
    ("net", "shared-secret"): "shared_secret",
    ("net", "verify-alg"): "verify_alg",
    ("net", "csums-alg"): "csums_alg",
    ("net", "ping-timeout"): "ping_timeout",
    ("net", "max-buffers"): "resync.max_buffers",
    ("disk", "resync-rate"): "resync.rate",
    ("disk", "c-plan-ahead"): "resync.c_plan_ahead",
    ("disk", "c-max-rate"): "resync.c_max_rate",
    ("disk", "c-min-rate"): "resync.c_min_rate",
    ("disk", "c-fill-target"): "resync.c_fill_target",
    ("options", "quorum"): "quorum",
    ("options", "on-no-quorum"): "on_no_quorum",
    **TUNING_KEYS,
}
"""The key of cluster.toml, below [resource.NAME], that sets an option."""
NUMBERS = frozenset({"ping_timeout", "resync.max_buffers", "resync.c_plan_ahead", "al_extents", "max_epoch_size"})
TWO_PRIMARIES, SECRET, HASH = ("net", "allow-two-primaries"), ("net", "shared-secret"), ("net", "cram-hmac-alg")
VERIFY_ALG = ("net", "verify-alg")
LEFT_TO_THE_NODES = {SECRET: "shared_secret", HASH: "shared_secret", VERIFY_ALG: "verify_alg"}
"""Options that `up` chooses if cluster.toml lacks their key. Other commands take them as they are in our file."""
FENCING_84, FENCING_9 = ("disk", "fencing"), ("net", "fencing")
ONLY_IF_CONFIGURED = frozenset(
    {SECRET, HASH, ("net", "verify-alg"), ("net", "csums-alg"), ("options", "quorum"), ("options", "on-no-quorum")}
)
"""Options that a file of `orchestrate` has only if cluster.toml asks for them."""


@frozen
class DefinitionTexts:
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
class DefinitionComparison:
    """The result of comparing a node's definition with cluster.toml. `filed`: the settings that the definition gives a
    connection. `due`: the settings that the connection should have. `wished`: the other options that the kernel should
    run with. `ends`: the addresses that the kernel should use."""

    defined: DefinitionFact
    filed: Settings = ()
    due: Settings = ()
    wished: Settings = ()
    ends: Settings = ()


def with_origin_of_file(read: DefinitionComparison, file: str) -> DefinitionComparison:
    """Note a file that `orchestrate` wrote for DRBD 8.4, also if drbdadm cannot read it."""
    if GENERATED_FILE_NOTICE not in file.partition("\n")[0] or "node-id" in file:
        return read
    return evolve(read, defined=evolve(read.defined, old=file, written_for_84=True))


def compare_definition(
    node: str,
    name: str,
    told: DefinitionTexts,
    wanted: str | None,
    given: frozenset[str],
    numbers: frozenset[str] = frozenset({"0"}),
    as_found: bool = False,
) -> DefinitionComparison:
    """Compare one node's definition of one resource with cluster.toml. `wanted`: the file we would write; None: do not
    compare. `given`: the keys that cluster.toml has. `numbers`: the volumes. `as_found`: others defined the resource,
    so no file is written for it."""
    found = parse_definitions(told.dump)
    mine = next((one for one in found if one.name == name), None)
    filed = defined_net_settings(mine) if mine is not None else ()
    if wanted is None:
        if mine is None:
            return DefinitionComparison(DefinitionFact(Layer.DOWN, "no resource file"))
        filed_by_us = parse_definitions(told.file) if _is_written_by_orchestrate(mine, told) and not as_found else ()
        own = frozenset(
            option
            for option in mine.options
            if KEYS.get(option, "") in given
            or (option in DEFAULTS and option not in TUNING_KEYS and any(option in one.options for one in filed_by_us))
        )
        return DefinitionComparison(
            _check_layout_is_supported(node, mine, numbers, told),
            filed,
            (),
            wanted_kernel_options(mine, mine, own),
            () if as_found else replication_addresses(mine),
        )
    ours = parse_definitions(wanted)[0]
    if told.refused:
        state = Layer.FAILED if told.file else Layer.DOWN
        return DefinitionComparison(
            _definition_with_obstacle(
                state, DefinitionFact(state), definition_problems.unreadable_config_obstacle(node, told.refused)
            ),
            filed,
        )
    if mine is None:
        hindrance = definition_problems.new_definition_obstacle(node, ours, found, told.file, told.links)
        if hindrance is None and as_found:
            hindrance = definition_problems.missing_definition_obstacle(node, name)
        missing = DefinitionFact(Layer.DOWN, "no definition", old=told.file, new=wanted)
        return DefinitionComparison(
            missing if hindrance is None else _definition_with_obstacle(Layer.DOWN, missing, hindrance)
        )
    return _compare_with_wanted(node, with_host_names_of(mine, ours), told, wanted, given, as_found)


def _compare_with_wanted(
    node: str, mine: DefinedResource, told: DefinitionTexts, wanted: str, given: frozenset[str], as_found: bool
) -> DefinitionComparison:
    ours, filed = parse_definitions(wanted)[0], defined_net_settings(mine)
    # `init` has replaced the cluster.toml that it was written from
    written = _is_written_by_orchestrate(mine, told) and not as_found
    # the file alone, because the dump also has the options of `common`
    if written and (own := next((one for one in parse_definitions(told.file) if one.name == mine.name), None)):
        ours = with_tuning_of_own_file(ours, own, edited=(edited := not is_unchanged(told.file)))
        left = (option for option, key in LEFT_TO_THE_NODES.items() if key not in given and option in own.options)
        ours = evolve(ours, options={option: own.options[option] for option in left} | ours.options)
        if edited:  # a person's pace of a resync stays, because it can cost no data
            paces = (option for option, key in KEYS.items() if key.startswith("resync.") and key not in given)
            ours = evolve(ours, options=ours.options | {one: own.options[one] for one in paces if one in own.options})
    named = {option for option in ours.options if written or KEYS.get(option, "") in given or option not in KEYS}
    if ours.options.get(TWO_PRIMARIES) == "yes":
        named.add(("net", "protocol"))  # two Primaries need C
    elif not written:
        named.discard(TWO_PRIMARIES)  # to allow a second Primary does no harm where one is wanted
    if mine.options.get(HASH):
        named.discard(HASH)  # a secret needs one, whichever it is
    due = {
        **dict(filed),
        **{
            option[1]: ours.options[option]
            for option in named
            if option[0] == "net" and option[1] in MUST_MATCH_DEFAULTS
        },
    }
    answer = _compare_existing_definition(node, mine, ours, told, frozenset(named), wanted if written else "", as_found)
    dropped = {
        option for option in GUARD_OPTIONS if written and option not in ours.options and option not in mine.options
    }
    ends = () if as_found or not replication_addresses(mine) else replication_addresses(ours)
    return DefinitionComparison(
        answer, filed, tuple(sorted(due.items())), wanted_kernel_options(mine, ours, frozenset(named | dropped)), ends
    )


def _is_written_by_orchestrate(mine: DefinedResource, told: DefinitionTexts) -> bool:
    """Whether the definition comes from a file that `orchestrate` wrote."""
    return GENERATED_FILE_NOTICE in told.file.partition("\n")[0] and mine.file_path in (
        "",
        definition_problems.resource_file_path(mine.name),
    )


def _check_layout_is_supported(
    node: str, mine: DefinedResource, numbers: frozenset[str], told: DefinitionTexts
) -> DefinitionFact:
    """Judge a definition without cluster.toml: can cluster.toml describe it at all?"""
    where = mine.place or definition_problems.resource_file_path(mine.name)
    found = DefinitionFact(Layer.UP, "present, not compared", where)
    hindrance = definition_problems.unsupported_layout_obstacle(
        node, mine, None, where, written=_is_written_by_orchestrate(mine, told)
    )
    hindrance = hindrance or definition_problems.volume_mismatch_obstacle(node, mine, numbers, where)
    return found if hindrance is None else _definition_with_obstacle(Layer.UP, found, hindrance)


def _compare_existing_definition(
    node: str,
    mine: DefinedResource,
    ours: DefinedResource,
    told: DefinitionTexts,
    named: frozenset[Option],
    wanted: str,
    as_found: bool,
) -> DefinitionFact:
    """Compare an existing definition with ours, and work out the edit that would make them agree. `wanted`: the file
    that we would write, or "" if we did not write the existing one."""
    written = wanted != ""
    where = mine.place or definition_problems.resource_file_path(mine.name)
    hindrance = definition_problems.unsupported_layout_obstacle(node, mine, ours, where, written=written)
    hindrance = hindrance or (
        None
        if written
        else definition_problems.device_mismatch_obstacle(node, mine, ours, where, told.links, as_found=as_found)
    )
    same = DefinitionFact(Layer.UP, f"as cluster.toml says, in {where}", where, old=told.file)
    if hindrance is not None:
        return _definition_with_obstacle(Layer.FAILED, same, hindrance)
    voters = mine.tie_breaker_names == ours.tie_breaker_names
    if not written and not voters:
        third = ours.tie_breaker_names[0]
        hindrance = DefinitionObstacle(
            "cannot-describe",
            f"{third} has no part in {mine.name} ({where} on {node})",
            f"add it to the definition on all nodes, with `disk none;`, or remove [node.{third}] from cluster.toml",
        )
        return _definition_with_obstacle(Layer.FAILED, same, hindrance)
    renumbered = written and not (voters and _volume_numbers_text(mine) == _volume_numbers_text(ours))
    changes = [
        *_option_changes(mine, ours, named, written=written),
        *(_device_and_address_changes(mine, ours, told.links) if written and not renumbered else ()),
    ]
    # the whole file is ours, and a volume is more than an option
    if _volume_numbers_text(mine) != _volume_numbers_text(ours) and written:
        changes.append(OptionChange((), ("volume", "volumes"), _volume_numbers_text(mine), _volume_numbers_text(ours)))
    if not voters:
        changes.append(
            OptionChange(
                (), ("tie-breaker", "node"), " ".join(mine.tie_breaker_names), " ".join(ours.tie_breaker_names)
            )
        )
    elsewhere = mine.file_path not in ("", definition_problems.resource_file_path(mine.name))
    if not changes:
        return same
    detail = "; ".join(_describe_change(one) for one in changes)
    keep = _advice_to_keep_definition(mine.name, changes)
    text = told.source if elsewhere else told.file
    if not text:
        by_hand = "change it there by hand on both nodes, then run this again"
        hindrance = DefinitionObstacle(
            "keep-definition",
            f"{mine.name} is defined in {where} on {node}, and says otherwise: {detail}",
            f"{keep}; or {by_hand}" if keep else by_hand,
        )
        return _definition_with_obstacle(Layer.FAILED, same, hindrance)
    remedy = f"{keep}; or run again with --apply-config" if keep else "run again with --apply-config"
    new = wanted.rstrip("\n") if renumbered else apply_option_changes(text, mine.name, tuple(changes))
    told_changes = tuple(_change_for_owner(mine.name, one) for one in changes if written and is_unchanged(text))
    return DefinitionFact(Layer.FAILED, detail, where, remedy=remedy, old=text, new=new, changes=told_changes)


def _change_for_owner(resource: str, change: OptionChange) -> Change:
    is_risky = _could_cost_data(change)
    risk = " That changes its disks or takes a safeguard away, so a slip can cost data." * is_risky
    return Change(f"DRBD's resource {resource} gets another {_describe_change(change)}.{risk}", needs_consent=is_risky)


def _could_cost_data(change: OptionChange) -> bool:
    """Whether the change names other disks or removes a safeguard. A slip in cluster.toml is enough to cause such a
    change."""
    kind, name = change.option
    if kind in ("on", "volume"):
        return name != "address"
    if name.startswith("after-sb"):
        return change.wants != "disconnect"
    return (
        not change.wants
        or (change.option in FLUSHES and change.wants == "no")
        or (name == "protocol" and change.wants != "C")
        or (change.option, change.wants) in ((TWO_PRIMARIES, "yes"), (("options", "on-no-quorum"), "suspend-io"))
    )


def _volume_numbers_text(defined: DefinedResource) -> str:
    """The numbers of the volumes, in words."""
    return " ".join(volume.number for volume in defined.hosts[0].volumes)


def _definition_with_obstacle(state: Layer, definition: DefinitionFact, why: DefinitionObstacle) -> DefinitionFact:
    return DefinitionFact(
        state,
        why.seen,
        definition.place,
        why.rule,
        why.seen,
        why.remedy,
        definition.old,
        lacks_address=why.lacks_address,
    )


def _option_changes(
    mine: DefinedResource, ours: DefinedResource, named: frozenset[Option], *, written: bool
) -> Iterator[OptionChange]:
    """The options that have to change."""
    for option, wants in ours.options.items():
        has = mine.options.get(option, DEFAULTS.get(option, ""))
        if option in named and normalize_option_value(option, has) != normalize_option_value(option, wants):
            new_on_9 = option == FENCING_84 and option not in mine.options and ours.hosts[0].node_id is not None
            yield OptionChange((), FENCING_9 if new_on_9 else option, mine.options.get(option), wants)
    fences_no_more = (
        FENCE_PATH in mine.options.get(("handlers", "fence-peer"), "")
        and ("handlers", "fence-peer") not in ours.options
    )
    fencing = {("handlers", "fence-peer"), FENCING_84} if fences_no_more else set()
    for option in sorted((ONLY_IF_CONFIGURED | fencing) if written else fencing):
        if option in mine.options and option not in ours.options:
            yield OptionChange((), option, mine.options[option], None)


def _device_and_address_changes(
    mine: DefinedResource, ours: DefinedResource, links: Mapping[str, str]
) -> Iterator[OptionChange]:
    """Lines about a node in a file of `orchestrate` that differ because cluster.toml has changed."""
    for theirs, wants in _match_hosts_by_name(mine, ours):
        for has, want in zip(theirs.volumes, wants.volumes, strict=True):
            where = ("on", wants.name, *(("volume", want.number) if len(wants.volumes) > 1 else ()))
            if has.minor != want.minor:
                yield OptionChange(
                    where, ("on", "device"), f"/dev/drbd{has.minor}", f"/dev/drbd{want.minor} minor {want.minor}"
                )
            if links.get(has.disk, has.disk) != links.get(want.disk, want.disk):
                yield OptionChange(where, ("on", "disk"), has.disk, want.disk)
            if has.metadata != want.metadata:
                yield OptionChange(where, ("on", "meta-disk"), has.metadata, want.metadata)
        if wants.address not in theirs.addresses:
            yield OptionChange(("on", wants.name), ("on", "address"), theirs.address, wants.address)


def _match_hosts_by_name(mine: DefinedResource, ours: DefinedResource) -> Iterator[tuple[DefinedHost, DefinedHost]]:
    hosts = {one.name: one for one in mine.hosts}
    return ((hosts[one.name], one) for one in ours.hosts)


def _describe_change(change: OptionChange) -> str:
    """One difference, in words. A secret is not shown."""
    name = "/".join((*change.where[1:], *change.option) if not change.where else (*change.where, change.option[1]))
    if change.option == SECRET and change.has and change.wants:
        return f"{name}: the one on the node differs from the one in cluster.toml"
    words = [
        ("(set)" if change.option == SECRET else value) if value else "(absent)" for value in (change.has, change.wants)
    ]
    return f"{name}: the node has {words[0]}, cluster.toml wants {words[1]}"


def _advice_to_keep_definition(name: str, changes: list[OptionChange]) -> str:
    """What to write into cluster.toml so that the definition can stay as it is; "" if one difference has no key
    there."""
    found = [_toml_line_to_keep_option(one) for one in changes]
    if not all(found):
        return ""
    if any(one.option[1].startswith("after-sb") and one.has not in (None, "disconnect") for one in changes):
        found.append("accept_auto_discard = true")
    return f"to keep it, write below [resource.{name}] in cluster.toml: {', '.join(found)}"


def _toml_line_to_keep_option(change: OptionChange) -> str:
    has = change.has or DEFAULTS.get(change.option, "")
    # two Primaries are never advised: an ordinary file system would not survive them
    if change.option == TWO_PRIMARIES:
        return "primaries = 1" if has == "no" else ""
    key = KEYS.get(change.option, "")
    if not key or change.where or change.option == SECRET:
        return ""
    if change.option in FLUSHES:
        return f"{key} = {'false' if has == 'no' else 'true'}"
    if change.option in TUNING_KEYS:
        has = has.upper()  # DRBD also takes 512k
    return f"{key} = {has}" if key in NUMBERS else f'{key} = "{has}"'
