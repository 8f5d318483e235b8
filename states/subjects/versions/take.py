"""Which nodes get a new version, and whether the file system is trimmed first."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from attrs import evolve

from states.model.facts import ClusterFacts
from states.model.goal import Refused, WantedResource
from states.model.remedy import STATUS, Advice, orchestrate_command
from states.model.size_format import format_size
from states.rules.backup import refuse_backup
from states.subjects.versions.problems import CONVERT, GuardReport
from states.subjects.versions.room import MIB, PoolLevel, least_free_bytes

WORTH_A_TRIM_BYTES = 16 * MIB


def refusal(what: str, seen: str, advice: str | Advice) -> Refused:
    """Return a refusal by version-needs-room."""
    return Refused("version-needs-room", what, seen, advice)


def refuse_to_lose_kept(what: str) -> Refused:
    """Return the refusal of what would delete the last version before ransomware."""
    advice = Advice("to restore the files, or to give them up", orchestrate_command("ransomware"))
    return refusal(what, "the last version before ransomware is kept until you decide", advice)


def nodes_for_version(
    facts: ClusterFacts, wanted: WantedResource, reports: Mapping[str, GuardReport]
) -> dict[str, str] | Refused:
    """Return for each node why it gets no version, or "" if it gets one. Refuse if no node can get one. `reports`: of
    the guards that run."""
    what = "take a version"
    for one in reports.values():
        if one.stopped_by:
            advice = Advice("to read what to do", orchestrate_command("explain", "writes-stopped"))
            return refusal(what, f"the pool of {one.stopped_by} is nearly full, and writes are stopped", advice)
        if not one.holds_versions:
            seen = f"{one.node} has no thin pool that is large enough"
            return refusal(what, seen, Advice("to make one", CONVERT))
    why_not = {node: _why_none_for(facts, wanted, node, reports.get(node)) for node in wanted.nodes}
    if all(why_not.values()):
        seen = "; ".join(f"{node}: {why}" for node, why in why_not.items())
        refused = refusal(what, seen, Advice("to see what is wrong", STATUS))
        has_room = all(one.pool is None or one.pool.use.room() < PoolLevel.SHORT for one in reports.values())
        is_whole = all(facts.node(node).reachable for node in wanted.nodes)
        return (
            evolve(refused, rule="backup-of-a-whole-copy" if is_whole else "unknown-is-not-down")
            if has_room
            else refused
        )
    return why_not


def _why_none_for(facts: ClusterFacts, wanted: WantedResource, node: str, report: GuardReport | None) -> str:
    if not facts.node(node).reachable:
        return "it cannot be reached"
    if report is None or report.pool is None:
        return "its pool guard does not run"
    if report.pool.use.room() >= PoolLevel.SHORT:
        return f"its pool {report.pool.use}"
    return "its copy may lack writes" if refuse_backup(facts, wanted, node) else ""


def choose_trim(reports: Collection[GuardReport], why_not: Mapping[str, str], freed_bytes: int) -> bool | Refused:
    """Decide whether to trim the file system first. A volume keeps the room of deleted files until it is trimmed, and a
    version would keep it after that. `freed_bytes`: since the last trim. Both nodes have to get the version, because a
    resync would write zeros instead.

    The very first version waits for that, because a volume that was thick takes all its room."""
    pools = (one.pool.use.size_bytes for one in reports if one.pool is not None)
    frees_much = any(freed_bytes > least_free_bytes(PoolLevel.LOW, size) for size in pools)
    missing = next((node for node, why in why_not.items() if why), "")
    if frees_much and missing and all(one.last is None for one in reports):
        seen = f"the volume has to be trimmed first, which needs {missing}: {why_not[missing]}"
        return refusal("take a version", seen, Advice("to see what is wrong", STATUS))
    return freed_bytes > WORTH_A_TRIM_BYTES and not missing


def refuse_restore_without_inodes(needed: int, free: int | None) -> Refused | None:
    """Refuse a restore that makes more files than the file system can hold. `free`: None if it has no such limit."""
    if free is None or needed <= free:
        return None
    seen = f"it needs {needed} inodes for new files and folders, and the file system has {free} left"
    reason = "restore a smaller part, delete files, or grow the file system. To read how"
    return refusal("restore", seen, Advice(reason, orchestrate_command("explain", "growing")))


def refuse_restore_without_room(
    reports: Collection[GuardReport], written_bytes: int, at: int, *, destroys: bool
) -> Refused | None:
    """Refuse a restore that the pools have no room for. `destroys`: the restore overwrites or deletes files, so a
    version is taken first. All that it writes then takes new room. Versions before `at`, which it reads, can give
    way to it."""
    advice = "to give up what is overwritten, and all later versions, type the same with --discard-newer"
    for one in reports:
        spare = max(one.pool.use.bytes_above(PoolLevel.SHORT), 0) if one.pool is not None else 0
        has_older = one.writable_bytes is None and min(one.versions, default=at) < at
        if written_bytes > spare and not has_older:
            sizes = f"{format_size(spare / 1024)}, and {format_size(written_bytes / 1024)}"
            return refusal("restore", f"the pool of {one.node} has room for {sizes} are to be written", advice)
        if destroys and one.stopped_by:
            return refusal("restore", "writes are stopped, so no version can keep what is overwritten", advice)
    return None
