"""What a node's follower watches where both nodes serve."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node.follow.periodic_probes import PeriodicProbe
from orchestrator.text.read_shell_scripts import read_scripts

WATCH_FUNCTIONS = ("subjects/samba/answers.sh", "subjects/ctdb/held_addresses.sh")


def smbd_watch_script() -> str:
    """A script whose sign changes when smbd may hang, an address has moved, or a node is cut off from its clients."""
    signs = ("sign=$(held_addresses; cut_off_nodes)", '! smbd_is_suspect || sign="$sign suspect"')
    return "\n".join((read_scripts(*WATCH_FUNCTIONS), *signs))


def periodic_probes(config: Config, _node: str) -> Iterator[PeriodicProbe]:
    """The probes of a node with storage."""
    if config.has_gfs2 and config.share and not config.cluster.uses_cman:
        yield PeriodicProbe("smbd", smbd_watch_script(), "restless_smbd", 5)
