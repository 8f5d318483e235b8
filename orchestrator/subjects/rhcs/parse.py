"""Reads the state of the layers of Fedora 14 and RHEL 6 from a look. Pure. The script on the node is `look.sh` beside
this file.

The status of an init script does not count: a process has to run, and cman, fenced and the kernel have to say that
it works.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from orchestrator.config import replication_address
from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.node_file import NodeFile, summarize_file_diff
from orchestrator.layers.state_reader_helpers import (
    DOWN,
    FAILED,
    HUNG,
    STARTING,
    TIMED_OUT_CODE,
    UNKNOWN,
    UP,
    StateAndDetail,
    is_daemon_running,
)
from orchestrator.subjects.cluster.parse import lockspace_names, orphaned_lockspaces_state, stopped_lockspaces
from orchestrator.subjects.rhcs.cluster_conf import (
    cluster_conf_problems,
    config_version_of,
    parse_cluster_conf,
    with_config_version,
)
from orchestrator.subjects.rhcs.cman import CmanStatus, parse_clustat, parse_cman_status, parse_fence_domain
from orchestrator.subjects.rhcs.files import CLUSTER_CONF, render_lvm_filter
from orchestrator.subjects.samba.layers import smbd_state
from orchestrator.subjects.setup.parse import installed_packages_state
from orchestrator.text.output_sections import OutputSections
from states.model.distributions import package_of_rhel_6

PROCESSES = {"cman": "corosync", "fenced": "fenced", "clvmd": "clvmd", "rgmanager": "rgmanager", "samba": "smbd"}
"""The process of each layer that is a daemon."""
BOOT_LINKS = ("cman", "clvmd", "gfs2", "rgmanager", "smb", "nmb")
"""Services that must not start at boot. DRBD's own script is always looked for."""


def host_name_resolution_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """Check that each node's name resolves to its replication address, because cman looks up its own name. Often the
    name resolves to 127.0.0.1."""
    text = sections.get("hosts")
    if text is None:
        return UNKNOWN, "not seen"
    seen = {line.split()[0]: line.split()[1:2] for line in text.splitlines() if line.strip()}
    for name in expected.config.storage_nodes:
        address = replication_address(expected.config, name)
        found = " ".join(seen.get(name, ()))
        if found != address:
            says = f"the name {name} leads to {found}" if found else f"the name {name} has no address"
            return FAILED, f"{says} here, and has to lead to {address}: write `{address} {name}` into /etc/hosts"
    return UP, "every node's name leads to its address"


def rhcs_config_files_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    absent, differ, version = [], [], ""
    for file in expected.files:
        if sections.get(f"absent {file.path}") is not None:
            absent.append(file.path)
            continue
        text = sections.file_text(file.path)
        if text is None:
            return UNKNOWN, "not seen"
        wrong = _describe_file_mismatch(file, text)
        if file.path.endswith("/cluster.conf"):
            version = f"config_version {config_version_of(text) or 0}; "
            wrong += _version_not_raised_note(sections, text) if wrong else ""
        if wrong and file.ours:
            absent.append(file.path)
        elif wrong:
            differ.append(f"{file.path}: {wrong}")
    if differ:
        return FAILED, version + "; ".join(differ)
    return (
        (DOWN, f"{version}missing or older: {' '.join(absent)}") if absent else (UP, f"{version}as cluster.toml says")
    )


def _version_not_raised_note(sections: OutputSections, text: str) -> str:
    """A note if cluster.conf was changed but its version was not raised: cman then ignores the new file without a
    message."""
    running = _cman_status_from_sections(sections)
    same = running is not None and running.version == config_version_of(text)
    return "; config_version was not raised, so cman ignores this file" if same else ""


def _describe_file_mismatch(file: NodeFile, text: str) -> str:
    """How a node's file differs from the wanted one. The version does not count."""
    wanted = file.text
    if file.path.endswith("/cluster.conf"):
        conf = parse_cluster_conf(text)
        broken = ["it is no cluster.conf"] if conf is None else [*cluster_conf_problems(conf)]
        if broken:
            return "; ".join(broken)
        wanted = with_config_version(wanted, config_version_of(text) or 0)
    if text.strip() == wanted.strip():
        return ""
    return "it differs" if file.secret else summarize_file_diff(text, wanted)


FILTER = re.compile(r"^\s*(?:global_)?filter\s*=\s*(\[.*\])\s*$", re.MULTILINE)
PLAIN_FILTERS = (r'["a/.*/"]', r'["a|.*/|"]', r'["a|.*|"]')
"""Filters of the packages' own lvm.conf, which show LVM every disk. They can be replaced, because no administrator
wrote them."""


def lvm_conf_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    text = sections.get("lvmconf")
    if text is None:
        return UNKNOWN, "not seen"
    locking = re.search(r"^\s*locking_type\s*=\s*([0-9]+)", text, re.MULTILINE)
    filters = ["".join(one.split()) for one in FILTER.findall(text)]
    lvm_filter = render_lvm_filter(expected.config, expected.node)
    wanted = "".join(lvm_filter.split())
    if locking is not None and locking[1] == "3" and filters == [wanted]:
        return UP, "LVM locks through the cluster, and does not see DRBD's disks"
    strange = [one for one in filters if one != wanted and one not in PLAIN_FILTERS]
    if strange:
        return FAILED, f"filter = {strange[0]}, cluster.toml wants {lvm_filter}"
    seen = f"locking_type is {locking[1] if locking is not None else 'not set'}"
    return DOWN, f"{seen}; {'LVM sees the disks below DRBD' if wanted not in filters else 'they are hidden'}"


