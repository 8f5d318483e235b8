"""Completes a supervisor's configuration with what cluster.toml leaves to the nodes."""

from __future__ import annotations

from pathlib import Path

from orchestrator.config import Config
from orchestrator.subjects.adoption.run_surveys import settle_defaults_by_nodes, survey_and_complete_config
from orchestrator.transport import Transport


async def complete_config(config: Config, transport: Transport, journal: Path) -> Config:
    """Raises RefusedError if no node answers."""
    return await settle_defaults_by_nodes(await survey_and_complete_config(config, transport), transport, journal)
