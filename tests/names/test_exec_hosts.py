"""Names by a program, and in a hosts file."""

from __future__ import annotations

import json
from pathlib import Path

import anyio
import pytest

from orchestrator.config.supervise import NamesSection
from orchestrator.names import AddressRecordUpdate, NamePublishError
from orchestrator.names.create import create_back_end
from orchestrator.names.external_program import ExternalProgramBackEnd
from orchestrator.names.hosts_file import HostsFileBackEnd
from tests.names.dns_support import records
from tests.names.pictures import FIRST, NAME, SECOND, SECOND6, configured

pytestmark = pytest.mark.anyio


def program(folder: Path, script: str, timeout: float = 5.0) -> ExternalProgramBackEnd:
    return ExternalProgramBackEnd(NamesSection("exec", NAME, command=("sh", "-c", script), timeout=timeout), folder)


async def test_the_program_gets_the_records_and_what_to_remove(tmp_path: Path) -> None:
    await program(tmp_path, "cat >told").publish_records(records(FIRST))
    assert json.loads((tmp_path / "told").read_text()) == {
        "name": NAME,
        "ttl": 7,
        "records": [{"type": "A", "address": FIRST}],
        "remove": [{"type": "A", "address": SECOND}, {"type": "AAAA", "address": SECOND6}],
    }
    assert await program(tmp_path, "exit 1").read_addresses() is None


async def test_a_program_need_not_read_what_it_is_told(tmp_path: Path) -> None:
    big = AddressRecordUpdate(NAME, 7, frozenset(), records().unwanted)
    for _ in range(5):
        await program(tmp_path, "exec true").publish_records(big)


@pytest.mark.parametrize(
    ("script", "said"),
    [
        ("echo no key >&2; exit 3", "sh ended with exit 3: no key"),
        ("exec sleep 60", "sh did not end within 0.5 s"),
    ],
)
async def test_a_program_that_fails_is_said(tmp_path: Path, script: str, said: str) -> None:
    began = anyio.current_time()
    with pytest.raises(NamePublishError, match=said):
        await program(tmp_path, script, timeout=0.5).publish_records(records(FIRST))
    assert anyio.current_time() - began < 5.0
    with pytest.raises(NamePublishError, match="cannot be run"):
        await ExternalProgramBackEnd(
            NamesSection("exec", NAME, command=("/no/such/program",)), tmp_path
        ).publish_records(records(FIRST))


async def test_a_daemon_that_a_program_leaves_behind_is_not_waited_for(tmp_path: Path) -> None:
    with anyio.fail_after(5):
        await program(tmp_path, "sleep 8 & echo done >ran").publish_records(records(FIRST))
    assert (tmp_path / "ran").exists()


async def test_what_is_no_end_of_a_line_for_others_is_none_here(tmp_path: Path) -> None:
    path = tmp_path / "hosts"
    path.write_text("127.0.0.1 localhost # old\f192.0.2.99 evil\n")
    await hosts(path).publish_records(records(FIRST))
    assert path.read_text().splitlines(keepends=True)[0] != "127.0.0.1 localhost # old\n"
    assert path.read_text().startswith("127.0.0.1 localhost # old\f192.0.2.99 evil\n")


FOREIGN = f"# by hand\n127.0.0.1 localhost\n{FIRST} linux-nas01 nas\n198.51.100.7\t{NAME}\n"


def hosts(path: Path) -> HostsFileBackEnd:
    return HostsFileBackEnd(NamesSection("hosts", NAME, file=str(path)), path)


async def test_a_hosts_file_gets_our_lines_and_keeps_the_others(tmp_path: Path) -> None:
    path = tmp_path / "hosts"
    path.write_text(FOREIGN + f"{SECOND} {NAME}\n")
    path.chmod(0o640)
    await hosts(path).publish_records(records(FIRST, SECOND6))
    assert path.read_text() == FOREIGN + f"{FIRST}\t{NAME}\n{SECOND6}\t{NAME}\n"
    assert path.stat().st_mode & 0o777 == 0o640
    assert {str(one) for one in await hosts(path).read_addresses() or ()} == {FIRST, SECOND6, "198.51.100.7"}
    before = path.stat().st_ino
    await hosts(path).publish_records(records(FIRST, SECOND6))
    assert path.stat().st_ino == before
    await hosts(path).publish_records(records())
    assert path.read_text() == FOREIGN
    assert [one.name async for one in anyio.Path(tmp_path).iterdir()] == ["hosts"]


async def test_a_hosts_file_is_made_and_a_link_is_followed(tmp_path: Path) -> None:
    link, path = tmp_path / "link", tmp_path / "real"
    link.symlink_to(path)
    assert await hosts(link).read_addresses() == frozenset()
    await hosts(link).publish_records(records(FIRST))
    assert link.is_symlink()
    assert path.read_text() == f"{FIRST}\t{NAME}\n"


async def test_a_hosts_file_that_cannot_be_used_is_said(tmp_path: Path) -> None:
    with pytest.raises(NamePublishError, match="cannot be read"):
        await hosts(tmp_path).read_addresses()
    with pytest.raises(NamePublishError, match="cannot be written: No such file or directory"):
        await hosts(tmp_path / "no" / "hosts").publish_records(records(FIRST))


async def test_cluster_toml_says_which_one(tmp_path: Path) -> None:
    assert isinstance(
        create_back_end(configured(tmp_path, 'backend = "exec"', 'command = ["true"]')), ExternalProgramBackEnd
    )
    chosen = create_back_end(configured(tmp_path, 'backend = "hosts"', 'file = "hosts"'))
    assert isinstance(chosen, HostsFileBackEnd)
    assert chosen.path == tmp_path / "hosts"
