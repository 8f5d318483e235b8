"""Decides who may see the page. People on this machine may. From elsewhere it takes a password, and TLS so that nobody
reads it on the way.

A browser asks for the password by itself (HTTP Basic); a script can send it as a bearer token.
"""

from __future__ import annotations

import base64
import binascii
import hmac
import ssl
from collections.abc import Callable
from pathlib import Path

from attrs import frozen

from orchestrator.config import Config
from orchestrator.supervisor.listeners.http_server import HttpRequest, HttpResponse, is_loopback

MIN_PASSWORD_LENGTH = 12
"""Characters of a password."""
BASIC_AUTH_HEADERS = ((b"WWW-Authenticate", b'Basic realm="orchestrate", charset="UTF-8"'),)
REMOTE_DENIED_PAGE = HttpResponse(
    403,
    b"""\
The page is not shown to other machines, because cluster.toml has no token_file and certificate in [supervise.page].
To see it from here: ssh -L 9943:localhost:9943 SUPERVISOR, then open http://localhost:9943/
""",
)
NO_TLS = HttpResponse(
    403,
    b"""\
The page is not shown to other machines without TLS, because its password could be read on the way.
To correct it: write certificate = "FILE" into [supervise.page] of cluster.toml.
""",
)
WRONG_HOST_PAGE = HttpResponse(
    403,
    b"""\
The page is shown here only as http://localhost or by this machine's loopback address, so that no other web page can read it.
To use another name: write token_file = "FILE" into [supervise.page] of cluster.toml.
""",
)
NO_PASSWORD = HttpResponse(
    503,
    b"""\
The page cannot be shown, because its password cannot be read.
To see why, type on the supervisor's machine: orchestrate check
""",
)


@frozen
class PageAccessGuard:
    """`token`: the file with the password. `certificate`, `key`: PEM files. None: not set."""

    token: Path | None = None
    certificate: Path | None = None
    key: Path | None = None

    @classmethod
    def from_config(cls, config: Config) -> PageAccessGuard:
        """As [supervise.page] says."""
        page = config.supervise.page
        token, certificate, key = (
            config.resolve_path(name) if name else None for name in (page.token_file, page.certificate, page.key)
        )
        return cls(token, certificate, key)

    @property
    def tls_context_factory(self) -> Callable[[], ssl.SSLContext] | None:
        """Reads the certificate. Raises OSError if it cannot be used."""
        return None if self.certificate is None else self._load_tls_context

    def _load_tls_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        if self.certificate is not None:
            context.load_cert_chain(self.certificate, self.key)
        return context

    def read_password(self) -> bytes:
        """Read the password. Raises OSError if there is none, or if it is too short to keep anybody out."""
        if self.token is None:
            raise OSError("no token_file in [supervise.page]")
        found = self.token.read_bytes().strip()
        if len(found) < MIN_PASSWORD_LENGTH:
            raise OSError(f"{self.token} has {len(found)} characters, and at least {MIN_PASSWORD_LENGTH} are needed")
        return found

    def denial_for_request(self, request: HttpRequest) -> HttpResponse | None:
        """Why this request gets no page; None if it may have it."""
        if self.token is None:
            host = request.headers.get(b"host", b"").decode("ascii", "replace")
            name = host if host.endswith("]") else host.rpartition(":")[0] or host
            return REMOTE_DENIED_PAGE if not request.near else None if is_loopback(name) else WRONG_HOST_PAGE
        if not request.secret:
            return NO_TLS
        try:
            wanted = self.read_password()
        except OSError:
            return NO_PASSWORD
        if hmac.compare_digest(_password_from_auth_header(request.headers.get(b"authorization", b"")), wanted):
            return None
        return HttpResponse(
            401, b"The page needs the password from token_file. Any user name will do.\n", headers=BASIC_AUTH_HEADERS
        )


def _password_from_auth_header(header: bytes) -> bytes:
    """The password of an Authorization header; empty if it has none."""
    kind, _, value = header.strip().partition(b" ")
    if kind.lower() == b"bearer":
        return value.strip()
    if kind.lower() != b"basic":
        return b""
    try:
        return base64.b64decode(value.strip(), validate=True).partition(b":")[2]
    except binascii.Error:
        return b""
