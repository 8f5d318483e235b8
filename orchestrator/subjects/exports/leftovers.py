"""Finds and removes exports that a node still has after the last one has left cluster.toml.

Only `up --apply-config` removes them, because a supervisor may only have an older cluster.toml.
"""

from __future__ import annotations

from functools import partial

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import ExpectedStack, FactReader
from orchestrator.node_call import ask_each, call_node, complaint_of, output_of
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.exports.files import EXPORTS, SERVER, STATE_UNIT_PATH
from orchestrator.text.output_sections import OutputSections
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts, LayerFact
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, Advice

EXPORTS_LEFT = ProblemKind("exports-left", Severity.NOTICE)
LEFT, REMOVE = f"{EXPORTS} has exports that cluster.toml has no longer", Advice("to remove them", APPLY_CONFIG)
REMOVAL = f"""remove_exports() {{
PATH=$PATH:/usr/sbin:/sbin
: >{EXPORTS} || return
! systemctl -q is-active nfs-server || exportfs -r
[ "$1" = stays ] || grep -qs . /var/lib/nfs/etab || systemctl stop nfs-server || return
rm -f {SERVER} {STATE_UNIT_PATH} /etc/nfs.conf.d/orchestrate-nfs.conf /etc/systemd/system/*/orchestrate-nfs.conf \\
	/etc/ctdb/events/*/*.orchestrate-nfs.script && systemctl daemon-reload && rm {EXPORTS}
}}"""
"""The server goes on if it has exports of the owner, or if a layer starts and stops it."""


def with_leftover_exports(read_files: FactReader) -> FactReader:
    """The reader of the layer `files`, with a note for `check`."""

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        fact = read_files(name, sections, expected)
        if expected.config.export or sections.get("has-exports") is None:
            return fact
        return evolve(fact, notes=(*fact.notes, (LEFT, REMOVE)))

    return read


async def remove_leftover_exports(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Remove them from each node that answers, and return the failures."""
    nodes = (one.name for one in facts.nodes if one.reachable and (LEFT, REMOVE) in one.layer("files").notes)
    call = "remove_exports", "stops" if config.filesystem and not config.nfs.node else "stays"
    remove = partial(call_node, transport, effect=CommandEffect.IDEMPOTENT)
    outcomes = await ask_each(nodes, lambda node: remove(node, REMOVAL, call))
    failed = {node: one for node, one in outcomes.items() if output_of(one) is None}
    return [Problem(EXPORTS_LEFT, node, LEFT, complaint_of(one), REMOVE) for node, one in failed.items()]
