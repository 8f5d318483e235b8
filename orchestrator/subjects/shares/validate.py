"""Finds mistakes in the sections [share.NAME]."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator

from orchestrator.config.file_server import place_problems
from orchestrator.config.sections import Config
from orchestrator.config.stack_sections import LONGEST_SERVER_NAME
from orchestrator.config.unfit_characters import describe_unfit_character
from orchestrator.subjects.fencing.validate import CONTROL
from orchestrator.subjects.recycle.samba_lines import bin_warning
from orchestrator.subjects.shares.access import admins_of, overlap_warnings
from orchestrator.subjects.shares.section import (
    EVERY_USER,
    HIDDEN_FOLDERS,
    KEY_OF_OPTION,
    ShareSection,
    option_id,
    option_with_spaces,
)


def server_name_problems(config: Config) -> Iterator[str]:
    """Yield the mistakes in `name` and `announce` of [samba], each as `key: what was expected`."""
    name = config.samba.name
    if config.samba.announce and not (config.server_name and config.samba_addresses):
        yield "samba.announce: it needs a share, and an `address` in its service, or `name` and `addresses` in [samba]"
    if not name:
        return
    if wrong := re.search(r"^-|[^A-Za-z0-9_-]", name):
        yield f"samba.name: letters from a to z, digits, `_` and an inner `-` were expected, found {wrong[0]!r}"
    elif len(name) > LONGEST_SERVER_NAME:
        yield f"samba.name: at most {LONGEST_SERVER_NAME} characters were expected, found {len(name)}"
    if not config.share:
        yield "samba.name: a [share.NAME] was expected in this file. The shares of your smb.conf stay beside it"
    elif config.has_gfs2 and config.samba.clustering != "ctdb":
        yield 'samba.name: with GFS2, only ctdb makes one server of both nodes. Write clustering = "ctdb"'
    if config.samba.smb_conf in config.cluster.own_files:
        yield "samba.name: it is not possible with smb.conf among `own_files`"


SMB_SPECIAL = ("global", "homes", "printers", "ipc$")
"""Sections of smb.conf that are no shares, and one that Samba makes itself."""
PLAIN_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9 ._$-]{0,79}")
NOT_IN_SHARE_NAMES = '%<>*?|/\\+=;:",[]'
"""Windows and Samba forbid these."""
NOT_IN_USER_NAMES = '%<>*?|/=;:",[]'
SIZE = re.compile(r"[1-9][0-9]{0,8}[MGT]")
MOST_NAME_CHARACTERS, MOST_FOLDER_BYTES = 80, 255
SMB_OPTION = re.compile(r"[A-Za-z][A-Za-z0-9 :_-]*")


def mistakes(config: Config) -> Iterator[str]:
    """Yield the mistakes in the sections [share.NAME] and in the keys of [samba] that concern them, each as `key: what
    was expected`."""
    spelt: dict[str, str] = {}
    for name, share in config.share.items():
        if (first := spelt.setdefault(unicodedata.normalize("NFC", name).lower(), name)) != name:
            yield f"share.{name}: share {first} is the same name to Samba, which does not tell upper from lower case"
        if unfit := why_no_share_name(name, managed=share.is_managed):
            yield f"share.{name}: the name of a share was expected, {unfit}"
        found = [*place_problems(config, share), *_rights_problems(share), *_option_problems(share)]
        found += _feature_problems(config, share)
        found += () if unfit and share.path == name else _path_problems(share)
        if share.service in config.service and share.service != config.samba_service:
            found.append(f"service: {config.samba_service} has shares already, and a node runs only one Samba")
        yield from (f"share.{name}.{text}" for text in found)
        if share.is_managed and (config.cluster.uses_cman or config.samba.smb_conf in config.cluster.own_files):
            why = "profile rhcs" if config.cluster.uses_cman else "smb.conf among `own_files`"
            yield f"share.{name}: `read`, `write` and `guests` are not possible with {why}"
    yield from server_name_problems(config)
    yield from (f"samba.{text}" for text in _name_problems("admins", config.samba.admins or ()))
    if config.samba_service and config.samba.kind != "plain":
        yield "samba.clustering: one node serves the shares of a service. Remove this key"
    if config.samba_service and config.samba.serve_on:
        yield "samba.serve_on: Samba runs where its service does. Remove this key, or write `prefer` in the service"


def warnings(config: Config) -> Iterator[str]:
    """Yield a warning for each setting of a share that is allowed, but may well be a mistake."""
    yield from overlap_warnings(config)
    for name, share in config.share.items():
        if not unicodedata.is_normalized("NFC", name):
            yield f"share.{name}: an accent in this name is a character of its own, so clients do not find it. Type it anew"
        for key in (one for one in share.options if option_with_spaces(one) != one):
            yield f'share.{name}.options.{key!r}: Samba ignores an option of this name. Write "{option_with_spaces(key)}"'
        if warning := bin_warning(config, share):
            yield f"share.{name}.options: {warning}"
        if not share.is_managed and (found := re.search(r"%[A-Za-z](?=\w)", share.path)):
            yield f"share.{name}.path: Samba may read {found[0]} as a variable, because of the '%' (percent sign)"


def why_no_share_name(name: str, *, managed: bool = False) -> str:
    """Return why a share cannot have this name, or "" if it can."""
    if name.lower() in SMB_SPECIAL or (managed and option_id(name) in ("global", "globals", ".", "..")):
        return "and this one has a meaning of its own"
    if not managed and PLAIN_NAME.fullmatch(name):
        return ""
    if unfit := describe_unfit_character(name, NOT_IN_SHARE_NAMES):
        return f"which cannot have {unfit}"
    return "" if 0 < len(name) <= MOST_NAME_CHARACTERS else f"of 1 to {MOST_NAME_CHARACTERS} characters"


def why_no_new_share(name: str) -> str:
    """Return why a new share and its folder cannot both have this name, or "" if they can."""
    if unfit := why_no_share_name(name, managed=True):
        return f"the name of a share was expected, {unfit}"
    return next(_path_problems(ShareSection(path=name, write=[EVERY_USER])), "").removeprefix("path: ")


def can_be_managed(name: str, share: ShareSection) -> bool:
    """Whether the name and the folder of a share with lists are fit for that."""
    return not why_no_share_name(name, managed=True) and not any(_path_problems(share))


def _path_problems(share: ShareSection) -> Iterator[str]:
    names = share.folder_names
    if share.path.startswith("/") or ".." in names or not _is_single_line(share.path):
        yield f"path: a path inside the file system was expected, found {share.path!r}"
    elif names and names[0] in (HIDDEN_FOLDERS if share.is_managed else HIDDEN_FOLDERS[:1]):
        yield f"path: {names[0]} belongs to the server itself, and no client may reach it"
    elif share.is_managed and (unfit := describe_unfit_character("/".join(names), "%\\")):
        yield f"path: Samba would not read this as it is written, because it has {unfit}"
    elif share.is_managed and share.path.rstrip("/").endswith('"'):
        yield "path: Samba drops a quotation mark at the end, and would serve another folder"
    elif any(len(name.encode()) > MOST_FOLDER_BYTES for name in names):
        yield f"path: the name of a folder has at most {MOST_FOLDER_BYTES} bytes"


def _name_problems(key: str, names: Iterable[str]) -> Iterator[str]:
    for name in names:
        bare = name.removeprefix("@")
        if name == EVERY_USER:
            yield from ["admins: no ACL would hold anybody back. Name a user or a group"] * (key == "admins")
        elif unfit := describe_unfit_character(bare, NOT_IN_USER_NAMES):
            hint = ". For text with a \\, use ' in place of \"" if re.search(r"[\b\t\n\f\r]", name) else ""
            yield f"{key}: the name of a user or group cannot have {unfit}, found {name!r}{hint}"
        elif not bare or bare[0] in "@+&-" or bare.endswith("\\"):
            yield f'{key}: "USER", "@GROUP" or "*" was expected, found {name!r}'


def _feature_problems(config: Config, share: ShareSection) -> Iterator[str]:
    """Yield the mistakes that concern a share's `admins`, `private` and `time_machine`, or `streams` of [samba]."""
    options = {option_id(key): key for key in share.options}
    if "adminusers" in options and admins_of(config, share):
        yield f"options.{options['adminusers']!r}: say this with `admins` in the share's section"
    if share.private:
        if share.guests or share.admins:
            yield f"private: each user sees only the own folder, so remove `{'guests' if share.guests else 'admins'}`"
        if not share.folder_names:
            yield "private: the top of a mount has the server's own state. Name a folder in `path`"
        for key in (options[one] for one in ("forceuser", "rootpreexec", "rootpreexecclose") if one in options):
            yield f"options.{key!r}: it would undo `private`. Remove one of the two"
    if share.time_machine and not SIZE.fullmatch(share.time_machine):
        yield f'time_machine: a size such as "500G" or "2T" was expected, found {share.time_machine!r}'
    elif share.time_machine and not config.samba.streams:
        yield "time_machine: it needs Apple's extensions. Write streams = true into [samba]"
    if config.samba.streams and "streams_depot" in share.options.get(options.get("vfsobjects", ""), ""):
        yield f"options.{options['vfsobjects']!r}: streams_depot cannot be used with `streams` of [samba]"


