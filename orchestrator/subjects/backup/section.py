"""The sections [backup] and [backup_to.NAME] of cluster.toml."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from typing import Annotated
from urllib.parse import unquote

from attrs import field, frozen

from orchestrator.text.durations import DAYS, TIME_OF_DAY
from orchestrator.text.number_range import Range
from orchestrator.text.redact import UNREAD_PREFIX

LOGIN_IN_URL = re.compile(r"(?<=://)[^/:]*:(.*)@")
MISREAD_REPOSITORIES = {
    r"/dev/(?!shm/)": "a folder was expected, and no device. Mount the disk, and name a folder on it: orchestrate explain usb",
    r"//[^/]": "a folder was expected, and no SMB share. Use sftp:USER@HOST:/FOLDER, or mount the share and name its folder",
    r"rest:https?://.*([^\w.~!$&'()*+,;=:@%-]|%(?![0-9A-Fa-f]{2})).*@": (
        "percent-encoding was expected in the login, such as %2F for / and %25 for %, and %40 for an @ after the host"
    ),
    r"sftp:[^/@:]+:[^/].*@[^/]*:": "no password was expected, because SFTP logs in with a key: orchestrate explain sftp",
    r"sftp:(?!//)([^:]*$|[^:]*\[|[^:]*:\d+[:/])": (
        "sftp:USER@HOST:/FOLDER was expected, or with a port or an IPv6 address sftp://USER@HOST:PORT//FOLDER"
    ),
}
"""restic takes the first two for folders on the node. Of the others, it takes a part for the host, the port or the
folder, and its errors would then quote the password."""
BACKUP_TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
S3_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")


@frozen
class BackupSection:
    """[backup]: Where and when the pair [backs itself up](../guide/backup.md), with restic."""

    repository: str = field(default="", repr=False)  # a URL may have a password
    """As restic names it: `/FOLDER`, `sftp:USER@HOST:/FOLDER`, `rest:https://USER:PASSWORD@HOST/NAME` or
    `s3:HOST/BUCKET`. Empty: no backups. Values: text, a [secret](../guide/security.md#secrets-outside-clustertoml)."""
    password: str = field(default="", repr=False)
    """Encrypts the repository. **Without it, no backup can be read.** Values: text, a
    [secret](../guide/security.md#secrets-outside-clustertoml)."""
    environment: dict[str, str] = field(factory=dict, repr=False)
    """More variables for restic. S3 needs `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Values: table: name to text,
    each a [secret](../guide/security.md#secrets-outside-clustertoml)."""
    at: tuple[str, ...] = ("22:00",)
    """When a backup begins each day, in the supervisor's local time. Empty: only by `orchestrate backups now`.
    Values: times such as `"22:00"`."""
    upload_limit: Annotated[float, Range(0, 100_000)] = 0.0
    """How fast a backup may send. 0: no limit. Values: Mbit/s."""
    download_limit: Annotated[float, Range(0, 100_000)] = 0.0
    """How fast a trial restore may fetch. 0: as fast as `upload_limit`. Values: Mbit/s."""
    trial_days: Annotated[float, DAYS, Range(0, 366)] = 7.0
    """How often a backup is followed by a [trial restore](../guide/backup.md#know-that-it-works). 0: never."""
    trial_percent: Annotated[float, Range(0, 100)] = 2.0
    """How much of the repository each trial reads. The parts take turns. Values: percent."""
    trial_gigabytes: Annotated[float, Range(0, 1_000_000)] = 50.0
    """A trial reads less than `trial_percent` if that is more than this. 0: no limit. Values: GB."""
    restore: str = ""
    """The backup that `up` [restores onto a blank pair](../emergencies/fire.md) before it serves. `init --from-sheet`
    writes it. Values: a time that `orchestrate backups list` prints."""
    restore_from: str = ""
    """Where that backup is. Empty: in this section's repository. Values: NAME of a `[backup_to.NAME]`."""
    node: str = ""
    """The only node that reaches the repository, as with [a USB disk](../guide/backup.md#a-usb-disk). Empty: both do.
    Values: node name."""
    keep_days: Annotated[int, DAYS, Range(0, 36600)] = 0
    """Keep all backups of so many days, and [delete older ones](../guide/backup.md#deleting-old-backups). Only days
    with a backup count. 0: delete none."""
    keep_months: Annotated[int, Range(0, 1200)] = 0
    """Beside these, keep the last backup of so many months. Values: months."""

    @property
    def sheet_digest(self) -> str:
        """It changes with the password. It is short, so that it tells next to nothing about that."""
        return hashlib.sha256(self.password.encode()).hexdigest()[:4]

    @property
    def shown_repository(self) -> str:
        """The repository, without the login that its URL may have."""
        return LOGIN_IN_URL.sub("", self.repository)

    @property
    def minutes(self) -> tuple[int, ...]:
        """`at` as minutes of the day."""
        times = (re.fullmatch(TIME_OF_DAY, one) for one in self.at)
        return tuple(60 * int(found[1]) + int(found[2]) for found in times if found)

    @property
    def secrets(self) -> tuple[str, ...]:
        """The texts that nothing may show, the longest first."""
        found = {
            self.password,
            *(form for one in LOGIN_IN_URL.findall(self.repository) for form in (one, unquote(one))),
        }
        found |= {one for name, one in self.environment.items() if re.search("PASS|SECRET|KEY|TOKEN", name)}
        return tuple(sorted(filter(None, found), key=len, reverse=True))

    def problems(self, mounts: Mapping[str, str]) -> Iterator[str]:
        """Yield the mistakes in this section, each as `key: what was expected`. `mounts`: the mount points of the
        replicated file systems."""
        if self == BackupSection():
            return
        yield from self.access_problems()
        if not mounts:
            yield "backup: a [service.NAME] with a `mount` was expected in this file, or a [filesystem.NAME]"
        if any(f"{self.repository}/".startswith(f"{mount}/") for mount in mounts.values()):
            yield "backup.repository: a place outside the replicated disk was expected"
        if self.keep_months and not self.keep_days:
            yield "backup.keep_months: `keep_days` was expected beside it, such as keep_days = 30"
        if len(self.minutes) < len(self.at):
            yield f'backup.at: times like ["12:30", "22:00"] were expected, found {list(self.at)}'
        if self.restore and not re.fullmatch(BACKUP_TIME, self.restore, re.ASCII):
            yield f'backup.restore: a time like "2026-01-31T21:00:00Z" was expected, found {self.restore!r}'

    def access_problems(self) -> Iterator[str]:
        """Yield the mistakes in the keys that open the repository. No message quotes a value."""
        if not re.fullmatch(f"(/|sftp:|rest:https?://|s3:|{UNREAD_PREFIX})[^\\x00-\\x1f]+", self.repository):
            yield "backup.repository: a folder was expected, or a place that begins with sftp:, rest:https:// or s3:"
        for mistake, expected in MISREAD_REPOSITORIES.items():
            if re.match(mistake, self.repository, re.ASCII):
                yield f"backup.repository: {expected}"
        if not re.fullmatch(r"[^\x00-\x1f]+", self.password):
            yield "backup.password: a password on one line was expected. To make one: openssl rand -hex 16"
        for name, value in self.environment.items():
            is_ours = name.startswith(("RESTIC_PASSWORD", "RESTIC_REPOSITORY"))
            if is_ours or "\0" in value or not re.fullmatch(r"[A-Za-z_]\w*", name, re.ASCII):
                yield "backup.environment: variables were expected that name neither the repository nor its password"
        if self.repository.startswith("s3:") and not all(map(self.environment.get, S3_KEYS)):
            yield f"backup.environment: S3 needs {' and '.join(S3_KEYS)}"


@frozen
class FurtherBackupSection(BackupSection):
    """[backup_to.NAME]: [One more place](../guide/backup.md#several-places) for backups, beside that of `[backup]`."""
