"""The machine of a difference between what runs on a node and what cluster.toml wishes.

From Disconnected, the resource's own table connects the two sides again.
"""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action


class Drift(Enum):
    """What differs."""

    OTHER_SETTINGS = "OtherSettings"
    OLD_ADDRESS = "OldAddress"
    GROWN = "Grown"  # the new part of the device was not copied
    LEFTOVERS = "Leftovers"  # parts of a service that cluster.toml names no more
    DISCONNECTED = "Disconnected"
    AS_WISHED = "AsWished"


D, US, EACH = Drift, TransitionTrigger.US, OnNodes.EACH

# fmt: off
#                   event             from              to              by  step                  on
ADJUST        = Row("adjust",         D.OTHER_SETTINGS, D.AS_WISHED,    US, Action.ADJUST,        EACH, because="DRBD runs with {found}")
LEAVE_ADDRESS = Row("leave_address",  D.OLD_ADDRESS,    D.DISCONNECTED, US, Action.LEAVE_ADDRESS, EACH, because="DRBD runs with {found}")
COPY_GROWTH   = Row("copy_new_part",  D.GROWN,          D.DISCONNECTED, US, Action.COPY_GROWTH,   OnNodes.OTHER, because="both disks were enlarged")
RETIRE        = Row("stop_leftovers", D.LEFTOVERS,      D.AS_WISHED,    US, Action.RETIRE,        EACH, because="cluster.toml no longer names {found}")
# fmt: on
TABLE = (ADJUST, LEAVE_ADDRESS, COPY_GROWTH, RETIRE)
