"""One file server, twice: described in cluster.toml, and made by hand under Pacemaker with its own agents."""

from __future__ import annotations

import subprocess

from attrs import define

from fixtures.clients.administrators import ByHand, adding_words
from fixtures.clients.crowd import PASSWORD, SHARE, USER
from fixtures.clients.rights import PEOPLE
from fixtures.lab import LabSpec
from fixtures.lab.config import cluster_toml
from fixtures.lab.layout import OFFICE, OFFICE_USER
from fixtures.lab.notes import ADDRESS
from orchestrator.config import load
from tests.bench import file_server
from tests.bench.pacemaker_sbd import PacemakerSbd
from tests.lab import cib
from tests.lab.cluster import DISK, N1, N2, Cluster
from tests.lab.pacemaker_service import WITH_ITS_OWN_TOKEN, PacemakerService
from tests.lab.service_pair import ServicePair

MOUNT, NETWORK, UNSAFE_SHARE = "/srv/files", "10.99.0.0/24", "unsafe"
EXPORT = f"{MOUNT}/export"
DESCRIBED = f"""
[share.{SHARE}]
path = "{SHARE}"
write = ["{USER}"]

[share.{UNSAFE_SHARE}]
path = "{UNSAFE_SHARE}"
write = ["{USER}"]
sync = false

[nfs]
version3 = true
[export.export]
path = "export"
write = ["{NETWORK}"]
"""
BY_HAND = f"""
cat >/etc/samba/smb.conf <<'END'
[global]
netbios name = FILES
load printers = no
disable spoolss = yes
read only = no
vfs objects = acl_xattr
[{SHARE}]
path = {MOUNT}/{SHARE}
sync always = yes
vfs objects = acl_xattr syncops
syncops:onmeta = no
[{UNSAFE_SHARE}]
path = {MOUNT}/{UNSAFE_SHARE}
END
printf '[nfsd]\\nlease-time = 15\\ngrace-time = 20\\n' >>/etc/nfs.conf
sed -i 's/^\\s*disk {{/& al-extents 6007;/; s/^\\s*net {{/& max-epoch-size 8000;/' /etc/drbd.d/global_common.conf
systemctl disable --now smbd nmbd nfs-server
rm /etc/init.d/nfs-kernel-server; systemctl add-wants multi-user.target fsidd rpcbind; systemctl start fsidd rpcbind
systemctl enable pacemaker
"""
"""NFS has the times that `orchestrate` sets, and not its default of 90 s. Without the init script the agent
uses the units. fsidd starts first, or it would keep the agent from unmounting its state."""
FOLDERS = f"cd {MOUNT} && mkdir -m 777 {SHARE} {UNSAFE_SHARE} export tickles"
PORTS = {"ip": ADDRESS, "protocol": "tcp", "portno": "445,2049"}
TICKLES = {"tickle_dir": f"{MOUNT}/tickles", "reset_local_on_unblock_stop": "true"}


def agent(name: str, kind: str, **values: str) -> str:
    return cib.primitive(name, f'{cib.HEARTBEAT}"{kind}"', values, 30)


BLOCK = agent("p_block", "portblock", action="block", **PORTS)
UNBLOCK = agent("p_unblock", "portblock", action="unblock", **PORTS, **TICKLES)
NFS = (
    agent("p_ip", "IPaddr2", ip=ADDRESS, cidr_netmask="24")
    + agent("p_nfs", "nfsserver", nfs_shared_infodir=f"{MOUNT}/nfs", nfs_ip=ADDRESS, nfs_server_scope="files")
    + agent("p_export", "exportfs", directory=EXPORT, clientspec=NETWORK, fsid="1", options="rw")
)
SMBD = cib.primitive("p_smb", 'class="systemd" type="smbd"', {}, 10)
EXT4 = agent("p_fs", "Filesystem", device="/dev/drbd1", directory=MOUNT, fstype="ext4", options="noatime,dirsync")
ON_BOTH = (
    agent("p_vg", "LVM-activate", vgname="vg_files", vg_access_mode="lvmlockd", activation_mode="shared")
    + agent("p_fs", "Filesystem", device="/dev/vg_files/files", directory=MOUNT, fstype="gfs2", options="noatime,sync")
    + agent("p_ctdb", "CTDB", ctdb_recovery_lock=f"{MOUNT}/ctdb.lock", ctdb_dbdir="/var/lib/ctdb")
    + SMBD
)
CLUSTERED = f"""
sed -i 's/^netbios/clustering = yes\\nposix locking = no\\n&/; s/^vfs objects = /&fileid /' /etc/samba/smb.conf
printf '%s\\n' {" ".join(one.replication_address for one in LabSpec().plan())} >/etc/ctdb/nodes
"""
WITH_DATA = (
    '<rsc_colocation id="files-with-data" rsc="files" with-rsc="data" score="INFINITY"/>'
    '<rsc_order id="data-then-files" first="data" then="files"/>'
)
GFS2 = f"""
[corosync]
token = 3000

[filesystem.files]
resource = "r0"
mount = "{MOUNT}"
"""
CTDB = f"""
[samba]
clustering = "ctdb"
name = "FILES"
addresses = ["{ADDRESS}/24"]
"""


