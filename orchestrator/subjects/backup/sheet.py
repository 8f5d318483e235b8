"""The sheet that the owner keeps elsewhere. It is TOML, so that `init` reads it as it is, or typed in again."""

from __future__ import annotations

import codecs
import re
import tomllib
from pathlib import Path
from typing import Any

from attrs import frozen

from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.backup.nodes import BackupNodes, KnownBackups, NodeFailedError
from orchestrator.subjects.backup.section import BackupSection
from orchestrator.text.sanitize import sanitize_text
from orchestrator.text.write_toml import toml_key, toml_value
from states.health.last_tests import last_successes
from states.model.facts import ClusterFacts
from states.model.size_format import format_size
from states.subjects.backup.causes import BackupCause, diagnose
from states.subjects.backup.place import place_option
from states.subjects.backup.problems import back_up_now, explain_cause

HEADING = """\
# The backup of the file server {name}
#
# Keep this sheet away from the servers. Whoever has it can read all files.
#
# If both servers are lost, you need two with Debian, an unused disk in each{size},
# and a machine with orchestrate (the Python package drbd-orchestrate).{fencing}{access}
# Save the lines below as sheet.toml, and type:
#
#     orchestrate init --from-sheet sheet.toml USER@SERVER1 USER@SERVER2
#     orchestrate up --no-wait
#
# Clients used {addresses}. More: orchestrate explain fire

"""


@frozen
class SheetTrial:
    """Whether the sheet opens the repository; None if that could not be tried. `why`: follows "because". `task`: what a
    person has to do."""

    opens: bool | None
    why: str = ""
    task: str = "when a node answers,"

    @property
    def _sentence(self) -> str:
        what = "was not tried on the repository" if self.opens is None else "DOES NOT OPEN the repository"
        return f"This sheet {what}, because {self.why}."

    def as_comment(self) -> str:
        """The first lines of the sheet, because a warning on a terminal is soon forgotten."""
        return "" if self.opens else f"# {self._sentence}\n#\n"

    def as_warning(self, place: str) -> str:
        """The warning for a sheet that is not known to open the repository."""
        again = " ".join(("orchestrate backups sheet", *place_option(place)))
        return f"warning: {self._sentence}\n  next: {self.task} print it again: {again}"


async def try_repository(nodes: BackupNodes, known: KnownBackups) -> SheetTrial:
    """Let a node open the repository with the secrets of the sheet."""
    try:
        await nodes.call(nodes.reader(known), "the trial of the sheet", "try_repository")
    except NodeFailedError as error:
        cause, seen = diagnose(error.failure)
        if cause in (BackupCause.MISSING, BackupCause.BLANK_DISK) and known.record.backup is None:
            return SheetTrial(None, "there is no repository yet", f"after `{' '.join(back_up_now(nodes.place))}`,")
        why, task = explain_cause(cause, error.failure.node, nodes.place)
        why += f": {sanitize_text(seen)}" if cause is BackupCause.UNKNOWN else ""
        is_wrong = cause in (BackupCause.WRONG_PASSWORD, BackupCause.LOGIN_REFUSED, BackupCause.MISSING)
        return SheetTrial(False if is_wrong else None, why, f"{task}. Then")
    return SheetTrial(True)


async def try_and_note_sheet(nodes: BackupNodes, known: KnownBackups) -> SheetTrial:
    """A sheet that may open the repository ends the warning that there is none. Raises NodeFailedError."""
    trial = await try_repository(nodes, known)
    if trial.opens is not False:
        await nodes.keep(await nodes.read(known.copies), sheet=nodes.section.sheet_digest)
    return trial


def render_sheet(config: Config, used_bytes: int | None, place: str = "") -> str:
    """Return the text of the sheet, with the secrets. `used_bytes`: of the last backup."""
    section = config.backup_places[place]
    needs = {
        "/": "mount the repository's folder",
        "s": "let root log in to the repository's server, as `orchestrate explain sftp` says",
    }
    by_hand = section.repository.startswith(("/", "sftp:"))
    heading = HEADING.format(
        name=config.cluster.name,
        size=f" (the files take {format_size(used_bytes / 1024)})" if used_bytes else "",
        fencing="\n# If both are to serve again, each one needs a BMC." if config.has_gfs2 else "",
        access=f"\n# On {'the first server' if section.node else 'both servers'}, {needs[section.repository[0]]}."
        if by_hand
        else "",
        addresses=" and ".join(config.samba_addresses) or "the addresses of the servers",
    )
    keys = {"repository": section.repository, "password": section.password}
    keys |= {f"environment.{toml_key(name)}": value for name, value in section.environment.items()}
    return heading + "[backup]\n" + "".join(f"{key} = {toml_value(value)}\n" for key, value in keys.items())


def lines_for_first_backup(config: Config, facts: ClusterFacts) -> list[str]:
    """Return the lines that `up` prints last until the pair has a backup."""
    if not config.backup.repository or config.backup.restore or "backup" in last_successes(facts):
        return []
    by_itself = config.supervise.on_nodes and config.backup.at
    first = (
        "The supervisor begins the first backup when the pair is at rest. To begin or follow it now"
        if by_itself
        else "To make the first backup"
    )
    return [
        f"{first}: orchestrate backups now",
        "To print the sheet that you need after a fire: orchestrate backups sheet",
    ]


def read_sheet(path: Path) -> BackupSection:
    """Read the repository and its secrets from a sheet. Raises ConfigError, which quotes nothing of the file."""
    try:
        table = _parse_sheet(path.read_bytes()).get("backup")
    except OSError as error:
        raise ConfigError(f"{path} cannot be read: {error.strerror}") from error
    except UnicodeDecodeError:
        raise ConfigError(f"{path} is no text in UTF-8") from None  # the error holds the secrets
    except tomllib.TOMLDecodeError as error:
        raise ConfigError(
            f"{path} has a mistake ({str(error).rpartition('(')[2]}\n  Compare it with the sheet"
        ) from None
    table = table if isinstance(table, dict) else {}
    repository, password, environment = table.get("repository"), table.get("password"), table.get("environment", {})
    variables = environment.values() if isinstance(environment, dict) else [None]
    if not all(isinstance(one, str) for one in (repository, password, *variables)):
        raise ConfigError(f'{path} needs the lines [backup], repository = "..." and password = "...", as on the sheet')
    section = BackupSection(str(repository), str(password), environment)
    for problem in section.access_problems():
        raise ConfigError(f"{path}: {problem}")
    return section


def _parse_sheet(data: bytes) -> dict[str, Any]:
    """Parse the sheet as TOML, and undo what a mail program or a word processor has changed, because the owner cannot
    see all such changes.

    No value is changed, and each line keeps its number for an error."""
    text = data.decode("utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
    text = re.sub(r"\r\n?", "\n", text)
    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError:
        text = re.sub(r"(?m)^[> \t\xa0]+|[ \t\xa0]+$", "", text)
    text = re.sub(r"(?ms)\A.*?(?=^\[backup]$)", lambda above: "\n" * above[0].count("\n"), text)
    text = re.sub(r'(?m)^([\w.]+)[ \xa0]*=[ \xa0]*(\n?)["\u201c\u201e](.*)["\u201c\u201d]$', r'\1 = "\3"\2', text)
    return tomllib.loads(re.sub(r'(?<="\n)[^="]*\Z', "", text))  # without a signature
