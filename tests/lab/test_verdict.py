"""`status` shows the supervisors' verdict only while all is well. Each test begins with what the one before has left."""

import re

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until

pytestmark = [in_both_layouts, pytest.mark.timeout(1800)]

AGE = re.compile(r"The supervisors saw this \d+ s ago")


def has_verdict(pair):
    return AGE.search(pair.run("status").out) is not None


@pytest.fixture
def pair(finished):
    until(lambda: has_verdict(finished), "`status` shows a verdict")
    return finished


def test_the_verdict_says_what_a_look_says(pair):
    told, seen = (pair.run("status", *words).out.splitlines() for words in ((), ("--why",)))
    assert (told[0], set(seen[:2]) <= set(told)) == (seen[0], True)
    assert re.match(r"DRBD OK .*seen \d+ s ago.* age=\d+s", pair.run("status", "--plugin").out)


@pytest.mark.parametrize("node", [N1, N2])
def test_a_supervisor_that_stands_still_has_no_verdict(pair, node):
    signal = "systemctl kill --kill-whom=main -s {} orchestrate-node".format
    pair.lab.run(node, signal("STOP"), check=True)
    try:
        assert not has_verdict(pair)
    finally:
        pair.lab.run(node, signal("CONT"), check=True)


def test_a_command_ends_the_verdict(pair):
    assert pair.run("maintenance", "on", "--why", "a test").code == 0
    try:
        assert "a test" in pair.run("status").out
    finally:
        assert pair.run("maintenance", "off").code == 0


@pytest.mark.parametrize("fault", ["hang", "power_off"])
def test_the_first_status_after_the_loss_of_a_node_names_it(pair, fault):
    getattr(pair.lab, fault)(node := pair.serving())
    said = pair.run("status")
    assert (said.code, AGE.search(said.out)) == (6, None), said
    until(lambda: not pair.lab.is_on(node), "it is fenced")
    until(lambda: "10.99.0.50" in pair.sh(N2 if node == N1 else N1, "ip -o address"), "the other node has taken over")
    pair.lab.up()
    until(pair.is_serving, "the supervisors have brought it back")
