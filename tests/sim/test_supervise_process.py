"""`orchestrate supervise` as a process, on simulated nodes behind real SSH: signals, what systemd hears, a second one,
a bad file."""

from __future__ import annotations

import json
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from orchestrator.supervisor.listeners.http_server import METRICS_CACHE_SECONDS
from tests.sim.supervise_process_support import ORCHESTRATE, PATIENCE, Process, cluster, folder, supervisor

__all__ = ["cluster", "folder", "supervisor"]  # fixtures


def test_it_ends_within_a_second(supervisor: Process) -> None:
    assert "WATCHDOG=1" in supervisor.told("WATCHDOG")
    code, seconds = supervisor.end()
    assert code == 0
    assert seconds < 1.0
    supervisor.told("STOPPING=1")


def test_a_second_one_is_refused(supervisor: Process, cluster: Path) -> None:
    second = subprocess.run(
        [*ORCHESTRATE, "-c", str(cluster), "supervise"], capture_output=True, text=True, timeout=PATIENCE, check=False
    )
    assert second.returncode == 75
    assert "watches linux-nas01 already" in second.stderr


def test_a_bad_file_is_said_and_the_old_one_goes_on(supervisor: Process, cluster: Path) -> None:
    good = cluster.read_text()
    try:
        cluster.write_text(f"{good}\nflaps = 'many'\n")
        supervisor.process.send_signal(signal.SIGHUP)
        refused = supervisor.logged(lambda record: record["event"] == "config_refused")
        assert "supervise.flaps" in refused["seen"]
        assert "RELOADING=1" in supervisor.told("RELOADING")
        supervisor.told("READY=1")
        cluster.write_text(f"{good}\nflaps = 5\n")
        supervisor.process.send_signal(signal.SIGHUP)
        assert supervisor.logged(lambda record: record["event"] == "config_read")["changed"] is True
    finally:
        cluster.write_text(good)
    assert supervisor.process.poll() is None
    assert supervisor.end()[0] == 0


def test_it_listens_where_it_is_told_to_from_then_on(supervisor: Process, cluster: Path) -> None:
    """After a SIGHUP; and the pages say whether the cluster is watched."""
    good, ports = cluster.read_text(), [free_port(), free_port()]
    try:
        for port in ports:
            cluster.write_text(good.replace('listen = ""', f'listen = "127.0.0.1:{port}"'))
            supervisor.process.send_signal(signal.SIGHUP)
            supervisor.logged(listens_on(port))
            end = time.monotonic() + PATIENCE
            while b'orchestrate_supervised{cluster="simulated"} 1' not in page(port):
                assert time.monotonic() < end, page(port)
                time.sleep(METRICS_CACHE_SECONDS)  # a page is handed out for so long
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", ports[0]))
    finally:
        cluster.write_text(good)


def listens_on(port: int) -> Callable[[dict[str, Any]], bool]:
    return lambda record: record["event"] == "listening" and record["address"] == f"127.0.0.1:{port}"


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def page(port: int, path: str = "/metrics") -> bytes:
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as client:
        client.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return b"".join(iter(lambda: client.recv(65536), b""))


