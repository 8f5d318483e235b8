"""`orchestrate check`'s findings about what starts at boot: units, init scripts, /etc/fstab and LVM. Pure.

Only `orchestrate up` may connect DRBD. So nothing that needs DRBD may start at boot: it would find no DRBD, or use the
disk below it. The numbers of the System V scripts are those of RHEL 6's scripts, which were read and not run.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from states.advice.boot_facts import BackingDiskSeenByLvm, BootFacts, BootUnit, FstabLine, SysvRcLink
from states.advice.finding import Finding, FindingSeverity
from states.advice.sysv_order import actual_and_expected_rc_numbers, misordered_service_pairs
from states.model.distributions import DRBD_UNITS, FILE_SERVER_SERVICES, MEMBERSHIP_SERVICES, VOLUME_SERVICES
from states.model.goal import Goal

LVM_MONITOR_SERVICE = "lvm2-monitor"
"""On System V this service opens the volumes that it monitors. The one of systemd on Debian 12 activates nothing."""


def boot_order_findings(goal: Goal, boots: tuple[BootFacts, ...]) -> Iterator[Finding]:
    """All findings about the boot of these nodes."""
    for boot in boots:
        if not boot.read:
            yield Finding(
                FindingSeverity.PROBLEM,
                boot.node,
                "it could not be read what starts at boot",
                "the look was cut off, or systemd did not answer in time. The node may be busy",
                "orchestrate check, once more. If it says the same, type there: systemctl list-dependencies "
                "default.target",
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
            yield Finding(
                FindingSeverity.DANGER,
                boot.node,
                f"share {share} has no module fileid, so the nodes' smbd may lock different files",
                f"vfs objects = {modules}",
                f"`orchestrate restart --rolling` adds it; or write `{line}` below [{share}] in smb.conf",
            )
        for resource, words in boot.unread:
            yield Finding(
                FindingSeverity.PROBLEM,
                boot.node,
                f"it could not be read whether LVM sees the disk below {resource}",
                words,
                "type `pvs` there. It has to show /dev/drbdN, never the disk",
            )
    yield from _warn_of_clock_skew(boots)


CLOCK_SKEW_NOTE_SECONDS, KERBEROS_MAX_SKEW_SECONDS = 2.0, 300.0
"""Seconds between two clocks: more than slow looks can cause; and more than Kerberos, and so Samba in a domain,
accepts."""


def _warn_of_clock_skew(boots: tuple[BootFacts, ...]) -> Iterator[Finding]:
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
        yield Finding(
            FindingSeverity.PROBLEM if also else FindingSeverity.NOTE,
            "time",
            "the nodes' clocks differ, and so do the times of their files",
            f"{first} is {apart:.0f} s ahead of {last}{also}",
            "run a time service on every node, such as chrony",
        )


def _service_needs_drbd(goal: Goal, service: str) -> bool:
    return service in VOLUME_SERVICES or (goal.stack is not None and service in FILE_SERVER_SERVICES)


# -- systemd -----------------------------------------------------------------------------------------------------------


def _warn_of_boot_units(goal: Goal, boot: BootFacts) -> Iterator[Finding]:
    drbd = [unit for unit in boot.units if DRBD_UNITS.fullmatch(unit.name)]
    for unit in drbd:
        yield Finding(
            FindingSeverity.DANGER,
            boot.node,
            f"{unit.name} starts at boot, and connects DRBD unchecked",
            _describe_what_starts_unit(unit),
            f"systemctl disable {unit.name}",
        )
    for unit in boot.units:
        if _service_needs_drbd(goal, unit.name.removesuffix(".service")):
            yield Finding(
                FindingSeverity.DANGER,
                boot.node,
                f"{unit.name} starts at boot{_describe_order_against_drbd(unit, drbd)}",
                _describe_what_starts_unit(unit),
                f"systemctl disable {unit.name}",
            )


def _describe_what_starts_unit(unit: BootUnit) -> str:
    return f"{unit.pulled_by} starts {unit.name}"


def _describe_order_against_drbd(unit: BootUnit, drbd: list[BootUnit]) -> str:
    """When a unit starts, compared with DRBD."""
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


def _warn_of_sysv_start_stop_order(goal: Goal, boot: BootFacts) -> Iterator[Finding]:
    named = {link.service for link in boot.links}
    for service in sorted(
        one
        for one in named
        if _service_needs_drbd(goal, one) or one in MEMBERSHIP_SERVICES or one == LVM_MONITOR_SERVICE
    ):
        yield from _warn_of_start_before_drbd(boot, service)
        yield from _warn_of_stop_after_drbd(boot, service)
    for upper, lower, words in misordered_service_pairs(boot):
        yield Finding(
            FindingSeverity.PROBLEM,
            boot.node,
            f"{upper} needs {lower}, but starts before it or stops after it",
            words,
            _disable_service_command(boot, upper),
        )
    table = actual_and_expected_rc_numbers(boot)
    if any(place.starts for place in table) and not all(place.are_correct for place in table):
        yield Finding(
            FindingSeverity.NOTE,
            boot.node,
            "init scripts have wrong start and stop numbers",
            "; ".join(map(str, table)),
            "`orchestrate up` takes these services out of the boot. To start them at boot all the same, write the "
            "right numbers into each script's `# chkconfig:` line, then type `chkconfig SERVICE resetpriorities`",
        )


def _find_drbd_rc_symlink(boot: BootFacts, level: str, starts: bool) -> SysvRcLink | None:
    return next(
        (link for link in boot.links if (link.level, link.starts, link.service) == (level, starts, "drbd")), None
    )


def _warn_of_start_before_drbd(boot: BootFacts, service: str) -> Iterator[Finding]:
    """rc runs the links of a level in the order of their names."""
    early, alone = [], []
    for link in (link for link in boot.links if link.service == service and link.starts):
        drbd = _find_drbd_rc_symlink(boot, link.level, starts=True)
        if drbd is None:
            alone.append(str(link))
        elif (link.number, service) < (drbd.number, "drbd"):
            early.append(f"{link} before {drbd}")
    alone_there = ", and fences a node that boots more slowly" if service == "cman" else ""
    weight = (
        FindingSeverity.PROBLEM
        if service == LVM_MONITOR_SERVICE or service in MEMBERSHIP_SERVICES
        else FindingSeverity.DANGER
    )
    if early:
        yield Finding(
            weight,
            boot.node,
            f"{service} starts before DRBD{alone_there}",
            ", ".join(early),
            _disable_service_command(boot, service),
        )
    if alone:
        yield Finding(
            weight,
            boot.node,
            f"{service} starts without DRBD{alone_there}",
            ", ".join(alone),
            _disable_service_command(boot, service),
        )


def _warn_of_stop_after_drbd(boot: BootFacts, service: str) -> Iterator[Finding]:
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
        yield Finding(
            FindingSeverity.PROBLEM,
            boot.node,
            f"DRBD stops before {service}, which needs it",
            ", ".join(late),
            "type `orchestrate down` before every shutdown; and: " + _disable_service_command(boot, service),
        )


def _disable_service_command(boot: BootFacts, service: str) -> str:
    typed = f"chkconfig {service} off" if boot.chkconfig else f"update-rc.d {service} disable"
    if service == LVM_MONITOR_SERVICE:
        return f"hide the disk below DRBD from LVM (global_filter). If no other volume needs {service}: {typed}"
    return typed


def _warn_of_drbd_or_lvm_in_script(boot: BootFacts, line: str) -> Finding:
    """The distribution's own rc.sysinit needs its vgchange for the system's volumes. It activates every group that LVM
    sees."""
    script = line.partition(":")[0]
    if not (script.endswith("/rc.sysinit") and "--sysinit" in line):
        return Finding(
            FindingSeverity.DANGER,
            boot.node,
            "a boot script starts DRBD or LVM by itself",
            line.strip(),
            f"remove that line from {script}",
        )
    what = "the boot activates every volume group that LVM sees, before DRBD starts"
    if not boot.backing and not boot.unread:
        return Finding(
            FindingSeverity.NOTE,
            boot.node,
            what,
            line.strip(),
            "nothing. A filter hides the disks below DRBD from LVM: keep it",
        )
    disks = ", ".join(lvm_reject_pattern(seen.disk) for seen in boot.backing) or '"r|^DISK$|"'
    return Finding(
        FindingSeverity.DANGER,
        boot.node,
        what,
        line.strip(),
        f"hide the disk below DRBD: write `filter = [ {disks} ]` into /etc/lvm/lvm.conf. "
        "Keep the line, because the system's own volumes need it",
    )


# -- both --------------------------------------------------------------------------------------------------------------


def _warn_of_fstab_boot_mounts(boot: BootFacts) -> Iterator[Finding]:
    for line in boot.fstab:
        if line.mounts_at_boot:
            drbd = [unit for unit in boot.units if DRBD_UNITS.fullmatch(unit.name)]
            unit = next((unit for unit in boot.units if unit.name == systemd_mount_unit_name(line)), None)
            place = "" if unit is None else _describe_order_against_drbd(unit, drbd)
            yield Finding(
                FindingSeverity.DANGER,
                boot.node,
                f"{line.where} is mounted at boot{place}",
                f"/etc/fstab: {line}",
                f"write noauto into the options of {line.where}, in place of auto or x-systemd.automount",
            )


def systemd_mount_unit_name(line: FstabLine) -> str:
    """systemd's name of a mount point (systemd.unit(5)): slashes become dashes, and what is no letter or digit is
    written as \\xNN."""
    path = "/".join(part for part in line.where.split("/") if part)
    words = "".join(
        one if re.match(r"[A-Za-z0-9:_./]", one) else "".join(f"\\x{byte:02x}" for byte in one.encode()) for one in path
    )
    return words.replace("/", "-") + ".mount"


def _warn_lvm_sees_backing_disk(goal: Goal, boot: BootFacts, seen: BackingDiskSeenByLvm) -> Finding:
    """A shared volume group cannot be activated without its locks. Any other one can, and writes to it then bypass
    DRBD."""
    group = f"volume group {seen.vg} (lock type {seen.lock})" if seen.vg else "a physical volume without a group"
    old = goal.stack is not None and goal.stack.profile.sysv
    name, file = ("filter", "lvm.conf") if old else ("global_filter", "lvmlocal.conf")
    listed = " use_devicesfile = 0" if seen.devices_file else ""  # with one, LVM ignores filters
    filtered = f"devices {{ {name} = [ {lvm_reject_pattern(seen.disk)} ]{listed} }} in /etc/lvm/{file}"
    if goal.stack is not None and not goal.stack.profile.fails_over:
        remedy = f"`orchestrate up` writes {filtered}"
    else:
        remedy = f"lvmdevices --deldev {seen.disk}" if seen.devices_file else filtered
    if seen.vg and seen.lock == "none":
        at_boot = ", and so can a boot" if seen.activates else ""
        also = f"; also: vgchange --setautoactivation n {seen.vg}" if seen.activates else ""
        what = f"LVM sees the disk below {seen.resource}, so `vgchange -ay` can take it from DRBD{at_boot}"
        return Finding(FindingSeverity.DANGER, boot.node, what, f"{seen.disk}: {group}", remedy + also)
    return Finding(
        FindingSeverity.PROBLEM, boot.node, f"LVM sees the disk below {seen.resource}", f"{seen.disk}: {group}", remedy
    )


def lvm_reject_pattern(disk: str) -> str:
    """A pattern of LVM's filter that refuses this disk. `.` and `+` would mean something else in it."""
    return f'"r|^{disk.replace(".", "[.]").replace("+", "[+]")}$|"'
