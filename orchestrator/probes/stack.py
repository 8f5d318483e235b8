"""Reads the state of the layers above DRBD from a look. Pure. The script on the node is `look_stack.sh` beside this
file.

fixtures/captures/stack has the output of each tool when everything is up, down or waiting for fencing. If a part
is missing or cut off, its layer is UNKNOWN.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping
from pathlib import Path

from attrs import Factory, field, frozen

from orchestrator.probes.sections import OutputSections
from orchestrator.probes.service import ExpectedService, service_layer_fact
from orchestrator.probes.units import UNIT_NAMES_SCRIPT
from orchestrator.probes.volumes import (
    ExpectedVolume,
    StateAndDetail,
    lockspace_names,
    stopped_lockspaces,
    volume_layer_state,
)
from states.model.distributions import DEBIAN, UNITS, parse_os_release
from states.model.facts import LayerFact
from states.model.state_enums import Layer

SCRIPT = f"{UNIT_NAMES_SCRIPT}\n{Path(__file__).with_name('look_stack.sh').read_text('utf-8')}"
TIMED_OUT_CODE = re.compile(r"^code (?:124|137)$", re.MULTILINE)
"""Exit codes of timeout(1) for a tool that did not answer: 124, or 137 if it had to be killed."""
UP, DOWN, FAILED, HUNG, STARTING, UNKNOWN = (
    Layer.UP,
    Layer.DOWN,
    Layer.FAILED,
    Layer.HUNG,
    Layer.STARTING,
    Layer.UNKNOWN,
)


LVM_CONF = "/etc/lvm/lvmlocal.conf"
NO_DEVICES_FILE = "use_devicesfile = 0"
"""Written as a comment for an LVM before 2.03.12, which does not know the setting and would complain."""

Readers = Mapping[str, "Callable[[OutputSections, ExpectedStack], StateAndDetail]"]
"""For each layer of the cluster itself, the function that reads its state from a look."""


@frozen
class ExpectedFile:
    """A file as it has to be. `secret`: its lines are never shown. `ours`: a different text is an older version of
    ours. `earlier`: what an earlier release wrote instead."""

    path: str
    text: str = field(repr=False)
    secret: bool = False
    ours: bool = False
    earlier: tuple[str, ...] = field(default=(), repr=False)

    def matches_text(self, text: str) -> bool:
        """True if the text is as it has to be."""
        said = text.replace(f"# {NO_DEVICES_FILE}", NO_DEVICES_FILE) if self.path == LVM_CONF else text
        return said.strip() == self.text.strip()

    def may_overwrite(self, text: str) -> bool:
        """True if the text differs and can be replaced, because no administrator wrote it."""
        older = self.ours or text.strip() in map(str.strip, self.earlier) or is_package_default_file(self.path, text)
        return older and not self.matches_text(text)


@frozen
class ExpectedStack:
    """What one node's look is compared with. `layers`: names of the layers this node has."""

    layers: tuple[str, ...]
    services: tuple[str, ...]
    programs: tuple[str, ...]
    files: tuple[ExpectedFile, ...]
    volumes: tuple[ExpectedVolume, ...]
    cluster: str
    readers: Readers = Factory(lambda: READERS)
    addresses: tuple[tuple[str, str], ...] = ()  # rhcs: what each node's name has to lead to
    filter: str = ""  # rhcs: LVM's, as it is to be
    moving: tuple[ExpectedService, ...] = ()  # what one node serves: [service.NAME]


SERVICES = {layer: UNITS[layer][0].split()[0] for layer in ("corosync", "dlm", "lvmlockd", "ctdb", "samba", "nfs")}
"""systemd's unit for each layer that is a daemon, by Debian's name. The scripts on the nodes know the other names."""


def read_stack_layer_facts(sections: OutputSections, expected: ExpectedStack) -> tuple[LayerFact, ...]:
    """One fact for every layer this node has, in its order."""
    found = []
    for name in expected.layers:
        kind, _, volume = name.partition(" ")
        if expected.moving and volume:
            found.append(service_layer_fact(name, sections, next(one for one in expected.moving if one.name == volume)))
            continue
        if volume:
            one = next(one for one in expected.volumes if one.name == volume)
            state, detail = volume_layer_state(kind, sections, one)
        else:
            state, detail = expected.readers[kind](sections, expected)
        found.append(LayerFact(name, state, detail, uptime_when_locks_hung(sections) if state is HUNG else None))
    return tuple(found)


