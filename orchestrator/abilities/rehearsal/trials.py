"""The trials of one node, in the order of a take-over's steps. Each one is a call of `trials.sh` or `units.sh`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from enum import Enum

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.service import full_systemd_unit_name
from orchestrator.file_server.users.settings import identity_arguments
from orchestrator.layers.layer_driver_types import Call
from orchestrator.layers.service.health_checks import NFS_PORT, PORT_OF_UNIT, SMB_PORT
from states.model.profiles import NO_STACK


class Pace(Enum):
    """How often a trial is made."""

    ALWAYS = "always"
    AFTER_CHANGES = "after-changes"  # it costs much, or writes to a log


@frozen
class Trial:
    """See `FailedTrial` for the words. `logs_in`: to another machine, which may lock out who fails too often."""

    call: Call
    what: str
    task: str
    pace: Pace = Pace.ALWAYS
    freezes: bool = False
    logs_in: bool = False


def trials_of_node(config: Config, node: str, standing_by: Collection[str]) -> tuple[Trial, ...]:
    """`standing_by`: the services that the other node has now."""
    layers = (one for one in (config.build_layer_stack() or NO_STACK).layers if one.subject in standing_by)
    of_layers = (
        trial
        for one in layers
        if one.spec.name in TRIALS_BY_LAYER
        for trial in TRIALS_BY_LAYER[one.spec.name](config, one.subject)
    )
    return tuple(dict.fromkeys((*_of_system(config), *_of_drbd(config, node), *_of_arbiter(config, node), *of_layers)))


def _of_system(config: Config) -> Iterator[Trial]:
    task = "make room there, or make it writable"
    yield Trial(("try_run_folder",), "cannot write to /run", task, freezes=True)
    yield Trial(("try_lasting_records",), "keeps its records only in memory", "repair the system disk, and reboot")
    yield Trial(("try_records", config.cluster.journal), "cannot keep its records", task)
    yield Trial(("try_tools",), "lacks a program", "install it again")
    yield Trial(("try_own_program",), "has lost a part of orchestrate", "", Pace.AFTER_CHANGES)


def _of_drbd(config: Config, node: str) -> Iterator[Trial]:
    for name in config.resource:
        volumes = config.resource_placement(name, node).volumes
        call = ("try_promotion", name, *(word for one in volumes for word in (str(one.minor), one.disk)))
        yield Trial(call, f"cannot make {name} Primary", "put back the file, device or setting that is named")


def _of_arbiter(config: Config, node: str) -> Iterator[Trial]:
    """The witness is tried by a unit of its own."""
    peer = next(name for name in config.storage_nodes if name != node)
    if config.arbiter.fences:
        call = ("try_handler", next(iter(config.resource)))
        yield Trial(call, "cannot run DRBD's handler", "put back the program or setting that is named", freezes=True)
    if config.arbiter.switches_off:
        task = f"repair the fence agent or its way to the power switch, or correct [node.{peer}.fence]"
        yield Trial(("try_agents", peer), f"cannot switch {peer} off", task, freezes=True, logs_in=True)
    task = f"repair `ssh`, or what keeps it from {peer}"
    yield Trial(("try_login", peer), f"cannot log in to {peer}", task, Pace.AFTER_CHANGES, logs_in=True)


def _of_group(config: Config, service: str) -> Iterator[Trial]:
    what = f"cannot activate {config.service[service].vg}"
    yield Trial(("try_lvm",), what, "repair LVM or /etc/lvm/lvm.conf", Pace.AFTER_CHANGES)


def _of_mount(config: Config, service: str) -> Iterator[Trial]:
    section = config.service[service]
    task = "repair the mount point, or install what is missing"
    yield Trial(("try_mount", section.mount, section.type), f"cannot mount {section.mount}", task)


def _of_users(config: Config, _: str) -> Iterator[Trial]:
    task = "repair /etc/passwd and /etc/group, as `orchestrate check` advises"
    call = ("try_accounts", *identity_arguments(config))
    yield Trial(call, "cannot give the users their accounts", task, Pace.AFTER_CHANGES)


def ports_of_units(config: Config, service: str) -> tuple[int, ...]:
    """Those that are known. A port of a check may belong to a program that runs on both nodes."""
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
                yield Trial(("try_smbd", config.samba.smb_conf, section.mount), what, task, rarely)
        if PORT_OF_UNIT.get(unit) == NFS_PORT:
            yield Trial(("try_nfs_server",), what, "repair the NFS server's package or module", rarely)
    if ports := ports_of_units(config, service):
        call = ("try_ports", *map(str, ports))
        yield Trial(
            call, f"cannot listen for the clients of {service}", "stop and disable the program that has the port"
        )
    for number, command in enumerate(section.trials, 1):
        what = f"fails trial {number} of [service.{service}]"
        yield Trial(("sh", "-c", command), what, "repair what that command tests")


def _of_address(config: Config, service: str) -> Iterator[Trial]:
    section = config.service[service]
    call = ("try_address", section.address.partition("/")[0], section.interface or "-")
    yield Trial(call, f"cannot offer {section.address}", "repair the network interface")


TRIALS_BY_LAYER: dict[str, Callable[[Config, str], Iterator[Trial]]] = {
    "group": _of_group,
    "mount": _of_mount,
    "users": _of_users,
    "units": _of_units,
    "address": _of_address,
}
"""Shares and exports are tried with their units. The other layers are there beforehand, so a look sees them."""
