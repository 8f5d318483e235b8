"""Brings the kernel to the settings that are wished, and tells the other nodes about a node that runs without its
guards.

Only a command changes a setting, because an administrator may have changed it on purpose. A supervisor only replaces
the old addresses of a connection that is down.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import permutations

from states.machines.node_record import NodeRecord
from states.machines.resource import classify_pair, worst_pair
from states.model.goal import (
    Decision,
    GoalReached,
    RefusalKind,
    Refused,
    RunState,
    Step,
    WantedResource,
)
from states.model.remedy import UP, Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.model.resource_on_node import ResourceOnNode
from states.model.running_config import ADDRESS_SETTING, SettingDifference
from states.model.state_enums import ConnectionState, Direction, Layer, Resource, Role
from states.model.state_table import choose_row
from states.model.write_guards import describe_quorum_fencing_drift, recorded_quorum_fencing_drift
from states.planning.during_resync import is_only_resync_left
from states.planning.step_safety_gate import admit_optional_steps, admit_steps, steps_to_record
from states.rules.other_cluster_managers import find_resource_manager
from states.subjects.drift.facts import kernel_setting_differences
from states.subjects.drift.steps import (
    QUORUM_SETTINGS,
    TABLE,
    MissingGuards,
    Parting,
    SettingNames,
    growth_state,
    settings_state,
)


def record_missing_safeguard_steps(run: RunState) -> tuple[Step, ...]:
    """Steps that write on each node which other node lacks a guard, or that it has them all again. The note outlasts
    the loss of that other node, and every command reads it."""
    goal, facts = run.goal, run.facts
    found: list[Step] = []
    for wanted in goal.resources:
        left = wanted.name in goal.left_alone and not any(node.maintenance for node in facts.nodes)
        if left or find_resource_manager(facts, wanted.name) is not None:
            continue
        for keeper, other in permutations([facts.node(name) for name in wanted.nodes], 2):
            side = other.side(wanted.name)
            if keeper.records is None or (side.in_force is None and side.configured is not False):
                continue
            words = describe_quorum_fencing_drift(side, wanted)
            if words != recorded_quorum_fencing_drift(keeper, wanted.name, other.name):
                gaps = {
                    "other": other.name,
                    "found": f"runs with {words}" if words else "has its quorum and fencing again",
                }
                found += steps_to_record(
                    NodeRecord.PEER_GUARDS_CHANGED,
                    keeper.name,
                    wanted.name,
                    words=gaps,
                    args=MissingGuards(words),
                    peer=other.name,
                )
    return admit_optional_steps(run, found)


def add_settings_adjustments(run: RunState, wanted: WantedResource, answer: Decision) -> Decision:
    """The decision about a resource, with what its settings need. A move leaves them alone."""
    goal, facts = run.goal, run.facts
    held_back = isinstance(answer, Refused) and answer.rule == "guards-in-force"
    if (
        goal.direction is Direction.DOWN
        or wanted.to
        or (isinstance(answer, Refused) and answer.kind is RefusalKind.RULE and not held_back)
    ):
        return answer
    nodes = [
        facts.node(name)
        for name in goal.participating_nodes((*wanted.nodes, *filter(None, [wanted.tie_breaker])), facts)
    ]
    sides = [node.side(wanted.name) for node in nodes if kernel_setting_differences(node.side(wanted.name))]
    filed = all(node.layer_for_resource("config", wanted.name).state is Layer.UP for node in nodes if node.reachable)
    if not sides or not filed or find_resource_manager(facts, wanted.name) is not None:
        return answer
    moved = [(side, one) for side in sides for one in kernel_setting_differences(side) if one.name == ADDRESS_SETTING]
    # the way to a node that is lost must not hold up a take-over
    last = isinstance(answer, GoalReached) and not goal.unasked
    down = {
        side.node: (one,)
        for side, one in moved
        if side.connection_to(one.peer).state is not ConnectionState.CONNECTED
        and (last or facts.node(one.peer).reachable)
    }
    if down:
        return _admit_settings_steps(run, wanted, _settings_steps(wanted, down))
    early = held_back or is_only_resync_left(run, answer)  # a new rate is meant for the resync that runs
    if goal.unasked or not (isinstance(answer, GoalReached) or early):
        return answer
    if moved and not early:
        return _reconnect_on_new_address(
            run,
            wanted,
            *min(moved, key=lambda found: (found[1].peer == wanted.tie_breaker, found[0].role is Role.PRIMARY)),
        )
    steps = _settings_steps(wanted, {side.node: _safely_adjustable_differences(side) for side in sides})
    if steps or early:
        return _admit_settings_steps(run, wanted, steps) if steps else answer
    seen = f"DRBD on {sides[0].node} runs with {kernel_setting_differences(sides[0])[0]}"
    return Refused(
        "settings-in-force",
        f"up {wanted.name}",
        f"{seen}. With a quorum it could not write, because it serves alone",
        Advice(
            command=UP,
            first=ManualTask(
                ManualTaskKind.MAKE_REACHABLE, "bring the other node back", _peer_node_name(wanted, sides[0].node)
            ),
        ),
    )


def decide_resync_of_grown_area(run: RunState, wanted: WantedResource) -> Decision | None:
    """Have the new part copied of a device that grew while its sides met; None if there is none. DRBD copies marked
    blocks only if the identifiers differ at a meeting, so the sides part, one of them gets a new identifier, and the
    rows of the tables connect them again."""
    sides = run.facts.resource_sides(wanted.name, wanted.nodes)
    row = choose_row(TABLE, growth_state(sides))
    if (
        row is None
        or run.goal.direction is Direction.DOWN
        or wanted.to
        or find_resource_manager(run.facts, wanted.name) is not None
    ):
        return None
    if classify_pair(worst_pair(run.facts, wanted, run.ledger)) not in (Resource.SECONDARY, Resource.PRIMARY):
        return None
    side = next(side for side in sides if side.role is not Role.PRIMARY)
    parting = Parting(renews=all(one.role is not Role.PRIMARY for one in sides))
    return _admit_settings_steps(run, wanted, [Step.from_row(row, side.node, wanted.name, args=parting)])


def _peer_node_name(wanted: WantedResource, node: str) -> str:
    return next(name for name in wanted.nodes if name != node)


def _safely_adjustable_differences(side: ResourceOnNode) -> tuple[SettingDifference, ...]:
    """The differences that can end now. A Primary that serves alone would have no quorum, and could not write any
    more."""
    alone = side.role is Role.PRIMARY and not side.connected
    return tuple(
        one
        for one in kernel_setting_differences(side)
        if one.name != ADDRESS_SETTING and not (alone and one.name in QUORUM_SETTINGS and one.wished != "off")
    )


def _settings_steps(wanted: WantedResource, by_node: Mapping[str, tuple[SettingDifference, ...]]) -> list[Step]:
    """The step that the table has for the differences of each node."""
    return [
        Step.from_row(
            row,
            node,
            wanted.name,
            words={"found": ", ".join(dict.fromkeys(map(str, found)))},
            peer=next((one.peer for one in found if one.name == ADDRESS_SETTING), ""),
            args=SettingNames(tuple(dict.fromkeys(one.name for one in found))),
        )
        for node, found in by_node.items()
        if (row := choose_row(TABLE, settings_state(found)))
    ]


def _reconnect_on_new_address(
    run: RunState, wanted: WantedResource, side: ResourceOnNode, moved: SettingDifference
) -> Decision:
    """End one connection that works on old addresses. The rows of the tables make it again, on the new ones."""
    sides = run.facts.resource_sides(wanted.name, wanted.nodes)
    primaries = [one.node for one in sides if one.role is Role.PRIMARY]
    what, seen = f"up {wanted.name}", f"DRBD on {side.node} runs with {moved}"
    if len(primaries) > 1 and moved.peer in primaries and side.node in primaries:
        return Refused(
            "settings-in-force",
            what,
            f"{seen}, and two Primaries must not lose their connection",
            Advice(
                f"to stop {primaries[1]}, so that the next `up` connects on the new addresses",
                orchestrate_command("down", "--node", primaries[1]),
                cost=f"Clients of {primaries[1]} are interrupted",
            ),
        )
    if primaries and wanted.on_no_quorum and not wanted.tie_breaker and not wanted.nodes_if_more_than_two:
        return Refused(
            "settings-in-force",
            what,
            f"{seen}, and {primaries[0]} has no quorum without this connection",
            Advice(
                "to stop both nodes, so that the next `up` connects on the new addresses",
                orchestrate_command("down"),
                cost="All clients are interrupted",
            ),
        )
    whole = worst_pair(run.facts, wanted, run.ledger).is_connected_and_in_sync and all(
        one.tie is None or one.connection_to(one.tie.peer).state is ConnectionState.CONNECTED for one in sides
    )
    if not whole:
        return Refused(
            "settings-in-force",
            what,
            f"{seen}, and no connection is ended while a node is missing",
            Advice(command=UP, first=ManualTask(ManualTaskKind.MAKE_REACHABLE, "bring all nodes back")),
        )
    return _admit_settings_steps(run, wanted, _settings_steps(wanted, {side.node: (moved,)}))


def _admit_settings_steps(run: RunState, wanted: WantedResource, steps: list[Step]) -> Decision:
    return admit_steps(run, wanted, steps, _failed_setting_refusal)


def _failed_setting_refusal(run: RunState, step: Step, said: str) -> Refused:
    words = f"remove this cause on {step.node}, or write the running value into cluster.toml"
    advice = Advice(command=UP, first=ManualTask(ManualTaskKind.REPAIR_NODE, words, step.node))
    return Refused("settings-in-force", step.description, f"{step.because}: {said}", advice, RefusalKind.FAILED)
