"""Tells what setting the quotas of a mount changes."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.change import Change
from states.model.size_format import format_size
from states.subjects.quotas.problems import DueLimit, MountQuotas

MOST_USERS_NAMED = 3


def describe_quota_changes(found: MountQuotas) -> Iterator[Change]:
    """Many users with the same change get one sentence. A limit below what is used already needs consent."""
    users: dict[tuple[int, int], list[DueLimit]] = {}
    for one in found.due_limits:
        if one.kind == "share":
            yield _describe(one.name, [one])
        else:
            users.setdefault((one.old_bytes, one.new_bytes), []).append(one)
    for alike in users.values():
        if len(alike) > MOST_USERS_NAMED:
            yield _describe(f"each of {len(alike)} users", alike)
        else:
            yield from (_describe(f"the user {one.name}", [one]) for one in alike)
    if found.needs_count:
        yield Change(f"The file system {found.mount} is counted for its quotas, while clients work.")


def _describe(whose: str, alike: list[DueLimit]) -> Change:
    old, new = alike[0].old_bytes, alike[0].new_bytes
    before, after = format_size(old / 1024), format_size(new / 1024)
    if not new:
        return Change(f"The quota of {whose} ends.")
    how = f"{'grows' if new > old else 'shrinks'} from {before} to {after}" if old else f"is {after}"
    full = ", ".join(one.name for one in alike if one.used_bytes >= new)
    loss = f" That is less than what {full} has already, so nothing more can be saved there." if full else ""
    return Change(f"The quota of {whose} {how}.{loss}", needs_consent=bool(full))
