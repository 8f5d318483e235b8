"""What a node knows of the witness: a third device on which at most one node can win each *round*.

With `fencing resource-and-stonith`, a node without its peer confirms no write until it has won. The nodes never hold
two different rounds, so at most one of them can win. A round is kept in /run, so a boot ends it.
"""

from __future__ import annotations

import math
from enum import Enum

from attrs import frozen

from states.model.installation import Installed

GIVEN_ROUND = "given"
"""The round of a Primary while the witness is lost. It is won from the start, and the other node has none."""
WITHDRAW_SECONDS = 1.5
"""So long a frozen Primary keeps its address. Usually it has won by then, and its clients notice nothing."""


class RoundOutcome(Enum):
    """How a round has ended for one node."""

    OPEN = "open"
    WON = "won"
    LOST = "lost"
    FORGOTTEN = "gone"  # the witness has restarted, or its files were removed


class WatchdogKind(Enum):
    """What resets a node that cannot withdraw."""

    HARDWARE = "hardware"
    SOFTWARE = "software"  # softdog, which stands still with its kernel
    NONE = "none"


class WatchdogLimit(Enum):
    """Why the guard cannot use a watchdog as it should."""

    PROXMOX = "proxmox"  # its HA needs the only device
    UNWANTED = "unwanted"  # by cluster.toml
    NOWAYOUT = "nowayout"  # the device also runs on a standby


class WitnessFault(Enum):
    """Why a try of the witness has failed."""

    SILENT = "silent"
    REFUSES = "refuses"  # the node's key
    UNFIT = "unfit"  # it admits the node, and cannot keep a round


@frozen
class GuardFacts:
    """The program on a node that withdraws a frozen service, and feeds the watchdog. `note`: the device, or why there
    is none."""

    watchdog: WatchdogKind
    watchdog_seconds: float = 0.0
    note: str = ""
    limit: WatchdogLimit | None = None


@frozen
class WitnessOnNode:
    """One node's round, its last try of the witness, and what `up` has installed for that."""

    round: str = ""
    outcome: RoundOutcome = RoundOutcome.OPEN
    wait_seconds: float = 0.0  # how long this node waits between winning and serving
    answers: bool = False  # the witness answered the last try
    trouble: str = ""  # why it did not
    boot_id: str = ""  # of the witness, without its dashes
    routed_through_peer: bool = False
    guard: GuardFacts | None = None  # None if it does not run
    guard_files: Installed = Installed.NO
    enrolled: Installed = Installed.NO  # the witness admits this node's key
    fault: WitnessFault = WitnessFault.SILENT  # counts only if it does not answer
    rewrites_keys: bool = False  # the witness makes authorized_keys from its own settings

    @property
    def has_won(self) -> bool:
        """The other node can neither go on alone nor take over."""
        return bool(self.round) and self.outcome is RoundOutcome.WON

    @property
    def has_open_round(self) -> bool:
        """As far as this node knows, its round is still to be won."""
        return bool(self.round) and self.outcome is RoundOutcome.OPEN


NO_WITNESS = WitnessOnNode()


def winners_wait_seconds(notice_seconds: float, guard: GuardFacts | None) -> int:
    """How long the winner waits until the loser has withdrawn, or its watchdog has reset it. Both values are the
    loser's.

    The guard can be held up for one period between its check and its feed, and the reset follows one period after the
    feed. A tenth more allows for the rates of the two clocks.
    """
    watchdog = guard.watchdog_seconds if guard is not None else 0.0
    return math.ceil(1.1 * (notice_seconds + WITHDRAW_SECONDS + (2 * watchdog or 2)))