@pytest.mark.parametrize(("why", "kept"), [("new memory", "new memory"), ("-", "reason: -"), ("down", "reason: down")])
def test_maintenance_is_seen_at_once_and_shown(supervisor: Process, cluster: Path, why: str, kept: str) -> None:
    """Whatever is said of it, also in the words that the marks themselves have."""
    command = [*ORCHESTRATE, "-c", str(cluster), "maintenance"]
    subprocess.run([*command, "on", "linux-nas02", "--why", why], check=True, timeout=PATIENCE)
    supervisor.logged(lambda record: record["event"] == "maintenance" and record["nodes"] == ["linux-nas02"])
    status = [*ORCHESTRATE, "-c", str(cluster), "status"]
    said = json.loads(
        subprocess.run([*status, "--json"], capture_output=True, text=True, timeout=PATIENCE, check=True).stdout
    )
    assert said["nodes"]["linux-nas02"]["maintenance"] == kept
    assert kept in subprocess.run(status, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout
    subprocess.run([*command, "off"], check=True, timeout=PATIENCE)
    supervisor.logged(lambda record: record["event"] == "maintenance" and record["nodes"] == [])


def test_a_command_goes_first_and_what_it_took_down_stays_down(supervisor: Process, cluster: Path) -> None:
    subprocess.run([*ORCHESTRATE, "-c", str(cluster), "down", "-q"], check=True, timeout=PATIENCE)
    supervisor.logged(lambda record: record["event"] == "maintenance" and len(record["nodes"]) == 2)
    check = subprocess.run(
        [*ORCHESTRATE, "-c", str(cluster), "supervise", "--check"], capture_output=True, text=True, timeout=PATIENCE
    )
    assert (check.returncode, "would repair nothing" in check.stdout) == (0, True)
    subprocess.run([*ORCHESTRATE, "-c", str(cluster), "up", "-q"], check=True, timeout=PATIENCE)
    supervisor.logged(lambda record: record["event"] == "maintenance" and record["nodes"] == [])
    assert not [line for line in supervisor.log.read_text().splitlines() if json.loads(line)["event"] == "alarm_raised"]


def test_a_clusters_trouble_is_its_own(folder: Path, tmp_path: Path) -> None:
    """The second one's journal is damaged, then mended; its file cannot be read, then is gone, then there again. The
    first is watched."""
    other = sorted(folder.glob("*.toml"))[1]
    good, journal, damaged = other.read_text(), folder / "journal-2.jsonl", "no record\n" * 2
    journal.write_text(damaged)
    found = Process(tmp_path, folder)
    try:
        found.told("READY=1")
        assert (
            "damaged"
            in found.logged(lambda record: record["event"] == "ended" and record["cluster"] == "simulated-2")["seen"]
        )
        found.logged(lambda record: record.get("machine") == "r0" and record["cluster"] == "simulated-1")
        journal.unlink()
        found.logged(lambda record: record.get("machine") == "r0" and record["cluster"] == "simulated-2")
        for text, event in (("[", "config_refused"), (None, "config_gone")):
            other.unlink() if text is None else other.write_text(text)
            found.process.send_signal(signal.SIGHUP)
            found.says(event)
        other.write_text(good)
        seen = len(found.log.read_text())
        found.process.send_signal(signal.SIGHUP)
        found.logged(lambda record: record.get("machine") == "r0" and record["cluster"] == "simulated-2", seen)
        assert found.end()[0] == 0
        begun = [
            json.loads(line) for line in found.log.read_text().splitlines() if '"first_seen"' in line and '"r0"' in line
        ]
        clusters = [record["cluster"] for record in begun]
        assert clusters.count("simulated-1") == 1, "the first was never disturbed"
        assert clusters.count("simulated-2") == 2, (
            "the second was begun when its journal was whole, and when its file was there again"
        )
    finally:
        found.over()


def test_a_file_that_has_gone_ends_its_cluster_alone(folder: Path, tmp_path: Path) -> None:
    """Also where each file was named, and not their folder. The last one that is there goes on."""
    one, other = sorted(folder.glob("*.toml"))
    texts = {path: path.read_text() for path in (one, other)}
    found = Process(tmp_path, one, other)
    try:
        found.told("READY=1")
        for path, event in ((other, "config_gone"), (one, "config_refused")):
            path.unlink()
            found.process.send_signal(signal.SIGHUP)
            found.says(event)
        assert found.says("config_gone")["cluster"] == "simulated-2"
        assert found.process.poll() is None
        assert found.end()[0] == 0
    finally:
        found.over()
        for path, text in texts.items():
            path.write_text(text)


def until(holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.1)


def alerts_in(path: Path) -> list[tuple[str, str, str]]:
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [(one["name"], one["about"], one["status"]) for line in lines for one in json.loads(line)["alerts"]]


def alerting(path: Path) -> str:
    return f'\n[supervise.alerts]\ncommand = ["sh", "-c", "(cat; echo) >>{path}"]\n'


@pytest.mark.parametrize(
    ("typo", "name"), [(("listen", "lissen"), "simulated-2"), (('"simulated-2"', '"two words"'), "typo.toml")]
)
def test_a_file_with_a_typo_is_a_metric_a_503_and_an_alert(
    folder: Path, tmp_path: Path, typo: tuple[str, str], name: str
) -> None:
    """It has no alerts of its own, so those of the other file are used."""
    one, other = (path.read_text() for path in sorted(folder.glob("*.toml")))
    good, bad, port, told = tmp_path / "good.toml", tmp_path / "typo.toml", free_port(), tmp_path / "alerts"
    good.write_text(one.replace('listen = ""', f'listen = "127.0.0.1:{port}"') + alerting(told))
    bad.write_text(other.replace(*typo, 1))
    found = Process(tmp_path, good, bad)
    try:
        found.logged(listens_on(port))
        until(lambda: any(alert[0] == "not-watched" for alert in alerts_in(told)))
        (about,) = {alert[1] for alert in alerts_in(told) if alert[0] == "not-watched"}
        assert about == name
        assert f'orchestrate_supervised{{cluster="{about}"}} 0'.encode() in page(port)
        assert page(port, "/readyz").startswith(b"HTTP/1.1 503")
        assert b"typo.toml" in page(port, "/readyz")
        bad.write_text(other)
        found.process.send_signal(signal.SIGHUP)
        until(lambda: ("not-watched", about, "cleared") in alerts_in(told))
    finally:
        found.over()


def test_the_only_file_has_a_typo_and_its_own_channel_hears_of_it(cluster: Path, tmp_path: Path) -> None:
    bad, told = tmp_path / "typo.toml", tmp_path / "alerts"
    bad.write_text(f"{cluster.read_text()}flap = 3\n{alerting(told)}")
    assert (
        subprocess.run(
            [*ORCHESTRATE, "supervise", "-c", str(bad)], capture_output=True, timeout=PATIENCE, check=False
        ).returncode
        == 2
    )
    assert alerts_in(told) == [("not-watched", "simulated", "raised")]


def test_a_changed_file_is_an_alarm(supervisor: Process, cluster: Path) -> None:
    good = cluster.read_text()
    try:
        cluster.write_text(f"{good}\nflaps = 5\n")
        assert "reload" in supervisor.logged(lambda record: record.get("alarm") == "config-changed")["remedy"]
    finally:
        cluster.write_text(good)
    supervisor.logged(lambda record: record["event"] == "alarm_cleared" and record["alarm"] == "config-changed")


def test_a_standby_takes_over_from_a_paused_one_which_then_steps_back(
    supervisor: Process, cluster: Path, tmp_path: Path
) -> None:
    (tmp_path / "standby").mkdir()
    standby = Process(tmp_path / "standby", cluster, options=("--standby",))
    try:
        standby.says("standing_by")
        supervisor.process.send_signal(signal.SIGSTOP)
        standby.watches()
        supervisor.process.send_signal(signal.SIGCONT)
        assert supervisor.process.wait(PATIENCE) == 75
        assert standby.process.poll() is None
    finally:
        standby.over()
