"""Reads the state of corosync, its key and the lock manager from a look. Pure.

fixtures/captures/stack has the output of each tool when everything is up, down or waiting for fencing. If a part
is missing or cut off, its layer is UNKNOWN.
"""

from __future__ import annotations

import hashlib
import re

from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.state_reader_helpers import (
    DOWN,
    FAILED,
    HUNG,
    STARTING,
    TIMED_OUT_CODE,
    UNKNOWN,
    UP,
    StateAndDetail,
    debian_unit_of,
    is_daemon_running,
)
from orchestrator.text.output_sections import OutputSections


def lockspace_names(sections: OutputSections) -> list[str]:
    """The kernel's lockspaces."""
    lines = (line.split() for line in (sections.get("kernel-locks") or "").splitlines())
    return [words[1] for words in lines if words[:1] == ["space"] and len(words) == 3]


def stopped_lockspaces(sections: OutputSections) -> list[str]:
    """Lockspaces whose recovery is not complete: programs that need a lock there wait. A state that cannot be read
    counts as stopped."""
    lines = (line.split() for line in (sections.get("kernel-locks") or "").splitlines())
    return [
        words[1]
        for words in lines
        if words[:1] == ["space"] and len(words) == 3 and not _is_lockspace_running(words[2])
    ]


def _is_lockspace_running(status: str) -> bool:
    return re.fullmatch(r"[0-9a-f]{1,8}", status) is not None and int(status, 16) & 0x40 != 0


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


def corosync_authkey_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    key = sections.get("authkey")
    if key is None:
        return UNKNOWN, "not seen"
    if not key.strip():
        return DOWN, "there is none"
    return UP, f"sha256 {authkey_digest(sections)}"


def authkey_digest(sections: OutputSections) -> str:
    """Return a short digest of corosync's key; "" if no key was seen."""
    key = (sections.get("authkey") or "").strip()
    return key and hashlib.sha256(key.encode()).hexdigest()[:16]


OLD_COROSYNC_CONF_NOTE = (
    "with an older corosync.conf than the one that is there: `orchestrate restart --rolling` takes the new one"
)


def corosync_state(sections: OutputSections) -> StateAndDetail:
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


def locks_await_fencing(sections: OutputSections) -> bool:
    """Whether dlm keeps a lockspace stopped until a node is fenced."""
    return re.search(r"new status\s+.*wait fencing", sections.get("lockspaces") or "") is not None


def dlm_state(sections: OutputSections) -> StateAndDetail:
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
        if "join" in words and not locks_await_fencing(sections) and "wait quorum" not in waits:
            return STARTING, f"a lockspace is being joined: {', '.join(stopped)}"
        return HUNG, f"lockspaces stopped: {', '.join(stopped)}" + (f" ({waits})" if waits else "")
    gone = f", gone: node {', '.join(number for number, _ in fencing)}" if fencing else ""
    return (UP, f"it answers{gone}") if "quorate 1" in status else (STARTING, "not quorate")


def has_dlm_left_lockspaces(sections: OutputSections) -> bool:
    """Whether dlm_controld has ended and left lockspaces in the kernel. No new dlm_controld takes them over."""
    return is_daemon_running(sections, debian_unit_of("dlm")) is False and bool(lockspace_names(sections))


def orphaned_lockspaces_state(sections: OutputSections) -> StateAndDetail | None:
    """The state of a lock manager that has ended while its lockspaces are still there: another node removed this
    one, or it was killed. None without lockspaces."""
    if not lockspace_names(sections):
        return None
    return (
        HUNG,
        f"its daemon has ended and left lockspaces behind ({', '.join(lockspace_names(sections))}): only a power "
        "cycle of this node helps",
    )
