"""The words and the order of the overview, the plugin's line and the first answers, from facts that are given."""

from __future__ import annotations

import io
import json
from pathlib import Path
from types import SimpleNamespace

import anyio
import pytest
from attrs import asdict, evolve

from fixtures.situations import HERE, load
from orchestrator.cli.impatient_look import first_answer_lines
from orchestrator.cli.overview import row_from_facts
from orchestrator.cli.status_plugin import cluster_plugin_line, folder_plugin_line
from orchestrator.probes.all_probes import PROBES
from orchestrator.probes.probe import Question
from orchestrator.render.overview import ClusterRow, overview_screen, worst_first
from states.health.serving_summary import ServingState
from states.health.unserved import WRITES_WAIT
from states.model.drill_record import DrillRecord, DrillResult
from states.model.problem import Problem
from states.model.running_config import RecordsOnNode
from states.model.verify_record import VerifyRecord, VerifyResult
from states.watch.cluster_health import ClusterHealth, HealthLevel
from tests.support.stack_cluster import FENCED, ONE, OTHER, away, facts_of, loaded, with_side
from tests.support.status_text import print_status_of


def row(name, level=HealthLevel.OK, served=ServingState.YES, summary="words"):
    return ClusterRow(Path(f"{name}.toml"), name, ClusterHealth(level, summary, served))


def split_brain(config):
    facts = facts_of(config)
    for node in load(HERE / "split-brain-both-wrote").facts.nodes:
        facts = facts.with_node(facts.node(node.name).with_side("r0", node.side("r0")))
    return facts


def test_a_split_brain_is_critical_although_both_nodes_answer(tmp_path):
    config = loaded(tmp_path)
    found = row_from_facts(config, split_brain(config))
    assert (found.health.level, found.exit_code) == (HealthLevel.CRITICAL, 0)
    assert "split brain" in found.summary


def test_maintenance_is_not_ok(tmp_path):
    config = loaded(tmp_path)
    facts = facts_of(config)
    assert row_from_facts(config, facts).health.level is HealthLevel.OK
    found = row_from_facts(config, facts.with_node(evolve(facts.node(ONE), maintenance="new disk")))
    assert (found.health.level, found.summary) == (HealthLevel.WARNING, f"{ONE} is in maintenance: new disk")


def test_the_policy_off_has_no_alarms(tmp_path):
    config = loaded(tmp_path, FENCED + '[supervise]\npolicy = "off"\n')
    assert row_from_facts(config, split_brain(config)).health.alarms == ()


def test_an_outage_comes_first_and_numbers_are_sorted_as_numbers():
    critical = HealthLevel.CRITICAL
    rows = [row("nas10"), row("nas2"), row("a", critical), row("z", critical, ServingState.NO)]
    assert [one.name for one in worst_first(rows)] == ["z", "a", "nas2", "nas10"]


def test_a_small_screen_keeps_the_worst_and_counts_the_rest():
    rows = [*(row(f"nas{number}") for number in range(39)), row("z", HealthLevel.WARNING)]
    lines = [line.plain for line in overview_screen(rows, ["late"], 10)]
    assert (len(lines), lines[1].split()[:2]) == (10, ["WARNING", "z"])
    assert lines[-3:] == [
        "... and 34 more, none of them worse",
        "40 clusters: 1 warning, 39 ok",
        "Waiting for 1 of 41: late",
    ]


def test_words_of_users_stay_text_and_the_line_stays_short():
    rows = [row(f"nas{number}", HealthLevel.WARNING, summary="a|b=1\n\x1b[2Jä") for number in range(400)]
    line = folder_plugin_line(rows, 1.0)
    assert (line.count("|"), line.isprintable(), "nas0: a/b=1 " in line) == (1, True, True)
    assert len(line.encode()) < 1024


def test_what_is_out_of_sync_counts_once_for_both_sides(tmp_path):
    config = loaded(tmp_path)
    facts = with_side(with_side(facts_of(config), ONE, out_of_sync=8), OTHER, out_of_sync=4)
    assert " out_of_sync=8192B;" in cluster_plugin_line(row_from_facts(config, facts), facts, 1.0)


def test_the_first_answer_says_that_the_node_serves(tmp_path):
    config = loaded(tmp_path)
    assert [line.plain for line in first_answer_lines(config, {ONE: facts_of(config).node(ONE)}, 2.0)] == [
        f"{ONE} answers, and it serves",
        "  r0 is Primary, UpToDate, Connected",
        f"Waiting for {OTHER} ... 2 s",
    ]


@pytest.mark.parametrize("why", [False, True])
def test_a_proxy_command_is_shown_only_on_demand(tmp_path, why):
    config, out = loaded(tmp_path), io.StringIO()
    reason = "proxy command 'nc 192.0.2.2 22' ended with 1: nc: timed out ([Errno 104] Connection reset by peer)"
    facts = away(facts_of(config))
    facts = facts.with_node(evolve(facts.node(OTHER), why=f"unreachable: {OTHER}: {reason}"))
    print_status_of(config, facts, out, why=why)
    assert f"{OTHER} cannot be reached: {reason if why else 'the proxy says: nc: timed out'}\n" in out.getvalue()


@pytest.mark.parametrize(("blocks", "level"), [(0, "OK"), (3, "CRITICAL")])
def test_the_last_drill_and_verify_are_shown_and_blocks_that_differ_are_not_ok(tmp_path, blocks, level):
    config = loaded(tmp_path)
    verified = json.dumps(asdict(VerifyRecord(last=VerifyResult("r0", 1.7e9, ONE, blocks))))
    records = RecordsOnNode(drill=DrillRecord(10**9, DrillResult.PASSED, ONE, OTHER), verifies=(("r0", verified),))
    facts = facts_of(config).with_node(evolve(facts_of(config).node(ONE), records=records))
    probe = next(one for one in PROBES if one.name == "verifies")
    probed = anyio.run(probe.ask, Question(SimpleNamespace(config=config), facts, 1.7e9)).problems
    found = row_from_facts(config, facts, probed=probed)
    shown = dict(zip(*(line.plain.split() for line in overview_screen([found], [], 9)[:2]), strict=False))
    assert (shown["state"], shown["drill"][:7], shown["verify"][:7]) == (level, "2001-09", "2023-11")
    assert all(f" {label}=" in cluster_plugin_line(found, facts, 1.0) for label in ("drill_age", "verify_age"))


def test_writes_that_wait_are_critical_although_drbd_looks_healthy(tmp_path):
    config = loaded(tmp_path)
    found = row_from_facts(config, facts_of(config), probed=[Problem(WRITES_WAIT, "r0", "clients wait")])
    assert (found.health.level, found.summary) == (HealthLevel.CRITICAL, "clients wait")
