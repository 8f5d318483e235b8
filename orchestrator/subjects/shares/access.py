"""Who gets into which share, by the lists of cluster.toml. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from enum import IntEnum
from fnmatch import fnmatchcase
from ipaddress import ip_network
from itertools import permutations

from attrs import frozen

from orchestrator.config.sections import Config
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.shares.section import EVERY_USER, ShareSection
from orchestrator.subjects.shares.shares_gid import SHARES_GID


class Right(IntEnum):
    """What a user may do in a share. A higher right includes the lower ones."""

    NONE = 0
    READ = 1
    WRITE = 2
    ADMIN = 3

    def __str__(self) -> str:
        return self.name.lower()


@frozen
class ShareAccess:
    """A user's right to one share, and the reason for it. `right`: None if the share's `options` decide. `entries`: the
    entries of the share's lists that name the user or one of the user's groups."""

    share: str
    right: Right | None
    because: str
    entries: tuple[str, ...] = ()


def admins_of(config: Config, share: ShareSection) -> tuple[str, ...]:
    """Return the administrators of a managed share. A share of private folders has none, because they too would see
    only their own folder."""
    listed = (*(config.samba.admins or ()), *share.admins) if share.is_managed and not share.private else ()
    return tuple(dict.fromkeys(listed))


def listed_names(config: Config, share: ShareSection) -> tuple[str, ...]:
    """Return the entries of a share's `read`, `write` and administrator lists."""
    return *share.read, *share.write, *admins_of(config, share)


def has_writers(share: ShareSection) -> bool:
    """Whether the share's lists let anybody write."""
    return bool(share.write or share.guests == "write" or not (share.read or share.guests))


def admits_every_user(share: ShareSection) -> bool:
    """Whether a managed share without guests admits every user with a password. That includes each account of a
    domain."""
    named = (*share.read, *share.write)
    return share.is_managed and not share.guests and (not named or EVERY_USER in named)


def shares_naming(config: Config, entry: str) -> list[str]:
    """The shares whose lists have this "USER" or "@GROUP"."""
    return [name for name, one in config.share.items() if _matching(config, listed_names(config, one), [entry])]


def access_of_user(config: Config, user: str, groups: Collection[str]) -> list[ShareAccess]:
    """Return a user's access to each share. An outer share may give more rights to an inner share's folder than the
    inner share's lists do."""
    own = (user, *(f"@{group}" for group in groups))
    direct = {
        name: _refusal_by_options(config, name, own) or _access_by_lists(config, name, own) for name in config.share
    }
    found = dict(direct)
    for inner, outers in _shares_around(config).items():
        for outer in outers:
            right, known = direct[outer].right, found[inner].right
            reaches = not config.share[outer].private and (right is Right.ADMIN or not config.share[inner].private)
            if reaches and right and known is not None and right > known:
                found[inner] = ShareAccess(inner, right, f"its folder lies in the share {outer}", direct[outer].entries)
    return list(found.values())


def lies_in(config: Config, inner: ShareSection | ExportSection, outer: ShareSection | ExportSection) -> bool:
    """Whether the folder of `inner` lies in the folder of `outer`, or is the same folder."""
    above = _folder(config, outer)
    return _folder(config, inner)[: len(above)] == above


def _folder(config: Config, section: ShareSection | ExportSection) -> tuple[str, ...]:
    return config.mount_of(section), *section.folder_names


def _shares_around(config: Config) -> dict[str, list[str]]:
    """Return for each share the other shares that it lies in, the outermost first. Each command asks for this, so it
    does not compare all pairs of shares."""
    folders = {name: _folder(config, one) for name, one in config.share.items()}
    shares_at: dict[tuple[str, ...], list[str]] = {}
    for name, folder in folders.items():
        shares_at.setdefault(folder, []).append(name)
    around = {}
    for name, folder in folders.items():
        above = (folder[:depth] for depth in range(1, len(folder) + 1))
        around[name] = [other for one in above for other in shares_at.get(one, ()) if other != name]
    return around


@frozen
class Overlap:
    """A share or an export, `outer`, that leads into the files of the stricter `inner`. Both are headings of sections,
    such as "share.hr"."""

    outer: str
    inner: str
    key: str
    what: str
    remedy: str = "Put the two folders side by side"

    def __str__(self) -> str:
        return f"{self.key}: {self.what}. {self.remedy}"


def overlap_warnings(config: Config) -> Iterator[str]:
    """Yield a warning for each overlap, as `key: what is wrong. What to do`."""
    return map(str, find_overlaps(config))


def find_overlaps(config: Config) -> Iterator[Overlap]:
    """Shares and exports that lead into one with stricter lists."""
    managed = {name: one for name, one in config.share.items() if one.is_managed}
    around = _shares_around(config)
    for name in managed:
        for outer in (one for one in around[name] if one in managed):
            if gains := _who_gains(config, outer, name):
                what = f"it lies in the share {outer}, which gives {gains} more rights to these files"
                yield Overlap(f"share.{outer}", f"share.{name}", f"share.{name}.path", what)
        for key, export in config.export.items():
            yield from _overlap_with_export(config, name, key, export)
    for (outer, wide), (name, strict) in permutations(config.export.items(), 2):
        further = [one for one in wide.read if not any(_covers(own, one) for own in (*strict.read, *strict.write))]
        if further and lies_in(config, strict, wide):
            what = f"it lies in the export {outer}, through which {', '.join(further)} can read these files"
            yield Overlap(f"export.{outer}", f"export.{name}", f"export.{name}.path", what)


