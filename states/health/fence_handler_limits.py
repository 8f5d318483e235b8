"""`check`'s findings about what hinders the fence handler only when DRBD starts it, so that no test of fencing shows it."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, Advice, advise_decision, advise_repair

HANDLER_LIMITS_UNREAD = ProblemKind("handler-limits-unread", Severity.NOTICE)
HANDLER_TIME_LIMIT = ProblemKind("handler-time-limit", Severity.WARNING)
HANDLER_MAY_BE_CONFINED = ProblemKind("handler-may-be-confined", Severity.NOTICE)
HANDLER_CONFINED = ProblemKind("handler-confined", Severity.WARNING)


KERNEL_DOMAIN = "kernel_t"
"""Some policies confine it, and others do not."""


@frozen
class FenceHandlerLimits:
    """Of one node."""

    node: str
    read: bool = True
    timeouts: tuple[tuple[str, int], ...] = ()  # each file that sets cmd-timeout-long, with the seconds
    selinux_domain: str = ""  # in which the handler starts; "" if SELinux enforces nothing there


def fence_handler_findings(limits: FenceHandlerLimits) -> Iterator[Problem]:
    """Each of these can leave a Primary frozen."""
    node, domain = limits.node, limits.selinux_domain
    if not limits.read:
        what = "it is not known whether SELinux or a time limit hinders DRBD's fence handler"
        yield Problem(HANDLER_LIMITS_UNREAD, node, what, "the node's answer was cut off", Advice("to ask again", CHECK))
    for file, seconds in limits.timeouts:
        yield Problem(
            HANDLER_TIME_LIMIT,
            node,
            f"drbdadm ends the fence handler after {seconds} s, and `fence-ack` cannot thaw the node after that",
            f"cmd-timeout-long {seconds} in {file}",
            advise_repair(node, f"write `cmd-timeout-long 0;` in {file} on {node}"),
        )
    if domain == KERNEL_DOMAIN:
        yield Problem(
            HANDLER_MAY_BE_CONFINED,
            node,
            "SELinux may confine DRBD's fence handler, and the node would then stay frozen if its peer dies",
            "SELinux is enforcing, and no domain for drbdadm was found",
            advise_decision("try the handler once, as the manual describes under SELinux", "fencing"),
        )
    elif domain:
        yield Problem(
            HANDLER_CONFINED,
            node,
            "SELinux confines DRBD's fence handler, so the node would stay frozen if its peer dies",
            f"SELinux is enforcing, and the kernel starts drbdadm in {domain}",
            Advice("to let it work", ("semanage", "permissive", "-a", domain), node),
        )
