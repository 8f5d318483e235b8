"""Tells what a new text of the shares' file changes for the clients. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from orchestrator.subjects.flusher.on_node.reports import MARK, UNFLUSHED
from orchestrator.subjects.samba.share_lines import AUTHENTICATED_USERS_SID, EVERYONE_SID
from orchestrator.subjects.shares.access import Right
from orchestrator.subjects.shares.section import option_id
from orchestrator.text.config_syntax_helpers import parse_ini_sections
from states.model.change import Change

Options = Mapping[str, str]
EVERY_USER, GUESTS = "Every user", "Guests"
LIST_OPTIONS = frozenset({"validusers", "writelist", "readlist", "adminusers", "guestok", "readonly"})
"""`share_rights` reads them, if `up` has written them from the lists of cluster.toml."""
DOOR_OPTIONS = LIST_OPTIONS | {"invalidusers", "hostsallow", "hostsdeny", "available", "public", "writable"}
"""Each change of these may keep somebody out."""
TOLD_ELSEWHERE = frozenset({"path", "inheritowner"})
"""The second one belongs to a quota."""
MOST_NAMES = 4


def served_shares(text: str) -> dict[str, Options]:
    """Return the options of each share in a text of that file."""
    return {name: options for name, options in parse_ini_sections(text).items() if "path" in options}


def folder_of(options: Options) -> str:
    """Return the folder that has all files of a share."""
    return options["path"].removesuffix("/%u").rstrip("/")


def share_rights(options: Options) -> dict[str, Right] | None:
    """Return the right of each name in a share's lists. None for a share that has no lists in cluster.toml."""
    if "read list" not in options:
        return None
    users, writers, admins = (
        re.findall(r'"([^"]+)"', options.get(key, "")) for key in ("valid users", "write list", "admin users")
    )
    rights = dict.fromkeys(users or [EVERY_USER], Right.READ)
    if options.get("guest ok") == "yes":
        rights[GUESTS] = Right.WRITE if EVERYONE_SID in writers else Right.READ
    for name in writers:
        rights[EVERY_USER if name in (EVERYONE_SID, AUTHENTICATED_USERS_SID) else name] = Right.WRITE
    return rights | dict.fromkeys(admins, Right.ADMIN)


def describe_samba_changes(old_text: str, new_text: str) -> Iterator[Change]:
    """A share with another name and the same folder was renamed."""
    old, new = served_shares(old_text), served_shares(new_text)
    gone = {name: one for name, one in old.items() if name not in new}
    other_settings: dict[tuple[str, ...], list[str]] = {}
    less_safe = []
    for name, options in new.items():
        former = name if name in old else next((one for one in gone if gone[one]["path"] == options["path"]), None)
        if former is None:
            yield Change(f"The share {name} is new.")
            continue
        if gone.pop(former, None) is not None:
            words = f"The share {former} is now called {name}, and keeps its files. Clients lose the old name."
            yield Change(words, needs_consent=True)
        before = old[former]
        if before["path"].rstrip("/") != options["path"].rstrip("/"):
            words = f"The share {name} now serves {options['path']}.{_left_behind(before, new.values())}"
            yield Change(words, needs_consent=True)
        yield from _access_changes(name, before, options)
        yield from _other_losses(name, before, options)
        if _promises(before) - _promises(options):
            less_safe.append(name)
        if keys := tuple(key for key in _changed(before, options) if option_id(key) not in DOOR_OPTIONS):
            other_settings.setdefault(keys, []).append(name)
    for name, options in gone.items():
        yield Change(f"Clients lose the share {name}.{_left_behind(options, new.values())}", needs_consent=True)
    if less_safe:
        yield Change(f"A power cut can undo changes that clients have saved in {_some(less_safe)}.", needs_consent=True)
    for keys, names in other_settings.items():
        yield Change(f"Samba's settings for {_some(names)} change: {_some([f'`{key}`' for key in keys])}.")
    if old:
        yield from _server_changes(*(parse_ini_sections(text).get("global", {}) for text in (old_text, new_text)))


def _other_losses(share: str, old: Options, new: Options) -> Iterator[Change]:
    if new.get("smb encrypt") == "required" != old.get("smb encrypt"):
        words = f"Clients that cannot encrypt, such as Windows 7 and old scanners, lose the share {share}."
        yield Change(words, needs_consent=True)
    if (own_bin := old.get("recycle:repository", "/")) != new.get("recycle:repository") and not own_bin.startswith("/"):
        yield Change(f"Files that are deleted in {share} no longer go to {own_bin}.", needs_consent=True)


def _promises(options: Options) -> set[str]:
    """Return what Samba puts on the disks before it answers."""
    prefix = options.get("full_audit:prefix", "")
    flushes_names = MARK in prefix and UNFLUSHED not in prefix
    return {*["data"] * (options.get("sync always") == "yes"), *["names"] * flushes_names}


def _changed(old: Options, new: Options) -> list[str]:
    return [key for key in {**old, **new} if old.get(key) != new.get(key) and option_id(key) not in TOLD_ELSEWHERE]


def _some(names: list[str]) -> str:
    more = len(names) - MOST_NAMES + 1
    return ", ".join(names) if len(names) <= MOST_NAMES else f"{', '.join(names[: MOST_NAMES - 1])} and {more} more"


def _left_behind(options: Options, shares: Iterable[Options]) -> str:
    folder = folder_of(options)
    is_served = any(f"{folder}/".startswith(f"{folder_of(one)}/") for one in shares)
    return "" if is_served else f" Its files stay in {folder}, which no share serves."


def _access_changes(share: str, old: Options, new: Options) -> Iterator[Change]:
    before, after = share_rights(old), share_rights(new)
    are_listed = before is not None and after is not None
    for key in _changed(old, new):
        if option_id(key) in (DOOR_OPTIONS - LIST_OPTIONS if are_listed else DOOR_OPTIONS):
            now = f"now has `{key} = {new[key]}`" if key in new else f"no longer has `{key}`"
            yield Change(f"The share {share} {now}.", needs_consent=True)
    if before is None or after is None:
        return
    for who in {**before, **after}:
        had, has = _right_of(who, before), _right_of(who, after)
        if had != has:
            yield Change(_describe_right(who, share, had, has), needs_consent=has < had)


def _right_of(who: str, rights: Mapping[str, Right]) -> Right:
    common = Right.NONE if who == GUESTS else rights.get(EVERY_USER, Right.NONE)
    return max(rights.get(who, Right.NONE), common)


def _describe_right(who: str, share: str, had: Right, has: Right) -> str:
    if has > had:
        verb = {Right.READ: "read", Right.WRITE: "write to", Right.ADMIN: "administer"}[has]
        return f"{who} may now {verb} {share}."
    verb = {Right.NONE: "use", Right.READ: "write to", Right.WRITE: "administer"}[has]
    return f"{'Users whom its lists do not name' if who == EVERY_USER else who} may no longer {verb} {share}."


def _server_changes(old: Options, new: Options) -> Iterator[Change]:
    keys = _changed(old, new)
    if "clustering" in keys:
        locks = "get common locks, through ctdb" if "clustering" in new else "lose their common locks"
        yield Change(f"The two Sambas {locks}. Their clients have to connect again.", needs_consent=True)
    if "netbios name" in keys and "netbios name" in old:
        yield Change(f"The file server loses its name {old['netbios name']}.", needs_consent=True)
    if keys:
        yield Change(f"Samba's settings for the whole server change: {_some([f'`{key}`' for key in keys])}.")
