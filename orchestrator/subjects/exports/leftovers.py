"""Removes the exports that a node still has after the last one has left cluster.toml.

Only `up` does that, because a supervisor may only have an older cluster.toml.
"""

from __future__ import annotations

from orchestrator.probes.kept_part import KeptPart, PartWork
from orchestrator.probes.probe import Answer, Question
from orchestrator.subjects.exports.files import EXPORTS, SERVER, STATE_UNIT_PATH
from orchestrator.subjects.exports.layers import LEFT, REMOVE
from states.machines.kept_part import Difference, PartState
from states.model.change import Change

REMOVAL = f"""remove_exports() {{
PATH=$PATH:/usr/sbin:/sbin
: >{EXPORTS} || return
! systemctl -q is-active nfs-server || exportfs -r
[ "$1" = stays ] || grep -qs . /var/lib/nfs/etab || systemctl stop nfs-server || return
rm -f {SERVER} {STATE_UNIT_PATH} /etc/nfs.conf.d/orchestrate-nfs.conf /etc/systemd/system/*/orchestrate-nfs.conf \\
	/etc/ctdb/events/*/*.orchestrate-nfs.script && systemctl daemon-reload && rm {EXPORTS}
}}"""
"""The server goes on if it has exports of the owner, or if a layer starts and stops it."""
LOSS = Change("NFS clients lose all exports that cluster.toml had. Their files stay.", needs_consent=True)


async def _look(question: Question) -> Answer:
    nodes = (one.name for one in question.facts.nodes if (LEFT, REMOVE) in one.layer("files").notes)
    return Answer(differences=(Difference(node, PartState.UNWANTED, (LOSS,)) for node in nodes))


async def _apply(work: PartWork) -> None:
    config = work.config
    await work.call(REMOVAL, ("remove_exports", "stops" if config.has_gfs2 and not config.nfs.node else "stays"))


LEFTOVER_EXPORTS = KeptPart("exports", _look, _apply)
