"""What the quotas of a mount are, and what is wrong with them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from attrs import Factory, frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_edit, orchestrate_command
from states.model.size_format import format_size

QUOTA_NEARLY_FULL = ProblemKind("quota-nearly-full", Severity.WARNING)
QUOTAS_OFF = ProblemKind("quotas-off", Severity.WARNING)
QUOTA_USER_UNKNOWN = ProblemKind("quota-user-unknown", Severity.NOTICE)
WARNED_SHARE = 0.9


@frozen
class QuotaUse:
    """`kind`: "share" or "user". A limit of 0 is none."""

    kind: str
    name: str
    used_bytes: int
    limit_bytes: int

    @property
    def share_used(self) -> float:
        """Of the limit; 0 without one."""
        return self.used_bytes / self.limit_bytes if self.limit_bytes else 0.0


@frozen
class DueLimit:
    """A limit that the kernel does not have yet. `kind`: as in `QuotaUse`."""

    kind: str
    name: str
    used_bytes: int
    old_bytes: int
    new_bytes: int


@frozen
class MountQuotas:
    """`file_system`: its type. `is_counted`: the files that are older than the quotas count, too.
    `owners`: what each Unix user stands for that owns the files of a share, by its number.
    Only a comparison with cluster.toml fills the last three. `has_stale_record`: the mount's record calls files counted
    that are not counted any more."""

    mount: str
    file_system: str
    is_enforced: bool = True
    is_counted: bool = False
    uses: tuple[QuotaUse, ...] = ()
    unknown_users: tuple[str, ...] = ()
    owners: Mapping[str, str] = Factory(dict)
    due_limits: tuple[DueLimit, ...] = ()
    needs_count: bool = False
    has_stale_record: bool = False


def unread_quotas_problem(mount: str, seen: str) -> Problem:
    """Return the problem that the quotas of a mount could not be compared with cluster.toml."""
    what = f"the quotas of {mount} may not hold"
    return Problem(QUOTAS_OFF, mount, what, " ".join(seen.split()), Advice("to try again", UP))


def quota_problems(found: MountQuotas) -> Iterator[Problem]:
    """Yield what keeps the quotas from holding, and each one that is nearly used up."""
    mount = found.mount
    if not found.is_enforced:
        seen = f"its {found.file_system} is mounted without them"
        yield Problem(QUOTAS_OFF, mount, f"the quotas of {mount} do not hold", seen, _how_to_turn_on(found))
    elif not found.is_counted:
        advice = Advice("to count them while clients work", UP)
        yield Problem(QUOTAS_OFF, mount, f"the quotas of {mount} do not hold yet", "its files are not counted", advice)
    for name in found.unknown_users:
        advice = advise_edit("correct that name, or add the user")
        yield Problem(QUOTA_USER_UNKNOWN, name, f"[quota] has a limit for {name}", "no user has that name", advice)
    for one in found.uses:
        if one.share_used >= WARNED_SHARE:
            yield _nearly_full(one)


def _how_to_turn_on(found: MountQuotas) -> Advice:
    if found.file_system == "gfs2":
        return Advice("to turn them on", orchestrate_command("restart"))
    if found.file_system in ("ext3", "ext4", "xfs"):
        cost = "Clients wait during that move, while the file system counts its files"
        return Advice("to turn them on", orchestrate_command("move", found.mount), cost=cost)
    return advise_edit("remove the quotas, which need GFS2, ext4 or XFS")


def _nearly_full(one: QuotaUse) -> Problem:
    key = f"`quota` in [share.{one.name}]" if one.kind == "share" else "that limit in [quota]"
    return Problem(
        QUOTA_NEARLY_FULL,
        f"{one.kind} {one.name}",
        f"the quota of the {one.kind} {one.name} is nearly used up",
        f"it has {format_size(one.used_bytes / 1024)} of {format_size(one.limit_bytes / 1024)}",
        advise_edit(f"have files deleted, or raise {key}", UP),
    )
