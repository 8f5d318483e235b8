"""The lines of smb.conf for one share: its folder, who may use it, and when Samba answers.

The lists decide at the share's door. Inside, all who came in are of one group, which owns the folder. So a changed list
holds for every file at once, no file has to be touched for it, and a list may name a user that is made later.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator

from orchestrator.config import Config
from orchestrator.subjects.flusher.samba_lines import has_flusher, takes_modules
from orchestrator.subjects.recycle.samba_lines import PLACE_OPTIONS, has_our_bin
from orchestrator.subjects.samba.vfs_modules import MODULE_OPTIONS, vfs_lines
from orchestrator.subjects.shares.access import admins_of
from orchestrator.subjects.shares.section import EVERY_USER, HIDDEN_FOLDERS, SHARES_GROUP, ShareSection, option_id
from orchestrator.subjects.versions.files import stopping_lines
from orchestrator.text.node_parts import PLACES

PRIVATE_FOLDER_SCRIPT = PLACES["PRIVATE_FOLDER_PROGRAM"]
EVERYONE_SID, AUTHENTICATED_USERS_SID = "S-1-1-0", "S-1-5-11"


def share_lines(config: Config, share: ShareSection) -> Iterator[str]:
    """An option of the owner replaces ours, except that lists of modules and of names are joined, and that our bin keeps
    its place."""
    options = dict(share.options)
    if has_our_bin(config, share):
        _take_option(options, *PLACE_OPTIONS, "recycle:exclude")
    yield f"path = {config.folder_of(share)}{'/%u' * share.private}"
    if share.private:  # Samba replaces a quotation mark in %u
        yield f"root preexec = /bin/sh {PRIVATE_FOLDER_SCRIPT} {shlex.quote(config.folder_of(share))} '%u'"
        yield "root preexec close = yes"
    if share.is_managed:
        yield from _access_lines(share, admins_of(config, share))
        yield from (f"force group = {SHARES_GROUP}", "create mask = 0660", "directory mask = 0770", "map archive = no")
        yield "acl allow execute always = yes"  # Windows has no such bit, so a program from an old server would not run
    else:
        yield "read only = no"
    if share.quota:
        yield "inherit owner = unix only"
    if takes_modules(config) and not admits_guests(share):  # Samba 4.17 would ask a guest to encrypt, who has no key
        yield f"smb encrypt = {'required' if any(map(admits_guests, config.share.values())) else 'desired'}"
    yield from vfs_lines(config, share, _take_option(options, *MODULE_OPTIONS).replace(",", " ").split())
    if not share.folder_names and _hides_state(config):
        yield f"veto files = /{'/'.join(HIDDEN_FOLDERS)}/{_take_option(options, 'vetofiles').lstrip('/')}"
    yield from (f"{key} = {value}" for key, value in options.items())
    yield from stopping_lines(config, share)


def guest_lines(config: Config) -> Iterator[str]:
    """For [global]. Windows always sends a user's name, so an unknown name has to count as a guest."""
    if any(share.guests for share in config.share.values()):
        yield "map to guest = bad user"
    elif config.samba.guest_fallback is False and not any(map(has_guest_option, config.share.values())):
        yield "map to guest = never"


def has_guest_option(share: ShareSection) -> bool:
    """Whether the share's own `options` say something about guests."""
    return not {"guestok", "public"}.isdisjoint(map(option_id, share.options))


def admits_guests(share: ShareSection) -> bool:
    """While any share does, the server cannot demand signatures. The other shares then demand encryption."""
    values = (value.strip().lower() for key, value in share.options.items() if option_id(key) in ("guestok", "public"))
    return bool(share.guests) or any(one in ("yes", "true", "on", "1") for one in values)


def _hides_state(config: Config) -> bool:
    return bool(config.service or config.file_server_layers("") or has_flusher(config))


def _access_lines(share: ShareSection, admins: tuple[str, ...]) -> Iterator[str]:
    named = (*share.read, *share.write)
    users_write = EVERY_USER in share.write or not (named or share.guests)
    yield f"guest ok = {'yes' if share.guests else 'no'}"
    # An empty list is written, too, because a reload would keep the old one.
    yield _list_line("valid users", () if share.guests or EVERY_USER in named or not named else (*named, *admins))
    # `read only` alone would not do: a connected client keeps its right to write until a list says otherwise.
    yield from ("read only = yes", _list_line("read list", [EVERYONE_SID]))
    writers = [EVERYONE_SID] if share.guests == "write" else [AUTHENTICATED_USERS_SID] if users_write else share.write
    yield _list_line("write list", (*writers, *admins))
    if admins:
        yield _list_line("admin users", admins)


def _list_line(option: str, names: Iterable[str]) -> str:
    return f"{option} =" + "".join(f' "{name}"' for name in dict.fromkeys(names))


def _take_option(options: dict[str, str], *ids: str) -> str:
    values = [options.pop(key) for key in list(options) if option_id(key) in ids]
    return values[-1] if values else ""
