"""The commands for a service as a user types them, on simulated nodes behind real SSH."""

from __future__ import annotations

import json

import pytest

from fixtures.sim.stage import Staging, staged
from orchestrator.cli import main
from states.model.problem import Problem
from states.subjects.comparison.accounts import NUMBER_DIFFERS

QUICK = Staging(cells=8, cell=0.01, fork=0.001, profile="service", slow=0.3)


@pytest.mark.timeout(180)
def test_the_other_node_serves_before_one_is_stopped_and_a_move_brings_it_back(tmp_path, capsys, monkeypatch):
    async def differ(transport, config, served):
        """Simulated nodes have no accounts."""
        assert (served.serving, served.mounted) == ("linux-nas02", config.service["files"].mount)
        return [Problem(NUMBER_DIFFERS, "linux-nas01", "anna differs")]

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
        monkeypatch.setattr("orchestrator.subjects.comparison.run.compare_served", differ)
        assert NUMBER_DIFFERS.code in [one["code"] for one in json.loads(typed("check", "--json")[1])]
        code, out, said = typed("move", "files", "--json")
        assert code == 0, said
        moved = json.loads(out)
        assert [one["code"] for one in moved.pop("findings")] == [NUMBER_DIFFERS.code]
        assert "anna differs" in said
        assert {**moved, "pause_seconds": 0} == {
            "service": "files",
            "node": "linux-nas01",
            "steps_sent": 8,
            "pause_seconds": 0,
            "open_files": [],
            "open_files_unread": [],
        }
        assert typed("move", "files", "--to", "linux-nas01")[1] == "Nothing to do: files runs on linux-nas01 already.\n"
        code, _, said = typed("move", "file")
        assert (code, "It has: files" in said) == (2, True)


@pytest.mark.timeout(180)
def test_the_demo_outlives_a_bundle_and_a_reason_is_printed_as_typed(tmp_path, capsys):
    def typed(*words):
        with pytest.raises(SystemExit):
            main(["-c", str(config), *words])
        return capsys.readouterr().out

    reason = "fd00:a:b::1 :x: [bold]disk[/b]"
    with staged(tmp_path, QUICK) as (config,):
        bundle = json.loads(typed("support-bundle", "--json", "--to", str(tmp_path / "bundle")))
        assert set(bundle["missing"]) <= {"journal.jsonl", "supervisor.log"}
        typed("maintenance", "on", "linux-nas01", "--why", reason)
        assert reason in typed("status")
