"""Asks the nodes what clients would notice of them, and has their answers compared."""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Collection, Iterator

from attrs import frozen

from orchestrator.config import Config
from orchestrator.node_call import ask_each, printed_by, run_program
from orchestrator.subjects.comparison.parse import parse_node_setup
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.transport import CommandExited, Transport
from states.model.distributions import all_unit_names, full_systemd_unit_name
from states.model.facts import ClusterFacts
from states.model.problem import Problem, worst_first
from states.model.state_enums import Layer, Role
from states.subjects.comparison.facts import Comparison, NodeSetup
from states.subjects.comparison.servers import comparison_problems, early_confirmation_problems

SCRIPT = strip_shell_comments(read_scripts("node/look.sh", "subjects/comparison/look.sh"))
LIMIT_SECONDS = 30.0


@frozen
class ComparedServer:
    """A service, or the Samba of the shared file systems. `serving`: the one node that serves it now, if any.
    `mounted`: its mount, if that works there."""

    nodes: tuple[str, ...]
    units: tuple[str, ...]
    serving: str = ""
    mounted: str = ""

    def has_unit(self, kind: str) -> bool:
        """Whether one of the units is of this kind. `kind`: a key of `UNITS`."""
        return any(unit.removesuffix(".service") in all_unit_names(kind) for unit in self.units)


async def compare_nodes(
    transport: Transport, config: Config, facts: ClusterFacts, services: Collection[str] = ()
) -> tuple[Problem, ...]:
    """Compare the nodes, and return the problems that clients of these services would notice, worst first. By default,
    all services count."""
    found: list[Problem] = []
    for served in what_is_served(config, facts, services):
        if served.nodes:
            found += await compare_served(transport, config, served)
    return worst_first(dict.fromkeys(found))


def what_is_served(config: Config, facts: ClusterFacts, services: Collection[str]) -> Iterator[ComparedServer]:
    """Yield each service, and the Samba of the shared file systems, with the nodes to ask. A node on which something
    hangs is left out, because a move away from that node must not wait."""
    nodes = [
        node
        for node in map(facts.node, config.storage_nodes)
        if node.reachable
        and not any(side.suspended for _, side in node.sides)
        and all(node.layer(f"mount {name}").state is not Layer.HUNG for name in config.above_drbd)
    ]
    names = tuple(node.name for node in nodes)
    for name in services or config.service:
        section = config.service[name]
        serving = next((node.name for node in nodes if node.side(section.resource).role is Role.PRIMARY), "")
        works = serving and facts.node(serving).layer(f"mount {name}").state is Layer.UP
        yield ComparedServer(names, tuple(section.units), serving, section.mount if works else "")
    if config.has_gfs2 and config.share and config.samba.clustering != "none":
        units = ("smbd", "nfs-server") if config.nfs_address else ("smbd",)
        yield ComparedServer(tuple(name for name in names if name in (config.samba.serve_on or names)), units)


async def compare_served(transport: Transport, config: Config, served: ComparedServer) -> list[Problem]:
    """Read the setup of each node of `served`, compare the setups, and return the problems. A single node is compared
    with itself, which leaves only its own risks."""
    salt, setups = secrets.token_hex(16), dict[str, NodeSetup]()

    async def ask(node: str) -> None:
        argv = ("sh", "-c", _script(config, served, node))
        outcome = await run_program(transport, node, argv, limit=LIMIT_SECONDS, stdin=f"{salt}\n".encode())
        answered = isinstance(outcome, CommandExited)
        sections = OutputSections.parse(printed_by(outcome))
        why = f"its answer was not complete within {LIMIT_SECONDS:.0f} s" if answered else str(outcome)
        setups[node] = parse_node_setup(node, sections) if sections.whole else NodeSetup(node, unread=(why,))

    await ask_each(served.nodes, ask)
    model = setups.pop(served.serving or served.nodes[0])
    described = frozenset(name.lower() for name in config.share)
    managed = frozenset(name.lower() for name, share in config.share.items() if share.is_managed or not share.sync)
    one_identity = bool(config.server_name) and served.has_unit("samba")
    found: list[Problem] = []
    for other in list(setups.values()) or [model]:
        pair = Comparison(model, other, replicated_mounts(config), bool(served.serving), described, one_identity)
        found += (*comparison_problems(pair), *early_confirmation_problems(pair, managed))
    return list(dict.fromkeys(found))


def replicated_mounts(config: Config) -> tuple[str, ...]:
    """Return the mount points of the services and of the shared file systems."""
    return tuple(config.mounts.values())


def _script(config: Config, served: ComparedServer, node: str) -> str:
    mounted = served.mounted if node == served.serving else ""
    look_samba = "look_owners_samba_setup" if config.server_name else "look_samba_setup"
    calls: dict[tuple[str, ...], object] = {
        ("look_accounts",): True,
        ("look_unit_users", *map(full_systemd_unit_name, served.units)): served.units and config.service,
        ("look_owners", mounted): mounted,
        (look_samba, config.samba.smb_conf): served.has_unit("samba"),
        ("look_samba_state",): served.has_unit("samba") and not config.server_name,
        ("look_exports",): served.has_unit("nfs"),
    }
    replicated = "\n".join(replicated_mounts(config))
    return "\n".join(
        (
            SCRIPT,
            f"replicated={shlex.quote(replicated)} mounted={shlex.quote(mounted)}",
            "if [ -e /etc/passwd ]; then",
            *(shlex.join(call) for call, wanted in calls.items() if wanted),
            "fi",
            'read -r uptime _ </proc/uptime; say end "$uptime"',
        )
    )


MOST_SHOWN = 8
