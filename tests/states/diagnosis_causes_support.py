"""The set-up that `test_diagnosis_causes.py` shares with other tests."""

from attrs import evolve

from fixtures.situations import ATTACHED, DOWN, NAMES, WANTED, pair
from orchestrator.drbd.connection_log import last_disconnect_reason, parse_connection_log
from states.diagnosis import Cause
from states.model.facts import LayerFact
from states.model.resource_on_node import DefinitionFact
from states.model.state_enums import (
    ConnectionState,
    Layer,
    MetadataState,
)

ONE, OTHER = NAMES
TRYING = ATTACHED.changed(connection=ConnectionState.CONNECTING, running=WANTED.net)
HANDLER_LOG = """\
[  101.100000] block drbd0: conn( WFBitMapT -> WFSyncUUID )
[  101.200000] block drbd0: before-resync-target handler returned 1, dropping connection.
[  101.300000] drbd r0: peer( Primary -> Unknown ) conn( WFSyncUUID -> Disconnecting ) pdsk( UpToDate -> DUnknown )
[  101.400000] drbd r0: conn( Disconnecting -> StandAlone )
"""


def seen(one, other, *layers, **of_other):
    """Two sides. `layers` and `of_other` change the second node."""
    facts = pair()
    for name, side in zip(NAMES, (one, other), strict=True):
        facts = facts.with_node(facts.node(name).with_side("r0", evolve(side, node=name)))
    for layer in layers:
        facts = facts.with_node(facts.node(OTHER).with_layer(layer))
    return facts.with_node(evolve(facts.node(OTHER), **of_other))


CASES = {
    Cause.HANDLER: (
        seen(
            TRYING,
            ATTACHED.changed(trouble=last_disconnect_reason(HANDLER_LOG), log=parse_connection_log(HANDLER_LOG)),
        ),
        f"before-resync-target on {OTHER} ended with exit code 1",
    ),
    Cause.NO_MODULE: (
        seen(TRYING, DOWN, LayerFact("module", Layer.DOWN, not_installed=True)),
        f"{OTHER} has no DRBD module",
    ),
    Cause.OTHER_NAME: (seen(TRYING, DOWN, hostname="renamed"), "called renamed"),
    Cause.NO_DEVICE: (
        seen(
            TRYING,
            DOWN.changed(
                signature="/dev/vg0/r0 does not exist",
                backing_size=None,
                metadata=MetadataState.UNKNOWN,
                identifiers=None,
            ),
        ),
        "/dev/vg0/r0 does not exist",
    ),
    Cause.DEFINITION: (
        seen(
            TRYING,
            evolve(
                DOWN,
                defined=DefinitionFact(
                    Layer.FAILED, rule="keep-definition", seen="it lacks an address", remedy="bring up its interface"
                ),
            ),
        ),
        "it lacks an address",
    ),
}
