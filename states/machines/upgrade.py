"""The machine of a node on its way from DRBD 8.4 to DRBD 9.

Before the conversion, the layer `module` loads the new module. From Converted, the resource's own table attaches the disk.
"""

from __future__ import annotations

from enum import Enum

from states.model.state_enums import Direction, TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_kinds import Action


class Upgrade(Enum):
    """What is still of DRBD 8.4."""

    OLD_MODULE = "OldModule"
    OLD_FILE = "OldFile"
    OLD_METADATA = "OldMetadata"
    UNNAMED_WRITES = "UnnamedWrites"  # written without a new identifier, after a Secondary with 8.4 has left
    CONVERTED = "Converted"


U, US, EACH, UP = Upgrade, TransitionTrigger.US, OnNodes.EACH, Direction.UP
_UNLOAD = "DRBD {version} is installed, and nothing uses DRBD 8.4 on this node"
_REWRITE = "DRBD 9 numbers the nodes, and has `fencing` in another section"
_RENEW = "it has written alone under the old identifier, so DRBD would not copy those blocks"
_CONVERT = "DRBD 9 cannot read the metadata of 8.4, which is saved on the node first"

# fmt: off
#             event               from            to              by  step                     on
UNLOAD  = Row("unload_module",    U.OLD_MODULE,   U.OLD_FILE,     US, Action.UNLOAD_MODULE,    EACH, because=_UNLOAD, way=UP)
REWRITE = Row("rewrite_file",     U.OLD_FILE,     U.OLD_METADATA, US, Action.REWRITE_FILE,     EACH, because=_REWRITE, way=UP)
CONVERT = Row("convert_metadata", U.OLD_METADATA, U.CONVERTED,    US, Action.CONVERT_METADATA, EACH, layers=("config", "module"), because=_CONVERT, way=UP)
RENEW   = Row("renew_identifier", U.UNNAMED_WRITES, U.CONVERTED,  US, Action.RENEW_IDENTIFIER, EACH, because=_RENEW, way=UP)
# fmt: on
TABLE = (UNLOAD, REWRITE, CONVERT, RENEW)
ACTIONS = frozenset(row.step for row in TABLE)
