"""Plans a month's updates from what the nodes' package managers offer."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from attrs import field, frozen

from states.model.goal import Refused
from states.model.job import Job

NEED_A_REBOOT = frozenset({"libc6", "systemd", "dbus", "intel-microcode", "amd64-microcode", "drbd-dkms"})
"""A kernel needs no entry, because the node tells which one it boots next."""
KERNEL_PACKAGE = re.compile(r"(?:linux-image(?:-unsigned)?|proxmox-kernel)-(\d+\.\d+\S*)")
SAME_ON_BOTH = ("samba", "ctdb")
"""With ctdb, nodes serve together only if they have the same version of these."""
FINISH_INSTALLATION = "sudo dpkg --configure -a; sudo apt-get --fix-broken install"
"""dpkg alone cannot finish if a package was not unpacked. apt alone refuses to work after dpkg was interrupted."""


@frozen
class NodeUpdates:
    """The updates that apt offers on one node. `new`: the version that each package would get. `installed`: the
    versions of SAME_ON_BOTH. `kept_back`: how many updates apt leaves out. `unfinished`: what dpkg says of an
    installation that was broken off. `reboot_due`: an earlier update waits for a reboot. `only`: PACKAGE=VERSION
    for apt, if the node is not to get all updates."""

    node: str
    new: Mapping[str, str] = field(factory=dict)
    installed: Mapping[str, str] = field(factory=dict)
    kept_back: int = 0
    unfinished: str = ""
    reboot_due: bool = False
    only: tuple[str, ...] = ()

    @property
    def needs_reboot(self) -> bool:
        """Whether the node needs a reboot after these updates, even if they bring no kernel."""
        return self.reboot_due or bool(NEED_A_REBOOT & self.new.keys() and not self.only)

    @property
    def new_kernels(self) -> list[str]:
        """The releases of the kernels that these updates bring."""
        return [found[1] for name in self.new if (found := KERNEL_PACKAGE.fullmatch(name))]

    def version_afterwards(self, package: str) -> str:
        """Return a package's version after the updates; "" if the node does not have the package."""
        return self.new.get(package) or self.installed.get(package, "")


def nodes_to_update(
    found: Sequence[NodeUpdates], serving: Collection[str], *, reboot: bool, resumed: Job | None = None
) -> list[NodeUpdates]:
    """Return the nodes that need an update or a reboot. Serving nodes come last, so that clients move only once.
    `reboot`: every node is to be rebooted. `resumed`: an interrupted update, whose node comes first."""
    begun, done = (resumed.node, resumed.nodes_done) if resumed is not None else ("", ())
    due = (one for one in found if one.new or one.reboot_due or one.node == begun or (reboot and one.node not in done))
    return sorted(due, key=lambda one: (one.node != begun, one.node in serving))


def refuse_updates(found: Sequence[NodeUpdates], clustered: Collection[str]) -> Refused | None:
    """Return the reason not to stop any node for updates; None if there is none. `clustered`: the nodes that run
    ctdb."""
    for one in found:
        if one.unfinished:
            seen = f"an earlier installation on {one.node} was not finished: {one.unfinished}"
            remedy = f"on {one.node}, type `{FINISH_INSTALLATION}`. Then type `orchestrate update` again"
            return Refused("packages-installed", f"update {one.node}", seen, remedy)
    for package in SAME_ON_BOTH:
        versions = {one.node: one.version_afterwards(package) for one in found if one.node in clustered}
        if len(set(versions.values()) - {""}) > 1:
            seen = " and ".join(f"{node} would have {package} {version}" for node, version in versions.items())
            remedy = "give both nodes the same package sources, and the same packages in `apt-mark showhold`"
            return Refused("same-version", "update the nodes", f"{seen}, so they could not serve together", remedy)
    return None


def why_not_automatic(sources: Mapping[str, str], release: str, left_out: Sequence[str], held: Sequence[str]) -> str:
    """Return why unattended-upgrades, with its default origins, would not install all of these packages, or "".
    A kernel is left to the owner. `sources`: of each package, as apt prints them. `release`: the node's VERSION_ID.
    `left_out`: the patterns of Package-Blacklist, which has one of ours for each package of `held`."""
    version = re.escape(release)
    trusted = re.compile(rf"Debian(-Security)?:{version}(\.\d+)?/\S+|Ubuntu:{version}/\w+-security")
    owners = Counter(left_out) - Counter(f"{name}$" for name in held)
    for package, places in sources.items():
        if KERNEL_PACKAGE.fullmatch(package):
            return f"the updates would bring the kernel {package}"
        if not any(map(trusted.fullmatch, places.split(", "))):
            return f"{package} would come from {places or 'an unnamed source'}, and not from the node's own release"
        if any(_may_match(pattern, package) for pattern in owners):
            return f"your own Unattended-Upgrade::Package-Blacklist has {package}"
    return ""


def _may_match(pattern: str, package: str) -> bool:
    try:
        return re.match(pattern, package) is not None
    except re.error:  # what its writer meant is not known
        return True
