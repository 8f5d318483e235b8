"""The machine of one layer of the stack on one node. Which layers there are, and what they need, is in `profiles`, and
so is how long a layer may take."""

from __future__ import annotations

from states.model.profiles import LayerSpec
from states.model.state_enums import Direction, Layer, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action

L = Layer
US, AWAITED, FEARED = TransitionTrigger.US, TransitionTrigger.AWAITED, TransitionTrigger.FEARED
UP, DOWN = Direction.UP, Direction.DOWN


def _is_config_file_layer(spec: LayerSpec) -> bool:
    """Whether the layer is a set of files. Failed then means that a file differs, and the file can be written anew. Any
    other failed layer has a cause that has to be mended first."""
    return spec.file


def _restarts_to_reload_files(spec: LayerSpec) -> bool:
    """Whether Failed means that the layer runs with outdated files. A restart makes it read the new ones."""
    return spec.renews


def _can_restart_stopped_parts(spec: LayerSpec) -> bool:
    """Whether Failed means that a part of the layer has stopped. Starting the layer starts that part."""
    return spec.parts


def _is_growable(spec: LayerSpec) -> bool:
    """Whether the layer is a size that can grow. Failed then means that the wanted size cannot be reached from the
    present one, and the rule says why."""
    return spec.grows


# fmt: off
TABLE: tuple[Row, ...] = (
    #   event         from        to          by       step            on       when   rules   layers  s  why  way
    Row("start",         L.DOWN,     L.UP,       US,      Action.START_LAYER, OnNodes.EACH, way=UP),
    Row("replace",       L.FAILED,   L.UP,       US,      Action.START_LAYER, OnNodes.EACH, _is_config_file_layer, ("config-drift",), way=UP),
    Row("renew",         L.FAILED,   L.UP,       US,      Action.START_LAYER, OnNodes.EACH, _restarts_to_reload_files, way=UP),
    Row("complete",      L.FAILED,   L.UP,       US,      Action.START_LAYER, OnNodes.EACH, _can_restart_stopped_parts, way=UP),
    Row("resize",        L.FAILED,   L.UP,       US,      Action.START_LAYER, OnNodes.EACH, _is_growable, way=UP),
    Row("started",       L.STARTING, L.UP,       AWAITED, way=UP),
    Row("answers",       L.HUNG,     L.UP,       AWAITED, way=UP),
    Row("stopped",       L.STOPPING, L.DOWN,     AWAITED),
    Row("stop",          L.UP,       L.DOWN,     US,      Action.STOP_LAYER,  OnNodes.EACH, way=DOWN),
    Row("stop_half",     L.STARTING, L.DOWN,     US,      Action.STOP_LAYER,  OnNodes.EACH, way=DOWN),
    Row("clear_away",    L.FAILED,   L.DOWN,     US,      Action.STOP_LAYER,  OnNodes.EACH, way=DOWN),
    Row("starts",        L.DOWN,     L.STARTING, FEARED),
    Row("restarts",      L.FAILED,   L.STARTING, FEARED),
    Row("breaks",        L.STARTING, L.FAILED,   FEARED),
    Row("wedges",        L.STARTING, L.HUNG,     FEARED),
    Row("released",      L.HUNG,     L.DOWN,     FEARED),
    Row("broke",         L.HUNG,     L.FAILED,   FEARED),
    Row("stops",         L.UP,       L.STOPPING, FEARED),
    Row("falters",       L.UP,       L.STARTING, FEARED),
    Row("hangs_at_once", L.DOWN,     L.HUNG,     FEARED),
    Row("went_down",     L.UP,       L.DOWN,     FEARED),
    Row("differs",       L.UP,       L.FAILED,   FEARED),
    Row("hangs",         L.UP,       L.HUNG,     FEARED),
    Row("spoiled",       L.DOWN,     L.FAILED,   FEARED),
    Row("removed",       L.FAILED,   L.DOWN,     FEARED),
    Row("lost_sight",    L.UP,       L.UNKNOWN,  FEARED),
    Row("hidden",        L.DOWN,     L.UNKNOWN,  FEARED),
    Row("covered",       L.FAILED,   L.UNKNOWN,  FEARED),
    Row("gave_up",       L.STARTING, L.DOWN,     FEARED),
    Row("recovers",      L.HUNG,     L.STARTING, FEARED),
    Row("starts_unseen", L.STARTING, L.UNKNOWN,  FEARED),
    Row("hangs_unseen",  L.HUNG,     L.UNKNOWN,  FEARED),
    Row("seen_starting", L.UNKNOWN,  L.STARTING, FEARED),
    Row("seen_hung",     L.UNKNOWN,  L.HUNG,     FEARED),
    Row("seen_up",       L.UNKNOWN,  L.UP,       FEARED),
    Row("seen_down",     L.UNKNOWN,  L.DOWN,     FEARED),
    Row("seen_failed",   L.UNKNOWN,  L.FAILED,   FEARED),
)
# fmt: on
