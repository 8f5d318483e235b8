"""Whether a supervisor watches a cluster, and with which cluster.toml, as the nodes know it."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import field, frozen

from states.model.problem import Problem
from states.model.remedy import Advice, ManualTask, ManualTaskKind, orchestrate_command

LOCK_EXPIRES_SECONDS = 8
"""A supervisor's lock on a node ends when its last sign of life is older than this. follow.sh has the same number."""
SUPERVISOR_SUFFIX = ":supervise"
"""The end of a supervisor's name as the holder of a lease. A supervisor yields its lease to a command."""


@frozen
class SupervisorIdentity:
    """The supervisor that watches a node. `holder`: its process, as a lease names it. `where`: USER@HOST. `digest`: of
    its cluster.toml. These two are "" for a version that does not say them. `alarms`: those that only it knows."""

    holder: str
    where: str = ""
    digest: str = ""
    alarms: tuple[Problem, ...] = field(default=(), eq=False)

    @property
    def host(self) -> str:
        """The machine that it runs on."""
        return self.where.rpartition("@")[2]

    @property
    def pid(self) -> str:
        """The number of its process there."""
        return self.holder.partition(":")[2].partition(":")[0]


@frozen
class SupervisorStatus:
    """Whether a supervisor watches, and with which cluster.toml. `watched`, `same_file`: None if that is not known.
    `advice`: None if there is nothing to do."""

    watched: bool | None
    same_file: bool | None
    sentence: str
    advice: Advice | None = None


def reload_advice(where: str = "", reason: str = "") -> Advice:
    """Return the advice to make a supervisor read its files again. `where`: USER@HOST, "" for the reader's own
    supervisor."""
    host = where.rpartition("@")[2] or "the supervisor's machine"
    words = f"on {host}, type `systemctl reload orchestrate`, or send SIGHUP to the supervisor"
    return Advice(first=ManualTask(ManualTaskKind.EDIT_CONFIG, f"{reason}. Then, {words}" if reason else words))


def describe_supervisor_status(watchers: Iterable[SupervisorIdentity | None], digest: str) -> SupervisorStatus:
    """Describe whether a supervisor watches, and whether it has the asker's cluster.toml. `watchers`: what each node
    that answers says. `digest`: of the asker's cluster.toml, "" if the asker has no file."""
    seen = list(watchers)
    found = next((one for one in seen if one is not None), None)
    if not seen:
        return SupervisorStatus(None, None, "Whether a supervisor watches is not known.")
    if found is None:
        return SupervisorStatus(
            False,
            None,
            "No supervisor watches, so nothing is repaired or taken over automatically.",
            Advice("to have the cluster watched", orchestrate_command("supervise")),
        )
    who = f"A supervisor ({found.where})" if found.where else "A supervisor"
    if not digest:
        return SupervisorStatus(True, None, f"{who} watches.")
    if not found.digest:
        return SupervisorStatus(True, None, f"{who} watches. Its version does not say with which cluster.toml.")
    if found.digest == digest:
        return SupervisorStatus(True, True, f"{who} watches, with this cluster.toml.")
    return SupervisorStatus(
        True,
        False,
        f"{who} watches with another cluster.toml, so it does not act on what this one says.",
        reload_advice(found.where, "give the supervisor this cluster.toml"),
    )