def _describe(
    pair: Cluster, shares: str, *, gfs2: bool, on_nodes: bool, witness: bool = False, disk: str = DISK
) -> None:
    """The office's cluster.toml, for nodes that let root in."""
    text = cluster_toml(pair.lab.layout, LabSpec(flavour=OFFICE, witness=witness))
    service = text[text.index("[service.files]") : text.index('units = ["smbd"]')]
    pair.lab.config_path.write_text(text.replace(service, GFS2) if gfs2 else text)
    pair.changes = {
        f'user = "{OFFICE_USER}"': 'user = "root"',
        'units = ["smbd"]': shares,
        f'disk = "{DISK}"': f'disk = "{disk}"',
        "on_nodes = true": f"on_nodes = {str(on_nodes).lower()}",
    }
    pair.resource("ping_timeout = 30", 'resync = {c_plan_ahead = 0, rate = "400M", max_buffers = 8000}')
    pair.at = Cluster.config(pair)


def _other(node: str) -> str:
    return N2 if node == N1 else N1


@define
class DescribedPair(ServicePair):
    """Its nodes supervise themselves."""

    def make(self, disk: str = DISK, more: str = "") -> None:
        """`more`: keys of [samba], and further sections."""
        _describe(self, (more and f"\n[samba]\n{more}") + DESCRIBED, gfs2=False, on_nodes=True, disk=disk)
        self._start()

    def leave(self, node: str) -> None:
        """Have the other node serve the clients."""
        self._type(("move", "files", "--to", _other(node)), "")

    def take_back(self, node: str) -> None:
        """Undo what `leave` has done to the node."""

    def ready(self) -> bool:
        return self.looks_after_itself()

    def _start(self) -> None:
        self.up(timeout=900)
        self._type(adding_words(USER, PEOPLE), f"{PASSWORD}\n")  # without options that an earlier release lacks

    def _type(self, words, stdin: str) -> None:
        done = subprocess.run([*self.program, "-c", self.at, *words], input=stdin, text=True, capture_output=True)
        assert done.returncode == 0, done.stderr


@define
class DescribedWithWitness(DescribedPair):
    """No fence agents."""

    def make(self) -> None:
        _describe(self, DESCRIBED, gfs2=False, on_nodes=True, witness=True)
        self._start()


@define
class DescribedGfs2(DescribedPair):
    """Both nodes serve, and ctdb moves the address."""

    def make(self, disk: str = DISK, more: str = "") -> None:
        _describe(self, CTDB + more + DESCRIBED, gfs2=True, on_nodes=True, disk=disk)
        self._start()

    def leave(self, node: str) -> None:
        self._type(("down", "--node", node), "")

    def take_back(self, node: str) -> None:
        self._type(("up",), "")

    def ready(self) -> bool:
        healthy = self.sh(N1, "ctdb nodestatus all").count(" OK") == 2
        return healthy and self.run("status", "--json").json()["advice"] is None


@define
class HandMadePair(PacemakerService):
    """`orchestrate` makes only its DRBD and its file system, so that both pairs have the same time-outs."""

    def make(self) -> None:
        self._format(gfs2=False)
        self.both(f"{BY_HAND}cat >/etc/corosync/corosync.conf <<'END'\n{WITH_ITS_OWN_TOKEN}\nEND")
        ByHand(self.both).add(USER, PASSWORD, PEOPLE)
        sid = self.lab.run(N1, "net getlocalsid", check=True).stdout.split()[-1]
        self.both(f"net setlocalsid {sid}")
        self._start(f'{cib.drbd(1)}<group id="files">{BLOCK}{EXT4}{NFS}{SMBD}{UNBLOCK}</group>', cib.on_drbd("files"))

    def leave(self, node: str) -> None:
        self.move(_other(node))

    def take_back(self, node: str) -> None:
        """See DescribedPair."""

    def _format(self, *, gfs2: bool) -> None:
        _describe(self, "", gfs2=gfs2, on_nodes=False)
        self.up(timeout=900)
        self.lab.run(N1 if gfs2 else self.serving(), FOLDERS, check=True)
        assert self.run("down").code == 0

    def _start(self, resources: str, constraints: str) -> None:
        switches = {
            name: (node.fence.agent, {**node.fence.options, "pcmk_reboot_action": "off"})
            for name, node in load(self.at).node.items()
        }
        self.both(cib.started_with(switches, resources, constraints))


@define
class HandMadeWithSbd(HandMadePair, PacemakerSbd):
    """No fence agents, but sbd and a qdevice."""

    def _start(self, resources: str, constraints: str) -> None:
        self.both(r"sed -i -E '/^\s*(fencing|(un)?fence-peer) /d' /etc/drbd.d/r0.res")
        self.start_with_sbd(resources, constraints)
        self.both("systemctl enable corosync-qdevice && sync")


@define
class HandMadeGfs2(HandMadePair):
    """As in Red Hat's manual: ctdb shares the locks, and Pacemaker moves the address."""

    def make(self) -> None:
        self._format(gfs2=True)
        self.both(BY_HAND + CLUSTERED + file_server.FOR_PACEMAKER)
        moving = f'<group id="files">{BLOCK}{NFS}{UNBLOCK}</group>'
        self._start(file_server.on_both_nodes(ON_BOTH) + moving, file_server.CONSTRAINTS + WITH_DATA)
        self.until(self.ready, "Pacemaker serves", 600)
        ByHand(lambda script: [self.sh(node, script) for node in (N1, N2)]).add(USER, PASSWORD, PEOPLE)

    def leave(self, node: str) -> None:
        self.lab.run(node, "crm_standby -v on && crm_resource --wait", timeout=400, check=True)

    def take_back(self, node: str) -> None:
        self.lab.run(node, "crm_standby -D", check=True)

    def ready(self) -> bool:
        shown = self.sh(N1, "crm_resource --wait && crm_mon --one-shot")
        return shown.count(f"Started: [ {N1} {N2} ]") == 2 and "p_unblock" in shown
