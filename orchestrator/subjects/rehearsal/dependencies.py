"""Finds what a standby has never served with.

No list of trials knows every way to break a unit. But the serving node shows one set of files and settings that works,
and so did this node when it last served. Anything else is untried.
"""

from __future__ import annotations

import json
from itertools import chain
from pathlib import Path

from attrs import Factory, define

from orchestrator.durable_files import write_atomically
from orchestrator.layers.layer_driver_types import Call
from orchestrator.subjects.rehearsal.node_calls import TrialRunner
from orchestrator.subjects.rehearsal.trials import NETWORK, folders_down_to, ports_of_units, units_of_layers
from orchestrator.subjects.service.health_checks import NFS_PORT, SMB_PORT
from orchestrator.text.node_records import RECORD_PATHS
from states.diagnosis.formatting import join_with_and
from states.model.distributions import full_systemd_unit_name
from states.model.installation import FailedTrial

Digests = dict[str, str]
BEGAN, ENDED = "began", "ended"
"""When a node notes its settings. A service that runs may add rules to the firewall, or mount something over a file."""


def untried_names(own: Digests, serving: Digests, *served_with: Digests | None) -> list[str]:
    """Return the names whose digest on this node matches neither the serving node nor a record of this node.
    `served_with`: None where this node has no record."""
    proofs = [serving, *(one for one in served_with if one is not None)]
    return sorted(name for name in {*own, *serving} if all(own.get(name) != one.get(name) for one in proofs))


@define(eq=False)
class DependencyComparer:
    """Compares the files and settings that one service needs on this supervisor's node with those known to work."""

    runner: TrialRunner
    service: str
    node: str
    peer: str
    folder: Path = Path(RECORD_PATHS["SERVED_WITH_DIR"])
    _files: Digests = Factory(dict)
    _accepted: Digests | None = None

    async def remember_as_working(self, moment: str) -> None:
        """Record this node's present settings as ones that it has served with. `moment`: BEGAN or ENDED. Raises
        OSError."""
        found = await self.runner.read_dependencies(self.node, (*self._file_calls, *self._calls_of_each_round))
        if found is not None and found != self._served_with(moment):
            self.folder.mkdir(exist_ok=True)
            write_atomically(self.folder / f"{self.service}.{moment}", json.dumps(found).encode(), 0o600)

    @property
    def inputs(self) -> tuple[str, ...]:
        """What the comparison depends on, beside the system's files and a firewall's rules."""
        mount = self.runner.config.service[self.service].mount
        return *NETWORK, *(folders_down_to(mount) if mount else ())

    async def compare(self, *, changed: bool) -> FailedTrial | None:
        """Return a failure if this node has settings that neither node has served with. The peer is asked only if
        something is new on this node. `changed`: a file may have changed."""
        files = await self.runner.read_dependencies(self.node, self._file_calls) if changed else self._files
        others = await self.runner.read_dependencies(self.node, self._calls_of_each_round)
        if files is None or others is None:
            return None  # the trials tell what hangs here
        self._files, own = files, files | others
        if own == self._accepted and not changed:
            return None
        serving = await self.runner.read_dependencies(self.peer, (*self._file_calls, *self._calls_of_each_round))
        names = [] if serving is None else untried_names(own, serving, *map(self._served_with, (BEGAN, ENDED)))
        self._accepted = None if names or serving is None else own
        if not names:
            return None
        return FailedTrial(
            f"has never served {self.service} with its present settings",
            f"it differs from {self.peer} in {join_with_and(names[:4])}",
            f"make that the same as on {self.peer}. If it has to differ, try it with `orchestrate move {self.service}`",
        )

    def _served_with(self, moment: str) -> Digests | None:
        try:
            return dict(json.loads((self.folder / f"{self.service}.{moment}").read_bytes()))
        except (OSError, ValueError, TypeError):  # without a readable proof, only the peer counts
            return None

    @property
    def _file_calls(self) -> list[Call]:
        config = self.runner.config
        units, ports = config.service[self.service].units, ports_of_units(config, self.service)
        calls: dict[Call, bool] = {
            ("print_unit_files", *map(full_systemd_unit_name, units)): bool(units),
            ("print_samba_files", config.samba.smb_conf): SMB_PORT in ports,
            ("print_nfs_files",): NFS_PORT in ports,
        }
        return [call for call, wanted in calls.items() if wanted]

    @property
    def _calls_of_each_round(self) -> list[Call]:
        section = self.runner.config.service[self.service]
        known = (*ports_of_units(self.runner.config, self.service), *section.check.ports)
        ports = "|".join(map(str, known)) or "none"
        call = ("print_network", section.address.partition("/")[0], section.interface or "-", ports)
        calls: dict[Call, str] = {("print_folders_above", section.mount): section.mount, call: section.address}
        return [one for one, subject in calls.items() if subject]


async def find_changed_units(runner: TrialRunner, node: str, peer: str) -> FailedTrial | None:
    """Return a failure if a unit's files have changed since it started and differ from the peer's. A change that was
    made on both nodes is taken to be meant, as an update is."""
    units = tuple(chain.from_iterable(units_of_layers(runner.config, node)))
    changed = await runner.read_dependencies(node, [("print_files_changed_since_start", *units)])
    theirs = await runner.read_dependencies(peer, [("print_unit_files", *units)]) if changed else None
    if (
        not changed
        or theirs is None
        or not (names := sorted(one for one in changed if changed[one] != theirs.get(one)))
    ):
        return None
    return FailedTrial(
        "has never started with its present settings",
        f"it differs from {peer} in {join_with_and(names[:4])}",
        f"make that the same as on {peer}. If it has to differ, try it: stop this node with `orchestrate down --node {node}`",
        at_boot=True,
    )
