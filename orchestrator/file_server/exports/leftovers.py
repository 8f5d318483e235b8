"""Finds exports that a node still has after the last one has left cluster.toml.

They are not removed unasked, because a supervisor may only have an older cluster.toml.
"""

from __future__ import annotations

from attrs import evolve

from orchestrator.file_server.exports.files import EXPORTS, SERVER, STATE_UNIT_PATH
from orchestrator.layers.layer_driver_types import ExpectedStack, FactReader
from orchestrator.text.output_sections import OutputSections
from states.model.facts import LayerFact
from states.model.remedy import UP, advise_repair

REMOVAL = (
    f"sh -c 'systemctl stop nfs-server; rm -f {EXPORTS} {SERVER} {STATE_UNIT_PATH} /etc/nfs.conf.d/orchestrate-nfs.conf "
    "/etc/systemd/system/*/orchestrate-nfs.conf /etc/ctdb/events/*/*.orchestrate-nfs.script; systemctl daemon-reload'"
)


def with_leftover_exports(read_files: FactReader) -> FactReader:
    """The reader of the layer `files`, with a note for `check`."""

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        fact = read_files(name, sections, expected)
        if expected.config.export or sections.get("has-exports") is None:
            return fact
        advice = advise_repair(expected.node, f"as root on {expected.node}, type: {REMOVAL}", UP)
        return evolve(fact, notes=(*fact.notes, (f"{EXPORTS} has exports that cluster.toml has no longer", advice)))

    return read
