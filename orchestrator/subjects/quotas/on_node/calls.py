"""Makes the kernel count the files of a mount, sets the limits, and reads them. Prints its result as JSON."""

from __future__ import annotations

import json
import os
import pwd
import re
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.subjects.contents.on_node.walk import Walk, WalkError
from orchestrator.subjects.quotas.on_node.kernel import KernelQuotas
from orchestrator.subjects.quotas.on_node.record import SHARE_OWNERS, QuotaRecord, changing_record, read_record
from orchestrator.subjects.quotas.on_node.share_owner import give_tree

NOT_LIMITED = (0, 65534)
"""Root, and the user of guests."""


class Wanted(NamedTuple):
    """Limits in bytes, of which 0 is none. `folders`: by their paths in the mount. `accounts`: the file with the pair's
    users. `has_strangers`: Samba also admits users that this file lacks."""

    mount: str
    folders: dict[str, int]
    each_user: int
    users: dict[str, int]
    accounts: str
    has_strangers: bool


def main(call: str, request: str) -> None:
    """`call`: "read", "compare", "limit", "count" or "recount"."""
    wanted = Wanted(**json.loads(request))
    try:
        print(json.dumps({"result": _answer(call, wanted)}))
    except (OSError, ValueError, WalkError, subprocess.SubprocessError) as error:
        sys.exit(str(error))


def _answer(call: str, wanted: Wanted) -> dict[str, Any]:
    kernel = KernelQuotas.of_mount(wanted.mount)
    is_enforced = kernel.are_enforced
    if call in ("count", "recount"):
        with changing_record(wanted.mount) as record:
            _forget_what_has_changed(wanted, record, keeps_count=is_enforced and call == "count")
    answer: dict[str, Any] = {"kind": kernel.kind, "is_enforced": is_enforced}
    if call == "compare":
        answer.update(_compare(kernel, wanted))
    if not is_enforced:
        return answer
    if call in ("count", "recount") and _needs_count(wanted, read_record(wanted.mount)):
        _count(kernel, wanted)
    if call not in ("read", "compare"):
        _set_limits(kernel, wanted)
    return {**answer, **_read(kernel, wanted)}


def _needs_count(wanted: Wanted, record: QuotaRecord) -> bool:
    return _has_limits(wanted) and not (record.is_counted and set(record.ready) == set(wanted.folders))


def _compare(kernel: KernelQuotas, wanted: Wanted) -> dict[str, Any]:
    """Return what the call "count" would change. Each limit is [KIND, NAME, USED, OLD, NEW]."""
    record = read_record(wanted.mount)
    _forget_what_has_changed(wanted, record, keeps_count=kernel.are_enforced)
    is_stale = record != read_record(wanted.mount)
    if not kernel.are_enforced:
        first = [["share", path, 0, 0, limit] for path, limit in wanted.folders.items()]
        first += [
            ["user", _name_of(uid), 0, 0, limit]
            for uid, limit in _limits_by_uid(wanted, record).items()
            if uid not in SHARE_OWNERS
        ]
        is_due = kernel.kind == "gfs2" and _has_limits(wanted)  # `up` remounts it. Any other one waits for a move
        return {"is_stale": is_stale, "needs_count": is_due, "due": [one for one in first if one[-1] and is_due]}
    folders = {uid: path for path, uid in record.owners.items()}
    limits = _limits_by_uid(wanted, replace(record, ready=list(wanted.folders)))
    due = [
        ["share", path, 0, 0, limit] for path, limit in wanted.folders.items() if path not in record.owners and limit
    ]
    for uid, limit in limits.items():
        has = kernel.read(uid)
        if has.limit != limit:
            kind, name = ("share", folders[uid]) if uid in folders else ("user", _name_of(uid) or str(uid))
            due.append([kind, name, has.used, has.limit, limit])
    return {"is_stale": is_stale, "needs_count": _needs_count(wanted, record), "due": due}


def _has_limits(wanted: Wanted) -> bool:
    return bool(wanted.folders or wanted.each_user or wanted.users)


def _forget_what_has_changed(wanted: Wanted, record: QuotaRecord, *, keeps_count: bool) -> None:
    """Without its quota, a folder gets files of other owners, and the next mount counts nothing."""
    record.ready = [path for path in record.ready if path in wanted.folders and keeps_count]
    record.is_counted = record.is_counted and keeps_count and _has_limits(wanted)


