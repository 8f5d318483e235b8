"""The paths and times that a person types for `orchestrate versions`. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import datetime, timedelta

from attrs import frozen

from orchestrator.config import Config
from orchestrator.config.share import HIDDEN_FOLDERS
from orchestrator.config.validate_versions import served_folders
from orchestrator.errors import ConfigError
from orchestrator.text.did_you_mean import did_you_mean_hint

TIME = re.compile(r"(\d{4}-\d\d-\d\d)(?:[ T](\d\d?):(\d\d)(?::(\d\d))?)?")


@frozen
class PathInMount:
    """`mount`: the name of a service or a file system. `names`: from its top down."""

    mount: str
    names: tuple[str, ...]


def parse_path(config: Config, text: str) -> PathInMount:
    """`text`: the name of a share or an export, and a path in it. Raises ConfigError."""
    known = served_folders(config)
    first, *rest = [name for name in text.split("/") if name not in ("", ".")] or [""]
    served = known.get(first) or next((one for name, one in known.items() if name.lower() == first.lower()), None)
    if served is None:
        raise ConfigError(
            f"a path begins with the name of a share or an export, not with {first!r}. There are: {', '.join(known)}."
            f"{did_you_mean_hint(first, known)}"
        )
    names = (*(name for name in served.path.split("/") if name not in ("", ".")), *rest)
    if ".." in names or (names and names[0] in HIDDEN_FOLDERS):
        raise ConfigError(f"{text!r} leads out of the clients' files")
    return PathInMount(served.service or served.filesystem, names)


def format_time(at: float) -> str:
    """By this machine's time zone."""
    return datetime.fromtimestamp(at).astimezone().strftime("%Y-%m-%d %H:%M:%S")


def parse_time(text: str) -> tuple[int, int]:
    """The first and the last second of that day, minute or second. Raises ConfigError."""
    found = TIME.fullmatch(text.strip())
    try:
        start = datetime.fromisoformat(found[1] if found else "")
        if found and found[2]:
            start = start.replace(hour=int(found[2]), minute=int(found[3]), second=int(found[4] or 0))
        length = timedelta(seconds=1 if found and found[4] else 60 if found and found[2] else 86400)
        return int(start.timestamp()), int((start + length).replace(fold=1).timestamp()) - 1
    except (ValueError, OverflowError) as error:
        raise ConfigError(f'a time such as "2030-05-17" or "2030-05-17 14:00" was expected, found {text!r}') from error


def version_at(versions: Sequence[int], text: str) -> int:
    """The newest one that is not later than this time. Raises ConfigError."""
    end = parse_time(text)[1]
    if earlier := [at for at in versions if at <= end]:
        return max(earlier)
    oldest = f"The oldest is of {format_time(min(versions))}" if versions else "There is none at all"
    raise ConfigError(f"there is no version of {text} or before. {oldest}.")
