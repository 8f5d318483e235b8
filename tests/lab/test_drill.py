"""`orchestrate drill` on real kernels, with supervisors on the nodes, while a client writes. `pytest -s` prints what it
says."""

from __future__ import annotations

import json
import signal

import pytest

from fixtures.lab import LabSpec, notes
from tests.lab.cluster import N1, N2, booted
from tests.lab.on_nodes_support import OwnPair
from tests.lab.service_events import other

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

HOLD = "find /etc/systemd/system -name 'orchestrate-drill*'"
RECORD = "cat /var/lib/orchestrate/drill/last"


class CheckedPair(OwnPair):
    def config(self):
        path = super().config()
        units = 'units = ["notes"]\n'
        path.write_text(path.read_text().replace(units, f'{units}check = {{commands = ["true"]}}\n'))
        return path


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    folder = tmp_path_factory.mktemp("drill")
    with booted(folder / "lab", LabSpec(nodes=2, disk=48, memory=400, flavour="full")) as lab:
        pair = CheckedPair(lab, folder, on_nodes=True)
        notes.install(lab)
        pair.up(timeout=900)
        yield pair


@pytest.fixture
def pair(made):
    for node in (N1, N2):
        made.lab.power_on(node)
    made.settle()
    return made


def test_a_drill_crashes_the_node_that_serves_and_ends_where_it_began(pair):
    first = pair.serving()
    boots = {node: pair.lab.boots(node) for node in (N1, N2)}
    with pair.losing_nothing("drill"):
        said = pair.run("drill", "--yes", "--json", timeout=1200)
        print(said.err, said.out)
        assert said.code == 0, said.err
    result = said.json()
    assert (result["result"], result["crashed"], result["standby"]) == ("passed", first, other(first))
    assert result["pause_seconds"] > 0
    assert pair.serves() == [first]
    assert pair.lab.boots(first) > boots[first]
    assert pair.lab.boots(other(first)) == boots[other(first)]
    assert "recovery complete" in pair.sh(other(first), "dmesg | grep drbd1"), "nothing was handed over"
    assert pair.both(HOLD) == {N1: "", N2: ""}
    assert len(set(pair.both(RECORD).values())) == 1
    shown = pair.lab.run(first, "cd /; orchestrate status --json", timeout=200).stdout
    assert {**json.loads(shown)["drill"], "services": ["notes"], "findings": []} == result


def test_it_is_refused_if_the_node_would_not_come_back(pair):
    first = pair.serving()

    def forecast():
        return pair.run("status", "--json").json()["what_if"]["summary"]

    pair.until(lambda: "serves after" in forecast() and "alone" not in forecast(), "a plain promise", 240)
    pair.sh(first, "chmod -x /usr/bin/perl")
    try:
        pair.until(lambda: "cannot start notes.service: /usr/bin/perl" in forecast(), "the doubt about its return", 240)
        assert f"{other(first)} serves after" in forecast()
        assert pair.run("drill", "--yes").code == 3
    finally:
        pair.sh(first, "chmod +x /usr/bin/perl; sync")
    pair.up()
    assert "alone" not in forecast()


def test_it_is_refused_on_the_node_that_serves(pair):
    first = pair.serving()
    boots = pair.lab.boots(first)
    done = pair.lab.run(first, "cd /; orchestrate drill --yes", timeout=200)
    assert (done.returncode, pair.lab.boots(first)) == (3, boots), done.stderr
    assert f"type on {other(first)}" in done.stderr


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM])
def test_a_drill_that_is_broken_off_says_what_to_type(pair, how):
    first = pair.serving()
    with pair.losing_nothing("a drill that is broken off"), pair.start("drill", "--yes") as drill:
        next(line for line in drill.stderr if "to boot" in line)
        drill.send_signal(how)
        said = drill.stderr.read()
        print(said)
    assert drill.returncode == 130, said
    assert f"notes runs on {other(first)}" in said
    assert f"move notes --to {first}" in said
    assert " interrupted " in pair.sh(other(first), RECORD)
