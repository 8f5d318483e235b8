"""Starts `tickle.py` for an address that was there before: after an adoption, or from an older release."""

from __future__ import annotations

from orchestrator.config import Config
from orchestrator.node_call import call_node, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.connections.steps import TICKLE_SCRIPT, tickle_arguments
from orchestrator.text.read_shell_scripts import read_scripts
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice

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
