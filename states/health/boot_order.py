"""`orchestrate check`'s findings about what starts at boot: units, init scripts, /etc/fstab and LVM. Pure.

Only `orchestrate up` may connect DRBD. So nothing that needs DRBD may start at boot: it would find no DRBD, or use the
disk below it. The numbers of the System V scripts are those of RHEL 6's scripts, which were read and not run.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from posixpath import basename

from attrs import evolve

from states.health.boot_facts import BackingDiskSeenByLvm, BootFacts, BootUnit, FstabLine, SysvRcLink
from states.health.sysv_order import actual_and_expected_rc_numbers, misordered_service_pairs
from states.model.distributions import (
    DRBD_UNITS,
    FILE_SERVER_SERVICES,
    MEMBERSHIP_SERVICES,
    SAMBA_HELPER_UNITS,
    VOLUME_SERVICES,
    names_of_unit,
)
from states.model.facts import NodeFacts
from states.model.goal import Goal
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import (
    CHECK,
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    advise_decision,
    advise_repair,
    orchestrate_command,
)
from states.model.state_enums import Layer

BOOT_UNREAD = ProblemKind("boot-unread", Severity.WARNING)
SHARE_WITHOUT_FILEID = ProblemKind("share-without-fileid", Severity.CRITICAL)
LVM_UNREAD = ProblemKind("lvm-unread", Severity.WARNING)
CLOCKS_DIFFER = ProblemKind("clocks-differ", Severity.NOTICE)
STARTS_AT_BOOT = ProblemKind("starts-at-boot", Severity.CRITICAL)
UNIT_DOES_NOT_MOVE = ProblemKind("unit-does-not-move", Severity.NOTICE)
INIT_ORDER = ProblemKind("init-order", Severity.WARNING)
INIT_NUMBERS = ProblemKind("init-numbers", Severity.NOTICE)
STARTS_BEFORE_DRBD = ProblemKind("starts-before-drbd", Severity.CRITICAL)
STOPS_AFTER_DRBD = ProblemKind("stops-after-drbd", Severity.WARNING)
BOOT_SCRIPT = ProblemKind("boot-script", Severity.CRITICAL)
BOOT_ACTIVATES_LVM = ProblemKind("boot-activates-lvm", Severity.CRITICAL)
MOUNTED_AT_BOOT = ProblemKind("mounted-at-boot", Severity.CRITICAL)
LVM_SEES_DISK = ProblemKind("lvm-sees-disk", Severity.WARNING)


OUT_OF_BOOT = "to take it out of the boot"
LVM_MONITOR_SERVICE = "lvm2-monitor"
"""On System V this service opens the volumes that it monitors. The one of systemd on Debian 12 activates nothing."""


def boot_order_findings(goal: Goal, boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    """All findings about the boot of these nodes."""
    for boot in boots:
        if not boot.read:
            yield Problem(
                BOOT_UNREAD,
                boot.node,
                "it could not be read what starts at boot",
                "the answer was cut off, or systemd did not answer in time. The node may be busy",
                advise_repair(
                    boot.node, f"see that `systemctl list-dependencies default.target` answers on {boot.node}", CHECK
                ),
            )
            continue
        if boot.init == "systemd":
            yield from _warn_of_boot_units(goal, boot)
        else:
            yield from _warn_of_sysv_start_stop_order(goal, boot)
        yield from _warn_of_fstab_boot_mounts(boot)
        for line in boot.scripts:
            yield _warn_of_drbd_or_lvm_in_script(boot, line)
        for seen in boot.backing:
            yield _warn_lvm_sees_backing_disk(goal, boot, seen)
        for share, modules in boot.shares:
            line = f"vfs objects = fileid {modules}".rstrip()
            yield Problem(
                SHARE_WITHOUT_FILEID,
                boot.node,
                f"share {share} has no module fileid, so the nodes' smbd may lock different files",
                f"vfs objects = {modules}",
                Advice(f"to write `{line}` below [{share}] in smb.conf", orchestrate_command("restart", "--rolling")),
            )
        for resource, words in boot.unread:
            yield Problem(
                LVM_UNREAD,
                boot.node,
                f"it could not be read whether LVM sees the disk below {resource}",
                words,
                advise_repair(boot.node, "type `pvs` there. It has to show /dev/drbdN, never the disk"),
            )
    yield from _warn_of_clock_skew(boots)


def boot_link_findings(goal: Goal, node: NodeFacts, boot: BootFacts) -> Iterator[Problem]:
    """The links of the layer `boot`, except those of units that `boot_order_findings` names."""
    told = {unit.name for unit in boot.units if _may_not_start_at_boot(goal, unit)}
    links = [link for link in node.layer("boot").boot_links if basename(link) not in told]
    if node.layer("boot").state is not Layer.DOWN or not links:
        return
    if any("boot" in wanted.layers for wanted in goal.resources):
        advice = Advice("to take them out of the boot", UP)
    elif all(link.startswith("/etc/rc") for link in links):  # without a stack, these are DRBD's alone
        advice = _advise_disabling_service(boot, "drbd")
    else:
        units = {basename(link) for link in links if not link.startswith("/etc/rc")}
        advice = Advice(OUT_OF_BOOT, ("systemctl", "disable", *sorted(units)), node.name)
    yield Problem(
        STARTS_AT_BOOT, node.name, "parts of the stack start at boot, in no safe order", " ".join(links), advice
    )


CLOCK_SKEW_NOTE_SECONDS, KERBEROS_MAX_SKEW_SECONDS = 2.0, 300.0
"""Seconds between two clocks: more than slow looks can cause; and more than Kerberos, and so Samba in a domain,
accepts."""


def _warn_of_clock_skew(boots: tuple[BootFacts, ...]) -> Iterator[Problem]:
    """`orchestrate` does not need equal clocks, but people and their files do."""
    ahead = {boot.node: boot.ahead for boot in boots if boot.ahead is not None}
    if len(ahead) < 2:
        return
    first, last = max(ahead, key=ahead.__getitem__), min(ahead, key=ahead.__getitem__)
    apart = ahead[first] - ahead[last]
    if apart > CLOCK_SKEW_NOTE_SECONDS:
        also = (
            ", and Kerberos accepts 300 s at most, so users of a domain cannot log in"
            if apart > KERBEROS_MAX_SKEW_SECONDS
            else ""
        )
        yield Problem(
            CLOCKS_DIFFER,
            "time",
            "the nodes' clocks differ, and so do the times of their files",
            f"{first} is {apart:.0f} s ahead of {last}{also}",
            advise_repair("", "run a time service on every node, such as chrony"),
            Severity.WARNING if also else Severity.NOTICE,
        )


def _service_needs_drbd(goal: Goal, service: str) -> bool:
    if service in VOLUME_SERVICES or goal.stack is None:
        return service in VOLUME_SERVICES
    if goal.configured_services:
        units = (part.name for one in goal.configured_services for part in one.parts if part.kind == "units")
        return any(service in names_of_unit(unit.removesuffix(".service")) for unit in units)
    clustered = "ctdb" in goal.stack.layers.index_by_name
    return service in FILE_SERVER_SERVICES or (clustered and service in SAMBA_HELPER_UNITS)


# -- systemd -----------------------------------------------------------------------------------------------------------


def _may_not_start_at_boot(goal: Goal, unit: BootUnit) -> bool:
    return bool(DRBD_UNITS.fullmatch(unit.name)) or _service_needs_drbd(goal, unit.name.removesuffix(".service"))


def _warn_of_boot_units(goal: Goal, boot: BootFacts) -> Iterator[Problem]:
    drbd = [unit for unit in boot.units if DRBD_UNITS.fullmatch(unit.name)]
    for unit in boot.units:
        if _may_not_start_at_boot(goal, unit):
            yield Problem(
                STARTS_AT_BOOT,
                boot.node,
                f"{unit.name} starts at boot{_describe_order_against_drbd(unit, drbd)}",
                _describe_what_starts_unit(unit),
                _advise_disabling_unit(boot.node, unit),
            )
        elif goal.configured_services and unit.name.removesuffix(".service") in FILE_SERVER_SERVICES:
            yield Problem(
                UNIT_DOES_NOT_MOVE,
                boot.node,
                f"{unit.name} starts at boot, and does not move with a service",
                _describe_what_starts_unit(unit),
                advise_decision("if it serves files of this pair, add it to `units` in cluster.toml"),
            )


def _advise_disabling_unit(node: str, unit: BootUnit) -> Advice:
    """`systemctl disable` removes only links, and a service can name the unit in its own file."""
    words = f"on {node}, see that {unit.pulled_by} does not start at boot, or does not ask for {unit.name}"
    first = ManualTask(ManualTaskKind.REPAIR_NODE, words, node) if unit.pulled_by.endswith(".service") else None
    return Advice(OUT_OF_BOOT, ("systemctl", "disable", unit.name), node, first=first)


def _describe_what_starts_unit(unit: BootUnit) -> str:
    return f"{unit.pulled_by} starts {unit.name}"


def _describe_order_against_drbd(unit: BootUnit, drbd: list[BootUnit]) -> str:
    """When a unit starts, compared with DRBD."""
    if unit in drbd:
        return ", and connects DRBD unchecked"
    if not drbd:
        return " without DRBD, so it finds no data, or uses the disk below DRBD"
    for one in drbd:
        if unit.name in one.after:
            return f" before {one.name}"
    loose = [one.name for one in drbd if one.name not in unit.after]
    return (
        f" at the same time as {', '.join(loose)}" if loose else " after DRBD, even if that is not UpToDate and Primary"
    )


# -- System V ----------------------------------------------------------------------------------------------------------


def _warn_of_sysv_start_stop_order(goal: Goal, boot: BootFacts) -> Iterator[Problem]:
    named = {link.service for link in boot.links}
    for service in sorted(
        one
        for one in named
        if _service_needs_drbd(goal, one) or one in MEMBERSHIP_SERVICES or one == LVM_MONITOR_SERVICE
    ):
        yield from _warn_of_start_before_drbd(boot, service)
        yield from _warn_of_stop_after_drbd(boot, service)
    for upper, lower, words in misordered_service_pairs(boot):
        yield Problem(
            INIT_ORDER,
            boot.node,
            f"{upper} needs {lower}, but starts before it or stops after it",
            words,
            _advise_disabling_service(boot, upper),
        )
    table = actual_and_expected_rc_numbers(boot)
    if any(place.starts for place in table) and not all(place.are_correct for place in table):
        yield Problem(
            INIT_NUMBERS,
            boot.node,
            "init scripts have wrong start and stop numbers",
            "; ".join(map(str, table)),
            advise_decision(
                "take these services out of the boot. To start them at boot all the same, write the right "
                "numbers into each script's `# chkconfig:` line, then type `chkconfig SERVICE resetpriorities`"
            ),
        )


def _find_drbd_rc_symlink(boot: BootFacts, level: str, starts: bool) -> SysvRcLink | None:
    return next(
        (link for link in boot.links if (link.level, link.starts, link.service) == (level, starts, "drbd")), None
    )


def _warn_of_start_before_drbd(boot: BootFacts, service: str) -> Iterator[Problem]:
    """rc runs the links of a level in the order of their names."""
    early, alone = [], []
    for link in (link for link in boot.links if link.service == service and link.starts):
        drbd = _find_drbd_rc_symlink(boot, link.level, starts=True)
        if drbd is None:
            alone.append(str(link))
        elif (link.number, service) < (drbd.number, "drbd"):
            early.append(f"{link} before {drbd}")
    alone_there = ", and fences a node that boots more slowly" if service == "cman" else ""
    weight = Severity.WARNING if service == LVM_MONITOR_SERVICE or service in MEMBERSHIP_SERVICES else Severity.CRITICAL
    for how, links in (("before", early), ("without", alone)):
        if links:
            yield Problem(
                STARTS_BEFORE_DRBD,
                boot.node,
                f"{service} starts {how} DRBD{alone_there}",
                ", ".join(links),
                _advise_disabling_service(boot, service),
                weight,
            )


def _warn_of_stop_after_drbd(boot: BootFacts, service: str) -> Iterator[Problem]:
    """Red Hat's rc stops only services that a script has started (/var/lock/subsys), and `up` starts DRBD without its
    script."""
    if boot.chkconfig and not any(link.starts and link.service == "drbd" for link in boot.links):
        return
    late = []
    for link in (link for link in boot.links if link.service == service and not link.starts):
        drbd = _find_drbd_rc_symlink(boot, link.level, starts=False)
        if drbd is not None and (drbd.number, "drbd") < (link.number, service):
            late.append(f"{drbd} before {link}")
    if late:
        yield Problem(
            STOPS_AFTER_DRBD,
            boot.node,
            f"DRBD stops before {service}, which needs it",
            ", ".join(late),
            advise_decision(f"type `orchestrate down` before every shutdown, and take {service} out of the boot"),
        )


def _advise_disabling_service(boot: BootFacts, service: str) -> Advice:
    command = ("chkconfig", service, "off") if boot.chkconfig else ("update-rc.d", service, "disable")
    if service == LVM_MONITOR_SERVICE:
        hide = ManualTask(ManualTaskKind.DECIDE, "hide the disk below DRBD from LVM (global_filter)", boot.node)
        return Advice(f"if no other volume needs {service}", command, boot.node, first=hide)
    return Advice(OUT_OF_BOOT, command, boot.node)


def _warn_of_drbd_or_lvm_in_script(boot: BootFacts, line: str) -> Problem:
    """The distribution's own rc.sysinit needs its vgchange for the system's volumes. It activates every group that LVM
    sees."""
    script = line.partition(":")[0]
    if not (script.endswith("/rc.sysinit") and "--sysinit" in line):
        return Problem(
            BOOT_SCRIPT,
            boot.node,
            "a boot script starts DRBD or LVM by itself",
            line.strip(),
            advise_repair(boot.node, f"remove that line from {script}"),
        )
    what = "the boot activates every volume group that LVM sees, before DRBD starts"
    if not boot.backing and not boot.unread:
        return Problem(
            BOOT_ACTIVATES_LVM,
            boot.node,
            what,
            line.strip(),
            advise_decision("keep the filter that hides the disks below DRBD from LVM"),
            Severity.NOTICE,
        )
    disks = ", ".join(lvm_reject_pattern(seen.disk) for seen in boot.backing) or '"r|^DISK$|"'
    return Problem(
        BOOT_ACTIVATES_LVM,
        boot.node,
        what,
        line.strip(),
        advise_repair(
            boot.node,
            f"hide the disk below DRBD: write `filter = [ {disks} ]` into /etc/lvm/lvm.conf. "
            "Keep the line, because the system's own volumes need it",
        ),
    )


# -- both --------------------------------------------------------------------------------------------------------------


def _warn_of_fstab_boot_mounts(boot: BootFacts) -> Iterator[Problem]:
    for line in boot.fstab:
        if line.mounts_at_boot:
            drbd = [unit for unit in boot.units if DRBD_UNITS.fullmatch(unit.name)]
            unit = next((unit for unit in boot.units if unit.name == systemd_mount_unit_name(line)), None)
            place = "" if unit is None else _describe_order_against_drbd(unit, drbd)
            yield Problem(
                MOUNTED_AT_BOOT,
                boot.node,
                f"{line.where} is mounted at boot{place}",
                f"/etc/fstab: {line}",
                advise_repair(
                    boot.node, f"write noauto into the options of {line.where}, in place of auto or x-systemd.automount"
                ),
            )


def systemd_mount_unit_name(line: FstabLine) -> str:
    """systemd's name of a mount point (systemd.unit(5)): slashes become dashes, and what is no letter or digit is
    written as \\xNN."""
    path = "/".join(part for part in line.where.split("/") if part)
    words = "".join(
        one if re.match(r"[A-Za-z0-9:_./]", one) else "".join(f"\\x{byte:02x}" for byte in one.encode()) for one in path
    )
    return words.replace("/", "-") + ".mount"


def _warn_lvm_sees_backing_disk(goal: Goal, boot: BootFacts, seen: BackingDiskSeenByLvm) -> Problem:
    """A shared volume group cannot be activated without its locks. Any other one can, and writes to it then bypass
    DRBD."""
    group = f"volume group {seen.vg} (lock type {seen.lock})" if seen.vg else "a physical volume without a group"
    old = goal.stack is not None and goal.stack.profile.sysv
    name, file = ("filter", "lvm.conf") if old else ("global_filter", "lvmlocal.conf")
    listed = " use_devicesfile = 0" if seen.devices_file else ""  # with one, LVM ignores filters
    filtered = f"devices {{ {name} = [ {lvm_reject_pattern(seen.disk)} ]{listed} }} in /etc/lvm/{file}"
    if goal.stack is not None and not goal.stack.profile.fails_over:
        advice = Advice(f"to write {filtered}", UP)
    elif seen.devices_file:
        advice = Advice("to hide it", ("lvmdevices", "--deldev", seen.disk), boot.node)
    else:
        advice = advise_repair(boot.node, f"on {boot.node}, write {filtered}")
    if seen.vg and seen.lock == "none":
        at_boot = ", and so can a boot" if seen.activates else ""
        if seen.activates:
            advice = evolve(
                advice,
                cost=f"A boot can activate {seen.vg} until you type `vgchange --setautoactivation n {seen.vg}` there",
            )
        what = f"LVM sees the disk below {seen.resource}, so `vgchange -ay` can take it from DRBD{at_boot}"
        return Problem(LVM_SEES_DISK, boot.node, what, f"{seen.disk}: {group}", advice, Severity.CRITICAL)
    return Problem(
        LVM_SEES_DISK, boot.node, f"LVM sees the disk below {seen.resource}", f"{seen.disk}: {group}", advice
    )


def lvm_reject_pattern(disk: str) -> str:
    """A pattern of LVM's filter that refuses this disk. `.` and `+` would mean something else in it."""
    return f'"r|^{disk.replace(".", "[.]").replace("+", "[+]")}$|"'