def _overlap_with_export(config: Config, name: str, key: str, export: ExportSection) -> Iterator[Overlap]:
    """Yield the overlap of a share and an export, if they have one. An NFS client chooses its own group, so the share's
    lists do not hold for that client. `no_root_squash`, or the shares' group as `anongid`, says that this is
    intended."""
    share, pair = config.share[name], (f"export.{key}", f"share.{name}")
    is_meant = not {"no_root_squash", f"anongid={SHARES_GID}"}.isdisjoint(export.option_list)
    if lies_in(config, export, share):
        if not is_meant:
            what = f"NFS users cannot enter the folder of the share {name}, unless they pose as its group"
            if not share.folder_names:  # the top of a mount lets everybody pass
                what = f"it lies in the share {name}, so the clients of each reach files past the lists of the other"
            remedy = f'Export another folder, or let all of them in with options = "all_squash,anongid={SHARES_GID}"'
            yield Overlap(*pair, f"export.{key}.path", what, remedy)
    elif lies_in(config, share, export) and export.write:
        what = f"it lies in the export {key}, whose clients could replace it with a link to other files"
        yield Overlap(*pair, f"share.{name}.path", what)
    elif lies_in(config, share, export) and not is_meant and not share.guests:
        yield Overlap(*pair, f"share.{name}.path", f"it lies in the export {key}, whose clients can read its files")


def _covers(wide: str, client: str) -> bool:
    """Whether the entry `wide` of an export's lists includes the entry `client`. Names are not looked up."""
    try:
        outer, inner = ip_network(wide), ip_network(client)
    except ValueError:
        return fnmatchcase(client.lower(), wide.lower())
    return inner.network_address in outer and inner.prefixlen >= outer.prefixlen


def _who_gains(config: Config, outer: str, inner: str) -> str:
    """Return who gets more rights to the inner share's files through the outer share, or "". cluster.toml does not know
    the members of a group, so a user counts as being in no group."""
    wide, strict = config.share[outer], config.share[inner]
    if wide.private:
        return "" if strict.folder_names == wide.folder_names else "the user of that folder"
    if _right_of_guests(wide) > _right_of_guests(strict):
        return "guests"

    def gains(*own: str) -> bool:
        outside, inside = (_access_by_lists(config, name, own).right or Right.NONE for name in (outer, inner))
        if strict.private:  # a writer could rename the folders of others, and an administrator is meant to reach them
            return outside is Right.WRITE
        return outside > inside

    named = dict.fromkeys((*wide.read, *wide.write, *admins_of(config, wide)))
    return "every user" if gains() else ", ".join(filter(gains, named))


def _right_of_guests(share: ShareSection) -> Right:
    return Right[share.guests.upper()] if share.guests in ("read", "write") else Right.NONE


def _refusal_by_options(config: Config, name: str, own: Collection[str]) -> ShareAccess | None:
    """Return the refusal that the option `available` or `invalid users` causes, or None. These two options of smb.conf
    win over every list."""
    options = {key.lower().replace(" ", ""): text for key, text in config.share[name].options.items()}
    if options.get("available", "").strip().lower() in ("no", "false", "off", "0"):
        return ShareAccess(name, Right.NONE, "its option `available` switches it off")
    words = re.findall(r'(?:"[^"]*"|[^\s,;"])+', options.get("invalidusers", ""))
    if entries := _matching(config, [re.sub(r"^[@+&]*[@+]&?", "@", one.replace('"', "")) for one in words], own):
        return ShareAccess(name, Right.NONE, f"its option `invalid users` has {', '.join(entries)}")
    return None


def _access_by_lists(config: Config, name: str, own: Collection[str]) -> ShareAccess:
    share = config.share[name]
    if not share.is_managed:
        return ShareAccess(name, None, "it has no lists, so its `options` and smb.conf decide")
    if entries := _matching(config, admins_of(config, share), own):
        return ShareAccess(name, Right.ADMIN, f"`admins` has {', '.join(entries)}", entries)
    for right, listed in ((Right.WRITE, share.write), (Right.READ, share.read)):
        if entries := _matching(config, listed, own):
            return ShareAccess(name, right, f"`{right}` has {', '.join(entries)}", entries)
        if EVERY_USER in listed:
            return ShareAccess(name, right, f'`{right}` has "*", which is every user')
        if _right_of_guests(share) is right:
            return ShareAccess(name, right, f"guests may {right}")
    if admits_every_user(share):
        return ShareAccess(name, Right.WRITE, "it has no lists, so every user may write")
    return ShareAccess(name, Right.NONE, "its lists have neither the user nor one of the user's groups")


def _matching(config: Config, listed: Collection[str], own: Collection[str]) -> tuple[str, ...]:
    """Samba ignores case, and takes SERVER\\NAME for NAME."""
    wanted, server = {one.lower() for one in own}, f"{config.server_name.lower()}\\"
    return tuple(one for one in listed if one.lower().replace(server, "", 1) in wanted)
