"""The nodes' cluster.toml means the same as the owner's, and stays the same when it is written from itself."""

from __future__ import annotations

import os
import subprocess
import sys
import tarfile
import tomllib
from io import BytesIO
from unittest.mock import Mock

import anyio
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fixtures.node_wheel import DEBIAN_12
from orchestrator.config import load
from orchestrator.config.digest import config_digest
from orchestrator.errors import ConfigError
from orchestrator.layers.profiles import profile_of
from orchestrator.subjects.installation.hand_over import hand_over_files
from orchestrator.subjects.installation.program import packed_program, program_digest
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.installation.wheels import wheel_for_node
from orchestrator.supervisor import config_change_alarm
from orchestrator.text.write_toml import toml_value
from tests.installation.settings_support import GFS2, NODES, SERVICE, on_a_node, written

ADOPTED = "[resource.r0]\n"


@pytest.mark.parametrize("text", [SERVICE, GFS2, ADOPTED], ids=["service", "gfs2", "adopted"])
def test_a_node_wishes_what_the_owner_wishes(tmp_path, text):
    owners = written(tmp_path / "owner", text)
    nodes = on_a_node(tmp_path / "node", owners)
    assert (config_digest(nodes), nodes.given, nodes.node) == (config_digest(owners), owners.given, owners.node)
    assert settings_files(nodes) == settings_files(owners)
    assert (nodes.ssh.proxy_command, nodes.ssh.key) == ("", "key")
    for name in owners.node:  # else each would replace the other's files
        assert profile_of(nodes).files(nodes, name) == profile_of(owners).files(owners, name)
        assert hand_over_files(nodes, name) == hand_over_files(owners, name)
    assert {file.name: file.mode for file in settings_files(owners) if "service" not in file.name} == {
        "cluster.toml": 0o600,
        "files/alerts.webhook_secret_file": 0o600,
        "bin/tell": 0o700,
    }


@settings(derandomize=True, max_examples=200)
@given(st.text())
def test_any_text_stays_text(text):
    assert tomllib.loads(f"key = {toml_value({text: [text]})}") == {"key": {text: [text]}}


@pytest.mark.parametrize("days", ["30", "0.5", "10.05"])
def test_a_number_is_written_as_the_owner_typed_it(tmp_path, days):
    written(tmp_path, SERVICE)
    file = tmp_path / "cluster.toml"
    file.write_text(file.read_text().replace("[supervise]\n", f"[supervise]\nverify_days = {days}\n"))
    there = on_a_node(tmp_path / "node", load(file))
    assert f"verify_days = {days}\n" in (tmp_path / "node/cluster.toml").read_text()
    assert config_digest(there) == config_digest(load(file))


def test_shared_settings_are_part_of_the_nodes_file(tmp_path):
    written(tmp_path, SERVICE)
    (tmp_path / "shared.toml").write_text("[supervise.alerts]\nrepeat = 77\n")
    file = tmp_path / "cluster.toml"
    file.write_text(file.read_text().replace("[cluster]\n", '[cluster]\nshared = "shared.toml"\n'))
    there = on_a_node(tmp_path / "node", load(file))
    assert (there.supervise.alerts.repeat, config_digest(there)) == (77, config_digest(load(file)))


def test_a_nodes_file_that_up_replaces_is_no_alarm(tmp_path, monkeypatch):
    watcher, seen = config_change_alarm.ConfigChangeAlarm(written(tmp_path, SERVICE)), []
    monkeypatch.setattr(config_change_alarm, "NODE_CONFIG", watcher.config.path)
    watcher.config.path.write_text(NODES + SERVICE.replace("445", "139"))
    holders = ["a command", ""]

    async def between_two_looks(_):
        seen.append([alarm.remedy for alarm in watcher.alarms])
        watcher.on_snapshot(Mock(leases=(("fs2", holders.pop(0)),)))

    monkeypatch.setattr(config_change_alarm.anyio, "sleep", between_two_looks)
    with pytest.raises(IndexError):
        anyio.run(watcher.run)
    assert seen[:2] == [[], []]
    assert seen[2][0].endswith("orchestrate up")


