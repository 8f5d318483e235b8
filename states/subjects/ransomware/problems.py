"""The alarm about ransomware. Only its evidence names people and files."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command
from states.subjects.ransomware.incident import RansomwareIncident, distinct_incidents

RANSOMWARE = ProblemKind("ransomware", Severity.CRITICAL, comes_first=True, is_private=True)
SHOW, END = orchestrate_command("ransomware"), orchestrate_command("ransomware", "end")


def describe_incident(incident: RansomwareIncident, format_time: Callable[[float], str]) -> str:
    """Return who has damaged how many files, and when."""
    example = f", such as {incident.examples[0].partition('/')[2]!r}" if incident.examples else ""
    files = f"at least {incident.count} files{example}"
    if incident.client is None:
        return f"a comparison on {incident.node} has found {files}, damaged since {format_time(incident.began_at)}"
    return f"{incident.client} has damaged {files}, and was noticed at {format_time(incident.noticed_at)}"


def nodes_that_admit(incident: RansomwareIncident, locked_out: Mapping[str, Collection[str]]) -> list[str]:
    """Return the nodes on which the lock-out is not seen to hold. `locked_out`: the keys of the clients, by node."""
    return [node for node, keys in locked_out.items() if incident.client and incident.client.key not in keys]


def ransomware_problem(
    resource: str,
    incidents: Sequence[RansomwareIncident],
    locked_out: Mapping[str, Collection[str]],
    format_time: Callable[[float], str],
) -> Problem | None:
    """Return the one alarm for all incidents that have not ended."""
    standing = [one for one in incidents if not one.ended_at]
    if not standing:
        return None
    seen = "; ".join(describe_incident(one, format_time) for one in distinct_incidents(standing))
    undecided = [one for one in standing if one.is_undecided]
    if not undecided:
        task = ManualTask(ManualTaskKind.DECIDE, "clean the infected machine, and give its user a new password")
        advice = Advice("to let that user in again", END, first=task)
        what = "the damaged files are restored, and the user who damaged them is still locked out"
        return Problem(RANSOMWARE, resource, what, seen, advice, Severity.WARNING)
    if all(one.client for one in undecided):
        open_on = " and ".join(sorted({node for one in undecided for node in nodes_that_admit(one, locked_out)}))
        state = f"is not yet locked out on {open_on}" if open_on else "is locked out"
        what, task_words = f"a client has made files unreadable, and {state}", "disconnect that machine"
    else:
        what = "files have been made unreadable, and whatever does that is not stopped"
        task_words = "find the machine that does it, and disconnect it. It may be an NFS client"
    advice = Advice("to see the damage, and how to undo it", SHOW, first=ManualTask(ManualTaskKind.DECIDE, task_words))
    return Problem(RANSOMWARE, resource, f"this looks like ransomware: {what}", seen, advice)
