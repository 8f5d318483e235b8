"""Reads from a look whether a node has the programs and files of its layers. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.node_file import (
    LVM_CONF,
    NodeFile,
    is_own_file,
    record_of_files,
    record_path,
    summarize_file_diff,
    why_own_file_does_not_fit,
)
from orchestrator.layers.state_reader_helpers import DOWN, FAILED, UNKNOWN, UP, StateAndDetail, missing_programs
from orchestrator.text.output_sections import OutputSections
from states.model.change import Change
from states.model.distributions import DEBIAN, parse_os_release
from states.model.facts import LayerFact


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


def written_files(config: Config, files: Iterable[NodeFile]) -> list[NodeFile]:
    """Return the files that are not left to the owner."""
    return [one for one in files if not is_own_file(config, one.path)]


def read_config_files(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
    """A file that a supervisor may write is Down. Any other one that differs is Failed, and waits for `up`."""

    def on_node(path: str) -> str:
        return sections.file_text(path) or ""

    record = on_node(record_path(name)).splitlines()
    absent, changes = list[str](), list[Change]()
    differ: dict[str, bool] = {}  # what was seen, and whether `up` may replace that file
    for file in expected.files:
        text = sections.file_text(file.path)
        if text is None and sections.get(f"absent {file.path}") is None:
            return LayerFact(name, UNKNOWN, "not seen")
        if obstacle := _why_file_stays(file, text, sections, expected):
            differ[obstacle] = False
        if obstacle or is_own_file(expected.config, file.path) or (text is not None and file.matches_text(text)):
            continue
        is_free = text is None or file.may_overwrite(text)
        found = [] if is_free and text and not file.ours else list(file.describe(file, on_node))
        if is_free and not any(one.needs_consent for one in found):
            absent.append(file.path)
        else:
            seen = f"{file.path}: {'it differs' if file.secret else summarize_file_diff(text or '', file.text)}"
            is_of_older_release = not record and file.has_our_heading(text or "")
            differ[seen] = is_free or is_of_older_release or file.record_line(text or "") in record
            found += _unrecorded_lines(file, text or "") if is_of_older_release and not is_free else ()
        changes += found
    if differ:
        return LayerFact(name, FAILED, "; ".join(differ), changes=tuple(changes), follows_config=all(differ.values()))
    if absent:
        return LayerFact(name, DOWN, f"missing or older: {' '.join(absent)}", changes=tuple(changes))
    wanted = record_of_files(name, written_files(expected.config, expected.files))
    return LayerFact(name, UP, "as cluster.toml says", unrecorded=record != wanted.text.splitlines())


def _unrecorded_lines(file: NodeFile, text: str) -> Iterator[Change]:
    """Without a record, a line that would go may be one that somebody has written on the node."""
    kept = Counter(line.strip() for line in file.text.splitlines())
    if lost := [line for line in Counter(line.strip() for line in text.splitlines()) - kept if line]:
        more = f" and {len(lost) - 1} more" * (len(lost) > 1)
        words = f"{file.path} loses the line `{lost[0]}`{more}. If somebody has changed it on a node, that is undone."
        yield Change(words, needs_consent=True)


def _why_file_stays(file: NodeFile, text: str | None, sections: OutputSections, expected: ExpectedStack) -> str:
    if is_own_file(expected.config, file.path):
        why = why_own_file_does_not_fit(expected.config, file.path, text)
        return why and f"{file.path}, which is yours to change: {why}"
    if file.path != LVM_CONF or not (listed := _other_disks_in_lvm_devices(sections, expected)):
        return ""
    return (
        f"/etc/lvm/devices/system.devices: LVM uses only the disks that it lists ({', '.join(listed)}), and "
        "ignores the filter that hides the disks below DRBD. cluster.toml cannot keep this list: "
        f"--apply-config turns it off in {LVM_CONF}, and LVM then sees every disk that no filter hides"
    )


def _other_disks_in_lvm_devices(sections: OutputSections, expected: ExpectedStack) -> tuple[str, ...]:
    """Disks that somebody has added to LVM's devices file, if LVM uses one. DRBD's devices and the disks below do
    not count."""
    ours = {disk for one in expected.volumes for disk in (one.disk, *(more.disk for more in one.further))}
    names = re.findall(r"^IDTYPE=.*?\bDEVNAME=(\S+)", sections.get("devicesfile") or "", re.MULTILINE)
    return tuple(name for name in names if name not in ours and not name.startswith("/dev/drbd"))
