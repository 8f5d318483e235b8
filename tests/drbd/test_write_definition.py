"""Writing a definition: drbdadm reads it before it takes effect and after that, or the old state is back."""

from __future__ import annotations

import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from orchestrator.drbd.definitions.definition_problems import unreadable_config_obstacle
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.node import look
from orchestrator.text.output_sections import OutputSections
from tests.drbd.write_definition_support import define

RECORDED = Path(__file__).parents[2] / "fixtures" / "captures" / "dump"


@pytest.mark.parametrize("domain", ["", ".example.com"])
def test_the_definition_tells_the_peers_number(tmp_path: Path, domain: str) -> None:
    own = f"on {socket.gethostname().partition('.')[0]}{domain} {{"
    dump = (
        (RECORDED / "other-node-first.9.txt").read_text().replace("on fs1 {", own).replace("node-id 1;", "node-id 7;")
    )
    (tmp_path / "dump").write_text(dump)
    tool = tmp_path / "drbdadm"
    tool.write_text(f"#!/bin/sh\ncat {tmp_path}/dump\n")
    tool.chmod(0o755)
    script = f"{look.SCRIPT}\nold=no adm={tool} peer_id=1\nlook_definitions r0 1 /dev/vdb 7789 0 >/dev/null\n"
    script += 'for name in r0 r1; do peer_of $name; echo "$peer_id"; done'
    for shell in ("dash", "bash"):
        if shutil.which(shell):
            assert subprocess.run([shell, "-c", script], capture_output=True, text=True, check=True).stdout == "7\n1\n"


def names(folder: Path) -> set[str]:
    return {path.name for path in (folder / "drbd.d").iterdir()}


def test_a_file_that_drbdadm_reads_is_written_and_the_connection_is_told(tmp_path: Path) -> None:
    assert define(tmp_path, "nothing", "r0", "one\n").returncode == 0
    assert define(tmp_path, "nothing", "r0", "two\n", "--protocol=B").returncode == 0
    assert (tmp_path / "drbd.d/r0.res").read_text() == "two\n"
    assert names(tmp_path) == {"r0.res", "r0.res.before"}
    calls = (tmp_path / "drbdadm.calls").read_text().splitlines()
    assert calls == [f"-c {tmp_path}/drbd.d/r0.res.try dump", "dump r0"] * 2 + ["net-options --protocol=B r0"]


@pytest.mark.parametrize("bad", [".try dump", "dump r0"], ids=["alone", "with all others"])
def test_a_file_that_drbdadm_does_not_read_leaves_no_trace(tmp_path: Path, bad: str) -> None:
    found = define(tmp_path, bad, "r0", "one\n")
    assert (found.returncode, "Parse error" in found.stderr) == (10, True)
    assert names(tmp_path) == set()
    (tmp_path / "drbd.d/r0.res").write_text("old\n")
    assert define(tmp_path, bad, "r0", "new\n", "--protocol=B").returncode == 10
    assert (tmp_path / "drbd.d/r0.res").read_text() == "old\n"
    assert "net-options" not in (tmp_path / "drbdadm.calls").read_text()


def test_a_node_that_lacks_its_address_tells_its_definitions(tmp_path: Path) -> None:
    """drbdadm then refuses `dump`, though its files are right; while a cable is cut, `status` is needed most."""
    tool = tmp_path / "drbdadm"
    tool.write_text(
        f"#!/bin/sh\n[ $1 = --dry-run ] && exec cat {RECORDED}/own.84.txt\necho IP not found on this host. >&2; exit "
        "10\n"
    )
    tool.chmod(0o755)
    script = f"{look.SCRIPT}\nold=no adm={tool}\nlook_definitions - 0 - 0 -"
    said = OutputSections.parse(subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout)
    assert [one.name for one in parse_definitions(said.get("definitions") or "")] == ["r0"]
    assert "bring up the network interface" in unreadable_config_obstacle("fs1", said.get("unreadable") or "").remedy
