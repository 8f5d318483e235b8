"""The questions of `orchestrate init` about alerts and backups, and the lines of cluster.toml for their answers."""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator

from orchestrator.errors import ConfigError
from orchestrator.text.write_toml import toml_value

NOWHERE, LATER = "nowhere", "later"
"""After LATER, `status` goes on warning."""
MAIL_URL = "mailtos://USER:PASSWORD@HOST:587?from=nas@example.com&to=you@example.com"
ALERTS_QUESTION = f"""\
The servers can tell you when something fails. Type one of these, `later`, or `nowhere`:
  ntfys://HOST/TOPIC for a phone, or another URL of Apprise
  {MAIL_URL} for mail
  https://HOST/PATH for a webhook
Where shall alerts go"""
BACKUPS_QUESTION = """\
The second server is no backup: it burns in the same room. Type a repository of restic, `later`, or `nowhere`:
  rest:https://USER:PASSWORD@HOST:8000/nas for restic's REST server
  sftp:USER@HOST:/backups/nas for any machine with SSH
Where shall the nightly backup go"""


def alerts_table(answer: str) -> str | None:
    """Return the [supervise.alerts] table for an answer; "" for `nowhere`, and None for `later`. Raises ConfigError without quoting the
    answer, which may hold a password."""
    if answer.lower() in (NOWHERE, "none", LATER):
        return None if answer.lower() == LATER else ""
    if re.fullmatch(r"[^\s:@]+@[^\s:@]+", answer):
        raise ConfigError(f"a new server has no program that sends mail. Name your mail server: {MAIL_URL}")
    if not re.fullmatch(r"[A-Za-z0-9]{1,32}://\S+", answer):
        raise ConfigError("a URL without spaces, such as ntfys://HOST/TOPIC, or `later` was expected")
    url = toml_value(answer)
    line = f"webhook = {url}" if answer.startswith(("http://", "https://")) else f"apprise = [{url}]"
    return f"\n[supervise.alerts]\n{line}\n"


def backup_table(answer: str) -> str | None:
    """As `alerts_table`, for [backup]. The password is a new one."""
    if answer.lower() in (NOWHERE, "none", LATER):
        return None if answer.lower() == LATER else ""
    if not re.fullmatch(r"(rest|sftp):\S+|/.*", answer):
        raise ConfigError("rest:URL, sftp:USER@HOST:/FOLDER, /FOLDER or `later` was expected. S3 is set up later")
    return f"\n[backup]\nrepository = {toml_value(answer)}\npassword = {toml_value(secrets.token_urlsafe(24))}\n"


def safeguard_lines(alerts: str | None, backup: str | None) -> str:
    """Return the lines that follow those of [supervise]. Each table is "" if it was declined, and None if it was put
    off."""
    declined = [name for name, table in (("alerts", alerts), ("backup", backup)) if table == ""]
    return f"without = {toml_value(declined)}\n" * bool(declined) + (alerts or "") + (backup or "")


def remarks_on_safeguards(alerts: str | None, backup: str | None) -> Iterator[str]:
    """Yield what the owner should know or do about them."""
    if alerts:
        yield "After `up`, try the alerts: orchestrate test-alert"
    else:
        yield "Nobody is told if something fails. To add alerts later: orchestrate explain 'how they are sent'"
    if backup:
        yield "The backup has a new password. After `up`, print it, and keep it elsewhere: orchestrate backups sheet"
    else:
        yield "The files have no backup. To add one later: orchestrate explain backup"
