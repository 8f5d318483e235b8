"""Starts `tickle.py`: with the step that adds a service's address, and for an address that was there before."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.service.section import ServiceSection
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice

TICKLE_SCRIPT = "subjects/connections/tickle.sh"


@cache
def tickle_program() -> str:
    """Its source, made short, because all steps of a take-over share one command."""
    source = Path(__file__).with_name("tickle.py").read_text("utf-8")
    code = re.sub(r'^ *""".*?"""$|  # [^\n]*', "", source, flags=re.MULTILINE | re.DOTALL)
    return re.sub(r"\n+", "\n", code).replace("    ", "\t")


def tickle_arguments(section: ServiceSection) -> Call:
    """Those of `start_tickles`; none for a service that has no place for the list of its connections."""
    if not (section.reset_connections and section.mount) or "ro" in section.options.split(","):
        return ()
    return section.address.partition("/")[0], f"{section.mount}/{STATE_FOLDER}", tickle_program()


def with_tickles(section: ServiceSection, add_address: Call) -> Call:
    """This call, and then the start of `tickle.py`."""
    words = tickle_arguments(section)
    return ("with_tickles", *words, *add_address) if words else add_address


CONNECTIONS_UNRECORDED = ProblemKind("connections-unrecorded", Severity.NOTICE)


async def record_connections(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Start recording the client connections of each service address that is not being recorded, and return the
    problems. Sends nothing if all are being recorded."""
    problems = []
    for name, section in config.service.items():
        for node in facts.nodes:
            if not (node.layer(f"address {name}").unrecorded and (words := tickle_arguments(section))):
                continue
            functions, call = read_scripts(TICKLE_SCRIPT), ("keep_tickles", *words)
            if (
                output_of(await call_node(transport, node.name, functions, call, effect=CommandEffect.IDEMPOTENT))
                is None
            ):
                what = f"waiting clients of {name} would not be told of a take-over"
                seen = f"orchestrate-connections-{words[0]}.service does not start on {node.name}"
                problems.append(Problem(CONNECTIONS_UNRECORDED, node.name, what, seen, Advice("to try again", UP)))
    return problems
