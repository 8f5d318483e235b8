"""For `check`: compares the nodes, asks testparm and exportfs on each one what it offers, looks at those folders, and
tries the owner's shares."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping
from functools import partial

from attrs import evolve

from orchestrator.config import Config
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.subjects.comparison.parse import parse_exports, parse_samba_sections
from orchestrator.subjects.comparison.run import (
    LIMIT_SECONDS,
    ComparedServer,
    compare_nodes,
    replicated_mounts,
    what_is_served,
)
from orchestrator.subjects.shares.trial import try_own_shares
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem
from states.model.state_enums import Layer
from states.subjects.comparison.facts import NodeSetup, Settings
from states.subjects.comparison.offers import NodeOffers, Offer, OfferedFolder, Storage, offer_problems

SCRIPT = strip_shell_comments(
    read_scripts("node/look.sh", "subjects/comparison/look.sh", "subjects/comparison/offers.sh")
)
TESTPARM_COMPLAINT = re.compile(r"^.*(?:Unknown parameter encountered|invalid value|Error loading).*", re.MULTILINE)
EXPORTFS_REMARK = re.compile(
    r"Failed to stat|subtree_check|Assuming default|default has changed|No file systems exported|open /etc/exports"
    r"|No options for"
)
"""Missing folders are judged apart, because a standby lacks the replicated ones. /etc/exports may be among them.
A client without options is valid. A space before its options also brings the complaint "No host name given"."""


async def offer_findings(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Return the problems with the shares and exports of each service, or of the shared file systems."""
    mounted = [
        node
        for node in config.storage_nodes
        if all(facts.node(node).layer(f"mount {name}").state is Layer.UP for name in config.filesystem)
    ]
    fixed_nfs = [ComparedServer((config.nfs.node,), ("nfs-server",))] if config.nfs.node in mounted else []
    found: list[Problem] = []
    for served in (*what_is_served(config, facts, ()), *fixed_nfs):
        found += await check_offers(config, transport, served, mounted if config.has_gfs2 else [served.serving])
    return found


async def check_offers(
    config: Config, transport: Transport, served: ComparedServer, mounted: list[str]
) -> list[Problem]:
    """Ask the nodes of `served` for their shares and exports, and return the problems. `mounted`: the nodes that have
    the replicated mounts. What cluster.toml describes is judged by its layers."""
    if not (served.has_unit("samba") or served.has_unit("nfs")):
        return []
    has_mounts = mounted if served.mounted or config.has_gfs2 else []
    nodes = await ask_each(served.nodes, partial(_read_offers, config, transport, served, has_mounts))
    return offer_problems(list(nodes.values()))


async def _read_offers(
    config: Config, transport: Transport, served: ComparedServer, mounted: list[str], node: str
) -> NodeOffers:
    async def ask(*calls: tuple[str, ...]) -> OutputSections | None:
        values = shlex.quote("\n".join(replicated_mounts(config))), shlex.quote(served.mounted * (node in mounted))
        script = "{}\nreplicated={} mounted={}\n[ -e /etc/passwd ] || exit 0".format(SCRIPT, *values)
        said = output_of(await call_node(transport, node, script, *calls, (":",), limit=2 * LIMIT_SECONDS))
        return None if said is None else OutputSections.parse(said)

    looks = {("look_offered_shares", config.samba.smb_conf): "samba", ("look_offered_exports",): "nfs"}
    said = await ask(*(call for call, kind in looks.items() if served.has_unit(kind)))
    if said is None:
        return NodeOffers(node, node in mounted, unread=("it has not answered in time",))
    found, shares = parse_offers(config, node, said, has_mounts=node in mounted), _own_shares(config, said)
    paths = sorted({one.path for one in found.offers})
    seen = await ask(("look_folders", *paths)) if paths else OutputSections()
    rows = [line.split() for line in (seen.get("folders") or "").splitlines()] if seen else []
    if len(rows) != len(paths):
        return evolve(found, unread=(*found.unread, "its folders have not answered in time"))
    folders = {
        path: OfferedFolder(Storage(place), exists == "yes") for path, (place, exists) in zip(paths, rows, strict=True)
    }
    there = {path for path, one in folders.items() if one.exists and found.has_mounts}
    refusals, untried = await try_own_shares(config, transport, node, shares, there)
    return evolve(
        found,
        folders=folders,
        refusals={f"the share {name}": why for name, why in refusals.items()},
        unread=(*found.unread, *filter(None, [untried])),
    )


