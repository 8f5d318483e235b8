"""What a step needs to know to be written down for a node."""

from __future__ import annotations

from attrs import field, frozen

from orchestrator.config import Config
from states.model.facts import ClusterFacts


@frozen
class StepContext:
    """What a step needs to know to be written down for a node."""

    config: Config
    facts: ClusterFacts
    firewall: str  # the node's firewall as last looked at
    authkey: str = field(default="", repr=False)  # the cluster's key as some node has it, base64; "" where none does