def _rights_problems(share: ShareSection) -> Iterator[str]:
    for key, names in (("read", share.read), ("write", share.write), ("admins", share.admins)):
        yield from _name_problems(key, names)
    if share.guests not in ("", "read", "write"):
        yield f'guests: "read" or "write" was expected, found {share.guests!r}'
    elif share.read and (share.guests == "write" or EVERY_USER in share.write):
        yield "read: every user may write to this share, so this list would hold nobody back. Name the writers in `write`"


def _option_problems(share: ShareSection) -> Iterator[str]:
    for key, value in share.options.items():
        if not _is_single_line(value) or not SMB_OPTION.fullmatch(key):
            yield f"options.{key!r}: an option of smb.conf and one line of text were expected, without a \\ at its end"
        elif share.is_managed and option_id(key) in KEY_OF_OPTION:
            yield f"options.{key!r}: say this with {KEY_OF_OPTION[option_id(key)]} in the share's section"
        elif share.is_managed and share.sync and option_id(key) in ("syncalways", "strictsync"):
            yield f"options.{key!r}: `sync` sets this. Remove the option, or write sync = false"


def _is_single_line(text: str) -> bool:
    """Whether the text is one line that does not end in a backslash, after which Samba would continue the line."""
    return not CONTROL.search(text) and not text.rstrip().endswith("\\")
