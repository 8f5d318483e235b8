"""The trials of one node, in the order of a take-over's steps, and then those of its next boot. Each one is a call of a
script in this folder."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from enum import Enum
from pathlib import PurePath

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.subjects.service.health_checks import NFS_PORT, PORT_OF_UNIT, SMB_PORT
from orchestrator.subjects.shares.trial import forces_root
from orchestrator.subjects.users.settings import identity_arguments
from states.model.distributions import UNITS, all_unit_names, full_systemd_unit_name
from states.model.profiles import NO_STACK

MOUNTS = ("/proc/1/mounts",)
NETWORK = (
    "/proc/net/route",
    "/proc/net/if_inet6",
    "/sys/class/net/*/operstate",
    "/sys/class/net/*/flags",
    "/proc/sys/net/ipv4/conf/*/arp_ignore",
    "/proc/sys/net/ipv4/conf/*/arp_filter",
)
LISTENERS = ("/proc/net/tcp", "/proc/net/tcp6")
SAMBA_RUN = ("/run/samba/msg.lock", "/run/samba/ncalrpc", "/run/samba/ncalrpc/np")
KERNELS = ("/boot/*", "/boot/grub*/grub*")
CTDB_HELPERS = ("/usr/lib/*/ctdb/*", "/usr/share/ctdb/events/legacy/10.interface.script")
PROGRAMS_OF_SHARED_FILE_SYSTEM = ("corosync-quorumtool", "dlm_tool", "lvchange", "lvmlockctl", "modprobe", "vgchange")


class Pace(Enum):
    """How often a trial is made."""

    ALWAYS = "always"  # nothing on this machine shows that its result has changed
    AFTER_CHANGES = "after-changes"  # of a setting, a program, or one of its `inputs`


@frozen
class Trial:
    """One check of a rehearsal. `FailedTrial` explains the fields that both classes have. `logs_in`: it logs in to
    another machine, which may lock the account after too many failures. `inputs`: patterns of the paths that it depends
    on beside the system's files; see `SystemChanges.state_of`."""

    call: Call
    what: str
    task: str
    pace: Pace = Pace.ALWAYS
    freezes: bool = False
    logs_in: bool = False
    inputs: tuple[str, ...] = ()
    at_boot: bool = False


def trials_of_node(config: Config, node: str, standing_by: Collection[str]) -> tuple[Trial, ...]:
    """Return the trials of one node, in order. `standing_by`: the services that the other node has now."""
    layers = (one for one in (config.build_layer_stack() or NO_STACK).layers if one.subject in standing_by)
    of_layers = (
        trial
        for one in layers
        if one.spec.name in TRIALS_BY_LAYER
        for trial in TRIALS_BY_LAYER[one.spec.name](config, one.subject)
    )
    of_drbd = (evolve(one, at_boot=config.has_gfs2) for one in _of_drbd(config, node))
    of_both = _of_shared_file_system(config) if config.has_gfs2 else ()
    of_boot = (evolve(one, pace=Pace.AFTER_CHANGES, at_boot=True) for one in _of_next_boot(config, node, standing_by))
    every = (*_of_system(config), *of_drbd, *_of_arbiter(config, node), *of_layers, *of_both, *of_boot)
    return tuple(dict.fromkeys(every))


def _of_system(config: Config) -> Iterator[Trial]:
    task = "make room there, or make it writable"
    yield Trial(("try_run_folder",), "cannot write to /run", task, freezes=True)
    what, remedy = "keeps its records only in memory", "repair the system disk, and reboot"
    yield Trial(("try_lasting_records",), what, remedy, Pace.AFTER_CHANGES, inputs=MOUNTS)
    yield Trial(("try_records", config.cluster.journal), "cannot keep its records", task)
    yield Trial(("try_tools",), "lacks a program", "install it again", Pace.AFTER_CHANGES, inputs=MOUNTS)
    yield Trial(("try_own_program",), "has lost a part of orchestrate", "", Pace.AFTER_CHANGES)


def _of_drbd(config: Config, node: str) -> Iterator[Trial]:
    for name in config.resource:
        volumes = config.resource_placement(name, node).volumes
        call = ("try_promotion", name, *(word for one in volumes for word in (str(one.minor), one.disk)))
        inputs = (
            *MOUNTS,
            "/sys/class/block/*/ro",
            *(path for one in volumes for path in (f"/dev/drbd{one.minor}", one.disk)),
        )
        task = "put back the file, device or setting that is named"
        yield Trial(call, f"cannot make {name} Primary", task, Pace.AFTER_CHANGES, inputs=inputs)


