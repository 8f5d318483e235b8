"""What a diagnosis rests on, line by line: both sides, their identifiers compared, what the policies would do, what the
kernels said."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from attrs import evolve

from states import handshake
from states.diagnosis.causes import PairUnderDiagnosis
from states.diagnosis.formatting import (
    describe_differing_settings,
    describe_identifier_relation,
    describe_unusual_flags,
    effective_settings_and_source,
    format_time_ago,
    join_with_and,
)
from states.diagnosis.stall_symptoms import describe_resync_anomalies
from states.handshake import HandshakePrediction, HandshakeVerdict
from states.machines.resource_pair import (
    CRASH_OVERCOUNT_NOTE,
    crashed_as_primary,
    parse_handshake_settings,
    to_handshake_side,
)
from states.model.connection_settings import AFTER_SPLIT_POLICIES, discarding_policies
from states.model.facts import DrbdGeneration, NodeFacts
from states.model.layer_names import describe_layer, layer_id
from states.model.resource_on_node import ResourceOnNode
from states.model.size_format import format_size
from states.model.state_enums import ConnectionEnding, ConnectionState, Layer, Role

LAYERS_USING_DATA = ("mount", "active", "ctdb", "samba", "nfs")
"""Kinds of layers whose being there means that somebody uses the data."""


def evidence_lines(case: PairUnderDiagnosis) -> tuple[str, ...]:
    """Return all lines of evidence for a diagnosis, beginning with the state of each side."""
    parts = (
        _side_state_lines,
        _generation_identifier_lines,
        _out_of_sync_lines,
        _device_in_use_lines,
        _split_brain_policy_lines,
        _differing_setting_lines,
        _disconnect_time_lines,
        _logged_handshake_lines,
        _resync_anomaly_lines,
        _firewall_port_lines,
    )
    return tuple(chain.from_iterable(part(case) for part in parts))


def _reachable_nodes_and_sides(case: PairUnderDiagnosis) -> Iterator[tuple[NodeFacts, ResourceOnNode]]:
    for node, side in zip(case.nodes, case.sides, strict=True):
        if node.reachable:
            yield node, side


def _side_state_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for node, side in zip(case.nodes, case.sides, strict=True):
        if not node.reachable:
            off = (
                f"; it {case.facts.describe_off('is known to be off')}"
                if node.name in case.facts.nodes_known_off
                else ""
            )
            yield f"{node.name}: {case.facts.describe_silence(node.name)}: {node.why}{off}"
        elif side.configured is None:
            yield f"{node.name}: the state of DRBD could not be read"
        elif not side.configured:
            yield f"{node.name}: DRBD does not run {case.pair.wanted.name} there"
        else:
            frozen = ", IO suspended" if side.suspended else ""
            link = "no connection" if side.connection is ConnectionState.MISSING else side.connection.value
            yield f"{node.name}: {side.role.value}, {side.disk.value}, {link}, DRBD {node.version or '?'}{frozen}"


def _generation_identifier_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    known = [(side.node, side.identifiers) for side in case.sides if side.identifiers is not None]
    for name, identifiers in known:
        yield f"{name}: generation identifiers {identifiers}"
    if len(known) == 2:
        yield f"identifiers: {describe_identifier_relation(known[0], known[1])}"
    for side in case.sides:
        if side.identifiers is None:
            yield f"{side.node}: generation identifiers not read"
        elif said := describe_unusual_flags(side):
            yield f"{side.node}: {said}"
    # what becomes of that is the policies' business, below
    if case.handshake_without_policies.verdict is not HandshakeVerdict.SPLIT_BRAIN:
        yield f"if they connected: {case.handshake_without_policies.why}"


def _out_of_sync_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for _, side in _reachable_nodes_and_sides(case):
        if side.out_of_sync is None:
            if side.attached:
                yield f"{side.node}: how much is out of sync is not known"
            continue
        note = ""
        if side.out_of_sync and crashed_as_primary(side):
            note = f"{CRASH_OVERCOUNT_NOTE}: whole 4 MiB extents of the activity log count, `apply-al`"
        yield f"{side.node}: {format_size(side.out_of_sync)} out of sync{note}"


def _device_in_use_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for node, side in _reachable_nodes_and_sides(case):
        layers = [
            describe_layer(fact.name, fact.state)
            for fact in node.layers
            if layer_id(fact.name).kind in LAYERS_USING_DATA and fact.state not in (Layer.DOWN, Layer.UNKNOWN)
        ]
        used = [*side.users, *layers]
        if used:
            yield f"{side.node}: in use: {', '.join(used)}"
        elif side.attached:
            yield f"{side.node}: no mount and no volume on it was found, but a program may still have it open"
        if side.volume.holders:
            yield f"{side.node}: its backing disk is in use behind DRBD: {', '.join(side.volume.holders)}"


# -- policies ----------------------------------------------------------------------------------------------------------


def _split_brain_policy_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for _, side in _reachable_nodes_and_sides(case):
        settings, where = effective_settings_and_source(side)
        if where:
            words = ", ".join(
                f"{name.removeprefix('after-sb-')} {settings.get(name, 'disconnect')}" for name in AFTER_SPLIT_POLICIES
            )
            unseen = "" if side.running else "; a `common` section is not seen"
            yield f"{side.node}: after-split-brain policies ({where}{unseen}): {words}"
        else:
            yield f"{side.node}: after-split-brain policies not read (no live connection, no resource file)"
    yield from _policy_outcome_lines(case)


def _policy_outcome_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    """Yield what the after-split-brain policies would do now, and after a demotion or a reboot. The number of Primaries
    decides which policy applies."""
    one, other = case.sides
    if (
        case.both_connected
        or case.handshake_without_policies.verdict is not HandshakeVerdict.SPLIT_BRAIN
        or case.common_drbd_generation is DrbdGeneration.UNKNOWN
    ):
        return
    if not all(effective_settings_and_source(side)[1] for side in case.sides):
        yield "left alone: the outcome is not known, because the policies of a node were not read"
        return
    if not any(discarding_policies(tuple(effective_settings_and_source(side)[0].items())) for side in case.sides):
        yield "left alone: no policy discards anything; both nodes drop the connection when they meet"
        return
    yield f"left alone: {_predicted_handshake(case, one, other)}"
    for index, side in enumerate(case.sides):
        if side.role is Role.PRIMARY:
            quiet = evolve(side, role=Role.SECONDARY)
            sides = (quiet, other) if index == 0 else (one, quiet)
            yield (
                f"if {side.node} is demoted, or rebooted and `drbdadm up` is typed: "
                f"{_predicted_handshake(case, *sides)}"
            )


def _predicted_handshake(case: PairUnderDiagnosis, one: ResourceOnNode, other: ResourceOnNode) -> str:
    first, second = to_handshake_side(one), to_handshake_side(other)
    if first is None or second is None:
        return "not known, because identifiers were not read"
    ours, theirs = (
        parse_handshake_settings(tuple(effective_settings_and_source(side)[0].items()), case.common_drbd_generation)
        for side in (one, other)
    )
    return _describe_prediction(handshake.predict(first, second, ours, theirs), (one, other))


def _describe_prediction(found: HandshakePrediction, sides: tuple[ResourceOnNode, ResourceOnNode]) -> str:
    if not found.losers:
        return f"{found.verdict.value}: {found.why}"
    names = join_with_and(sides[index].node for index in sorted(found.losers))
    chance = "one of " if len(found.losers) == 2 else ""
    return (
        f"{found.verdict.value}: {chance}{names} LOSES its changes ({format_size(found.discards)}) without a question"
    )


def _differing_setting_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for words in describe_differing_settings(*case.sides):
        yield f"settings differ: {words}"


# -- what the kernels said ---------------------------------------------------------------------------------------------


def _disconnect_time_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for node, side in _reachable_nodes_and_sides(case):
        if side.peer_device.log is None:
            continue
        if side.peer_device.log.parted_at is not None:
            yield f"{node.name}: they parted {format_time_ago(node, side.peer_device.log.parted_at)}, by its kernel log"
        if side.peer_device.log.ended is not ConnectionEnding.UNKNOWN:
            yield (
                f"{node.name}: the last connection or attempt ended {format_time_ago(node, side.peer_device.log.ended_at)}: "
                f"{side.peer_device.log.ended.value}"
            )


def _logged_handshake_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    for node, side in _reachable_nodes_and_sides(case):
        log, trouble = side.peer_device.log, side.peer_device.trouble
        if log is not None and log.handshake_at is not None:
            came = f": {log.outcome}" if log.outcome else ""
            yield (
                f"{node.name}: last handshake {format_time_ago(node, log.handshake_at)} (uptime "
                f"{log.handshake_at:.0f} s): uuid_compare()={log.answer} by rule {log.rule}{came}"
            )
        if log is not None and log.attempts > 1:
            yield f"{node.name}: {log.attempts} handshakes did not lead to a connection"
        if trouble is not None:
            yield f"{node.name}: the kernel reported, {format_time_ago(node, trouble.uptime)}: {trouble.text}"


def _resync_anomaly_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    if case.both_connected:
        for words in describe_resync_anomalies(case.sides):
            yield f"{words}: normal for a moment; if it is the same in ten seconds, it is stuck"


def _firewall_port_lines(case: PairUnderDiagnosis) -> Iterator[str]:
    if case.both_disconnected:
        for node in case.nodes:
            fact = node.layer("port")
            yield f"{node.name}: port: {fact.detail}"
