"""The commands for a service as a user types them, on simulated nodes behind real SSH."""

from __future__ import annotations

import json

import pytest

from fixtures.sim.stage import Staging, staged
from orchestrator.cli import main

QUICK = Staging(cells=8, cell=0.01, fork=0.001, profile="service", slow=0.3)


@pytest.mark.timeout(180)
def test_the_other_node_serves_before_one_is_stopped_and_a_move_brings_it_back(tmp_path, capsys):
    def typed(*words):
        with pytest.raises(SystemExit) as end:
            main(["-c", str(config), *words])
        said = capsys.readouterr()
        return end.value.code, said.out, said.err

    def runs_on():
        return json.loads(typed("status", "--json")[1])["services"]["files"]

    with staged(tmp_path, QUICK) as (config,):
        assert typed("up", "-q")[0] == 0
        assert runs_on() == {"node": "linux-nas01", "runs": True, "why": None}
        code, _, said = typed("down", "--node", "linux-nas01")
        assert code == 0, said
        assert runs_on() == {"node": "linux-nas02", "runs": True, "why": None}
        assert typed("up", "-q")[0] == 0
        code, out, said = typed("move", "files", "--json")
        assert code == 0, said
        assert {**json.loads(out), "pause_seconds": 0} == {
            "service": "files",
            "node": "linux-nas01",
            "steps_sent": 8,
            "pause_seconds": 0,
        }
        assert typed("move", "files", "--to", "linux-nas01")[1] == "Nothing to do: files runs on linux-nas01 already.\n"
        code, _, said = typed("move", "file")
        assert (code, "It has: files" in said) == (2, True)
