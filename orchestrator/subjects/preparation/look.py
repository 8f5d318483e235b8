"""Asks the nodes what they lack of [prepare]."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

from attrs import evolve

from orchestrator.config import Config
from orchestrator.drbd.step_call import yes_or_no
from orchestrator.layers.profiles import expected_stack
from orchestrator.layers.state_reader_helpers import missing_programs
from orchestrator.node import look
from orchestrator.node.script_runner import LOOK_TIMEOUT_SECONDS
from orchestrator.node_call import ask_each, script_output
from orchestrator.subjects.fencing.files import fence_agents_of_node
from orchestrator.subjects.preparation.hardware import parse_description
from orchestrator.subjects.preparation.section import PrepareSection
from orchestrator.subjects.versions.validate import versioned_resource
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.distributions import DEBIAN, PACKAGES, Distribution, parse_os_release, program_providing_unit
from states.planning.plan import Plan
from states.subjects.preparation.plan import plan_preparation
from states.subjects.preparation.steps import ServerFacts

SCRIPT = "\n".join(
    (look.SCRIPT, read_scripts("subjects/setup/look.sh", "subjects/disk/look.sh", "subjects/preparation/look.sh"))
)


async def ask_servers(
    transport: Transport, calls: Mapping[str, list[str]], *, needs_root: bool = True
) -> dict[str, OutputSections]:
    """Call a function of `look.sh` on each node. Only whole answers count, from a machine of that name."""
    answers = {}

    async def ask(node: str) -> None:
        script = f"{SCRIPT}\nwhich_generation\n{shlex.join(calls[node])}"
        said = OutputSections.parse(await script_output(transport, node, script, limit=LOOK_TIMEOUT_SECONDS))
        head = dict(line.partition(" ")[::2] for line in (said.get("node") or "").splitlines())
        if said.whole and head.get("hostname") == node and not (needs_root and "user" in head):
            answers[node] = said

    await ask_each(calls, ask)
    return {node: answers[node] for node in calls if node in answers}


async def read_preparation_plan(config: Config, transport: Transport) -> Plan:
    """Ask the nodes what they lack of [prepare], and return the plan. The plan is empty if a node gives no usable
    answer. The rest of `up` then names the cause."""
    if config.prepare == PrepareSection():
        return Plan()
    answers = await ask_servers(transport, {node: _call(config, node) for node in config.node_names})
    if len(answers) < len(config.node_names):
        return Plan()
    return _plan(config, answers)


async def read_package_plan(config: Config, transport: Transport) -> Plan:
    """Return the plan for the missing packages alone, which a user can see without being root."""
    if not config.prepare.packages:
        return Plan()
    config = evolve(config, prepare=PrepareSection(packages=True))
    answers = await ask_servers(transport, {node: _call(config, node) for node in config.node_names}, needs_root=False)
    return _plan(config, answers)


def _plan(config: Config, answers: Mapping[str, OutputSections]) -> Plan:
    servers = [_parse(config, *one) for one in answers.items()]
    resource = next(iter(config.resource))
    has_versions = resource == versioned_resource(config)
    return plan_preparation(servers, resource, has_gfs2=config.has_gfs2, has_versions=has_versions)


def needed_programs(config: Config, node: str) -> list[str]:
    """Return the programs that a node needs, as far as their packages are known."""
    stack = expected_stack(config, node)
    programs = ["drbdadm", *fence_agents_of_node(config, node), *(stack.programs if stack is not None else ())]
    for service in config.service.values():
        programs += [
            f"mkfs.{service.type}",
            *(program_providing_unit(unit.removesuffix(".service")) for unit in service.units),
        ]
    programs += ["vgs"] * (node in config.prepare.disks) + ["ssh", "ping", "tar", "gzip"] * config.supervise.on_nodes
    programs += ["thin_check"] * (config.versions is not None and node in config.storage_nodes)
    programs += ["smbclient"] * ("smbd" in programs) + ["ipmitool"] * ("fence_ipmilan" in programs)
    # Debian's ctdb only recommends it, and without it finds no link on any card that has an address of the clients
    programs += ["ethtool"] * ("ctdbd" in programs and bool(config.samba.addresses))
    if "smbd" in programs:  # no layer needs these, so that a node serves without them
        programs += ["avahi-daemon", "wsdd2"] * bool(config.samba.announce)
        programs += ["python3"] * bool(config.samba.announce or config.samba.admins)
    programs += ["restic", "python3"] * bool(config.backup.repository and node in config.storage_nodes)
    return [one for one in dict.fromkeys(programs) if one in PACKAGES or one.startswith("fence_")]


def _volume(config: Config, node: str) -> str:
    return config.backing_disk_of(next(iter(config.resource)), node) if node in config.storage_nodes else ""


def _call(config: Config, node: str) -> list[str]:
    wished, volume = config.prepare, _volume(config, node)
    return [
        "look_preparation",
        " ".join(needed_programs(config, node) if wished.packages else ()),
        yes_or_no(wished.packages and config.supervise.on_nodes),
        config.ssh.user if wished.sudo_without_password else "",
        " ".join(wished.disks_of(node)),
        volume.removeprefix("/dev/").partition("/")[0],
        volume,
    ]


def _package(here: Distribution, program: str) -> str:
    """Return the package that has a program, as "A|B" if there are two candidates. Debian 13 has a package for each
    fence agent, and Debian 12 has one for all."""
    package = here.package_for_program(program)
    is_split = program.startswith("fence_") and here.column == DEBIAN.column
    return f"{package}{program.removeprefix('fence').replace('_', '-')}|{package}" if is_split else package


def _parse(config: Config, node: str, said: OutputSections) -> ServerFacts:
    here, disks = parse_os_release(said.get("os") or ""), config.prepare.disks_of(node)
    abouts = {disk: parse_description(disk, said) for disk in disks if said.get(f"about {disk}") is not None}
    unfit = {disk: said.get(f"disk-unfit {disk}") or about.why_unfit for disk, about in abouts.items()}
    sizes = {disk: int(kib) for disk in disks if (kib := said.get(f"disk-kib {disk}"))}
    shown = next((disk for disk in sizes if unfit.get(disk)), next(iter(sizes), ""))
    missing = [*missing_programs(said.get("packages") or ""), *re.findall(r"lacks (\S+)", said.get("python") or "")]
    packages = {_package(here, one) for one in missing} if here is not None else set()
    return ServerFacts(
        node,
        tuple(sorted({*packages, *(said.get("broken-off") or "").split()} - {""})),
        said.get("sudo") or "",
        _volume(config, node),
        int(said.get("volume-kib") or 0),
        shown,
        sum(sizes.values()),
        unfit.get(shown, ""),
        abouts.get(shown),
        tuple(disk for disk in sizes if disk != shown),
    )
