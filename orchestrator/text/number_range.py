"""The numbers that a key of cluster.toml takes. The check, the schema and the manual are made from that."""

from __future__ import annotations

import math
from typing import NamedTuple


class Range(NamedTuple):
    """A key declares it as `Annotated[int, Range(1, 9)]`. `or_zero`: 0 is allowed, too, and has its own meaning."""

    least: float
    most: float = math.inf
    or_zero: bool = False

    def has(self, number: float) -> bool:
        """Whether the key may have this value."""
        return self.least <= number <= self.most or (self.or_zero and number == 0)

    def __str__(self) -> str:
        span = f"{self.least} or more" if self.most == math.inf else f"{self.least} to {self.most}"
        return f"0, or {span}" if self.or_zero else span


PORT = Range(1, 65535)