def _own_shares(config: Config, said: OutputSections) -> dict[str, Settings]:
    """Return the file shares that cluster.toml does not describe. Debian's [homes] and [print$] are left out, because
    they offer nothing to write."""
    shares = NodeSetup("", samba=parse_samba_sections(said.get("shares") or "")).shares()
    return {
        name: one
        for name, one in shares.items()
        if name not in map(str.lower, config.share)
        and one.get("available") != "No"
        and "msdfs proxy" not in one
        and name != "print$"
        and (name != "homes" or one.get("read only") == "No")
    }


def parse_offers(config: Config, node: str, said: OutputSections, *, has_mounts: bool) -> NodeOffers:
    """Parse what testparm and exportfs have printed on a node, which is the answer to the first call."""
    shares, words = _own_shares(config, said), (said.get("exportfs") or "").splitlines()
    has_run = said.get("exports") is not None
    complaints = {
        "testparm": tuple(dict.fromkeys(TESTPARM_COMPLAINT.findall(said.get("testparm") or ""))),
        "exportfs": tuple(
            line.removeprefix("exportfs: ") for line in words if line and has_run and not EXPORTFS_REMARK.search(line)
        ),
    }
    refuses_guests = config.samba.guest_fallback is False and not any(one.guests for one in config.share.values())
    return NodeOffers(
        node,
        has_mounts,
        (
            *_share_offers(shares, said, has_mounts=has_mounts),
            *(one for one in _export_offers(config, said) if has_run and (has_mounts or not one.is_passing)),
        ),
        {program: lines for program, lines in complaints.items() if lines},
        without_streams=tuple(
            name for name, one in shares.items() if config.samba.streams and "fruit" not in one.get("vfs objects", "")
        ),
        without_guests=tuple(name for name, one in shares.items() if refuses_guests and one.get("guest ok") == "Yes"),
        unread=() if has_run or said.get("exportfs") is None else (f"exportfs: {' '.join(words) or 'no answer'}",),
    )


def _share_offers(shares: Mapping[str, Settings], said: OutputSections, *, has_mounts: bool) -> Iterator[Offer]:
    """Yield the folder that each share offers, usershares included. Without a path, [homes] offers the folders of the
    accounts. A standby may lack those accounts."""
    guesses_homes = has_mounts and said.get("replicated-homes") is None
    for name, one in shares.items():
        homes = one.get("template homedir", "/home") if name == "homes" and guesses_homes else ""
        fixed, variable, _ = (one.get("path") or homes).partition("%")
        if path := fixed.rpartition("/")[0] if variable else fixed:
            is_writable = one.get("read only") == "No" or "write list" in one
            yield Offer(f"the share {name}", path, is_writable, makes_folder="root preexec" in one or "preexec" in one)
    for name, path in re.findall(r"^\[(.+)\]\npath=(.+)$", said.get("usershares") or "", re.MULTILINE):
        yield Offer(f"the share {name}", path, is_writable=True, is_passing=True)


def _export_offers(config: Config, said: OutputSections) -> Iterator[Offer]:
    """Yield the exports that cluster.toml does not describe, both those in the files and those in force. A standby's
    table of exports in force is left from when it served."""
    in_files, in_force = (parse_exports(said.get(name) or "") for name in ("exports", "exported"))
    described = {"/".join((config.mount_of(one), *one.folder_names)) for one in config.export.values()}
    for path, clients in (in_force | in_files).items():
        if path not in described:
            options = set(",".join(clients.values()).split(","))
            leads_on = any(one.startswith(f"{path}/") for one in (*in_files, *replicated_mounts(config)))
            is_root = leads_on and not options.isdisjoint(("fsid=0", "fsid=root"))
            yield Offer(f"the export {path}", path, "rw" in options, path not in in_files, is_only_root=is_root)


async def set_up_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Where the nodes differ, and what is wrong with what they offer to clients."""
    differences = await compare_nodes(remote.transport, remote.config, facts)
    return [*differences, *await offer_findings(remote.config, remote.transport, facts)]
