"""A node on its way from DRBD 8.4 to DRBD 9: kinds of steps, table and state.

Before the conversion, the layer `module` loads the new module. From Converted, the resource's own table attaches the disk.
"""

from __future__ import annotations

from enum import Enum

from states.model.copy_age import is_outdated_or_inconsistent
from states.model.facts import ClusterFacts, DrbdGeneration, LayerFact, NodeFacts
from states.model.fast_evolve import evolve
from states.model.generation_identifiers import same_generation
from states.model.per_volume_facts import map_volumes
from states.model.resource_on_node import DefinitionFact, ResourceOnNode
from states.model.state_enums import (
    Direction,
    DiskState,
    Layer,
    MetadataState,
    TransitionTrigger,
)
from states.model.state_table import OnNodes, Row
from states.model.step_definition import ALL, DISK, NONE, ONE, RESOURCE, Purpose, StepKind
from states.model.step_effects import PlannedStep, with_new_generation


def _after_unloading(planned: PlannedStep) -> ClusterFacts:
    def as_seen_by_9(side: ResourceOnNode) -> ResourceOnNode:
        has_metadata = side.volume.metadata is MetadataState.VALID and not side.volume.metadata_of
        return side.changed(metadata_of=DrbdGeneration.V84.value if has_metadata else "")

    node = planned.node.with_layer(LayerFact("module", Layer.DOWN, "as expected"))
    sides = tuple([(name, map_volumes(side, as_seen_by_9)) for name, side in node.sides])
    return planned.facts.with_node(
        evolve(node, sides=sides, generation=DrbdGeneration.V9, version=node.next_version, next_version="")
    )


def _after_rewriting(planned: PlannedStep) -> ClusterFacts:
    facts = planned.with_sides(lambda side: evolve(side, defined=DefinitionFact(Layer.UP, "as expected")))
    return facts.with_node(facts.node(planned.step.node).with_layer(LayerFact("config", Layer.UP, "as expected")))


UNLOAD_MODULE = StepKind(
    "unload-module",
    60,
    NONE,
    ALL,
    manager_only=True,
    rules=("upgrade-is-possible",),
    effect=_after_unloading,
    before_layer="module",
)
REWRITE_FILE = StepKind("rewrite-file", 60, NONE, manager_only=True, effect=_after_rewriting)
CONVERT_METADATA = StepKind(
    "convert-metadata",
    300,
    ONE,
    destructive=True,
    manager_only=True,
    works_on=DISK,
    rules=("metadata-fits-drbd", "no-lvm-under-drbd"),
    effect=lambda planned: planned.with_sides(lambda side: side.changed(metadata_of="")),
    purpose=Purpose.UPGRADE,
)
RENEW_IDENTIFIER = StepKind(
    "renew-identifier", 30, ONE, RESOURCE, effect=lambda planned: planned.with_sides(with_new_generation)
)


class Upgrade(Enum):
    """What is still of DRBD 8.4."""

    OLD_MODULE = "OldModule"
    OLD_FILE = "OldFile"
    OLD_METADATA = "OldMetadata"
    UNNAMED_WRITES = "UnnamedWrites"  # written without a new identifier, after a Secondary with 8.4 has left
    CONVERTED = "Converted"


U, US, EACH, UP = Upgrade, TransitionTrigger.US, OnNodes.EACH, Direction.UP

# fmt: off
TABLE = (
    Row("unload_module",    U.OLD_MODULE,     U.OLD_FILE,     US, UNLOAD_MODULE,    EACH, way=UP, because="DRBD {version} is installed, and nothing uses DRBD 8.4 on this node"),
    Row("rewrite_file",     U.OLD_FILE,       U.OLD_METADATA, US, REWRITE_FILE,     EACH, way=UP, because="DRBD 9 numbers the nodes, and has `fencing` in another section"),
    Row("convert_metadata", U.OLD_METADATA,   U.CONVERTED,    US, CONVERT_METADATA, EACH, way=UP, layers=("config", "module"),
        because="DRBD 9 cannot read the metadata of 8.4, which is saved on the node first"),
    Row("renew_identifier", U.UNNAMED_WRITES, U.CONVERTED,    US, RENEW_IDENTIFIER, EACH, way=UP,
        because="it has written alone under the old identifier, so DRBD would not copy those blocks"),
)
# fmt: on

MACHINES = {"upgrade": TABLE}


def node_state(node: NodeFacts, resource: str) -> Upgrade | None:
    """None if its module and its file are those of DRBD 9. Then each volume has a state of its own."""
    side = node.side(resource)
    unconverted = any(one.metadata_of == DrbdGeneration.V84.value for one in side.volumes)
    if unconverted and side.defined is not None and side.defined.written_for_84:
        return U.OLD_FILE
    return U.OLD_MODULE if node.generation is DrbdGeneration.V84 else None


def metadata_state(side: ResourceOnNode) -> Upgrade:
    """The state of one volume, by its metadata."""
    return U.OLD_METADATA if side.volume.metadata_of == DrbdGeneration.V84.value else U.CONVERTED


def identifier_state(side: ResourceOnNode, peer_side: ResourceOnNode) -> Upgrade:
    """With fencing, a Secondary that leaves outdates its disk. If that one has 8.4, DRBD 9 reads "Inconsistent", and
    goes on writing under the identifier that both have (seen: 9.3.3)."""
    peer = peer_side.of_volume(side.volume.number)
    mine, theirs = side.identifiers, peer.identifiers
    unnamed = (
        mine is not None
        and theirs is not None
        and (side.disk, side.peer_disk, side.connected) == (DiskState.UP_TO_DATE, DiskState.INCONSISTENT, False)
        and (mine.bitmap, theirs.bitmap) == (0, 0)
        and same_generation(mine.current, theirs.current)
        and is_outdated_or_inconsistent(peer)
    )
    return U.UNNAMED_WRITES if unnamed else U.CONVERTED
