"""The probe for an address that ctdb has put on no node."""

from types import SimpleNamespace

import anyio
import pytest

from fixtures.lab.containers import NAMES
from orchestrator.probes.probe import Question
from orchestrator.subjects.ctdb import probe
from orchestrator.transport import CommandExited
from states.subjects.symptoms.problems import next_step_with_symptoms
from tests.ctdb.facts_support import TEXT, A, B, seen
from tests.ctdb.pair_support import Pair, until
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started
from tests.support.stack_cluster import ONE, away, loaded

(PROBE,) = probe.PROBES


def ask(config, facts, transport):
    return anyio.run(PROBE.ask, Question(SimpleNamespace(config=config, transport=transport), facts, 0.0))


class Answers:
    def __init__(self, *texts):
        self.left = list(texts)

    async def run(self, _command):
        return CommandExited(0, self.left.pop(0).encode(), b"")


def reading(held=(), listed=(A, B)):
    lines = ["".join(f"{one}/24 eth0\n" for one in addresses) for addresses in (held, listed)]
    return f"==addresses-held\n{lines[0]}==addresses-listed\n{lines[1]}==end 5.00\n"


@pytest.fixture
def config(tmp_path, monkeypatch):
    monkeypatch.setattr(probe, "PAUSES_SECONDS", (0, 0))
    return loaded(tmp_path, TEXT)


def test_no_node_is_asked_while_the_look_has_every_address_or_a_node_is_lost(config):
    for facts in (seen(config), seen(config, ((), (A, B))), away(seen(config, ((A,), ())))):
        assert not PROBE.alarm.applies(config, facts)
        assert not ask(config, facts, Answers()).problems


@pytest.mark.parametrize(
    ("answers", "missing"),
    [
        pytest.param([reading([A]), reading()] * 2, [B], id="it stays away"),
        pytest.param([reading([A]), reading(), reading([A]), reading([B])], [], id="it was on its way"),
        pytest.param([reading([A], [A]), reading([], [A])], [], id="it is only in cluster.toml"),
    ],
)
def test_an_address_that_the_look_has_not_seen(config, answers, missing):
    facts = seen(config, ((A,), ()))
    assert PROBE.alarm.applies(config, facts)
    assert [one.about for one in ask(config, facts, Answers(*answers)).problems] == missing


def test_its_advice_is_the_next_step(config):
    (found,) = ask(config, seen(config, ((A,), ())), Answers(*[reading([A]), reading()] * 2)).problems
    assert "ctdb reloadips all" in next_step_with_symptoms(None, [found]).first.words


def test_an_answer_that_is_cut_off_neither_raises_nor_clears_the_alarm(config):
    answer = ask(config, seen(config, ((A,), ())), Answers("==addresses-held\n"))
    assert (answer.problems, answer.silent, answer.unheard) == ((), {B}, {ONE})


@pytest.mark.long
@pytest.mark.timeout(600)
def test_with_the_real_ctdb(tmp_path):
    with started(tmp_path, NAMES) as nodes:
        pair = Pair(tmp_path, *nodes)

        def missing():
            return [one.about for one in ask(pair.config, pair.facts(), ContainerTransport(nodes)).problems]

        def is_each_held():
            return {one for node in nodes for one in pair.layer(node, "addresses").held} == {A, B}

        def on_both(line):
            assert [node.run(line).returncode for node in nodes] == [0, 0]

        pair.configure(TEXT)
        pair.start("ctdb", "samba", "addresses")
        until(is_each_held)
        assert not missing()

        on_both(f"ctdb delip {B} && ctdb ipreallocate")
        until(lambda: missing() == [B])
        assert nodes[0].run("ctdb reloadips all").returncode == 0
        until(is_each_held)
        assert not missing()

        on_both(f"ip -o addr | awk '$4 == \"{A}/24\" {{ print $2 }}' | xargs -r ip addr del {A}/24 dev")
        until(is_each_held)  # ctdb puts back an address that somebody else has removed
