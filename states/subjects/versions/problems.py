"""What the nodes report of their pools and versions, and what is wrong with that."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from attrs import Factory, evolve, frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import UP, Advice, advise_decision, advise_edit, advise_repair, orchestrate_command
from states.model.size_format import format_size
from states.rules.jobs import SERVE_OTHER_COPY_FIRST
from states.subjects.ransomware.incident import MassChange, RansomwareIncident
from states.subjects.versions.layout import holds_versions
from states.subjects.versions.room import DAY_SECONDS, PoolLevel, PoolUse
from states.subjects.versions.schedule import HOUR_SECONDS

THIN_POOL_FULL = ProblemKind("thin-pool-full", Severity.WARNING)
THIN_POOL_SMALL = ProblemKind("thin-pool-small", Severity.NOTICE)
THIN_POOL_INACTIVE = ProblemKind("thin-pool-inactive", Severity.WARNING, comes_first=True)
WRITES_STOPPED = ProblemKind("writes-stopped", Severity.CRITICAL, comes_first=True, is_private=True)
AUDIT_FAILED = ProblemKind("audit-failed", Severity.WARNING)
VERSIONS_LOST = ProblemKind("versions-lost", Severity.WARNING)
VERSIONS_UNGUARDED = ProblemKind("versions-unguarded", Severity.WARNING)
NO_NEW_VERSIONS = ProblemKind("no-new-versions", Severity.WARNING)
MARKED_VERSION_AT_RISK = ProblemKind("marked-version-at-risk", Severity.WARNING, is_private=True)
HIDDEN_DIFFERS = ProblemKind("hidden-differs", Severity.WARNING)
FILE_CUT_OFF = ProblemKind("file-cut-off", Severity.WARNING, is_private=True)
VERSION_KINDS = (
    AUDIT_FAILED,
    FILE_CUT_OFF,
    HIDDEN_DIFFERS,
    MARKED_VERSION_AT_RISK,
    VERSIONS_LOST,
    VERSIONS_UNGUARDED,
    NO_NEW_VERSIONS,
    THIN_POOL_INACTIVE,
)

NEARLY_FULL_PERCENT, FULL_PERCENT = 85, 97
LARGE_POOL_BYTES = 1 << 40
"""LVM allows 16 GiB of metadata, so that of a larger pool may not be able to double."""
MISSED_FOR_ALARM = 2
CONVERT_FLAG = "--convert-volumes"
CONVERT = (*UP, CONVERT_FLAG)


@frozen
class NamedPool:
    """A thin pool below DRBD. `name`: "GROUP/POOL"."""

    node: str
    name: str
    use: PoolUse


class CutOffFile(NamedTuple):
    """`path` begins with the name of its mount."""

    path: str
    user: str


@frozen
class GuardReport:
    """What the guard of a node says. Times are seconds since the epoch. `pool`: None if the volume is not thin.
    `mapped_bytes`: what the volume itself takes of it. `versions`: those that are mounted. `last`: the newest one
    that was ever taken here. `stopped_by`: the node whose pool has stopped the clients' writes. `lost_at`: when a
    protected version was last deleted. `take_failure`, `own_failure`, `activation_failure`: of the last try.
    `is_inactive`: the volume is missing, so it is not known whether it is thin. `incidents`: those that have not
    ended. `gave_way`: versions that were deleted before they had expired, each with when. `writable_bytes`: before
    writes are stopped; None if no stop is ahead. `cut`: the files that were open for writing at a stop, each with its
    writer or "". `locked_out`: the keys of the clients that Samba is seen to refuse. `marked`: the last versions before
    mass changes. `hidden`: a digest of the paths that its versions hide. `cut_off`: by a save that has failed."""

    node: str
    pool: NamedPool | None = None
    volume_bytes: int = 0
    mapped_bytes: int = 0
    versions: tuple[int, ...] = ()
    last: int | None = None
    stopped_by: str = ""
    lost_at: int | None = None
    take_failure: str = ""
    own_failure: str = ""
    activation_failure: str = ""
    is_inactive: bool = False
    audit_failure: str = ""
    incidents: tuple[RansomwareIncident, ...] = ()
    gave_way: tuple[tuple[int, int], ...] = ()
    writable_bytes: int | None = None
    cut: tuple[tuple[str, str], ...] = ()
    locked_out: frozenset[str] = frozenset()
    marked: Mapping[int, MassChange] = Factory(dict)
    hidden: str = ""
    cut_off: tuple[CutOffFile, ...] = ()

    @property
    def holds_versions(self) -> bool:
        """Whether the node's volume is thin, and its pool is large enough for versions."""
        return self.pool is not None and holds_versions(self.pool.use.size_bytes // 1024, self.volume_bytes // 1024)

    @property
    def cannot_run_out(self) -> bool:
        """Whether the volume has its pool to itself, and fits into it. A conversion leaves the volume so until the pool
        is extended."""
        if self.pool is None or (use := self.pool.use).mode != "rw" or use.metadata_percent >= NEARLY_FULL_PERCENT:
            return False
        return self.volume_bytes <= use.size_bytes <= self.mapped_bytes + use.free_bytes


def pool_problem(pool: NamedPool) -> Problem | None:
    """Return a problem if a pool that no guard looks after is nearly full or takes no writes."""
    percent = max(pool.use.data_percent, pool.use.metadata_percent)
    if percent < NEARLY_FULL_PERCENT and pool.use.mode == "rw":
        return None
    is_full = percent >= FULL_PERCENT or pool.use.mode != "rw"
    what = (
        f"the thin pool {pool.name} is {'full' if is_full else 'nearly full'}, and DRBD loses its disk if it runs out"
    )
    severity = Severity.CRITICAL if is_full else Severity.WARNING
    kind = evolve(THIN_POOL_FULL, comes_first=pool.use.mode in ("out_of_data_space", "ro"))  # no disk attaches before
    return Problem(kind, pool.node, what, f"it {pool.use}", _how_to_enlarge(pool), severity)


def full_copy_problem(pool: NamedPool, unmapped_bytes: Mapping[str, int], csums_alg: str) -> Problem | None:
    """Return a problem if the pool has no room for a full copy. `unmapped_bytes`: what each resource that does not stay
    thin has not yet taken from the pool."""
    needed = sum(unmapped_bytes.values())
    if needed <= pool.use.free_bytes or pool.use.is_broken:
        return None
    what = f"the thin pool {pool.name} on {pool.node} has no room for a full copy, which also writes the empty blocks"
    seen = f"the copy needs {format_size(needed / 1024)}, and {format_size(pool.use.free_bytes / 1024)} are free"
    sections = " and ".join(f"[resource.{name}]" for name in unmapped_bytes)
    advice = advise_edit(f'write csums_alg = "{csums_alg}" in {sections}, so that DRBD skips empty blocks', UP)
    return Problem(THIN_POOL_SMALL, pool.node, what, seen, advice)


def _how_to_enlarge(pool: NamedPool) -> Advice:
    if pool.use.is_broken:
        return advise_decision(f"repair the pool on {pool.node}", "thin-pool-full")
    if pool.use.metadata_percent > pool.use.data_percent and pool.use.size_bytes > LARGE_POOL_BYTES:
        return advise_decision(f"enlarge its metadata on {pool.node}, or delete versions", "thin-pool-full")
    if pool.use.metadata_percent > pool.use.data_percent:
        return Advice("to enlarge its metadata", ("lvextend", "-l", "+100%LV", f"{pool.name}_tmeta"), pool.node)
    return Advice("to enlarge it", ("lvextend", "-l", "+100%FREE", pool.name), pool.node)


def unguarded_problem(node: str, *, is_installed: bool) -> Problem:
    """Return the problem that a node answers, but its guard does not."""
    what = "the pool guard does not run, so the pool of the versions can run full"
    seen = "orchestrate-versions.service has given no sign for a minute"
    start = Advice("to start it", ("systemctl", "enable", "--now", "orchestrate-versions"), node)
    return Problem(VERSIONS_UNGUARDED, node, what, seen, start if is_installed else Advice("to install it", UP))


def inactive_pool_problem(report: GuardReport, *, has_other_copy: bool) -> Problem:
    """Return the problem that a node's pool cannot be activated. `has_other_copy`: the other node serves a good one."""
    node = report.node
    what = f"LVM cannot activate the thin pool on {node}, so DRBD has no disk there"
    if has_other_copy:
        cost = f"The command erases the previous versions on {node}, so it asks first"
        if re.search("partial|missing", report.activation_failure, re.IGNORECASE):
            cost = f"A disk is missing. If it is only loose or encrypted, connect or unlock it instead. {cost}"
        advice = Advice("to make it again from the other copy", orchestrate_command("rebuild-pool", node), cost=cost)
    else:
        advice = SERVE_OTHER_COPY_FIRST
    return Problem(THIN_POOL_INACTIVE, node, what, report.activation_failure, advice)


def stopped_problem(resource: str, reports: Sequence[GuardReport]) -> Problem | None:
    """Return the problem that the clients' writes are stopped. It names the files that were being written."""
    stopped = next((one for one in reports if one.stopped_by), None)
    if stopped is None:
        return None
    pool = next((one.pool for one in reports if one.node == stopped.stopped_by), None)
    seen = f"the thin pool on {stopped.stopped_by} {pool.use if pool else 'was nearly full'}"
    cut = [f"{path.partition('/')[2]!r}{writer and f' ({writer})'}" for one in reports for path, writer in one.cut]
    seen += f"; open for writing then, and perhaps cut off: {', '.join(cut)}" if cut else ""
    if any(incident.is_undecided for one in reports for incident in one.incidents):
        what = "clients can only read, to save the last version before the damage"
        advice = Advice("to see the damage, and how to undo it", orchestrate_command("ransomware"))
    else:
        what = "clients can only read, because they have changed more files than the versions have room for"
        advice = advise_decision(
            "check that the files are not damaged, and give the oldest versions up", "writes-stopped"
        )
    return Problem(WRITES_STOPPED, resource, what, seen, advice)


def version_problems(resource: str, reports: Sequence[GuardReport], now: float, every_hours: int) -> Iterator[Problem]:
    """Yield the problems that the guards' reports show, but for a stop and an inactive pool. `reports`: of the nodes
    whose guards run."""
    stopped = next((one for one in reports if one.stopped_by), None)
    for one in reports:
        yield from _problems_of_node(one, now, is_stopped=stopped is not None)
    if len({one.hidden for one in reports}) > 1:
        what, seen = "clients may read a hidden path in the versions of one node", "the nodes hide different paths"
        advice = Advice("to see which, and what to type", orchestrate_command("versions", "hidden"))
        yield Problem(HIDDEN_DIFFERS, resource, what, seen, advice)
    lasts = [one.last for one in reports if one.last is not None]
    failed = next((one for one in reports if one.take_failure), None)
    is_late = every_hours and all(abs(now - last) > 2 * every_hours * HOUR_SECONDS for last in lasts)
    if failed is not None and is_late and stopped is None and all(one.holds_versions for one in reports):
        advice = Advice("to try it now", orchestrate_command("versions", "take"))
        yield Problem(NO_NEW_VERSIONS, resource, _describe_lateness(lasts, now), failed.take_failure, advice)


def marked_version_problem(
    resource: str, reports: Sequence[GuardReport], format_time: Callable[[float], str]
) -> Problem | None:
    """Return the problem that the last version before a mass change will give way if clients write on."""
    low = (one for one in reports if one.pool and not one.pool.use.is_broken and one.pool.use.room() >= PoolLevel.LOW)
    marked = {at: change for one in low for at, change in one.marked.items()}
    if not marked:
        return None
    what = "the pool is nearly full, so the last version before many files were changed or deleted will give way"
    at, change = min(marked.items())
    seen = f"that is the version of {format_time(at)}, and {change.client or 'a client'} made the change"
    return Problem(
        MARKED_VERSION_AT_RISK, resource, what, seen, advise_decision("check those files", "marked-version-at-risk")
    )


def cut_off_problem(resource: str, reports: Sequence[GuardReport], as_typed: Callable[[str], str]) -> Problem | None:
    """Return the problem that a save has failed halfway. The advice is for the first such file."""
    files = [file for one in reports for file in one.cut_off]
    if not files:
        return None
    what = "a save has failed, as it does in a full share, so a document may be cut off"
    seen = ", ".join(f"{as_typed(one.path)!r} ({one.user})" for one in files[:3]) + f" and {len(files) - 3} more" * (
        len(files) > 3
    )
    command = orchestrate_command("versions", "list", *filter(str.isprintable, [as_typed(files[0].path)]))
    return Problem(FILE_CUT_OFF, resource, what, seen, Advice("make room. To see what can be restored", command))


def missed_version_problems(
    reports: Sequence[GuardReport], now: float, uptimes: Mapping[str, float]
) -> Iterator[Problem]:
    """Yield a problem for each node that has missed versions, in a pair that is in sync. A take succeeds if one node
    gets the version, so no guard reports the other node.

    Only versions since a node's boot count, because a node that was off gets the next one by itself."""
    if any(one.stopped_by or not one.holds_versions for one in reports):
        return  # no version can be taken, and another alarm says why
    for one in reports:
        own = (at for at in (one.last, *one.versions) if at is not None and at <= now)
        since = max((now - uptimes[one.node], *own))
        missed = {at for other in reports for at in other.versions if since < at <= now}
        if len(missed) >= MISSED_FOR_ALARM:
            what = f"it has missed the last {len(missed)} versions, so a take-over would lack them"
            seen = f"the first of them was taken {(now - min(missed)) / 60:.0f} min ago"
            advice = Advice("to take one now, or to see why that fails", orchestrate_command("versions", "take"))
            yield Problem(NO_NEW_VERSIONS, one.node, what, seen, advice)


def _describe_lateness(lasts: Sequence[int], now: float) -> str:
    if past := [last for last in lasts if last <= now]:
        return f"no version was taken for {(now - max(past)) / HOUR_SECONDS:.0f} hours"
    if lasts:
        return f"no version can be taken, and the last one is dated {(min(lasts) - now) / HOUR_SECONDS:.0f} hours ahead"
    return "no version was taken yet"


def _problems_of_node(report: GuardReport, now: float, *, is_stopped: bool) -> Iterator[Problem]:
    node, pool = report.node, report.pool
    if not report.holds_versions and not report.is_inactive:
        seen = "its volume is not thin" if pool is None else f"its pool {pool.name} is too small for its volume"
        yield Problem(NO_NEW_VERSIONS, node, "it cannot have versions yet", seen, Advice("to change that", CONVERT))
    if pool is not None and (not report.versions or pool.use.mode != "rw"):
        if (not report.holds_versions or pool.use.room() >= PoolLevel.SHORT) and not report.cannot_run_out:
            yield from filter(None, [pool_problem(pool)])
    elif pool is not None and pool.use.room() >= PoolLevel.LOW and report.writable_bytes is not None and not is_stopped:
        what = f"the thin pool {pool.name} is nearly full, and writes will be stopped to save its versions"
        advice = advise_decision("find out why clients change so much, or make room", "thin-pool-full")
        yield Problem(THIN_POOL_FULL, node, what, f"it {pool.use}", advice)
    if report.lost_at is not None and abs(now - report.lost_at) < DAY_SECONDS:
        what = "protected versions were deleted, so that their pool did not run full"
        seen = f"that was {max(now - report.lost_at, 0) / 60:.0f} min ago, and {len(report.versions)} are left there"
        advice = advise_decision("find out what has changed so many files", "versions-lost")
        yield Problem(VERSIONS_LOST, node, what, seen, advice)
    if report.audit_failure:
        advice = advise_repair(node, f"on {node}, correct that. The pool guard tries again by itself")
        yield Problem(AUDIT_FAILED, node, "changes to files are not recorded", report.audit_failure, advice)
    if report.own_failure:
        advice = advise_repair(node, f"on {node}, correct that. The pool guard tries again by itself")
        yield Problem(VERSIONS_UNGUARDED, node, "the pool guard has a fault", report.own_failure, advice)


VERSIONS_SHORT = ProblemKind("versions-short", Severity.WARNING, evidence_is_a_tally=True)
WEEK_SECONDS = 7 * DAY_SECONDS
LEAST_SECONDS_FOR_FORECAST = 3 * DAY_SECONDS
MOST_NAMED = 3


def format_reach(seconds: float) -> str:
    """Format a reach in the largest unit of which it has two."""
    for unit, length in (("weeks", WEEK_SECONDS), ("days", DAY_SECONDS), ("hours", 3600)):
        if seconds >= 2 * length:
            return f"{seconds // length:.0f} {unit}"
    return f"{max(seconds, 0) // 60:.0f} min"


def describe_reach(reports: Sequence[GuardReport], now: float) -> str:
    """Return a sentence without its full stop; "" if there is no version."""
    having = [set(one.versions) for one in reports]
    if not (versions := set[int]().union(*having)):
        return ""
    words = f"Versions reach back {format_reach(now - min(versions))}"
    one_sided = len(versions - set.intersection(*having))
    return f"{words}. Only one node has {one_sided} of the {len(versions)}" if one_sided else words


def describe_writable(reports: Sequence[GuardReport]) -> str:
    """Return a sentence without its full stop; "" if no stop of the writes is ahead."""
    left = [one.writable_bytes for one in reports if one.writable_bytes is not None]
    if not left or any(one.stopped_by for one in reports):
        return ""
    return f"Writes are stopped after {format_size(min(left) / 1024)} more of new or changed data"


def reach_problem(
    resource: str, reports: Sequence[GuardReport], now: float, wanted_seconds: int, format_time: Callable[[float], str]
) -> Problem | None:
    """Warn for a week after a version that cluster.toml asks for has given way, and from a week before the first one
    will."""
    advice = advise_decision("add room to the pools, or lower `keep_days` and `keep_weeks`", "versions-short")
    asked = f"cluster.toml asks for {format_reach(wanted_seconds)}"
    lost = sorted(
        {at for one in reports for at, when in one.gave_way if now - when < WEEK_SECONDS and now - at < wanted_seconds}
    )
    if lost:
        named = ", ".join(map(format_time, lost[-MOST_NAMED:]))
        more = f" and {len(lost) - MOST_NAMED} older ones" if len(lost) > MOST_NAMED else ""
        what = f"versions have given way to new data, although {asked}"
        return Problem(VERSIONS_SHORT, resource, what, f"deleted: those of {named}{more}", advice)
    for one in reports:
        reach = now - min(one.versions, default=now)
        if one.pool is None or reach < LEAST_SECONDS_FOR_FORECAST:
            continue
        held = one.pool.use.size_bytes - one.pool.use.free_bytes - one.mapped_bytes
        spare = max(one.pool.use.bytes_above(PoolLevel.LOW), 0)
        if held > 0 and spare * reach / held < min(WEEK_SECONDS, wanted_seconds - WEEK_SECONDS - reach):
            what = f"the oldest versions will give way within a week, although {asked}"
            seen = f"{format_reach(reach)} take {format_size(held / 1024)} on {one.node}, and {format_size(spare / 1024)} are left"
            return Problem(VERSIONS_SHORT, resource, what, seen, advice)
    return None
