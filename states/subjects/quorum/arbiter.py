"""DRBD's quorum decides for services without fence agents. If no node has it, a person decides."""

from __future__ import annotations

from states.model.arbiter import Arbiter, ArbiterWords

QUORUM = Arbiter(
    "quorum",
    ArbiterWords(
        by="by DRBD's quorum",
        take_over=(
            "If a node is lost, it has no quorum and cannot write. `orchestrate supervise` then has the other one take "
            "over."
        ),
        take_over_unsupervised=(
            "If a node is lost, it has no quorum and cannot write. The other one takes over only if `orchestrate "
            "supervise` runs with this file."
        ),
    ),
    is_automatic=True,
)
