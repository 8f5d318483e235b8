"""Records in a real DNS server's zone: added, taken away, and everybody else's left alone; every way it can fail,
said."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import anyio
import pytest
from attrs import evolve

from fixtures.bind import KEY_NAME, SECRET, ZONE, Bind
from fixtures.sshd import LOCALHOST, free_port
from orchestrator.config.supervise import ALGORITHMS, NamesSection
from orchestrator.names import AddressRecordUpdate, NamePublishError
from orchestrator.names.dns_update import DnsUpdateBackEnd, parse_tsig_secret
from orchestrator.probes.set_up import stray_dns_address_findings
from tests.names.dns_support import ips, records
from tests.names.pictures import FIRST, NAME, SECOND, SECOND6, configured
from tests.support.stack_cluster import PLAIN, loaded

pytestmark = pytest.mark.anyio
FOREIGN = "198.51.100.7"


def at(bind: Bind, **changes: Any) -> DnsUpdateBackEnd:
    section = NamesSection("dns", NAME, ZONE, LOCALHOST, bind.port, KEY_NAME, str(bind.key_file), ttl=7)
    return DnsUpdateBackEnd(evolve(section, **changes), bind.key_file)


async def test_what_is_wanted_is_there_and_what_is_not_is_gone(bind: Bind) -> None:
    server = at(bind)
    assert await server.read_addresses() == frozenset()
    await server.publish_records(records(FIRST, SECOND, SECOND6))
    assert bind.addresses(NAME) == {FIRST, SECOND, SECOND6}
    assert bind.ttl(NAME) == 7
    await server.publish_records(records(FIRST))
    assert bind.addresses(NAME) == {FIRST}
    assert await server.read_addresses() == ips(FIRST)
    await server.publish_records(records())
    assert bind.addresses(NAME) == set()


async def test_records_of_others_stay(new_bind: Callable[..., Bind]) -> None:
    bind = new_bind(f"nas 60 A {FOREIGN}", f"nas 60 A {SECOND}", 'nas 60 TXT "hands off"')
    server = at(bind)
    await server.publish_records(records(FIRST))
    assert bind.addresses(NAME) == {FIRST, FOREIGN}
    assert await server.read_addresses() == ips(FIRST, FOREIGN)
    await server.publish_records(records())
    assert bind.addresses(NAME) == {FOREIGN}


async def test_the_same_once_more_changes_nothing(bind: Bind) -> None:
    server = at(bind)
    await server.publish_records(records(FIRST))
    before = bind.serial()
    await server.publish_records(records(FIRST))
    assert bind.serial() == before
    await server.publish_records(records(SECOND))
    assert bind.serial() > before


async def failing(server: DnsUpdateBackEnd, what: AddressRecordUpdate | None = None) -> tuple[str, str]:
    with pytest.raises(NamePublishError) as caught:
        await server.publish_records(what or records(FIRST))
    return str(caught.value), caught.value.remedy


@pytest.mark.parametrize(
    ("changes", "text", "said"),
    [
        ({"key_name": "somebody"}, SECRET, "it does not know the key somebody"),
        ({}, "d3Jvbmc=", "the signature by orchestrate is wrong"),
        ({}, "not base64!", "holds no key"),
        ({"zone": "example.net", "name": "nas.example.net"}, SECRET, "refuses nas.example.net: NOTAUTH"),
    ],
)
async def test_a_key_or_a_zone_that_the_server_does_not_take_is_said(
    bind: Bind, changes: dict[str, str], text: str, said: str
) -> None:
    bind.key_file.write_text(text)
    seen, remedy = await failing(at(bind, **changes))
    assert said in seen
    assert remedy
    assert bind.addresses(NAME) == set()


@pytest.mark.parametrize("algorithm", ALGORITHMS)
async def test_every_algorithm_that_cluster_toml_may_name_works(bind: Bind, algorithm: str) -> None:
    await at(bind, key_name=f"by-{algorithm}", key_algorithm=algorithm).publish_records(records(FIRST))
    assert bind.addresses(NAME) == {FIRST}


async def test_without_a_key_the_server_refuses(bind: Bind) -> None:
    server = DnsUpdateBackEnd(at(bind, key_name="", key_file="").names)
    seen, _ = await failing(server)
    assert "refuses nas.example.org: REFUSED" in seen
    assert await server.read_addresses() == frozenset()


async def test_a_key_file_that_is_not_there_is_said_and_read_again_when_it_is(bind: Bind) -> None:
    text = bind.key_file.read_text()
    bind.key_file.unlink()
    assert "cannot be read: No such file" in (await failing(at(bind)))[0]
    bind.key_file.write_text(text)
    await at(bind).publish_records(records(FIRST))
    assert bind.addresses(NAME) == {FIRST}


async def test_a_server_that_is_down_or_hangs_is_said_within_the_time_limit(bind: Bind) -> None:
    bind.hang()
    began = anyio.current_time()
    assert "did not answer within 0.3 s" in (await failing(at(bind, timeout=0.3)))[0]
    assert anyio.current_time() - began < 2.0  # of a busy machine
    bind.down()
    assert "cannot be reached" in (await failing(at(bind)))[0]
    assert "cannot be reached" in (await failing(at(bind, server=".".join(["far-too-long"] * 30))))[0]
    assert "cannot be reached" in (await failing(at(bind, server="no..such..host")))[0]


async def test_somebody_else_on_that_port_is_said(bind: Bind) -> None:
    async def hang_up(stream: Any) -> None:
        async with stream:
            await stream.receive()

    async def babble(stream: Any) -> None:
        async with stream:
            await stream.receive()
            await stream.send(b"\0\x05hello")

    for serve, said in ((hang_up, "hung up without an answer"), (babble, "its answer cannot be read")):
        port = free_port()
        listener = await anyio.create_tcp_listener(local_host=LOCALHOST, local_port=port)
        async with listener, anyio.create_task_group() as group:
            group.start_soon(listener.serve, serve)
            seen, _ = await failing(at(bind, port=port))
            group.cancel_scope.cancel()
        assert said in seen


async def test_an_alias_ignores_addresses_and_that_is_seen(new_bind: Callable[..., Bind]) -> None:
    bind = new_bind("nas 60 CNAME ns")
    seen, remedy = await failing(at(bind))
    assert "took the update" in seen
    assert "CNAME" in remedy


@pytest.mark.parametrize(
    "text",
    [
        SECRET,
        f"{SECRET}\n",
        f'key "orchestrate" {{\n\talgorithm hmac-sha256;\n\tsecret "{SECRET}";\n}};\n',
        f"key:\n- id: orchestrate\n  algorithm: hmac-sha256\n  secret: {SECRET}\n",
    ],
)
async def test_key_files_of_several_tools_are_read(text: str, tmp_path: Path) -> None:
    assert parse_tsig_secret(text) == SECRET


# -- what `check` says -------------------------------------------------------------------------------------------------


async def test_check_names_addresses_that_are_no_node_s(new_bind: Callable[..., Bind], tmp_path: Path) -> None:
    bind = new_bind(f"nas 60 A {FOREIGN}", f"nas 60 A {SECOND}")
    lines = (
        f'zone = "{ZONE}"',
        f'server = "{LOCALHOST}"',
        f'key_name = "{KEY_NAME}"',
        f'key_file = "{bind.key_file}"',
        'backend = "dns"',
    )
    (found,) = await stray_dns_address_findings(configured(tmp_path, *lines, f"port = {bind.port}"))
    assert (found.evidence, found.where) == (FOREIGN, "names")
    (unread,) = await stray_dns_address_findings(configured(tmp_path, *lines, f"port = {free_port()}"))
    assert "cannot be reached" in unread.evidence
    assert await stray_dns_address_findings(loaded(tmp_path, PLAIN)) == ()
