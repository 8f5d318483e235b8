"""Sends an alert with a command, a webhook, the machine's own sendmail, or Apprise.

The webhook is signed as Standard Webhooks says (headers webhook-id, webhook-timestamp, webhook-signature:
HMAC-SHA256 of `id.timestamp.body`), so that any of its libraries verifies it. Secrets and the webhook's path never
get into a message or a log.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import json
import re
import shutil
import signal
import ssl
import sys
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from email.message import EmailMessage
from email.utils import format_datetime
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

import anyio
from anyio.lowlevel import RunVar
from attrs import evolve

from orchestrator.advice_output import add_config_flag_to_commands
from orchestrator.config import Config
from orchestrator.names.resolve import resolve_host
from orchestrator.supervisor.listeners.alerts import (
    LIMIT,
    AlertChannel,
    AlertMessage,
    DeliveryUnknownError,
    NotDeliveredError,
    Send,
    alert_id,
    format_iso_time,
)
from orchestrator.supervisor.listeners.subprocess_with_timeout import run_local_program
from orchestrator.text.redact import UNREAD_PREFIX, redact_secrets
from orchestrator.text.sanitize import decode_and_sanitize
from states.model.problem import Severity, causes_first
from states.watch.alert_schedule import Alert, AlertPhase

if TYPE_CHECKING:
    import httpx

SENDMAIL = ("/usr/sbin/sendmail", "-i")
WEBHOOK_KEY_PREFIX = "whsec_"
APPRISE_PROGRAM = (
    "import json, sys; request = json.load(sys.stdin); sys.path[:] = request['path']; "
    "from orchestrator.supervisor.listeners.apprise_process import main; main(request)"
)
"""It gets this process's `sys.path`, so that it finds the same packages however they were installed."""
APPRISE_PROCESSES_PER_URL = 2
"""Forty clusters that share a URL and fail together must not start forty processes."""
APPRISE_TURN_SECONDS = 7.0
"""For which a message waits for one of these. The rest of an attempt's LIMIT belongs to the process."""
_APPRISE_TURNS: RunVar[dict[str, anyio.Semaphore]] = RunVar("apprise turns")


def create_channels(config: Config, clock: Callable[[], float], log: Any) -> tuple[AlertChannel, ...]:
    """The channels that [supervise.alerts] names."""
    for problem in alert_config_problems(config):
        log.warning("alerts_will_not_get_out", seen=problem)
    return tuple(
        AlertChannel(name, config.cluster.name, send, clock, log, config.path.absolute())
        for name, send in senders_by_channel(config).items()
    )


def senders_by_channel(config: Config) -> dict[str, Send]:
    """How each channel delivers a message. Every URL of Apprise is a channel, so that it has a queue of its own."""
    section = config.supervise.alerts
    ways: dict[str, Send] = {}
    if section.command:
        ways["command"] = partial(send_by_command, section.command)
    if section.webhook:
        ways["webhook"] = Webhook(
            section.webhook, config.resolve_path(section.webhook_secret_file) if section.webhook_secret_file else None
        )
    if section.mail_to:
        ways["mail"] = partial(send_by_mail, section.mail_from, section.mail_to)
    schemes = Counter[str]()
    for url in section.apprise:
        name = "apprise" if url.startswith(UNREAD_PREFIX) else f"apprise-{url.partition('://')[0].lower()}"
        schemes[name] += 1
        ways[name if schemes[name] == 1 else f"{name}-{schemes[name]}"] = partial(send_by_apprise, url)
    return ways


def alert_config_problems(config: Config) -> list[str]:
    """What will prevent alerts from being sent, as far as this machine shows it in advance."""
    section = config.supervise.alerts
    programs = [("command", section.command[0])] if section.command else []
    programs += [("mail_to", SENDMAIL[0])] if section.mail_to else []
    found = [
        f"supervise.alerts.{key}: {program} is no program here"
        for key, program in programs
        if shutil.which(program) is None
    ]
    found += [
        f"supervise.alerts.{key}: a URL was {url}"
        for key, url in (("webhook", section.webhook), *(("apprise", one) for one in section.apprise))
        if url.startswith(UNREAD_PREFIX)
    ]
    if section.apprise and find_spec("apprise") is None:
        found.append("supervise.alerts.apprise: the Python package apprise is not installed here")
    if section.webhook_secret_file:
        path = config.resolve_path(section.webhook_secret_file)
        try:
            read_webhook_secret(path)
            if path.stat().st_mode & 0o077:
                found.append(f"supervise.alerts.webhook_secret_file: others may read it: chmod 600 {path}")
        except (NotDeliveredError, OSError) as error:
            found.append(f"supervise.alerts.{error}")
    return found


