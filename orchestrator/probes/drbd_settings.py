"""What `check` says of DRBD's configuration, whoever has written it."""

from __future__ import annotations

import re

from orchestrator.drbd.definitions.parse_dump import DefinedResource, parse_definitions
from orchestrator.node import look
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.node_call import ask_each, call_node, script_output
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.transport import CommandExited
from states.health.risky_settings import ResourceSettings, missing_handler_finding, risky_setting_findings
from states.model.facts import ClusterFacts
from states.model.problem import Problem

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
