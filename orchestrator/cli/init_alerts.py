"""The question of `orchestrate init` about alerts, and the lines of cluster.toml for its answer."""

from __future__ import annotations

import re

from orchestrator.errors import ConfigError
from orchestrator.text.write_toml import toml_value

NOWHERE = "nowhere"
MAIL_URL = "mailtos://USER:PASSWORD@HOST:587?from=nas@example.com&to=you@example.com"
QUESTION = f"""\
The servers can tell you when something fails. Type one of these, or `nowhere`:
  ntfys://HOST/TOPIC for a phone, or another URL of Apprise
  {MAIL_URL} for mail
  https://HOST/PATH for a webhook
Where shall alerts go"""


def alerts_table(answer: str) -> str:
    """Return the [supervise.alerts] table for an answer; "" for `nowhere`. Raises ConfigError without quoting the
    answer, which may hold a password."""
    if answer.lower() in (NOWHERE, "none"):
        return ""
    if re.fullmatch(r"[^\s:@]+@[^\s:@]+", answer):
        raise ConfigError(f"a new server has no program that sends mail. Name your mail server: {MAIL_URL}")
    if not re.fullmatch(r"[A-Za-z0-9]{1,32}://\S+", answer):
        raise ConfigError("a URL without spaces, such as ntfys://HOST/TOPIC, or `nowhere` was expected")
    url = toml_value(answer)
    line = f"webhook = {url}" if answer.startswith(("http://", "https://")) else f"apprise = [{url}]"
    return f"\n[supervise.alerts]\n{line}\n"


def remark_on_alerts(table: str) -> str:
    """Return what the owner should know or do about the alerts."""
    if table:
        return "After `up`, try the alerts: orchestrate test-alert"
    return "Nobody is told if something fails. To add alerts later: orchestrate explain 'how they are sent'"
