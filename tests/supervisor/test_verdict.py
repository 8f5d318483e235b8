"""A node prints its supervisor's verdict only while that supervisor runs, and nothing has changed since its look."""

import os
import signal
import subprocess

import pytest

from orchestrator.node.verdict import PublishedVerdict, StatusTexts, parse_verdict
from orchestrator.text.read_shell_scripts import read_scripts

TEXTS = StatusTexts((("Files are served by büro1 \\n $HOME.", "bold"),), "DRBD OK")


@pytest.fixture
def supervisor(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        (tmp_path / "lease").touch()
        os.utime(tmp_path / "lease", (1000, 1000))
        (tmp_path / "verdict").write_text(
            f"{process.pid} {PublishedVerdict('release', 'seen', 0.0, TEXTS, 0).to_json()}\n"
        )
        os.utime(tmp_path / "verdict", (2000, 2000))
        yield process
        process.kill()


def shown(folder):
    script = f"{read_scripts('node/verdict.sh')}\nVERDICT_FILE=verdict; show_verdict lease maintenance"
    return parse_verdict(subprocess.check_output(["sh", "-c", script], cwd=folder, text=True))


@pytest.mark.usefixtures("supervisor")
def test_a_verdict_has_its_texts_and_its_age(tmp_path):
    found = shown(tmp_path)
    assert (found.texts, found.age > 0) == (TEXTS, True)


@pytest.mark.usefixtures("supervisor")
@pytest.mark.parametrize("record", ["lease", "maintenance"])
def test_a_later_record_ends_it(tmp_path, record):
    (tmp_path / record).touch()
    assert shown(tmp_path) is None


@pytest.mark.parametrize(("sent", "state"), [(signal.SIGSTOP, os.WSTOPPED), (signal.SIGKILL, os.WEXITED)])
def test_a_supervisor_that_does_not_run_has_none(tmp_path, supervisor, sent, state):
    supervisor.send_signal(sent)
    os.waitid(os.P_PID, supervisor.pid, state | os.WNOWAIT)
    assert shown(tmp_path) is None


@pytest.mark.parametrize("said", ["", "12.5", "12.5 {", "12.5 []", '12.5 {"texts": null, "newer": 1}'])
def test_what_another_release_has_written_is_no_verdict(said):
    assert parse_verdict(said) is None
