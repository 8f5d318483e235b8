"""Reads from a look whether a node has the programs and files of its layers. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable

from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.node_file import LVM_CONF, is_own_file, summarize_file_diff, why_own_file_does_not_fit
from orchestrator.layers.state_reader_helpers import DOWN, FAILED, UNKNOWN, UP, StateAndDetail, missing_programs
from orchestrator.text.output_sections import OutputSections
from states.model.distributions import DEBIAN, parse_os_release


def installed_packages_state(sections: OutputSections, package: Callable[[str], str], remedy: str) -> StateAndDetail:
    """The programs that the layers are made of. `remedy`: what follows the names of the missing packages."""
    text = sections.get("packages")
    if text is None:
        return UNKNOWN, "not seen"
    agent = " with {}".format  # its package may be there, and the agent misspelt
    missing = sorted(
        {package(name) + (agent(name) if name.startswith("fence_") else "") for name in missing_programs(text)}
    )
    return (FAILED, f"not installed: {', '.join(missing)}{remedy}") if missing else (UP, "every program is there")


def packages_state(sections: OutputSections, expected: ExpectedStack | None = None) -> StateAndDetail:
    here = parse_os_release(sections.get("os") or "")
    return installed_packages_state(sections, (here or DEBIAN).package_for_program, "" if here else " (Debian's names)")


def config_files_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    absent, differ = [], []
    for file in expected.files:
        gone = sections.get(f"absent {file.path}") is not None
        text = sections.file_text(file.path)
        if text is None and not gone:
            return UNKNOWN, "not seen"
        if is_own_file(expected.config, file.path):
            why = why_own_file_does_not_fit(expected.config, file.path, text)
            differ += [f"{file.path}, which is yours to change: {why}"] if why else []
            continue
        listed = _other_disks_in_lvm_devices(sections, expected) if file.path == LVM_CONF else ()
        if listed:
            differ.append(
                f"/etc/lvm/devices/system.devices: LVM uses only the disks that it lists ({', '.join(listed)}), and "
                "ignores the filter that hides the disks below DRBD. cluster.toml cannot keep this list: "
                f"--apply-config turns it off in {LVM_CONF}, and LVM then sees every disk that no filter hides"
            )
        elif text is None or file.may_overwrite(text):
            absent.append(file.path)
        elif not file.matches_text(text):
            differ.append(f"{file.path}: {'it differs' if file.secret else summarize_file_diff(text, file.text)}")
    if differ:
        return FAILED, "; ".join(differ)
    return (DOWN, f"missing or older: {' '.join(absent)}") if absent else (UP, "as cluster.toml says")


def _other_disks_in_lvm_devices(sections: OutputSections, expected: ExpectedStack) -> tuple[str, ...]:
    """Disks that somebody has added to LVM's devices file, if LVM uses one. DRBD's devices and the disks below do
    not count."""
    ours = {disk for one in expected.volumes for disk in (one.disk, *(more.disk for more in one.further))}
    names = re.findall(r"^IDTYPE=.*?\bDEVNAME=(\S+)", sections.get("devicesfile") or "", re.MULTILINE)
    return tuple(name for name in names if name not in ours and not name.startswith("/dev/drbd"))
