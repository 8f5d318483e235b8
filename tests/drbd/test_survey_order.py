"""Which answers a survey has, if one node's answer would be enough."""

import anyio
import pytest

from fixtures.sim.clock import on_virtual_clock
from orchestrator.subjects.adoption import run_surveys
from orchestrator.transport import CommandExited


@pytest.mark.parametrize(
    ("seconds", "answered", "waited"),
    [((0.2, 0.5), {"a", "b"}, 0.5), ((0.5, 0.2), {"a", "b"}, 0.5), ((0.2, 600), {"a"}, 1.2)],
)
def test_a_slower_node_counts_and_a_dead_one_costs_a_second(monkeypatch, seconds, answered, waited):
    monkeypatch.setattr(run_surveys, "parse_node_survey", lambda name, _: name)
    found = []

    class Nodes:
        async def run(self, command):
            await anyio.sleep(seconds["ab".index(command.host)])  # on the virtual clock
            return CommandExited(0, b"", b"")

    async def survey():
        began = anyio.current_time()
        answers = await run_surveys.survey_nodes(Nodes(), ("a", "b"), lambda _: True)
        found.extend((set(answers.surveys), anyio.current_time() - began))

    on_virtual_clock(0, survey)
    assert found == [answered, pytest.approx(waited, abs=0.05)]
