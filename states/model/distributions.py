"""What distributions call the packages and units of a file server: the only place that has these names. Pure.

Debian's and Ubuntu's names are from Debian 12's packages (`dpkg -c`), those of RHEL and its like from Fedora's spec
files, and SUSE's from those of openSUSE Factory, unless a comment names another source.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from attrs import frozen

FAMILIES = ("Debian, Ubuntu", "RHEL, AlmaLinux, Rocky Linux, Fedora", "SUSE")
"""Distributions that share their names: the columns of the tables below."""
Names = tuple[str, str, str]

OS_RELEASE_IDS: Names = ("debian ubuntu", "rhel fedora centos", "suse opensuse sles")
"""What ID or ID_LIKE in /etc/os-release says there (os-release(5))."""
INSTALL_COMMANDS: Names = ("apt install", "dnf install", "zypper install")
DAEMON_OPTION_FOLDERS: Names = ("/etc/default", "/etc/sysconfig", "/etc/sysconfig")
"""The folder with the options that corosync, dlm and Samba are started with."""

PACKAGES: dict[str, Names] = {
    # program               Debian, Ubuntu       RHEL and its like   SUSE
    "drbdadm": ("drbd-utils", "drbd9x-utils", "drbd-utils"),  # RHEL: ELRepo's
    "drbd.ko": ("", "kmod-drbd9x", "drbd-kmp-default"),  # "": in the kernel's own package
    "corosync": ("corosync", "corosync", "corosync"),
    "dlm_controld": ("dlm-controld", "dlm", "libdlm"),
    "lvmlockd": ("lvm2-lockd", "lvm2-lockd", "lvm2-lockd"),
    "vgs": ("lvm2", "lvm2", "lvm2"),
    "thin_check": ("thin-provisioning-tools", "device-mapper-persistent-data", "thin-provisioning-tools"),
    "mkfs.gfs2": ("gfs2-utils", "gfs2-utils", "gfs2-utils"),
    "smbd": ("samba", "samba", "samba"),
    "winbindd": ("winbind", "samba-winbind", "samba-winbind"),
    "ctdbd": ("ctdb", "ctdb", "ctdb"),
    "ethtool": ("ethtool", "ethtool", "ethtool"),
    "samba/vfs/acl_xattr.so": ("samba-vfs-modules", "samba", "samba"),
    "samba/vfs/fileid.so": ("samba-vfs-modules", "samba", "samba"),
    "exportfs": ("nfs-kernel-server", "nfs-utils", "nfs-kernel-server"),
    "fence_*": ("fence-agents", "fence-agents-all", "fence-agents"),
    "python3": ("python3", "python3.12", "python311"),
    "_cffi_backend": ("python3-cffi-backend", "python3.12-cffi", "python311-cffi"),
    "ssh": ("openssh-client", "openssh-clients", "openssh-clients"),
    "ipmitool": ("ipmitool", "ipmitool", "ipmitool"),
    "smbclient": ("smbclient", "samba-client", "samba-client"),
    "avahi-daemon": ("avahi-daemon", "avahi", "avahi"),
    "wsdd2": ("wsdd2", "", ""),  # no package is known
    "mkfs.xfs": ("xfsprogs", "xfsprogs", "xfsprogs"),
    "restic": ("restic", "restic", "restic"),  # RHEL: EPEL's
    "tar": ("tar", "tar", "tar"),
    "gzip": ("gzip", "gzip", "gzip"),
    "ping": ("iputils-ping", "iputils", "iputils"),
}
PACKAGES_BY_RELEASE: dict[str, dict[str, str]] = {
    # where one distribution differs from its column
    "ubuntu": {
        "drbd.ko": "linux-modules-extra-$(uname -r)"
    },  # in a virtual machine, up to 25.04: Ubuntu Server's page on DRBD
    "fedora": {"drbdadm": "drbd-utils", "drbd.ko": ""},
    "el7": {"drbdadm": "drbd90-utils", "drbd.ko": "kmod-drbd90"},
    "el8": {"drbdadm": "drbd90-utils", "drbd.ko": "kmod-drbd90"},
}
PACKAGES_OF_RHEL_6 = {
    "cman_tool": "cman",
    "fence_tool": "cman",
    "ccs_config_validate": "cman",
    "clvmd": "lvm2-cluster",
    "vgs": "lvm2",
    "mkfs.gfs2": "gfs2-utils",
    "clustat": "rgmanager",
    "smbd": "samba",
    "fence_*": "fence-agents",
}


def package_of_rhel_6(program: str) -> str:
    """The package that has a program of the original stack."""
    return PACKAGES_OF_RHEL_6["fence_*" if program.startswith("fence_") else program]


UNITS: dict[str, Names] = {
    # layer, or what belongs to it   Debian, Ubuntu                  RHEL and its like   SUSE; further names are aliases
    "corosync": ("corosync", "corosync", "corosync"),
    "dlm": ("dlm", "dlm", "dlm"),
    "lvmlockd": ("lvmlockd", "lvmlockd", "lvmlockd"),
    "ctdb": ("ctdb", "ctdb", "ctdb"),
    "samba": ("smbd smb", "smb", "smb"),
    "nmb": ("nmbd nmb", "nmb", "nmb"),
    "winbind": ("winbind", "winbind", "winbind"),
    "domain controller": ("samba-ad-dc samba", "samba", "samba-ad-dc"),
    "nfs": ("nfs-server nfs-kernel-server", "nfs-server nfs", "nfs-server"),  # nfs: RHEL 6's script
}
PROGRAM_OF_UNIT = {"samba": "smbd", "nmb": "smbd", "ctdb": "ctdbd", "nfs": "exportfs"}
"""The program whose package has the unit, where a service may name it."""


def all_unit_names(*kinds: str) -> tuple[str, ...]:
    """Every name that the units of these rows have anywhere."""
    return tuple(dict.fromkeys(name for kind in kinds for cell in UNITS[kind] for name in cell.split()))


def names_of_unit(name: str) -> tuple[str, ...]:
    """This name of a unit, and those that the unit has elsewhere."""
    return all_unit_names(*(kind for kind in UNITS if name in all_unit_names(kind))) or (name,)


DRBD_UNITS = re.compile(r"drbd(@.+)?\.(service|target)|drbd-(promote|services|lvchange)@.+")
"""Units that attach, connect or promote, the same everywhere. Those of drbd-utils that only wait or shut down are left
out."""
VOLUME_SERVICES = frozenset(
    {"clvmd", "lvmlocks", "lvm2-activation", "lvm2-activation-early", "lvm2-activation-net", "gfs", "gfs2", "ocfs2"}
)
"""Services that activate volumes or mount file systems, by their names in systemd and in System V."""
SAMBA_HELPER_UNITS = all_unit_names("nmb", "winbind", "domain controller")
"""They open no file of a share. With ctdb, they need its databases."""
SAMBA_UNITS = (*all_unit_names("samba"), *SAMBA_HELPER_UNITS)
DISCOVERY_UNITS = ("avahi-daemon.socket", "avahi-daemon.service", "wsdd2.service")
"""Of the daemons for mDNS and WS-Discovery."""
FILE_SERVER_SERVICES = frozenset(all_unit_names("ctdb", "nfs", "samba"))
"""Services that serve mounted file systems. They matter only if the cluster has a stack."""
MEMBERSHIP_SERVICES = frozenset({"cman", "corosync", "openais", "dlm", "rgmanager", "pacemaker"})
"""Services that join the cluster. If one starts alone at boot, it may fence a node that only boots more slowly."""


@frozen
class Distribution:
    """A distribution, which decides the names of a node's packages and units. `column`: its column in the tables above.
    `release`: its row in PACKAGES_BY_RELEASE, if there is one."""

    column: int
    release: str = ""

    def package_for_program(self, program: str) -> str:
        """The package that has a program; "" if it is not known."""
        row = "fence_*" if program.startswith("fence_") else program
        own = PACKAGES_BY_RELEASE.get(self.release, {}).get(row)
        return PACKAGES[row][self.column] if own is None else own

    def install_command(self, programs: Iterable[str]) -> str:
        """The command that installs these programs; "" if no package is known for them."""
        packages = sorted({self.package_for_program(program) for program in programs if program} - {""})
        command = "yum install" if self.release == "el7" else INSTALL_COMMANDS[self.column]
        return f"{command} {' '.join(packages)}" if packages else ""

    def local_unit_name(self, name: str) -> str:
        """What a unit is called here, whatever another distribution calls it. Other units keep their name."""
        cells = next((cells for cells in UNITS.values() if any(name in cell.split() for cell in cells)), None)
        return name if cells is None or name in cells[self.column].split() else cells[self.column].split()[0]


DEBIAN = Distribution(0)
"""Whose names are used where a node's distribution is not known."""


def parse_os_release(os_release: str) -> Distribution | None:
    """The distribution that /etc/os-release describes; None for one without a column here."""
    said = {key: value.strip("\"'") for key, value in re.findall(r"^(\w+)=(.*)$", os_release, re.MULTILINE)}
    own = said.get("ID", "")
    for word in (own, *said.get("ID_LIKE", "").split()):
        for column, words in enumerate(OS_RELEASE_IDS):
            if word in words.split():
                of_rhel = column == 1 and own != "fedora"
                return Distribution(column, f"el{said.get('VERSION_ID', '').partition('.')[0]}" if of_rhel else own)
    return None


def program_providing_unit(unit: str) -> str:
    """The program whose package has a unit; "" if it is not known."""
    return next((program for kind, program in PROGRAM_OF_UNIT.items() if unit in all_unit_names(kind)), "")


UNIT_KINDS = ("service", "socket", "target", "timer", "mount", "path", "slice", "scope", "swap", "automount")
"""What the name of a unit may end with; without such an end it is a service."""


def full_systemd_unit_name(unit: str) -> str:
    """Return a unit's name with its suffix. A name without a suffix gets `.service`."""
    return unit if unit.rpartition(".")[2] in UNIT_KINDS else f"{unit}.service"
