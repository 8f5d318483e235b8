"""Where both nodes serve: the choice that one node has no addresses for the time being."""

from __future__ import annotations

from enum import Enum

from attrs import frozen

ADDRESSES_LAYER = "addresses"


class Unreached(Enum):
    """The server that clients did not reach on a node. The value ends the record of a supervisor's move."""

    SMB = "no-smb"
    NFS = "no-nfs"


@frozen
class AddressMove:
    """`node` has given up `addresses`, which have no prefix. Each node keeps this record. `unreached`: why a
    supervisor has moved them; None if the owner has."""

    node: str = ""
    addresses: tuple[str, ...] = ()
    unreached: Unreached | None = None


NO_MOVE = AddressMove()