STATUS_TOOLS = {
    # layer       section    who answers     what it is if that is silent
    "cman": ("cman", "cman_tool", STARTING),  # a busy node's is slow; the wait has its limit
    "fenced": ("domain", "fence_tool", HUNG),
    "rgmanager": ("clustat", "clustat", HUNG),
}
"""Daemons whose state is read with a tool that may hang."""

NETWORK_MANAGER_ADVICE = (
    "NetworkManager runs, or is in the boot, and cman's script does not start beside it: service NetworkManager stop; "
    "chkconfig NetworkManager off; chkconfig network on; service network start"
)


def rhcs_daemon_state_reader(
    layer: str, ready: Callable[[OutputSections, ExpectedStack], StateAndDetail]
) -> Callable[[OutputSections, ExpectedStack], StateAndDetail]:
    """Return a reader for the state of a daemon. The reader checks that the process runs, and then what the daemon and
    the kernel say."""
    section, tool, silent = STATUS_TOOLS.get(layer, ("", "", UNKNOWN))

    def read_daemon_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
        running = is_daemon_running(sections, PROCESSES[layer])
        if running is None:
            return UNKNOWN, "not seen"
        if not running and layer in ("cman", "fenced") and (orphaned := orphaned_lockspaces_state(sections)):
            return orphaned
        if not running and layer == "cman" and is_daemon_running(sections, "NetworkManager"):
            return FAILED, NETWORK_MANAGER_ADVICE
        if not running:
            return DOWN, f"{PROCESSES[layer]} does not run"
        return (
            (silent, f"{tool} does not answer")
            if TIMED_OUT_CODE.search(sections.get(section) or "")
            else ready(sections, expected)
        )

    return read_daemon_state


def _cman_status_from_sections(sections: OutputSections) -> CmanStatus | None:
    return parse_cman_status(sections.get("cman") or "")


def written_config_version(sections: OutputSections) -> str:
    """Return the config_version of the node's cluster.conf; "" if the node has no such file."""
    text = sections.file_text(CLUSTER_CONF)
    return str(config_version_of(text) or 0) if text else ""


def running_config_version(sections: OutputSections) -> str:
    """Return the config_version with which cman runs; "" unless cman is a quorate member."""
    status = _cman_status_from_sections(sections)
    return str(status.version) if status is not None and status.member and not status.blocked else ""


def cman_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    status = _cman_status_from_sections(sections)
    if status is None or not status.member:
        return STARTING, "corosync runs, and cman is no member of a cluster"
    if status.cluster != expected.config.cluster.name:
        return FAILED, f"it is a member of cluster {status.cluster}, cluster.toml says {expected.config.cluster.name}"
    if status.has_disallowed_nodes:
        return (
            HUNG,
            "a node came back with the state it had when it was lost (disallowed): restart cman there, or power-cycle "
            "it",
        )
    if status.blocked:
        return STARTING, f"not quorate: {status.votes} of {status.quorum} votes"
    return UP, f"quorate, config_version {status.version}"


def config_version_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """Compare the version that the cluster runs with, with that of the file."""
    if is_daemon_running(sections, PROCESSES["cman"]) is False:
        return UP, "cman does not run: it will read the file that is there"
    running, text = _cman_status_from_sections(sections), sections.file_text(CLUSTER_CONF)
    there = None if text is None else config_version_of(text)
    if running is None or there is None:
        return UNKNOWN, "the version that runs, or that of the file, could not be read"
    if running.version >= there:
        return UP, f"the cluster runs config_version {running.version}"
    return DOWN, f"the cluster runs config_version {running.version}, the file has {there}"


def fence_daemon_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    text = sections.get("domain") or ""
    domain, status = parse_fence_domain(text.partition("\ncode ")[0] + "\n"), _cman_status_from_sections(sections)
    if domain is None:
        return DOWN, "fenced runs, and is in no fence domain"
    if domain.waits == "fencing" or domain.victim:
        return HUNG, f"it waits until node {domain.victim or '?'} is fenced"
    if domain.waits != "none":
        return STARTING, f"it waits for {domain.waits}"
    if status is None or status.node_id not in domain.members:
        return STARTING, "this node is no member of the fence domain yet"
    stopped = stopped_lockspaces(sections)
    if stopped:
        return HUNG, f"lockspaces stopped: {', '.join(stopped)}"
    return UP, f"members {' '.join(map(str, domain.members))}, nobody to be fenced"


def clvmd_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    """Return the state of a running clvmd, which is that of its lockspace."""
    if "clvmd" not in lockspace_names(sections):
        return STARTING, "it runs, and has no lockspace"
    return (
        (HUNG, "its lockspace is stopped")
        if "clvmd" in stopped_lockspaces(sections)
        else (UP, "it runs, and its lockspace does")
    )


def rgmanager_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    seen = parse_clustat(sections.get("clustat") or "")
    if seen is None or not seen.has_local_rgmanager:
        return STARTING, "it runs, and has not joined"
    return UP, f"{len(seen.services)} services, {sum(one.state == 'failed' for one in seen.services)} of them failed"


def rhcs_packages_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    return installed_packages_state(sections, package_of_rhel_6, "; install them with yum")


def samba_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
    return smbd_state(sections)
