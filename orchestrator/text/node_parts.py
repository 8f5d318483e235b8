"""All that `orchestrate` puts on a node under its own name, beside the records of `node_records.py`.

The code that installs or removes a part takes its place from here, and `make docs` writes the manual's list. A script
names a place by its variable, which `read_scripts` sets. A word in capitals stands for a name.
"""

from __future__ import annotations

from attrs import frozen


@frozen
class NodePart:
    """`place`: a path, an account, or a unit without its suffix. `purpose`: for the manual."""

    variable: str
    place: str
    purpose: str

    @property
    def is_unit(self) -> bool:
        """Whether `place` is neither a path nor an account."""
        return not self.place.startswith("/") and not self.variable.endswith("_ACCOUNT")


P = NodePart
# fmt: off
NODE_PARTS: dict[str, tuple[NodePart, ...]] = {
    # by what cluster.toml has
    "fencing": (
        P("FENCE_PROGRAM", "/usr/local/sbin/orchestrate-fence", "the handler that DRBD and the lock manager call"),
        P("FENCE_SETTINGS", "/etc/orchestrate/fence", "its nodes, and the settings of their agents"),
        P("DRBD_HELPER", "/usr/local/sbin/orchestrate-drbdadm", "runs drbdadm and the handler under the node's name, also after its host name has changed"),
        P("DRBD_OPTIONS", "/etc/modprobe.d/00-orchestrate.conf", "makes DRBD call that program, unless you have set `usermode_helper` yourself"),
    ),
    "shares": (
        P("SHARES_CONF", "/etc/samba/orchestrate.conf", "the shares, which smb.conf includes"),
        P("MODULES_CONF", "/etc/samba/orchestrate.modules.conf", "on GFS2: our modules for the shares that take their others from smb.conf"),
        P("CLOSED_CONF", "/etc/samba/orchestrate.closed.conf", "encryption, signing, directory leases, and what strangers see"),
        P("PRIVATE_FOLDER_PROGRAM", "/etc/samba/orchestrate-private-folder", "makes a user's own folder"),
        P("SMBD_DROP_IN", "/etc/systemd/system/smbd.service.d/orchestrate.conf", "settings of smbd's unit"),
        P("FLUSHER_UNIT", "orchestrate-flusher", "makes Samba wait until a change is on the disks, and passes changes on to the audit log"),
        P("FLUSHER_FOLDER", "/etc/orchestrate-flusher", "its program and settings"),
        P("ANNOUNCE_UNIT", "orchestrate-announce", "shows the pair in the clients' lists of servers"),
        P("ANNOUNCE_FOLDER", "/etc/orchestrate-announce", "its program and settings"),
    ),
    "exports": (
        P("EXPORTS_CONF", "/etc/exports.d/orchestrate.exports", "the exports"),
        P("NFS_CONF", "/etc/nfs.conf.d/orchestrate-nfs.conf", "settings of the NFS server"),
        P("NFS_PROGRAM", "/etc/orchestrate/nfs-server", "starts and stops that server with its state on the replicated disk"),
        P("NFS_DROP_IN", "/etc/systemd/system/UNIT.service.d/orchestrate-nfs.conf", "makes the units of NFS use that program"),
        P("NFS_STATE_UNIT", "orchestrate-nfs-state", "starts nfsdcld and statd with that state"),
        P("NFS_NOTIFY_UNIT", "orchestrate-nfs-notify", "tells clients to reclaim their locks. It has no file"),
        P("NFS_EVENT_SCRIPT", "/etc/ctdb/events/legacy/NUMBER.orchestrate-nfs.script", "where both nodes serve: lets the server follow its address"),
    ),
    "a service with an address": (
        P("CONNECTIONS_UNIT", "orchestrate-connections-ADDRESS", "records the clients' connections, to wake them after a take-over. It has no file"),
    ),
    "`[filesystem.NAME]`": (
        P("CACHE_UNIT", "orchestrate-gfs2-cache", "limits the files that both nodes cache"),
        P("CACHE_PROGRAM", "/etc/orchestrate/limit-gfs2-cache", "its program"),
        P("LOCKING_DROP_IN", "/run/systemd/system/UNIT.service.d/orchestrate.conf", "makes systemd refuse to stop or restart corosync, dlm and lvmlockd by hand"),
    ),
    "ctdb": (
        P("CTDB_EVENT_SCRIPT", "/etc/ctdb/events/legacy/08.orchestrate.script", "checks that a node can serve"),
        P("CTDB_HOOK", "/etc/ctdb/rc.local.d/orchestrate", "is read by ctdb's own scripts"),
        P("CTDB_ADDRESSES", "/etc/ctdb/orchestrate.addresses", "the addresses that cluster.toml names"),
        P("CTDB_DROP_IN", "/etc/systemd/system/ctdb.service.d/orchestrate.conf", "settings of ctdb's unit"),
    ),
    "`on_nodes`": (
        P("PROGRAM_FOLDER", "/usr/local/lib/orchestrate", "the program with its libraries"),
        P("PROGRAM_LINK", "/usr/local/bin/orchestrate", "a link to the program, unless `orchestrate` is already installed on the node"),
        P("SETTINGS_FOLDER", "/etc/orchestrate/node", "cluster.toml with its secrets and the files that it names, the node's SSH key, the script of the hand-over"),
        P("NODE_ACCOUNT", "orchestrate-node", "the system account with which the nodes log in to each other, unless you log in as root. It has no password"),
        P("ACCOUNT_HOME", "/var/lib/orchestrate-node", "its home, with the keys of the nodes"),
        P("ACCOUNT_SUDO_RULE", "/etc/sudoers.d/orchestrate-node", "lets it use sudo"),
        P("SUPERVISOR_UNIT", "orchestrate-node", "the supervisor. Its log: `journalctl -u orchestrate-node`"),
        P("STEPS_UNIT", "orchestrate-steps", "the commands that the supervisor runs on its own node, without SSH. These commands keep running if the supervisor is restarted. The unit turns on systemd's cpu controller, so `CPUWeight`, and not `Nice`, decides between busy services"),
        P("HAND_OVER_UNIT", "orchestrate-hand-over", "stops the node's layers in order when it shuts down"),
        P("LOGINS_DROP_IN", "/etc/systemd/system/session-.scope.d/orchestrate.conf", "keeps logins open until the hand-over has ended"),
    ),
    "`[witness]`": (
        P("WITNESS_UNIT", "orchestrate-witness", "keeps in touch with the witness"),
        P("GUARD_UNIT", "orchestrate-guard", "makes a node leave if the other one may take over"),
    ),
    "`[versions]`": (
        P("VERSIONS_UNIT", "orchestrate-versions", "the pool guard, which takes, mounts and deletes versions"),
        P("AUDIT_FOLDER", "/var/log/orchestrate-audit", "who has changed, moved or deleted which file. Only root can read it"),
        P("FREE_ROOM_PROGRAM", "/usr/local/lib/orchestrate-free-room", "tells SMB clients the room that is left before writes are stopped"),
    ),
    "shares, exports or GFS2, and apt": (
        P("APT_SETTINGS", "/etc/apt/apt.conf.d/52orchestrate", "keeps unattended-upgrades from restarting the pair's daemons"),
        P("NEEDRESTART_SETTINGS", "/etc/needrestart/conf.d/orchestrate.conf", "the same for needrestart"),
    ),
    "a job, while it runs": (
        P("BACKUP_UNIT", "orchestrate-KIND-TIME", "a backup or its restore. It has no file"),
        P("DRILL_UNIT", "orchestrate-drill", "holds up the next boot of the node that a drill crashes, and removes itself"),
    ),
}
# fmt: on
PLACES = {part.variable: part.place for parts in NODE_PARTS.values() for part in parts}