def uptime_when_locks_hung(sections: OutputSections) -> float | None:
    """The node's uptime in seconds when its locks stopped: the lock manager lost a node that is not fenced yet, or
    ended itself, or GFS2 withdrew."""
    status = sections.get("dlm") or ""
    now = re.search(r"^daemon now (\d+)", status, re.MULTILINE)
    lost = [int(at) - int(fail) for fail, at in re.findall(r"^fence .* fail (\d+) .* now (\d+)", status, re.MULTILINE)]
    if now is not None and lost:
        return float(int(now[1]) - max(lost))
    stamps = re.findall(r"^\[ *([\d.]+)\]", sections.get("hung") or "", re.MULTILINE)
    return float(stamps[-1]) if stamps else None


# -- the cluster's own layers ------------------------------------------------------------------------------------------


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


def missing_programs(text: str) -> list[str]:
    """The programs that a part of a look calls missing."""
    return re.findall(r"^missing (\S+)$", text, re.MULTILINE)


def _packages_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    here = parse_os_release(sections.get("os") or "")
    return installed_packages_state(sections, (here or DEBIAN).package_for_program, "" if here else " (Debian's names)")


def _config_files_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    absent, differ = [], []
    for file in expected.files:
        gone = sections.get(f"absent {file.path}") is not None
        text = sections.file_text(file.path)
        if text is None and not gone:
            return UNKNOWN, "not seen"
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
    ours = {one.disk for one in expected.volumes}
    names = re.findall(r"^IDTYPE=.*?\bDEVNAME=(\S+)", sections.get("devicesfile") or "", re.MULTILINE)
    return tuple(name for name in names if name not in ours and not name.startswith("/dev/drbd"))


def is_package_default_file(path: str, text: str) -> bool:
    """True for a file that only contains the defaults of a distribution's package, so it can be replaced.

    Debian's corosync.conf makes every node a cluster of its own on 127.0.0.1; its lvmlocal.conf has comments only,
    its ctdb.conf logs to syslog.
    """
    said = [line.strip() for line in text.splitlines() if line.strip() and not line.lstrip().startswith("#")]
    if path.endswith("/corosync.conf"):
        return "cluster_name: debian" in said and "ring0_addr: 127.0.0.1" in said
    if path.endswith("/ctdb.conf"):
        return all(line.startswith("[") or line in ("location = syslog", "log level = NOTICE") for line in said)
    return all(line.endswith("{") or line == "}" for line in said)  # sections, and nothing in them


def summarize_file_diff(found: str, wanted: str) -> str:
    """The lines that differ between a node's file and the wanted one, in few words."""
    import difflib  # for what differs, which is seldom

    diff = difflib.unified_diff(found.strip().splitlines(), wanted.strip().splitlines(), n=0, lineterm="")
    lines = [line for line in diff if not line.startswith(("---", "+++", "@@"))]
    return " | ".join(line.replace("\t", " ") for line in lines[:6]) + (" ..." if len(lines) > 6 else "")


def _corosync_authkey_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    key = sections.get("authkey")
    if key is None:
        return UNKNOWN, "not seen"
    if not key.strip():
        return DOWN, "there is none"
    return UP, f"sha256 {hashlib.sha256(key.strip().encode()).hexdigest()[:16]}"


def is_daemon_running(sections: OutputSections, service: str) -> bool | None:
    """Whether a daemon runs; None if that was not seen."""
    text = sections.get("services")
    return None if text is None else f"running {service}" in text.splitlines()


def _daemon_state_reader(
    layer: str, ready: Callable[[OutputSections], StateAndDetail] | None = None
) -> Callable[[OutputSections, ExpectedStack], StateAndDetail]:
    """The state of a daemon: whether it runs, and then what it says itself."""

    def read_daemon_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
        running = is_daemon_running(sections, SERVICES[layer])
        if running is None:
            return UNKNOWN, "not seen"
        if not running:
            return (
                orphaned_lockspaces_state(sections)
                if layer == "dlm" and lockspace_names(sections)
                else (DOWN, f"{SERVICES[layer]} does not run")
            )
        return ready(sections) if ready is not None else (UP, f"{SERVICES[layer]} runs")

    return read_daemon_state


OLD_COROSYNC_CONF_NOTE = (
    "with an older corosync.conf than the one that is there: `orchestrate restart --rolling` takes the new one"
)


