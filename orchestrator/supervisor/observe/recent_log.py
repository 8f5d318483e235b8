"""Keeps the last log lines of each node, as evidence for a change of state."""

from __future__ import annotations

import anyio
from attrs import define, field

from orchestrator.node.follow.follower_messages import KernelTroubleLogged

RECENT_SECONDS = 5.0
"""Seconds for which a log line may explain a change."""


@define
class RecentLogLines:
    """The newest line of each node's logs."""

    _last: dict[str, tuple[float, str]] = field(factory=dict)

    def store_line(self, logged: KernelTroubleLogged) -> None:
        """Keep a line."""
        self._last[logged.node] = (
            anyio.current_time(),
            f"{logged.node} logs: {logged.trouble.kind.value}: {logged.trouble.text}",
        )

    def recent_line_of(self, node: str) -> str:
        """The line that this node logged in the last seconds; "" if there is none."""
        at, text = self._last.get(node, (0.0, ""))
        return text if text and anyio.current_time() - at <= RECENT_SECONDS else ""