# -- a command ---------------------------------------------------------------------------------------------------------


async def send_by_command(argv: tuple[str, ...], message: AlertMessage) -> None:
    """Run the command with the document on its stdin. Exit 0 means delivered. It is killed after its time. Raises
    NotDeliveredError."""
    await _run_delivery_program(argv, message.json_body)


async def _run_delivery_program(argv: tuple[str, ...], stdin: bytes, name: str = "") -> None:
    seconds, name = LIMIT - 8, name or argv[0]
    try:
        code, stdout, stderr = await run_local_program(argv, stdin, seconds)
    except TimeoutError as error:
        raise DeliveryUnknownError(f"{name} did not end within {seconds:.0f} s") from error
    except OSError as error:
        why = f"this machine could not start `timeout` (coreutils): {error.strerror or error}"
        raise NotDeliveredError(f"{name}: {why}") from error
    if code < 0:
        raise NotDeliveredError(f"{name} was ended by {signal.Signals(-code).name.removeprefix('SIG')}")
    if code:
        said = decode_and_sanitize(stderr or stdout).strip().splitlines()
        raise NotDeliveredError(
            f"{name} ended with {code}: {redact_secrets(said[-1])[:200] if said else 'it said nothing'}"
        )


# -- a webhook ---------------------------------------------------------------------------------------------------------


def webhook_signature(secret: bytes, number: str, timestamp: int, body: bytes) -> str:
    """Standard Webhooks, symmetric: `v1,` and the HMAC-SHA256 in base64."""
    signed = b".".join((number.encode(), str(timestamp).encode(), body))
    return "v1," + base64.b64encode(hmac.new(secret, signed, hashlib.sha256).digest()).decode()


def read_webhook_secret(path: Path) -> bytes:
    """What is in the file: `whsec_` and base64, or any other text, taken as it is. Raises NotDeliveredError."""
    try:
        text = path.read_text().strip()
        secret = (
            base64.b64decode(text.removeprefix(WEBHOOK_KEY_PREFIX), validate=True)
            if text.startswith(WEBHOOK_KEY_PREFIX)
            else text.encode()
        )
    except OSError as error:
        raise NotDeliveredError(f"webhook_secret_file {path}: {error.strerror}") from error
    except (binascii.Error, UnicodeDecodeError) as error:
        raise NotDeliveredError(f"webhook_secret_file {path}: whsec_ and base64 was expected") from error
    if not secret:
        raise NotDeliveredError(f"webhook_secret_file {path}: it is empty")
    return secret


class Webhook:
    """Posts messages to a URL. The secret is read each time, so that it can be changed while we run."""

    def __init__(self, url: str, secret_file: Path | None) -> None:
        self._receiver = HttpReceiver(url, "the webhook")
        self._secret_file = secret_file

    async def __call__(self, message: AlertMessage) -> None:
        """Any 2xx is delivered. Raises NotDeliveredError."""
        body, stamp = message.json_body, int(message.sent)
        headers = {"content-type": "application/json", "webhook-id": message.number, "webhook-timestamp": str(stamp)}
        if self._secret_file is not None:
            headers["webhook-signature"] = webhook_signature(
                read_webhook_secret(self._secret_file), message.number, stamp, body
            )
        await self._receiver.request("POST", body, headers)


