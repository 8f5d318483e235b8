"""Where what runs differs from what is wished: a kernel's settings, and the parts of services that cluster.toml names
no more."""

from __future__ import annotations

from states.model.facts import NodeFacts
from states.model.fast_evolve import evolve
from states.model.goal import Goal
from states.model.resource_on_node import ResourceOnNode
from states.model.running_config import (
    SERVICE_PART_KINDS,
    ServicePart,
    ServiceRecord,
    SettingDifference,
)


def kernel_setting_differences(side: ResourceOnNode) -> tuple[SettingDifference, ...]:
    """Return each setting whose value in the kernel differs from the wished one."""
    return side.in_force.differences if side.in_force is not None else ()


# -- services ----------------------------------------------------------------------------------------------------------


def configured_service_on(goal: Goal, resource: str) -> ServiceRecord | None:
    """The service that cluster.toml names on a resource."""
    return next((one for one in goal.configured_services if one.resource == resource), None)


def cluster_service_records(goal: Goal, node: NodeFacts) -> tuple[ServiceRecord, ...]:
    """The node's records of this cluster's services. Another cluster.toml may have services on the same nodes."""
    started = node.records.started if node.records is not None and goal.cluster else ()
    return tuple(
        one for one in started if one.cluster == goal.cluster or configured_service_on(goal, one.resource) is not None
    )


def parts_removed_from_config(goal: Goal, record: ServiceRecord) -> tuple[ServicePart, ...]:
    """The parts on record that cluster.toml names no more. A unit or an address may have gone to another service."""
    named = {
        part
        for one in goal.configured_services
        for part in one.parts
        if one.resource == record.resource or part.kind in ("units", "address")
    }
    return tuple(part for part in record.parts if part not in named)


def removed_parts_still_running(goal: Goal, record: ServiceRecord) -> tuple[ServicePart, ...]:
    """The dropped parts that still run."""
    return tuple(part for part in parts_removed_from_config(goal, record) if part in record.running)


def leftovers_in_stop_order(goal: Goal, record: ServiceRecord) -> tuple[ServicePart, ...]:
    """The leftovers in the order in which they stop. All that uses a mount or a volume group has to stop before it."""
    left = removed_parts_still_running(goal, record)
    order = list(SERVICE_PART_KINDS)
    lowest = min((order.index(part.kind) for part in left if part.kind in ("group", "mount")), default=len(order))
    found = [part for part in record.parts if part in left or order.index(part.kind) > lowest]
    return tuple(sorted(found, key=lambda part: order.index(part.kind)))[::-1]


def record_without_removed_parts(goal: Goal, record: ServiceRecord) -> ServiceRecord:
    """The record once its dropped parts have stopped."""
    gone = parts_removed_from_config(goal, record)
    return evolve(
        record,
        parts=tuple(part for part in record.parts if part not in gone),
        retired=(*record.retired, *gone),
        running=(),
    )


def record_with_configured_parts(goal: Goal, named: ServiceRecord, record: ServiceRecord | None) -> ServiceRecord:
    """The record with every part that cluster.toml names. Only a command brings a retired part back."""
    if record is None:
        return named
    new = tuple(
        part for part in named.parts if part not in record.parts and not (goal.unasked and part in record.retired)
    )
    return evolve(
        record, parts=(*record.parts, *new), retired=tuple(part for part in record.retired if part not in new)
    )


def retired_parts_still_configured(goal: Goal, node: NodeFacts) -> tuple[tuple[ServiceRecord, ServicePart], ...]:
    """Parts that this cluster.toml names and that an `up` with another one has stopped, each with its service."""
    return tuple(
        (named, part)
        for record in cluster_service_records(goal, node)
        if (named := configured_service_on(goal, record.resource)) is not None
        for part in named.parts
        if part in record.retired
    )
