"""Brings this node's Samba in line with the lock-outs. It runs in a thread of the guard, and needs no room on a disk."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from attrs import define, frozen

from orchestrator.subjects.ransomware import disconnect, lock_out, places
from orchestrator.subjects.versions.store import run
from orchestrator.subjects.versions.writers import serves_smb
from states.subjects.ransomware.incident import Client


@frozen
class Restrictions:
    """`lists`: see `write_restrictions`. `limits_room`: writes can be stopped soon."""

    clients: frozenset[Client]
    limits_room: bool
    lists: Mapping[str | None, str]


@define
class Enforcer:
    """`note_cut`: gets a client and the files that it had open for writing when it was disconnected. `held`: the
    clients that Samba refuses, and that have no connection left from before."""

    mounts: Sequence[str]
    note_cut: Callable[[Client, list[str]], None]
    held: frozenset[Client] = frozenset()
    _applied: Restrictions | None = None
    _stored: Restrictions | None = None
    _needs_reload: bool = False

    def has_applied(self, wanted: Restrictions) -> bool:
        """Whether nothing is left to do."""
        return wanted == self._applied == self._stored and self.held == wanted.clients

    def apply(self, wanted: Restrictions) -> None:
        """Raises NodeError, OSError and ValueError. The copy for the next boot comes last, as its disk may be full."""
        self.held &= wanted.clients
        if wanted != self._applied:
            self._configure(wanted)
            self._applied = wanted
        if new := wanted.clients - self.held:
            self._disconnect(new)
            self.held |= new
        if wanted.clients or wanted.limits_room:
            lock_out.write_restrictions(places.FOLDER, wanted.lists, wanted.clients, limits_room=wanted.limits_room)
        self._stored = wanted

    def _configure(self, wanted: Restrictions) -> None:
        freed = lock_out.free_machines(wanted.clients)
        if lock_out.write_restrictions(places.RUN_FOLDER, wanted.lists, wanted.clients, limits_room=wanted.limits_room):
            lock_out.add_to_barred_users(wanted.clients)
            self._needs_reload = True
        if (self._needs_reload or freed) and serves_smb(self.mounts):
            run("smbcontrol", "smbd", "reload-config")
            for connection in disconnect.find_connections(freed) if freed else ():
                disconnect.close_changed_shares(connection)
        self._needs_reload = False
        if not (wanted.clients or wanted.limits_room):
            lock_out.remove_idle_files()

    def _disconnect(self, clients: frozenset[Client]) -> None:
        if serves_smb(self.mounts):
            for client, paths in disconnect.disconnect(disconnect.find_connections(clients), self.mounts).items():
                self.note_cut(client, paths)
