"""The paths and times that a person types for `orchestrate versions`. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta

from attrs import field, frozen

from orchestrator.config import Config
from orchestrator.config.share import HIDDEN_FOLDERS
from orchestrator.config.validate_versions import served_folders
from orchestrator.errors import ConfigError
from orchestrator.text.did_you_mean import did_you_mean_hint

TIME = re.compile(r"(\d{4}-\d\d-\d\d)(?:[ T](\d\d?):(\d\d)(?::(\d\d))?)?")


@frozen
class PathInMount:
    """A path below the mount of a service or a file system. `mount`: the name of a service or a file system. `names`:
    from its top down. `share`: the first name that was typed. It stands for the first `share_depth` names."""

    mount: str
    names: tuple[str, ...]
    share: str = field(default="", eq=False)
    share_depth: int = field(default=0, eq=False)
    mount_path: str = field(default="", eq=False)

    def as_typed(self, path: str) -> str:
        """Return `path` as a person would type it. `path`: from the top of the mount, and above or below this path. A
        folder above the share gets its absolute path."""
        names = path.split("/") if path else []
        if len(names) < self.share_depth:
            return "/".join((self.mount_path, *names))
        return "/".join((self.share, *names[self.share_depth :]))


def parse_path(config: Config, text: str) -> PathInMount:
    """Parse a typed path: the name of a share or an export, and a path in it. Raises ConfigError."""
    known = served_folders(config)
    first, *rest = [name for name in text.split("/") if name not in ("", ".")] or [""]
    served = known.get(first) or next((one for name, one in known.items() if name.lower() == first.lower()), None)
    if served is None and "\\" in first:
        raise ConfigError(
            "a path is written with slashes, and without a server or a drive.\n"
            f"  Begin with the name of a share or an export: {next(iter(known))}/letters/offer.odt"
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
    return PathInMount(
        mount, names, first, len(names) - len(rest), (config.service.get(mount) or config.filesystem[mount]).mount
    )


def format_time(at: float) -> str:
    """Format a time in this machine's time zone."""
    return datetime.fromtimestamp(at).astimezone().strftime("%Y-%m-%d %H:%M:%S")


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
