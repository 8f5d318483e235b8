"""Where the files can be read: in the mounted versions of each node, and in the live file system."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Mapping

from attrs import evolve, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError, failure
from orchestrator.node_call import ask_each, call_node, complaint_of, output_of
from orchestrator.subjects.versions import places
from orchestrator.subjects.versions.paths import PathInMount, parse_path
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.transport import Transport

SCRIPT = """look_trees() {
	for mount in "$@"; do type=$(findmnt -no FSTYPE -M "$(readlink -f "$mount")") && echo "live ${type##*[[:space:]]} $mount"; done
	cat /proc/mounts
}"""
VERSION = re.compile(rf"^\S+ {places.MOUNTS_DIR}/([^/ ]+)/@GMT-(\S+) ", re.MULTILINE)


@frozen
class Tree:
    """One file system on one node. `at`: the time of a version; None if it is live. `twin`: another node that has this
    version, and that serves only if this one does."""

    node: str
    top: str
    at: int | None = None
    is_gfs2: bool = False
    twin: str = ""


@frozen
class Trees:
    """`live` and `versions`: by the name of the service or the file system. Each version is listed once, on a standby
    if one has it, and the oldest first. `unasked`: why each node did not answer."""

    live: Mapping[str, Tree]
    versions: Mapping[str, list[Tree]]
    unasked: Mapping[str, str]

    def require_live(self, mount: str) -> Tree:
        """Raises StepFailedError if no node has it mounted."""
        if mount not in self.live:
            silent = "".join(f"; {node} could not be asked: {why}" for node, why in self.unasked.items())
            raise failure("The files cannot be read", f"no node has mounted {mount}{silent}", "orchestrate status")
        return self.live[mount]


async def look_at_trees(config: Config, transport: Transport) -> Trees:
    """Ask the nodes with storage what they have mounted."""
    mounts = config.mounts
    call = ("look_trees", *mounts.values())
    outcomes = await ask_each(config.storage_nodes, lambda node: call_node(transport, node, SCRIPT, call))
    said = {node: text for node, one in outcomes.items() if (text := output_of(one)) is not None}
    live, versions = dict[str, Tree](), dict[str, dict[int, Tree]]()
    for node, text in sorted(said.items(), key=lambda one: one[1].startswith("live ")):
        types = {path: kind for kind, path in re.findall(r"^live (\S+) (.*)", text, re.MULTILINE)}
        for name, path in ((name, path) for name, path in mounts.items() if path in types):
            live.setdefault(name, Tree(node, path, is_gfs2=types[path] == "gfs2"))
        for name, stamp in VERSION.findall(text):
            if (at := places.time_of(stamp)) is not None:
                known = versions.setdefault(name, {})
                top = places.whole_folder(name, at)  # it has the hidden paths
                top = top if f" {top} " in text else places.version_folder(name, at)
                first = known.setdefault(at, Tree(node, str(top), at))
                if first.node != node and said[first.node].startswith("live ") == text.startswith("live "):
                    known[at] = evolve(first, twin=node)
    unasked = {node: complaint_of(one) for node, one in outcomes.items() if node not in said}
    return Trees(live, {name: [one[at] for at in sorted(one)] for name, one in versions.items()}, unasked)


def places_of(config: Config, typed: str | None) -> list[PathInMount]:
    """Return the folder that was typed, or else the top of each mount. On a pair without described shares, a path is
    absolute. Raises ConfigError."""
    mounts = config.mounts
    if not mounts:
        raise ConfigError(
            f"{config.path} does not say where the files are mounted.\n  It needs a [service.NAME] or a [filesystem.NAME]"
        )
    tops = [PathInMount(name, (), path, 0, path) for name, path in mounts.items()]
    if typed is None:
        return tops
    path = posixpath.normpath(typed)
    for top in sorted(tops, key=lambda one: -len(one.mount_path)):
        if f"{path}/".startswith(f"{top.mount_path}/"):
            names = tuple(path.removeprefix(top.mount_path).split("/")[1:])
            return [PathInMount(top.mount, names, top.mount_path, 0, top.mount_path)]
    if not served_folders(config):
        raise ConfigError(
            f"{typed!r} is in no mount of {config.path}.\n  Begin the path with {' or '.join(mounts.values())}"
        )
    return [parse_path(config, typed)]


def folders_in(config: Config, mount: str, *, only_shares: bool = False) -> dict[str, tuple[str, ...]]:
    """Return the shares and exports of a mount, each with the names that lead to it."""
    served = {name: one for name, one in served_folders(config).items() if not only_shares or name in config.share}
    return {
        name: tuple(part for part in one.path.split("/") if part not in ("", "."))
        for name, one in served.items()
        if (one.service or one.filesystem) == mount
    }
