"""Where both nodes serve: the choice that one node has no addresses for the time being."""

from __future__ import annotations

from attrs import frozen

ADDRESSES_LAYER = "addresses"


@frozen
class AddressMove:
    """`node` has given up `addresses`, which have no prefix. Each node keeps this record. `unreached`: a supervisor
    has moved them, because clients did not reach them there."""

    node: str = ""
    addresses: tuple[str, ...] = ()
    unreached: bool = False


NO_MOVE = AddressMove()
