"""The paths and times that a person types for `orchestrate versions`. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta
from urllib.parse import unquote

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.shares.section import HIDDEN_FOLDERS
from orchestrator.subjects.versions.validate import served_folders
from orchestrator.text.did_you_mean import did_you_mean_hint
from orchestrator.text.sanitize import sanitize_text

TIME = re.compile(r"(\d{4}-\d\d-\d\d)(?:[ T](\d\d?):(\d\d)(?::(\d\d))?)?")
URL, DRIVE = re.compile(r"(?i)(smb|cifs|file):/+[^/]+/"), re.compile(r"[A-Za-z]:([\\/]|$)")
VERSION_NAME = re.compile(r"@GMT-\d{4}\.\d\d\.\d\d-\d\d\.\d\d\.\d\d")


@frozen
class PathInMount:
    """A path below the mount of a service or a file system. `mount`: the name of a service or a file system. `names`:
    from its top down. `share`: the first name that was typed. It stands for the first `share_depth` names."""

    mount: str
    names: tuple[str, ...]
    share: str = field(default="", eq=False)
    share_depth: int = field(default=0, eq=False)
    mount_path: str = field(default="", eq=False)

    @property
    def typed(self) -> str:
        """This path as a person would type it."""
        return self.as_typed("/".join(self.names))

    def as_typed(self, path: str) -> str:
        """Return `path` as a person would type it. `path`: from the top of the mount, and above or below this path. A
        folder above the share gets its absolute path."""
        names = path.split("/") if path else []
        if len(names) < self.share_depth:
            return "/".join((self.mount_path, *names))
        return "/".join((self.share, *names[self.share_depth :]))


def _names_typed(config: Config, text: str) -> list[str]:
    """Split a path as a client shows it into the name of its share, and the names below that. Raises ConfigError."""
    known, text = served_folders(config), text.strip("\u202a\r\n")  # Windows puts that mark before a copied path
    text = text[1:-1] if len(text) > 1 and text[0] == text[-1] == '"' else text
    if url := URL.match(text):
        return [unquote(name, errors="surrogateescape") for name in text[url.end() :].split("/")]
    if text.startswith("/"):
        for name, one in sorted(known.items(), key=lambda item: -len(config.folder_of(item[1]))):
            if f"{text}/".startswith(folder := f"{config.folder_of(one).rstrip('/')}/"):
                return [name, *text[len(folder) :].split("/")]
    if "\\" in text.partition("/")[0] or DRIVE.match(text):
        text = text.replace("\\", "/").replace("//?/UNC/", "//").removeprefix("//?/")
        if not DRIVE.match(text):
            return text.split("/")[3 if text.startswith("//") else 0 :]
        if len(config.share) != 1:
            example = f"{next(iter(known))}{text[2:]}"
            raise ConfigError(f"only that client knows which share {text[:2]} is.\n  Begin with its name: {example}")
        return [*config.share, *text.split("/")[1:]]
    names = text.split("/")
    return names[3:] if text.startswith("//") and names[2].lower() not in map(str.lower, known) else names


def parse_path(config: Config, text: str) -> PathInMount:
    """Parse a typed path: the name of a share or an export, and a path in it. It may also be written as a client shows
    it, with backslashes, a server, a drive or smb://. Raises ConfigError."""
    known = served_folders(config)
    typed = (name for name in _names_typed(config, text) if name not in ("", ".") and not VERSION_NAME.fullmatch(name))
    first, *rest = list(typed) or [""]
    served = known.get(first) or next((one for name, one in known.items() if name.lower() == first.lower()), None)
    if served is None and re.fullmatch(r"\\[^\\/]+|[A-Za-z]:[^\\/]+", text):
        raise ConfigError(
            "your shell has taken the backslashes out of the path.\n"
            f"  Put it in single quotation marks: '\\\\server\\{next(iter(known))}\\letters\\offer.odt'"
        )
    if served is None:
        raise ConfigError(
            f"a path begins with the name of a share or an export, not with {first!r}. There are: {', '.join(known)}."
            f"{did_you_mean_hint(first, known)}"
        )
    names = (*(name for name in served.path.split("/") if name not in ("", ".")), *rest)
    if ".." in names or (names and names[0] in HIDDEN_FOLDERS):
        raise ConfigError(f"{text!r} leads out of the clients' files")
    mount = served.service or served.filesystem
    return PathInMount(mount, names, first, len(names) - len(rest), config.mounts[mount])


def as_typed(config: Config, path: str) -> str:
    """Return a path that begins with the name of its mount as a person would type it: in the innermost share or export
    that has it, or else as the nodes have it."""
    mount, *names = path.split("/")
    tops = {
        name: [part for part in one.path.split("/") if part not in ("", ".")]
        for name, one in served_folders(config).items()
        if mount == (one.service or one.filesystem)
    }
    having = [name for name, top in tops.items() if names[: len(top)] == top]
    if share := max(having, key=lambda name: len(tops[name]), default=""):
        return "/".join((share, *names[len(tops[share]) :]))
    return "/".join((config.mounts.get(mount, mount), *names))


def shown(path: str) -> str:
    """Return a name that a client has chosen in a form that cannot steer a terminal."""
    return sanitize_text(path or ".") if path.isprintable() else ascii(path)


def format_time(at: float) -> str:
    """Format a time in this machine's time zone. A client can give a file any time, also one that no calendar has."""
    try:
        return datetime.fromtimestamp(at).astimezone().strftime("%Y-%m-%d %H:%M:%S")
    except (ValueError, OverflowError, OSError):
        return "after the year 9999" if at > 0 else "before the year 1"


def parse_time(text: str) -> tuple[datetime, datetime]:
    """The first and the last second of that day, minute or second. Raises ConfigError.

    Both are readings of this machine's clock, because daylight saving time skips some of those, and repeats others."""
    found = TIME.fullmatch(text.strip())
    try:
        start = datetime.fromisoformat(found[1] if found else "")
        if found and found[2]:
            start = start.replace(hour=int(found[2]), minute=int(found[3]), second=int(found[4] or 0))
        return start, start + timedelta(seconds=0 if found and found[4] else 59 if found and found[2] else 86399)
    except (ValueError, OverflowError) as error:
        raise ConfigError(f'a time such as "2030-05-17" or "2030-05-17 14:00" was expected, found {text!r}') from error


def _clock_reading(at: int) -> datetime:
    return datetime.fromtimestamp(at).astimezone().replace(tzinfo=None)


def versions_of(versions: Sequence[int], text: str) -> list[int]:
    """Return the versions that are listed with this day, minute or second. Raises ConfigError."""
    first, last = parse_time(text)
    return [at for at in versions if first <= _clock_reading(at) <= last]


def version_at(versions: Sequence[int], text: str) -> int:
    """Return the newest version of this day, minute or second, or else the newest one before it. Raises ConfigError."""
    first = parse_time(text)[0]
    if found := versions_of(versions, text) or [at for at in versions if _clock_reading(at) < first]:
        return max(found)
    oldest = f"The oldest is of {format_time(min(versions))}" if versions else "There is none at all"
    raise ConfigError(f"there is no version of {text} or before. {oldest}.")