class HttpReceiver:
    """A URL that is a secret. `name`: what messages call it."""

    def __init__(self, url: str, name: str) -> None:
        self._url = url
        self._name = name
        self._trusted: ssl.SSLContext | None = None

    async def request(self, method: str, body: bytes, headers: dict[str, str]) -> None:
        """Returns if the answer is 2xx. Raises NotDeliveredError."""
        import httpx

        _require_url_was_read(self._url)
        try:
            url = httpx.URL(self._url)
            if url.scheme not in ("http", "https") or not url.host:
                raise NotDeliveredError(f"{self._name}'s URL is not one")
            answer = await self._send(method, url, body, headers)
        except (httpx.HTTPError, httpx.InvalidURL, OSError) as error:
            sent = isinstance(error, httpx.HTTPError) and not isinstance(
                error, httpx.ConnectError | httpx.ConnectTimeout
            )
            why = self._redact_url(f"{type(error).__name__}: {_first_error_text(error)}")
            raise (DeliveryUnknownError if sent else NotDeliveredError)(why) from error
        if not answer.is_success:
            raise NotDeliveredError(f"{self._name} answered {answer.status_code} {answer.reason_phrase}"[:200])

    async def _send(self, method: str, url: httpx.URL, body: bytes, headers: dict[str, str]) -> httpx.Response:
        """At the first of its addresses that takes the connection. What it says beside its status is not read."""
        import httpx

        if self._trusted is None:
            self._trusted = ssl.create_default_context()  # the machine's own certificate authorities
        headers = {**headers, "user-agent": "orchestrate", "host": url.netloc.decode()}
        there = await resolve_host(url.host, url.port or (443 if url.scheme == "https" else 80))
        async with httpx.AsyncClient(verify=self._trusted, timeout=LIMIT / 3, trust_env=False) as client:
            for last, address in ((one == there[-1], one) for one in there):
                at = url.copy_with(host=address)
                try:
                    async with client.stream(
                        method, at, content=body, headers=headers, extensions={"sni_hostname": url.host}
                    ) as answer:
                        return answer
                except (httpx.ConnectError, httpx.ConnectTimeout):
                    if last:
                        raise
        raise OSError("it has no address")

    def _redact_url(self, text: str) -> str:
        """The text without the URL, whose path is often a password."""
        return text.replace(self._url, self._name)[:200]


def _require_url_was_read(url: str) -> None:
    if url.startswith(UNREAD_PREFIX):
        raise NotDeliveredError(f"its URL was {url}")


def _first_error_text(error: BaseException | None) -> str:
    """The text of an error, or of the error that caused it, because on some backends only the innermost has a
    text."""
    while error is not None:
        if str(error):
            return str(error)
        error = error.__cause__ or error.__context__
    return "it did not say why"


# -- mail --------------------------------------------------------------------------------------------------------------


async def send_by_mail(sender: str, to: tuple[str, ...], message: AlertMessage) -> None:
    """Send one mail through the machine's own sendmail. Raises NotDeliveredError."""
    await _run_delivery_program((*SENDMAIL, "-f", sender, "--", *to), bytes(build_mail(sender, to, message)))


def build_mail(sender: str, to: tuple[str, ...], message: AlertMessage) -> EmailMessage:
    """A message as a mail. Mails about the same alarm form a thread."""
    made = EmailMessage()
    made["From"] = sender
    made["To"] = ", ".join(to)
    made["Subject"] = mail_subject(message)
    made["Date"] = format_datetime(datetime.fromtimestamp(message.sent, UTC))
    made["Message-ID"] = f"<{_sanitize_message_id(message.number)}@orchestrate>"
    made["References"] = " ".join(
        f"<{_short_hash(alert_id(message.cluster, one))}@orchestrate>" for one in message.alerts[:20]
    )
    made["Auto-Submitted"] = "auto-generated"
    if any(one.alarm.severity is Severity.CRITICAL and one.phase is not AlertPhase.CLEARED for one in message.alerts):
        made["Importance"] = "high"
    made.set_content(mail_body(message))
    return made


def mail_subject(message: AlertMessage) -> str:
    """The worst alarm, in one line."""
    return _headline(message, _causes_first(message)[0].alarm.what)


def _urgency(alert: Alert) -> tuple[bool, int]:
    return alert.phase is not AlertPhase.CLEARED, alert.alarm.severity.rank


