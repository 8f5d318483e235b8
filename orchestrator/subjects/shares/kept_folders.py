"""Keeps a share with its files when only its default folder would change, as after a new name.

Versions, backups, the bin and quotas all know a file by its folder. So the folder stays, and cluster.toml gets its `path`.
"""

from __future__ import annotations

import difflib
import os
import re
from collections.abc import Mapping
from pathlib import PurePosixPath

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.decode_and_normalize import read_config_text
from orchestrator.config.key_locations import KeyLocator
from orchestrator.config.toml_syntax_errors import read_toml_leniently
from orchestrator.durable_files import write_atomically
from orchestrator.errors import ConfigError
from orchestrator.subjects.samba.changes import Options, folder_of, served_shares, share_rights
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.text.write_toml import toml_key, toml_value
from states.model.change import Change


@frozen
class KeptFolders:
    """`paths`: the key `path` that each of these shares gets. `before`, `after`: the text of cluster.toml."""

    paths: Mapping[str, str]
    before: str
    after: str

    @property
    def changes(self) -> list[Change]:
        """One for each share."""
        return [
            Change(
                f"[share.{toml_key(name)}] of cluster.toml gets the line `path = {toml_value(path)}`, so that the share "
                f"keeps its folder. For an empty share, write `path = {toml_value(name)}` there.",
                needs_consent=True,
            )
            for name, path in self.paths.items()
        ]

    def write(self, config: Config) -> None:
        """Raises ConfigError if cluster.toml cannot be written, or was changed meanwhile."""
        path = config.path.resolve()
        if (found := read_config_text(path)) == self.after:
            return
        if found != self.before:
            raise ConfigError(f"{config.path} was changed meanwhile.\n  Type the same again")
        try:
            line_end, old = "\r\n" if b"\r\n" in path.read_bytes() else "\n", path.stat()
            write_atomically(path, self.after.replace("\n", line_end).encode(), 0o600)
            if os.geteuid() == 0:
                os.chown(path, old.st_uid, old.st_gid)
            path.chmod(old.st_mode & 0o777)
        except OSError as error:
            raise _write_by_hand(config, self.paths, f"it cannot be written: {error.strerror}") from error


def find_kept_folders(config: Config, served_text: str) -> KeptFolders | None:
    """`served_text`: the file of shares that a node has. Raises ConfigError if the lines cannot be added."""
    old, new = served_shares(served_text), served_shares(render_samba_conf(config))
    former = {name: name for name in new if name in old} | _renamed(old, new)
    moved = {name: folder_of(old[was]) for name, was in former.items() if folder_of(old[was]) != folder_of(new[name])}
    if not moved:
        return None
    text = read_config_text(config.path)
    places = KeyLocator(text).all_locations() if read_toml_leniently(text).whole else {}
    paths = {
        name: str(PurePosixPath(folder).relative_to(config.mount_of(config.share[name])))
        for name, folder in moved.items()
        if ("share", name) in places
        and ("share", name, "path") not in places
        and PurePosixPath(folder).is_relative_to(config.mount_of(config.share[name]))
    }
    lines = text.split("\n")
    for name in sorted(paths, key=lambda one: -places["share", one].line):
        number = places["share", name].line
        if not re.match(r"\s*\[\s*share\s*\.", lines[number - 1]):
            raise _write_by_hand(config, paths, f"it has no line [share.{toml_key(name)}]")
        lines.insert(number, f"path = {toml_value(paths[name])}")
    return KeptFolders(paths, text, "\n".join(lines)) if paths else None


def _renamed(old: Mapping[str, Options], new: Mapping[str, Options]) -> dict[str, str]:
    """Return the former name of each share that has taken the place of another one. It must let the same people in,
    because nobody may get the files of a removed share by chance."""
    taken = {folder_of(one) for one in new.values()}
    gone = [name for name, one in old.items() if name not in new and folder_of(one) not in taken]
    added = [
        name for name, one in new.items() if name not in old and folder_of(one) not in map(folder_of, old.values())
    ]

    def is_alike(was: str, name: str) -> bool:
        are_private = {one["path"].endswith("/%u") for one in (old[was], new[name])}
        return share_rights(old[was]) == share_rights(new[name]) is not None and len(are_private) == 1

    alike = [(was, name) for was in gone for name in added if is_alike(was, name)]
    in_same_place = [
        pair
        for _, a, b, c, d in difflib.SequenceMatcher(None, list(old), list(new)).get_opcodes()
        if b - a == d - c
        for pair in zip(list(old)[a:b], list(new)[c:d], strict=True)
    ]
    sure = [one for one in alike if sum(one[0] == was or one[1] == name for was, name in alike) == 1]
    return {name: was for was, name in alike if (was, name) in (*sure, *in_same_place)}


def _write_by_hand(config: Config, paths: Mapping[str, str], why: str) -> ConfigError:
    name, path = next(iter(paths.items()))
    return ConfigError(
        f"the share {name} would lose its files, and {config.path} cannot get its folder, because {why}.\n"
        f"  To keep the files, give that share `path = {toml_value(path)}`. For an empty share: `path = {toml_value(name)}`"
    )