def _of_arbiter(config: Config, node: str) -> Iterator[Trial]:
    """Yield the trials of DRBD's handler, of the fence agents, and of the login to the peer. The witness is tried by a
    unit of its own."""
    peer = next(name for name in config.storage_nodes if name != node)
    if config.arbiter.fences:
        call = ("try_handler", next(iter(config.resource)))
        task, inputs = (
            "put back the program or setting that is named",
            (*MOUNTS, "/sys/module/drbd/parameters/usermode_helper"),
        )
        yield Trial(call, "cannot run DRBD's handler", task, Pace.AFTER_CHANGES, freezes=True, inputs=inputs)
    if config.arbiter.switches_off:
        task = f"repair the fence agent or its way to the power switch, or correct [node.{peer}.fence]"
        yield Trial(("try_agents", peer), f"cannot switch {peer} off", task, freezes=True, logs_in=True)
    task = f"repair `ssh`, or what keeps it from {peer}"
    yield Trial(("try_login", peer), f"cannot log in to {peer}", task, Pace.AFTER_CHANGES, logs_in=True)


def _of_shared_file_system(config: Config) -> Iterator[Trial]:
    """Yield the trials for a pair whose nodes both serve. There, everything runs already except for ctdb's helpers and
    an NFS server that follows an address."""
    rarely = Pace.AFTER_CHANGES
    yield Trial(("try_memory",), "has no memory left", "end the program that takes it")
    if config.share and config.samba.clustering == "ctdb":
        what, task = "cannot take over the other node's clients", "install ctdb again"
        yield Trial(("try_ctdb",), what, task, rarely, inputs=CTDB_HELPERS)
    if not all(map(forces_root, config.share.values())):
        above = tuple(sorted({one for mount in config.mounts.values() for one in folders_down_to(mount)[1:]}))
        what, task = "keeps users out of the shares", "let all users enter that folder, with `chmod a+x`"
        yield Trial(("try_folders", *above), what, task, rarely, inputs=above)
    if config.share:
        call = ("try_guest_account", config.samba.smb_conf)
        yield Trial(call, "lacks Samba's guest account", "put that account back", rarely)
    if config.nfs_address:
        what, task = "cannot listen for NFS clients", "stop and disable the program that has the port"
        yield Trial(("try_nfs_port", str(NFS_PORT)), what, task, rarely, inputs=LISTENERS)
        what, task = "cannot start the NFS server", "repair the NFS server's package or module"
        yield from (
            Trial(call, what, task, rarely) for call in (("try_nfs_server",), ("try_unit", "nfs-server.service"))
        )


def _layers_of_node(config: Config, node: str) -> set[str]:
    return {one.name for one in (config.build_layer_stack() or NO_STACK).layers if node in one.nodes}


def units_of_layers(config: Config, node: str) -> list[tuple[str, ...]]:
    """Return the systemd units of the node's layers, each with all the names that distributions have for it. The units
    of a service are not among them."""
    layers = _layers_of_node(config, node)
    return [tuple(map(full_systemd_unit_name, all_unit_names(kind))) for kind in UNITS if kind in layers]


def _of_next_boot(config: Config, node: str, standing_by: Collection[str]) -> Iterator[Trial]:
    """Yield the trials of the node's next boot. The take-over's trials cover what a standby would start, and the probe
    `next-kernel` covers DRBD's own module."""
    layers, serving = _layers_of_node(config, node), [name for name in config.service if name not in standing_by]
    ports = {port for name in config.service for port in ports_of_units(config, name)}
    modules = {"ext4" if one.type in ("ext2", "ext3") else one.type for one in config.service.values() if one.mount}
    modules |= {"gfs2", "dlm"} if config.has_gfs2 else set()
    modules |= {"nfsd"} if "nfs" in layers or config.export or NFS_PORT in ports else set()
    inputs = [f"/lib/modules/*/kernel/fs/{name}/*" for name in sorted(modules)]
    if config.has_gfs2 or any(one.vg for one in config.service.values()):
        modules.add("dm_mod")
    if modules:
        task = "install that kernel's modules again, and run `depmod`"
        yield Trial(("try_modules", *sorted(modules)), "lacks a kernel module", task, inputs=(*KERNELS, *inputs))
    units = units_of_layers(config, node)
    units += [(full_systemd_unit_name(unit),) for name in serving for unit in config.service[name].units]
    for names in units:
        yield Trial(("try_running_unit", *names), f"cannot start {names[0]}", f"put back what {names[0]} lacks")
    if config.has_gfs2:
        yield Trial(("need_programs", *PROGRAMS_OF_SHARED_FILE_SYSTEM), "lacks a program", "install it again")
        yield Trial(("try_mount_helper", "/run", "gfs2"), "cannot mount GFS2", "repair or remove /sbin/mount.gfs2")
    if config.has_gfs2 or any(config.service[name].vg for name in serving):
        yield Trial(("try_lvm",), "cannot activate its volumes", "repair LVM or /etc/lvm/lvm.conf")
    if "samba" in layers or any(SMB_PORT in ports_of_units(config, name) for name in serving):
        conf = config.samba.smb_conf
        yield Trial(("try_samba_settings", conf), "cannot start smbd", f"repair Samba, or {conf}")


