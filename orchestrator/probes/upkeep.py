"""The part of `orchestrate check` that is about DRBD's settings and the fence handler."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import partial
from itertools import chain

from orchestrator.config import Config
from orchestrator.drbd.definitions.parse_dump import DefinedResource, parse_definitions
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, call_node, script_output
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import CommandExited
from states.health.fence_handler_limits import KERNEL_DOMAIN, FenceHandlerLimits, fence_handler_findings
from states.health.risky_settings import ResourceSettings, missing_handler_finding, risky_setting_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_decision

DUMP = f"{look.SCRIPT}\nwhich_generation\n[ $old = yes ] || $adm --dry-run dump 2>/dev/null"
"""A dry run also works on a node that lacks its address. The drbdadm of 8.3 is not asked, as in a look."""


def settings_of(defined: DefinedResource, primaries: int) -> ResourceSettings:
    """Return the options by the names that DRBD 8.4 and 9 have for them."""
    values = {"fence-peer" if name == "outdate-peer" else name: value for (_, name), value in defined.options.items()}
    values |= {name.removeprefix("no-"): "no" for name in values if name.startswith("no-")}
    return ResourceSettings(values, len(defined.hosts), primaries)


async def drbd_setting_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Find settings that can lose data, and handlers that are missing. A configuration that cannot be read has the
    finding of the look."""
    config, transport = remote.config, remote.transport
    nodes = (name for name in config.storage_nodes if facts.node(name).reachable)
    dumps = await ask_each(nodes, lambda node: script_output(transport, node, DUMP))
    found: list[Problem] = []
    for name, section in config.resource.items():
        by_node = {
            node: settings_of(one, section.primaries)
            for node, dump in dumps.items()
            for one in parse_definitions(dump)
            if one.name == name
        }
        told = {"disk-flushes": not section.disk_flushes, "md-flushes": not section.md_flushes}  # by `flush_findings`
        found += (one for one in risky_setting_findings(name, by_node) if not told.get(one.cause))
        for node, settings in by_node.items():
            program = re.match(r"/[^\s;]+", settings.values.get("fence-peer", ""))
            if program and program[0] != FENCE_PATH and settings.is_set("fencing", "dont-care"):  # ours is a layer
                tested = await call_node(transport, node, "", ("test", "-x", program[0]))
                if isinstance(tested, CommandExited) and tested.code == 1:
                    found.append(missing_handler_finding(name, node, program[0]))
    return found


# Finds what limits DRBD's fence handler on a node. The script there is `look_fence_handler.sh`.


SCRIPT = read_scripts("node/look_fence_handler.sh")


async def fetch_fence_handler_limits(remote: NodeScriptRunner, node: str) -> FenceHandlerLimits:
    """The node is asked only if a resource has a handler."""
    config = remote.config
    if all(config.wanted_resource_state(name).fencing == "dont-care" for name in config.resource):
        return FenceHandlerLimits(node)
    script = f"{look.SCRIPT}\n{SCRIPT}\nlook_fence_handler ''"
    return parse_fence_handler_limits(node, await script_output(remote.transport, node, script, limit=60.0))


def parse_fence_handler_limits(node: str, text: str) -> FenceHandlerLimits:
    """From the output of the script."""
    sections = OutputSections.parse(text)
    limits = re.findall(r"(?m)^\s*0*([1-9][0-9]{0,8})\s*;(.*)$", sections.get("limits") or "")
    domain = ""
    if (context := sections.get("context")) is not None:
        found = re.search(r":(\w+_t)\b", context)
        domain = found[1] if found else KERNEL_DOMAIN
    permissive = f"permissive_{domain}" in (sections.get("modules") or "").split()
    return FenceHandlerLimits(
        node, sections.whole, tuple((file, int(seconds)) for seconds, file in limits), "" if permissive else domain
    )


NO_FLUSHES = ProblemKind("no-flushes", Severity.NOTICE)


async def upkeep_findings(remote: NodeScriptRunner, facts: ClusterFacts) -> list[Problem]:
    """Find problems with DRBD's settings and the fence handler. Only nodes that answer are asked."""
    found = [*flush_findings(remote.config), *await drbd_setting_findings(remote, facts)]
    storage = (name for name in remote.config.storage_nodes if facts.node(name).reachable)
    limits = await ask_each(storage, partial(fetch_fence_handler_limits, remote))
    return [*found, *chain.from_iterable(map(fence_handler_findings, limits.values()))]


def flush_findings(config: Config) -> Iterator[Problem]:
    """Report each resource whose flushes are switched off. Only the owner knows whether the caches are protected, so
    this is a note."""
    for name, section in config.resource.items():
        if off := [f"{key} = false" for key in ("disk_flushes", "md_flushes") if not getattr(section, key)]:
            what = "DRBD does not flush the disks' caches, so a power cut can lose confirmed writes"
            advice = "unless a battery or capacitors protect every cache, remove that from cluster.toml"
            if config.versions is not None:
                advice = (
                    "remove that from cluster.toml, because no battery protects the memory of the versions' thin pool"
                )
            yield Problem(NO_FLUSHES, name, what, " and ".join(off), advise_decision(advice))
