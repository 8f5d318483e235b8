"""The choice that one node holds no addresses for the time being, in a cluster where both nodes serve."""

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
    """The record of a move of addresses, which each node keeps. `node` has given up `addresses`, which have no prefix.
    `unreached`: why a supervisor has moved the addresses; None if the owner has."""

    node: str = ""
    addresses: tuple[str, ...] = ()
    unreached: Unreached | None = None


NO_MOVE = AddressMove()
