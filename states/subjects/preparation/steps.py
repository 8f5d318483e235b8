"""What a blank server lacks: facts, kinds of steps, and their list."""

from __future__ import annotations

from enum import Enum
from functools import partial

from attrs import frozen

from states.model.state_enums import TransitionTrigger
from states.model.state_table import OnNodes, Row
from states.model.step_definition import GENERAL_RULES, NONE, StepKind
from states.subjects.versions.layout import PoolLayout


@frozen
class DiskDescription:
    """What helps a person to tell the right disk from another one that has no signature either."""

    model: str = ""
    bus: str = ""
    is_removable: bool = False
    is_blank: bool | None = None  # its samples are zeros; None if they could not be read
    is_solid_state: bool = False

    @property
    def traits(self) -> tuple[str, ...]:
        """The model, the bus and "removable", as far as the disk reports them."""
        return tuple(filter(None, (self.model, self.bus, "removable" * self.is_removable)))

    @property
    def contents(self) -> str:
        """What the disk holds, in words that follow the disk's name in a sentence."""
        return {True: "is blank", False: "has unknown data", None: "could not be read"}[self.is_blank]

    @property
    def why_unfit(self) -> str:
        """Why the disk must not be used, or "". A disk that could not be read is never overwritten."""
        return self.contents if self.is_blank is None else ""


@frozen
class ServerFacts:
    """One server, as far as [prepare] asks about it."""

    node: str
    missing_packages: tuple[str, ...] = ()  # "A|B" is A if the distribution has it, and else B
    sudo_asks: str = ""  # the user whose sudo still needs a password
    volume: str = ""
    volume_kib: int = 0  # 0: there is no such volume
    disk: str = ""
    disk_kib: int = 0
    disk_unfit: str = ""  # why the volume cannot be made on it
    disk_description: DiskDescription | None = None  # None for a disk whose volume group is ours already
    further_disks: tuple[str, ...] = ()  # `disk_kib` counts them, too


@frozen
class Preparing:
    """A server, and the size that its volume is to have. `pool`: None for a thick volume."""

    server: ServerFacts
    kib: int
    pool: PoolLayout | None = None


# the general rules are about a resource, which a blank server does not have
_kind = partial(StepKind, acts_on=NONE, installs=True, takes=Preparing, exempt_from=GENERAL_RULES[1:])
INSTALL_PACKAGES = _kind("install-packages", 1800)
ALLOW_SUDO = _kind("allow-sudo", 60)
MAKE_VOLUME = _kind("make-volume", 300, destructive=True)


class Preparation(Enum):
    """What a server lacks first."""

    NO_PACKAGES = "NoPackages"
    SUDO_ASKS = "SudoAsks"
    NO_VOLUME = "NoVolume"
    PREPARED = "Prepared"


P, US, EACH = Preparation, TransitionTrigger.US, OnNodes.EACH

# fmt: off
TABLE = (
    Row("install_packages", P.NO_PACKAGES, P.SUDO_ASKS, US, INSTALL_PACKAGES, EACH, because="these are missing: {packages}"),
    Row("allow_sudo",       P.SUDO_ASKS,   P.NO_VOLUME, US, ALLOW_SUDO,       EACH, because="cluster.toml says that {user} is to need no password"),
    Row("make_volume",      P.NO_VOLUME,   P.PREPARED,  US, MAKE_VOLUME,      EACH, because="{disk} {contents}, and gets {volume} with {size}"),
)
# fmt: on

MACHINES = {"preparation": TABLE}


def states_to_leave(server: ServerFacts) -> list[Preparation]:
    """Return a state for each thing that a server lacks, in the table's order. The list is empty for a prepared
    server."""
    holds = {
        P.NO_PACKAGES: bool(server.missing_packages),
        P.SUDO_ASKS: bool(server.sudo_asks),
        P.NO_VOLUME: bool(server.disk and not server.volume_kib and not server.disk_unfit),
    }
    return [state for state, found in holds.items() if found]
