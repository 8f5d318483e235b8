"""The page over real sockets: what is served, to whom it is refused, and events that come when something changes."""

from __future__ import annotations

import datetime as dt
import ipaddress
import json
import re
import ssl
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from io import StringIO
from pathlib import Path
from typing import Any

import anyio
import httpx
import pytest
from anyio.abc import ByteStream
from attrs import define, evolve
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from orchestrator.config.supervise import PageSection
from orchestrator.logs import BackgroundLogWriter, LogFormat
from orchestrator.probes.set_up import status_page_access_findings
from orchestrator.supervisor.listeners import http_server
from orchestrator.supervisor.listeners.http_server import HttpRequest, HttpServer, is_loopback
from orchestrator.supervisor.listeners.metrics import MetricsListener, SnapshotBoard
from orchestrator.web import PageAccessGuard, StatusWebSite
from orchestrator.web.site import static_file_names
from states.subjects.ransomware.incident import Client, RansomwareIncident
from states.subjects.ransomware.problems import ransomware_problem
from tests.supervisor.pictures import SPLIT, START, cluster, snapshot
from tests.support.stack_cluster import away, facts_of

pytestmark = pytest.mark.anyio
PASSWORD = "correct horse battery"  # noqa: S105 - of a server that lives as long as its test


@pytest.fixture(params=["asyncio", "trio"])
def anyio_backend(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@define
class Serving:
    """A server that serves one cluster. `verify`: what its clients trust."""

    metrics: MetricsListener
    board: SnapshotBoard
    url: str
    verify: Any = True

    def client(self, **more: Any) -> httpx.AsyncClient:
        return httpx.AsyncClient(base_url=self.url, verify=self.verify, **more)


@asynccontextmanager
async def serving(folder: Path, doorman: PageAccessGuard | None = None, verify: Any = True) -> AsyncIterator[Serving]:
    config, board, doorman = cluster(folder), SnapshotBoard(), doorman or PageAccessGuard()
    with BackgroundLogWriter(StringIO(), LogFormat.JSON) as told:
        site = StatusWebSite(board, lambda: START, doorman)
        async with anyio.create_task_group() as group:
            _, port = await group.start(
                HttpServer("127.0.0.1:0", board, lambda: START, told.log, site, doorman.tls_context_factory).run
            )
            metrics = MetricsListener(board, config)
            metrics.on_snapshot(snapshot(config))
            yield Serving(
                metrics, board, f"{'https' if doorman.tls_context_factory else 'http'}://127.0.0.1:{port}", verify
            )
            group.cancel_scope.cancel()


async def test_the_page_brings_all_it_needs_and_allows_nothing_else(tmp_path: Path) -> None:
    async with serving(tmp_path) as server, server.client() as client:
        sizes = 0
        for name in ("", "machines.json", *static_file_names()):
            answer = await client.get(f"/{name}")
            assert answer.status_code == 200, name
            assert answer.headers["content-security-policy"].startswith("default-src 'none'; script-src 'self'; ")
            assert answer.headers["x-content-type-options"] == "nosniff"
            assert "http://" not in answer.text.replace("http://www.w3.org/", ""), "nothing comes from elsewhere"
            sizes += len(answer.content) if name else 0
        assert sizes < 110 * 1024
        assert (await client.get("/metrics")).status_code == 200
        for wrong in ("/page.py", "/../site.py", "/files/page.js", "/events/x", "/%2e%2e/site.py"):
            assert (await client.get(wrong)).status_code == 404, wrong
        assert (await client.post("/", content=b"x")).status_code == 405
        assert (await client.head("/")).content == b""


@define
class Listener:
    """An open page: what it was answered, and its events one after the other."""

    stream: ByteStream
    head: str = ""
    _rest: str = ""

    async def _until(self, end: str) -> str:
        while end not in self._rest:
            self._rest += (await self.stream.receive()).decode()
        found, _, self._rest = self._rest.partition(end)
        return found

    async def next(self) -> tuple[str, Any]:
        """The next event that has a name."""
        while True:
            lines = dict(line.split(": ", 1) for line in (await self._until("\n\n")).splitlines())
            if "event" in lines:
                return lines["event"], json.loads(lines["data"])


@asynccontextmanager
async def listening(server: Serving, headers: str = "") -> AsyncIterator[Listener]:
    host, _, port = server.url.rpartition("/")[2].partition(":")
    async with await anyio.connect_tcp(host, int(port)) as stream:
        await stream.send(f"GET /events HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n".encode())
        found = Listener(stream)
        found.head = await found._until("\r\n\r\n")
        yield found


async def test_a_change_is_told_at_once_and_only_what_has_changed(tmp_path: Path) -> None:
    config = cluster(tmp_path)
    async with serving(tmp_path) as server, listening(server) as page:
        assert "200 OK\r\nContent-Type: text/event-stream" in page.head
        with anyio.fail_after(30):
            assert [(await page.next())[0] for _ in range(3)] == ["clusters", "cluster", "now"]
            began = anyio.current_time()
            server.metrics.on_snapshot(snapshot(config, away(facts_of(config)), alarms=(SPLIT,)))
            name, rows = await page.next()
            assert anyio.current_time() - began < 3, "it has waited for the heartbeat"
            assert (name, rows["rows"][0]["need"]) == ("clusters", "now")
            name, seen = await page.next()
            assert name == "cluster"
            assert [one["key"] for one in seen["alarms"]] == [SPLIT.key]
            assert "moves" not in seen, "nothing has moved"
            assert (await page.next())[0] == "now"
            server.board.remove_snapshot(config.cluster.name)
            assert (await page.next())[1]["gone"] == [config.cluster.name]


@pytest.mark.parametrize("has_password", [False, True])
async def test_names_of_people_and_files_are_only_for_somebody_who_has_logged_in(tmp_path, has_password):
    (tmp_path / "password").write_text(PASSWORD)
    incident = RansomwareIncident("1", START, START, "nas01", Client("bob", "10.0.0.7"), 20, ("files/salaries.ods",))
    async with serving(tmp_path, PageAccessGuard(tmp_path / "password" if has_password else None)) as server:
        server.metrics.on_snapshot(snapshot(cluster(tmp_path), alarms=(ransomware_problem("r0", [incident], {}, str),)))
        async with listening(server, f"Authorization: Bearer {PASSWORD}\r\n") as page, server.client() as client:
            seen = json.dumps([await page.next() for _ in range(3)])
            seen += (await client.get("/metrics")).text
    assert ("ransomware" in seen, "bob" in seen, "salaries" in seen) == (True, has_password, has_password)


async def test_pages_that_stay_open_leave_room_for_the_metrics(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(http_server, "MOST_STREAMS", 2)
    monkeypatch.setattr(http_server, "MOST", 2)
    async with serving(tmp_path) as server, server.client() as client:
        with anyio.fail_after(30):
            async with listening(server) as one, listening(server) as two:
                assert [(await each.next())[0] for each in (one, two)] == ["clusters", "clusters"]
                third = await client.get("/events")
                assert (third.status_code, third.headers["retry-after"]) == (503, "5")
                assert (await client.get("/metrics")).status_code == 200
            while True:  # who has left makes room
                async with listening(server) as again:
                    if "200 OK" in again.head:
                        break


async def test_only_four_pages_of_one_client_keep_their_connections(tmp_path: Path) -> None:
    async with serving(tmp_path) as server, server.client() as client, AsyncExitStack() as pages:
        with anyio.fail_after(30):
            for _ in range(4):
                await (await pages.enter_async_context(listening(server))).next()
            fifth = await client.get("/events")
        assert re.findall("^event: (.*)", fifth.text, re.MULTILINE) == ["clusters", "cluster", "now", "pause"]
        assert server.board.open_pages == 4


async def test_an_open_page_gets_nothing_more_after_a_change_of_the_password(tmp_path: Path) -> None:
    (tmp_path / "password").write_text(PASSWORD)
    async with (
        serving(tmp_path, PageAccessGuard(tmp_path / "password")) as server,
        listening(server, f"Authorization: Bearer {PASSWORD}\r\n") as page,
    ):
        with anyio.fail_after(30):
            assert [(await page.next())[0] for _ in range(3)] == ["clusters", "cluster", "now"]
            (tmp_path / "password").write_text(f"not the {PASSWORD}")
            server.metrics.on_snapshot(snapshot(cluster(tmp_path), alarms=(SPLIT,)))
            assert (await page.next())[0] == "logged-out"
            with pytest.raises(anyio.EndOfStream):
                await page.next()


async def test_a_bug_in_a_page_ends_nothing_else(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def breaks(*_: object) -> None:
        raise AttributeError("a bug")

    async with serving(tmp_path) as server, server.client() as client:
        monkeypatch.setattr("orchestrator.web.event_stream.cluster_page_sections", breaks)
        with anyio.fail_after(30):
            async with listening(server) as page:
                assert (await page.next())[0] == "clusters"
                with pytest.raises((anyio.EndOfStream, anyio.BrokenResourceError)):
                    await page.next()
            assert (await client.get("/metrics")).status_code == 200


async def test_without_a_password_only_this_machine_sees_it() -> None:
    door = PageAccessGuard()
    near = {b"host": b"localhost:9943"}
    assert door.denial_for_request(HttpRequest(b"GET", "/", headers=near)) is None
    assert door.denial_for_request(HttpRequest(b"GET", "/", headers={b"host": b"[::1]:9943"})) is None
    for request in (
        HttpRequest(b"GET", "/", headers=near, near=False),
        HttpRequest(b"GET", "/", headers={b"host": b"evil.example:9943"}),
        HttpRequest(b"GET", "/"),
        HttpRequest(b"GET", "/", headers={b"host": b"127.0.0.1.evil.example"}),
    ):
        refused = door.denial_for_request(request)
        assert refused is not None
        assert refused.status == 403
        assert b"cluster.toml" in refused.body
    assert all(map(is_loopback, ("127.0.0.2", "::1", "::ffff:127.0.0.1")))
    assert not any(map(is_loopback, ("192.0.2.1", "0.0.0.0", "")))  # noqa: S104 - compared, not listened on


async def test_a_password_is_asked_for_over_tls(tmp_path: Path) -> None:
    door, trust = secured(tmp_path)
    async with serving(tmp_path, door, trust) as server:
        async with server.client() as client:
            asked = await client.get("/")
            assert (asked.status_code, asked.headers["www-authenticate"][:5]) == (401, "Basic")
            assert (await client.get("/events")).status_code == 401
            assert (await client.get("/metrics")).status_code == 200, "as it was before there was a page"
            for header in ("Basic x", "Basic", "Bearer", f"Basic {PASSWORD}", "Bearer correct horse"):
                assert (await client.get("/", headers={"Authorization": header})).status_code == 401, header
            assert (await client.get("/", headers={"Authorization": f"Bearer {PASSWORD}"})).status_code == 200
        async with server.client(auth=("anybody", PASSWORD)) as client:
            assert (await client.get("/")).status_code == 200
        with pytest.raises(httpx.HTTPError):
            async with httpx.AsyncClient() as client:
                await client.get(server.url.replace("https", "http"))
    elsewhere = HttpRequest(
        b"GET", "/", headers={b"authorization": f"Bearer {PASSWORD}".encode()}, near=False, secret=False
    )
    refused = evolve(door, certificate=None).denial_for_request(elsewhere)
    assert refused is not None
    assert b"without TLS" in refused.body


async def test_check_says_what_keeps_the_page_from_others(tmp_path: Path) -> None:
    config = cluster(tmp_path)
    secured(tmp_path)

    def found(listen: str, *page: str) -> list[str]:
        section = evolve(config.supervise, listen=listen, page=PageSection(*page))
        return [
            f"{one.severity.weight} {one.evidence}"
            for one in status_page_access_findings(evolve(config, supervise=section))
        ]

    assert found("127.0.0.1:9943") == found("[::1]:9943") == found("") == []
    assert found("0.0.0.0:9943") == [
        'note listen = "0.0.0.0:9943", and no token_file and no certificate in [supervise.page]'
    ]
    assert found("0.0.0.0:9943", "password", "page.pem") == []
    (tmp_path / "short").write_text("1234\n")
    (short,) = found("127.0.0.1:9943", "short")
    assert "has 4 characters, and at least 12 are needed" in short
    (missing,) = found("127.0.0.1:9943", "password", "nothing.pem")
    assert missing.startswith("problem")


def secured(folder: Path) -> tuple[PageAccessGuard, ssl.SSLContext]:
    """A password, a certificate for 127.0.0.1, and a client that trusts it."""
    key = ec.generate_private_key(ec.SECP256R1())
    name, now = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "page")]), dt.datetime.now(dt.UTC)
    address = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(now - dt.timedelta(days=1))
        .not_valid_after(now + dt.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([address]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    text = made.public_bytes(serialization.Encoding.PEM)
    plain = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (folder / "page.pem").write_bytes(text + plain)
    (folder / "password").write_text(f"{PASSWORD}\n")
    return PageAccessGuard(folder / "password", folder / "page.pem"), ssl.create_default_context(cadata=text.decode())