def _corosync_state(sections: OutputSections) -> StateAndDetail:
    dlm, quorum = sections.get("dlm"), sections.get("quorum")
    older = "older corosync" in (sections.get("services") or "")
    if older and not lockspace_names(sections):  # with locks in use it is not started anew under them
        return FAILED, "it runs with an older corosync.conf than the one that is there"
    if (dlm is not None and "quorate 1" in dlm) or (quorum is not None and "\ncode 0" in f"\n{quorum}"):
        return UP, "quorate" + (f", {OLD_COROSYNC_CONF_NOTE}" if older else "")
    if TIMED_OUT_CODE.search(quorum or ""):
        return STARTING, "corosync-quorumtool does not answer"  # a busy node's is slow; the wait has its limit
    words = "WaitForAll" in (quorum or "")
    return STARTING, "not quorate" + (": it waits until all nodes were seen together once" if words else "")


def _dlm_state(sections: OutputSections) -> StateAndDetail:
    status = sections.get("dlm") or ""
    if TIMED_OUT_CODE.search(status):
        return HUNG, "dlm_tool does not answer"
    if "cluster nodeid" not in status:
        return STARTING, status.strip().splitlines()[0] if status.strip() else "it says nothing"
    fencing = re.findall(r"^node (\d+) X .*?fence (\d+)", status, re.MULTILINE)
    stopped = stopped_lockspaces(sections)
    if stopped:
        words = sections.get("lockspaces") or ""
        waits = "; ".join(sorted(set(re.findall(r"new status\s+(.+)", words))))
        if "join" in words and "wait fencing" not in waits and "wait quorum" not in waits:
            return STARTING, f"a lockspace is being joined: {', '.join(stopped)}"
        return HUNG, f"lockspaces stopped: {', '.join(stopped)}" + (f" ({waits})" if waits else "")
    gone = f", gone: node {', '.join(number for number, _ in fencing)}" if fencing else ""
    return (UP, f"it answers{gone}") if "quorate 1" in status else (STARTING, "not quorate")


def orphaned_lockspaces_state(sections: OutputSections) -> StateAndDetail:
    """The state of a lock manager that has ended while its lockspaces are still there: another node removed this
    one, or it was killed."""
    return (
        HUNG,
        f"its daemon has ended and left lockspaces behind ({', '.join(lockspace_names(sections))}): only a power "
        "cycle of this node helps",
    )


def smbd_state(sections: OutputSections) -> StateAndDetail:
    """The state of smbd, with the number of its clients."""
    if sections.get("smbd-deaf") is not None:
        return STARTING, "smbd runs, and does not listen on port 445"
    count = count_smb_sessions(sections)
    return UP, f"smbd runs, {'?' if count is None else count} open sessions"


def count_smb_sessions(sections: OutputSections) -> int | None:
    """How many clients smbd has: a count for IPv4, and one for IPv6."""
    counts = (sections.get("sessions") or "").split()
    return sum(map(int, counts)) if counts and all(map(str.isdecimal, counts)) else None


def _nfs_server_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """The state of the NFS server, by the kernel's own threads. Its unit (nfs-server.service) is a oneshot without
    a process."""
    text = sections.get("nfs")
    if text is None:
        return UNKNOWN, "not seen"
    threads = text.strip() or "0"
    return (DOWN, "no thread of nfsd runs") if threads == "0" else (UP, f"nfsd runs, {threads} threads")


def _ctdb_state(sections: OutputSections) -> StateAndDetail:
    """The state of ctdb, from `ctdb nodestatus`. 0: this node is healthy. It may take a minute until ctdb answers."""
    text = sections.get("ctdb") or ""
    mine = re.search(r"pnn:\d+ \S+\s+(\S.*?)\s*\(THIS NODE\)", text)
    if mine is not None:
        return (UP, "OK") if mine[1] == "OK" else (STARTING, mine[1])
    if "\ncode 0" in f"\n{text}":
        return UP, "OK"
    if TIMED_OUT_CODE.search(text):
        return STARTING, "ctdb does not answer"
    return STARTING, (text.strip().splitlines() or ["it says nothing"])[0]


READERS: Readers = {
    "packages": _packages_state,
    "files": _config_files_state,
    "authkey": _corosync_authkey_state,
    "corosync": _daemon_state_reader("corosync", _corosync_state),
    "dlm": _daemon_state_reader("dlm", _dlm_state),
    "lvmlockd": _daemon_state_reader("lvmlockd"),
    "ctdb": _daemon_state_reader("ctdb", _ctdb_state),
    "samba": _daemon_state_reader("samba", smbd_state),
    "nfs": _nfs_server_state,
}
