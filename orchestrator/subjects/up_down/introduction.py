"""What `up` explains only once on each machine: the state of a new pair, and how clients and backups begin."""

from __future__ import annotations

import zlib
from collections.abc import Mapping

from attrs import frozen

from orchestrator.config import Config
from orchestrator.run.journal import Journal
from orchestrator.subjects.backup.sheet import lines_for_first_backup
from orchestrator.subjects.shares.addresses import dns_lines, share_address_lines
from states.model.facts import ClusterFacts

SHARES = "the shares"
PAIR = "the pair"
"""The topic that has no lines of its own. It stands for the status of a healthy pair."""


@frozen
class Introduction:
    """The lines of each topic."""

    topics: Mapping[str, list[str]]

    @classmethod
    def of_pair(cls, config: Config, facts: ClusterFacts) -> Introduction:
        """Return the introduction with every topic."""
        shares, dns, backup = share_address_lines(config), dns_lines(config), lines_for_first_backup(config, facts)
        return cls({PAIR: [], SHARES: shares, "the DNS records": dns, "the first backup": backup})

    @property
    def lines(self) -> list[str]:
        """The lines of all topics."""
        return [line for lines in self.topics.values() for line in lines]

    @property
    def tasks(self) -> list[str]:
        """The lines that ask the owner to do something."""
        return [line for name, lines in self.topics.items() if name != SHARES for line in lines]

    @property
    def is_first(self) -> bool:
        """Whether the pair itself is introduced."""
        return PAIR in self.topics

    def news(self, journal: Journal) -> Introduction:
        """Return the topics that no earlier command has explained with the same lines."""
        known = {one["topic"]: one["checksum"] for one in journal.past if one["kind"] == "explained"}
        return Introduction({name: lines for name, lines in self.topics.items() if known.get(name) != _checksum(lines)})

    def record(self, journal: Journal) -> None:
        """Note that these topics were explained."""
        for name, lines in self.topics.items():
            journal.write({"kind": "explained", "topic": name, "checksum": _checksum(lines)}, note=True)


def _checksum(lines: list[str]) -> int:
    return zlib.crc32("\n".join(lines).encode())
