"""`orchestrate demo` on simulated nodes, as a user runs it: a process of its own in a fresh folder."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from orchestrator.run.journal import read_records

ROOT = Path(__file__).parents[2]


def start(folder: Path, *words: str, path: str | None = None) -> subprocess.Popen[str]:
    """The demo. `path`: a PATH on which the lab does not find what it needs."""
    env = (
        os.environ
        | {"PYTHONPATH": str(ROOT), "XDG_CACHE_HOME": str(folder / "cache")}
        | ({"PATH": path} if path else {})
    )
    env.pop("ORCHESTRATE_LAB", None)
    argv = [sys.executable, "-m", "orchestrator", "demo", *words]
    return subprocess.Popen(
        argv,
        cwd=folder,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - tests started in the background ignore it
    )


def stagers(folder: Path) -> list[int]:
    """Processes that simulate nodes for a demo in this folder."""
    found = []
    for line in (process / "cmdline" for process in Path("/proc").glob("[0-9]*")):
        try:
            words = line.read_bytes().split(b"\0")
        except OSError:
            continue  # ended meanwhile
        if b"fixtures.sim.stage" in words and any(str(folder).encode() in word for word in words):
            found.append(int(line.parent.name))
    return found


def gone(folder: Path) -> bool:
    """Whether the simulated nodes end, within the time a starved machine may need."""
    end = time.monotonic() + 10
    while stagers(folder) and time.monotonic() < end:
        time.sleep(0.05)
    return not stagers(folder)


def read_until(demo: subprocess.Popen[str], words: str) -> str:
    """What it says on stderr, up to a line with these words, or to its end."""
    assert demo.stderr is not None
    said = ""
    for line in demo.stderr:
        said += line
        if words in line:
            break
    return said


def test_where_no_lab_can_be_made_the_nodes_are_simulated_and_it_says_so(tmp_path: Path) -> None:
    with start(tmp_path, path=str(tmp_path / "nothing")) as demo:
        said = read_until(demo, "orchestrate up")
        assert len(stagers(tmp_path)) == 1
        stdout, rest = demo.communicate(timeout=100)
    assert demo.returncode == 0, rest
    assert "no lab can run here: " in said
    assert "THE NODES ARE SIMULATED" in said
    assert "create metadata" in stdout
    assert stdout.count("can be used on linux-nas01 and linux-nas02") == 2  # `up` ends with it, `status` sees it
    assert "copying" in rest
    assert gone(tmp_path)
    kinds = [record["kind"] for record in read_records(tmp_path / "lab" / "simulated" / "journal.jsonl")]
    assert kinds.count("intent") == kinds.count("outcome") > 0


def test_a_folder_that_cannot_be_created_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with start(tmp_path, "--simulated", "--dir", "file") as demo:
        stdout, said = demo.communicate(timeout=100)
    assert (demo.returncode, stdout) == (2, "")
    assert said == (
        "orchestrate: file/simulated cannot be created: Not a directory\n"
        "  To use another folder: orchestrate demo --simulated --dir FOLDER\n"
    )


def test_a_service_is_shown_and_moved(tmp_path: Path) -> None:
    with start(tmp_path, "--simulated", "--service") as demo:
        stdout, said = demo.communicate(timeout=100)
    assert demo.returncode == 0, said
    assert "Stopping the service on linux-nas01 ...\n" in said
    assert "force primary" not in said
    assert "files runs on linux-nas01." in stdout
    assert "files runs on linux-nas02. The address was away for" in stdout


def test_ctrl_c_ends_the_demo_and_its_nodes(tmp_path: Path) -> None:
    with start(tmp_path, "--simulated", "--dir", "here") as demo:
        said = read_until(demo, "Starting the first copy")
        assert "no lab can run" not in said
        demo.send_signal(signal.SIGINT)
        _, rest = demo.communicate(timeout=60)
    assert demo.returncode == 130, rest
    assert "interrupted" in rest
    assert "Traceback" not in rest
    assert gone(tmp_path)


def test_kept_nodes_stay_until_ctrl_c(tmp_path: Path) -> None:
    with start(tmp_path, "--simulated", "--keep") as demo:
        assert "Ctrl-C" in read_until(demo, "Ctrl-C")
        config = tmp_path / "lab" / "simulated" / "cluster.toml"
        argv = [sys.executable, "-m", "orchestrator", "-c", str(config), "status"]
        status = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True)
        assert (status.returncode, "can be used on linux-nas01 and linux-nas02" in status.stdout) == (0, True)
        typed = ["status"], ["watch", "--once"], ["maintenance", "on", "linux-nas01"], ["supervise", "--check"]
        status, watched, kept, checked = (
            json.loads(subprocess.check_output([*argv[:-1], *words, "--json"], cwd=ROOT, text=True)) for words in typed
        )
        assert watched["resources"]["r0"]["sides"].keys() == status["resources"]["r0"]["sides"].keys()
        assert kept == {"maintenance": True, "nodes": ["linux-nas01"], "taken_down": []}
        assert checked == [{"cluster": "simulated", "alarms": [], "repair": None}]
        demo.send_signal(signal.SIGINT)
        demo.communicate(timeout=60)
    assert demo.returncode == 0
    assert gone(tmp_path)


def test_the_nodes_end_when_the_demo_is_killed(tmp_path: Path) -> None:
    with start(tmp_path, "--simulated") as demo:
        read_until(demo, "orchestrate plan")
        assert len(stagers(tmp_path)) == 1
        demo.kill()
    assert gone(tmp_path)


def test_who_insists_on_the_lab_gets_no_other(tmp_path: Path) -> None:
    with start(tmp_path, "--lab", path=str(tmp_path / "nothing")) as demo:
        stdout, stderr = demo.communicate(timeout=60)
    assert demo.returncode == 4
    assert "cannot run: " in stderr
    assert "SIMULATED" not in stderr
    assert stdout == ""