def test_a_url_from_a_variable_is_copied_or_named(tmp_path, monkeypatch):
    written(tmp_path, SERVICE)
    file = tmp_path / "cluster.toml"
    file.write_text(file.read_text().replace('"https://example.org/hook"', '{variable = "HOOK"}'))
    with pytest.raises(ConfigError, match=r"cannot be copied to the nodes: .*HOOK"):
        settings_files(load(file))
    monkeypatch.setenv("HOOK", "https://example.org/secret")
    assert b'webhook = "https://example.org/secret"' in settings_files(load(file))[0].content


def test_a_file_that_cannot_be_copied_is_named(tmp_path):
    config = written(tmp_path, SERVICE)
    (tmp_path / "secret").unlink()
    with pytest.raises(ConfigError, match=r"alerts\.webhook_secret_file: secret cannot be read"):
        settings_files(config)


@pytest.mark.parametrize(
    ("text", "calls"),
    [
        (
            SERVICE,
            ["remove_address 192.0.2.50 -", "force_units smbd.service nfs-server.service", "free_device /dev/drbd0"],
        ),
        (
            GFS2,
            [
                "stop_samba",
                "stop_ctdb",
                "free_device /dev/mapper/vg_data-data",
                "stop_active vg_data data",
                "stop_lockspace vg_data",
            ],
        ),
    ],
    ids=["service", "gfs2"],
)
def test_the_hand_over_stops_from_the_top(tmp_path, text, calls):
    script, unit, _ = (file.content.decode() for file in hand_over_files(written(tmp_path, text), "fs2"))
    assert script.partition("stop_layers() {\n")[2].partition("\t:\n")[0].replace("\t", "").splitlines() == calls
    assert ("srv-my\\x2dfiles.mount" if text == SERVICE else "lvmlockd.service") in unit
    subprocess.run(["sh", "-n"], input=script, text=True, check=True)


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("ping_timeout = 5", 'fencing = "resource-only"', "was expected, found 'resource-only'"),
        ("ping_timeout = 5", 'fencing = "resource-and-stonith"\nprotocol = "A"', 'it needs protocol = "C"'),
        ('address_on_nodes = "192.0.2.11"', 'address_on_nodes = "-oProxyCommand=x"', "a host name or an IP address"),
    ],
)
def test_what_cannot_work_is_refused(tmp_path, old, new, said):
    (tmp_path / "cluster.toml").write_text((NODES + SERVICE).replace(old, new))
    with pytest.raises(ConfigError) as refused:
        load(tmp_path / "cluster.toml")
    assert said in " ".join(str(refused.value).split())


def test_the_packed_program_runs_with_nothing_else_but_cffi(tmp_path):
    import _cffi_backend

    packed = packed_program(wheel_for_node(written(tmp_path, SERVICE), DEBIAN_12))
    with tarfile.open(fileobj=BytesIO(packed)) as archive:
        for entry in archive:
            (tmp_path / entry.name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / entry.name).write_bytes(archive.extractfile(entry).read())
    (tmp_path / os.path.basename(_cffi_backend.__file__)).symlink_to(_cffi_backend.__file__)  # noqa: PTH119
    code = (
        "import orchestrator.cli.supervise, orchestrator.names.dns_update, orchestrator.web, asyncssh, httpx;"
        "from orchestrator.subjects.installation.program import packed_program, program_digest;"
        "print(program_digest(), len(packed_program()) // 2**20)"
    )
    done = subprocess.run([sys.executable, "-S", "-c", code], cwd=tmp_path, capture_output=True, text=True)
    assert done.stdout.split()[:1] == [program_digest()], done.stderr
    assert abs(int(done.stdout.split()[1]) - len(packed) // 2**20) <= 1, "a node can install the other one"