def _count(kernel: KernelQuotas, wanted: Wanted) -> None:
    record = read_record(wanted.mount)
    for path in (one for one in wanted.folders if one not in record.ready):
        owner, walk = _owner_of(wanted.mount, path), Walk(wanted.mount, ())
        kernel.set_limit(owner, 0)  # GFS2 would refuse even root to give it more
        give_tree(walk, path.split("/"), owner)
        _require_all_read(walk)
    if kernel.kind == "gfs2" and not record.is_counted:
        _count_older_files(kernel, wanted.mount, record)
    subprocess.run(["sync", "-f", wanted.mount], check=True)
    with changing_record(wanted.mount) as record:
        record.ready = list(wanted.folders)
        record.is_counted = True


def _owner_of(mount: str, path: str) -> int:
    with changing_record(mount) as record:
        taken = {*record.owners.values(), *(one.pw_uid for one in pwd.getpwall())}
        if path not in record.owners:
            if taken.issuperset(SHARE_OWNERS):
                raise ValueError(f"at most {len(SHARE_OWNERS)} folders of one file system can ever have a quota")
            record.owners[path] = min(set(SHARE_OWNERS) - taken)
        return record.owners[path]


def _count_older_files(kernel: KernelQuotas, mount: str, record: QuotaRecord) -> None:
    walk, linked = Walk(mount, ()), set()
    used = Counter(dict.fromkeys((*record.limited, *record.owners.values()), 0))
    for _, _, found in walk.below(()):
        if found.st_ino not in linked:
            used[found.st_uid] += found.st_blocks * 512
        if found.st_nlink > 1:
            linked.add(found.st_ino)
    _require_all_read(walk)
    kernel.publish()
    for uid, size in used.items():
        kernel.set_use(uid, size)


def _require_all_read(walk: Walk) -> None:
    if walk.unread:
        raise WalkError("{}/{}: {}".format(walk.top, *walk.unread[0]))


def _set_limits(kernel: KernelQuotas, wanted: Wanted) -> None:
    """The record names a user before the kernel gets that limit, so that no limit is ever forgotten."""
    with changing_record(wanted.mount) as record:
        limits = _limits_by_uid(wanted, record)
        record.limited = sorted({*record.limited, *limits})
    for uid, limit in limits.items():
        if kernel.read(uid).limit != limit:
            kernel.set_limit(uid, limit)


def _limits_by_uid(wanted: Wanted, record: QuotaRecord) -> dict[int, int]:
    limits = dict.fromkeys({*record.limited, *_users_of_shares(wanted)}.difference(NOT_LIMITED), wanted.each_user)
    for name, limit in wanted.users.items():
        uid = _uid_of(name)
        if uid:
            limits[uid] = limit
    for path, uid in record.owners.items():
        limits[uid] = wanted.folders.get(path, 0) if path in record.ready else 0
    return limits


def _users_of_shares(wanted: Wanted) -> list[int]:
    """A domain may have thousands of users who never come, so each of those is known only after a login."""
    found = []
    if wanted.each_user:
        with suppress(FileNotFoundError):
            found += re.findall(rb"(?m)^user:[^:]*:(\d+):", Path(wanted.accounts).read_bytes())
    if wanted.each_user and wanted.has_strangers:
        sessions = subprocess.run(
            ["smbstatus", "--processes", "--numeric"], capture_output=True, check=True, timeout=20
        )
        found += re.findall(rb"(?m)^(?:\d+:)?\d+ +(\d+) ", sessions.stdout)
    return list(map(int, found))


def _uid_of(name: str) -> int | None:
    """Samba ignores case. A domain does not list its users, but takes their names in any case."""
    with suppress(KeyError):
        return pwd.getpwnam(name).pw_uid
    return next((one.pw_uid for one in pwd.getpwall() if one.pw_name.lower() == name.lower()), None)


def _name_of(uid: int) -> str:
    with suppress(KeyError):
        return os.fsencode(pwd.getpwuid(uid).pw_name).decode(errors="replace")
    return ""


def _read(kernel: KernelQuotas, wanted: Wanted) -> dict[str, Any]:
    """A removed user keeps a limit, and is left out."""
    record = read_record(wanted.mount)
    kernel.publish()
    names = {uid: _name_of(uid) for uid in record.limited if uid not in SHARE_OWNERS}
    users = {name: kernel.read(uid) for uid, name in names.items() if name}
    return {
        "is_counted": record.is_counted,
        "folders": {path: kernel.read(record.owners[path]) for path in record.ready},
        "owners": {uid: path for path, uid in record.owners.items()},
        "users": {name: one for name, one in users.items() if one.limit},
        "unknown_users": [name for name in wanted.users if _uid_of(name) is None],
    }
