"""`orchestrate check`'s findings about corosync's token: too short for nodes that stand still, or longer than it has to
be. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator

from states.health.boot_facts import BootFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, advise_decision, advise_edit

TOKEN_TOO_SHORT = ProblemKind("token-too-short", Severity.NOTICE)
TOKEN_TOO_LONG = ProblemKind("token-too-long", Severity.NOTICE)


MIN_LOG_SPAN_SECONDS = 7 * 86400.0
"""A log of fewer seconds does not show how long a node can stand still."""
MIN_TOKEN_MS = 1000
MIN_ROUND_TRIPS_PER_TOKEN = 50
"""A token lasts at least so many round trips: it makes one for each node, and is sent again if it is lost."""


def token_timeout_findings(boots: tuple[BootFacts, ...], token: int, lost_after: float) -> Iterator[Problem]:
    """`boots`: of all nodes. `token`: corosync's, in milliseconds. `lost_after`: seconds until a silent node is lost.

    Corosync writes down every pause of 0.8 times the token or more. If it wrote none, half the token is still enough: a
    node is lost after 2.2 times that.
    """
    for boot in boots:
        longest = max(boot.stops or (), default=0.0)
        enough = _round_up_to_100_ms(1500 * longest)
        if enough > token:
            yield Problem(
                TOKEN_TOO_SHORT,
                boot.node,
                f"corosync stood still there for up to {longest:.1f} s",
                f"its log has {len(boot.stops or ())} such pauses since the boot; a node is fenced after "
                f"{lost_after:.1f} s",
                advise_decision(
                    f"find the cause (a snapshot, a live migration, a busy host), or write token = {enough} in [corosync]"
                ),
            )
    slowest = max((seconds for boot in boots for _, seconds in boot.round_trips), default=0.0)
    enough = max(
        MIN_TOKEN_MS, _round_up_to_100_ms(token / 2), _round_up_to_100_ms(1000 * MIN_ROUND_TRIPS_PER_TOKEN * slowest)
    )
    seen = min((0.0 if boot.stops is None or boot.stops else boot.uptime for boot in boots), default=0.0)
    if seen >= MIN_LOG_SPAN_SECONDS and enough <= 0.7 * token:
        yield Problem(
            TOKEN_TOO_LONG,
            "corosync",
            f"if a node fails, the others wait {lost_after:.1f} s before they go on",
            f"token = {token}. In {seen / 86400:.0f} days no node stood still for {0.0008 * token:.1f} s, and a "
            f"packet takes {1000 * slowest:.1f} ms there and back",
            advise_edit(
                f"to make it {lost_after * enough / token:.1f} s from the next `orchestrate restart --rolling` on, "
                f"write token = {enough} in [corosync]",
                UP,
            ),
        )


def _round_up_to_100_ms(milliseconds: float) -> int:
    """Up to the next 100."""
    return math.ceil(milliseconds / 100) * 100