def _of_group(config: Config, service: str) -> Iterator[Trial]:
    what = f"cannot activate {config.service[service].vg}"
    yield Trial(("try_lvm",), what, "repair LVM or /etc/lvm/lvm.conf", Pace.AFTER_CHANGES)


def _of_mount(config: Config, service: str) -> Iterator[Trial]:
    section = config.service[service]
    task = "repair the mount point, or install what is missing"
    call, inputs = (
        ("try_mount", section.mount, section.type),
        (*MOUNTS, "/proc/filesystems", *folders_down_to(section.mount)),
    )
    yield Trial(call, f"cannot mount {section.mount}", task, Pace.AFTER_CHANGES, inputs=inputs)


def folders_down_to(mount: str) -> tuple[str, ...]:
    """A mount point and the folders above it."""
    return mount, *map(str, PurePath(mount).parents)


def _of_users(config: Config, _: str) -> Iterator[Trial]:
    task = "repair /etc/passwd and /etc/group, as `orchestrate check` advises"
    call = ("try_accounts", *identity_arguments(config))
    yield Trial(call, "cannot give the users their accounts", task, Pace.AFTER_CHANGES)


def ports_of_units(config: Config, service: str) -> tuple[int, ...]:
    """Return the known ports of a service's units. The ports of its checks are left out, because they may belong to a
    program that runs on both nodes."""
    section = config.service[service]
    of_units = (PORT_OF_UNIT.get(full_systemd_unit_name(one)) for one in section.units)
    return tuple(dict.fromkeys(filter(None, of_units)))


def _of_units(config: Config, service: str) -> Iterator[Trial]:
    section, rarely = config.service[service], Pace.AFTER_CHANGES
    yield Trial(("try_memory",), "has no memory left", "end the program that takes it")
    yield Trial(("try_systemd",), "cannot start any unit", "repair what `journalctl -b -p err` shows", rarely)
    for unit in map(full_systemd_unit_name, section.units):
        what = f"cannot start {unit}"
        yield Trial(("try_unit", unit), what, f"put back what {unit} lacks", rarely)
        if PORT_OF_UNIT.get(unit) == SMB_PORT:
            task = f"repair Samba, or {config.samba.smb_conf}"
            yield Trial(("try_samba_settings", config.samba.smb_conf), what, task, rarely)
            if service == config.samba_service and not {"winbind", "winbind.service"} & set(section.units):
                yield Trial(("try_smbd", config.samba.smb_conf, section.mount), what, task, rarely, inputs=SAMBA_RUN)
        if PORT_OF_UNIT.get(unit) == NFS_PORT:
            yield Trial(("try_nfs_server",), what, "repair the NFS server's package or module", rarely)
    if ports := ports_of_units(config, service):
        call = ("try_ports", *map(str, ports))
        what, task = f"cannot listen for the clients of {service}", "stop and disable the program that has the port"
        yield Trial(call, what, task, rarely, inputs=LISTENERS)
    for number, command in enumerate(section.trials, 1):
        what = f"fails trial {number} of [service.{service}]"
        yield Trial(("sh", "-c", command), what, "repair what that command tests")


def _of_address(config: Config, service: str) -> Iterator[Trial]:
    section = config.service[service]
    call = ("try_address", section.address.partition("/")[0], section.interface or "-")
    yield Trial(
        call, f"cannot offer {section.address}", "repair the network interface", Pace.AFTER_CHANGES, inputs=NETWORK
    )


TRIALS_BY_LAYER: dict[str, Callable[[Config, str], Iterator[Trial]]] = {
    "group": _of_group,
    "mount": _of_mount,
    "users": _of_users,
    "units": _of_units,
    "address": _of_address,
}
"""Shares and exports are tried with their units. The other layers are there beforehand, so a look sees them."""