def _causes_first(message: AlertMessage) -> tuple[Alert, ...]:
    """In the order of `status`. What has cleared comes last."""
    order = causes_first(one.alarm for one in message.alerts)
    return tuple(sorted(message.alerts, key=lambda one: (one.phase is AlertPhase.CLEARED, order.index(one.alarm))))


def _headline(message: AlertMessage, text: str) -> str:
    worst = max(message.alerts, key=_urgency)
    word = worst.alarm.severity.value.upper() if worst.phase is not AlertPhase.CLEARED else "cleared"
    more = f" (and {len(message.alerts) - 1} more)" if len(message.alerts) > 1 else ""
    return " ".join(f"[{message.cluster}] {word}: {text}{more}".split())[:200]


def mail_body(message: AlertMessage) -> str:
    """Every alert of a message, for people."""
    parts = []
    for one in _causes_first(message):
        status = "CORRECTED" if one.corrected else one.phase.value.upper()
        lines = [f"{status} ({one.alarm.severity.value}) {one.alarm.code}: {one.alarm.about}", f"  {one.alarm.what}"]
        if one.phase is not AlertPhase.CLEARED:
            lines += [
                f"  {word}: {said}" for word, said in (("seen", one.alarm.evidence), ("next", one.alarm.remedy)) if said
            ]
        lines.append(
            f"  since {format_iso_time(one.since)}"
            + (f", cleared {format_iso_time(one.at)}" if one.phase is AlertPhase.CLEARED else "")
        )
        parts.append("\n".join(lines))
    if message.dropped:
        parts.append(
            f"{message.dropped} older alerts were dropped: too many waited. `orchestrate status` says what is."
        )
    return add_config_flag_to_commands("\n\n".join(parts) + "\n", message.file)


def _short_hash(words: str) -> str:
    """A word of fixed length. A header's line has 78 characters, and a longer one would be encoded so that mail
    programs do not recognise it."""
    return hashlib.sha256(words.encode()).hexdigest()[:32]


def _sanitize_message_id(words: str) -> str:
    return "".join(letter if letter.isascii() and (letter.isalnum() or letter in ".-_") else "-" for letter in words)


# -- Apprise -----------------------------------------------------------------------------------------------------------


async def send_by_apprise(url: str, message: AlertMessage) -> None:
    """Have a process of its own deliver the message, because Apprise needs as much memory as a whole supervisor. The URL
    goes to its stdin. Raises NotDeliveredError."""
    _require_url_was_read(url)
    request = {
        "path": sys.path,
        "url": url,
        "whole": _notification(message),
        "each": [_notification(evolve(message, alerts=(one,), dropped=0)) for one in message.alerts],
    }
    turns = _APPRISE_TURNS.get({})
    _APPRISE_TURNS.set(turns)
    turn = turns.setdefault(url, anyio.Semaphore(APPRISE_PROCESSES_PER_URL))
    try:
        with anyio.fail_after(APPRISE_TURN_SECONDS):
            await turn.acquire()
    except TimeoutError as error:
        raise NotDeliveredError("alerts of other clusters are still being sent to this URL") from error
    try:
        await _run_delivery_program(
            (sys.executable, "-I", "-c", APPRISE_PROGRAM), json.dumps(request).encode(), "Apprise"
        )
    except NotDeliveredError as error:  # Apprise does not say whether the receiver has got the message
        raise DeliveryUnknownError(str(error)) from error
    finally:
        turn.release()


def _notification(message: AlertMessage) -> dict[str, str]:
    """A message in Apprise's terms. The worst alert comes first, because a service cuts a long text. The title has only
    names, because Teams reads a title as markup."""
    alerts = _causes_first(message)
    alarm = alerts[0].alarm
    kind = {Severity.CRITICAL: "failure", Severity.WARNING: "warning", Severity.NOTICE: "info"}[alarm.severity]
    return {
        "id": alert_id(message.cluster, alerts[0]),
        "title": _headline(message, re.sub(r"[^\w .,/-]", "?", f"{alarm.code} {alarm.about}")),
        "body": mail_body(evolve(message, alerts=alerts)),
        "type": "success" if alerts[0].phase is AlertPhase.CLEARED else kind,
    }
