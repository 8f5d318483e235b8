"""The next step as people and scripts get it: one, with real names and with the file that was typed."""

from __future__ import annotations

import io
import json
from itertools import product
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.situations import HERE, ONE, OTHER, load, situations
from orchestrator.advice_output import COMMANDS_WITH_CONFIG, add_config_flag_to_commands, advice_to_json
from orchestrator.cli import COMMANDS, main, status_report
from states.health.serving_summary import ServingState, summarize_serving
from states.model.facts import ClusterFacts, NodeFacts
from states.model.remedy import (
    UP,
    Advice,
    ManualTask,
    ManualTaskKind,
    orchestrate_command,
    reword_advice_for_status,
    task_then_retry_advice,
    with_command_to_repeat,
)
from states.model.state_enums import ConnectionState, Direction, Node, Role
from states.model.supervisor_status import SupervisorIdentity
from states.model.verify_record import VerifyResult
from states.planning.next_step_advice import next_step
from tests.support.stack_cluster import FENCED, PLAIN, SERVICE, facts_of, loaded
from tests.support.status_text import print_status_of

NOBODY = """
[cluster]
name = "nas"
[ssh]
agent = false
key = "key"
known_hosts = "known_hosts"
[node.nas1]
address = "127.0.0.1"
port = 1
replication_address = "10.0.0.1"
[node.nas2]
address = "127.0.0.2"
port = 1
replication_address = "10.0.0.2"
[resource.r0]
disk = "/dev/vda3"
minor = 1
port = 7789
primaries = 1
"""


def typed(*words):
    with pytest.raises(SystemExit) as ended:
        main([str(word) for word in words])
    return ended.value.code


def drawn(config, facts):
    out = io.StringIO()
    print_status_of(config, facts, out)
    return out.getvalue()


def plain_up(situation):
    return evolve(
        situation.goal,
        direction=Direction.UP,
        degraded=False,
        fences=False,
        unasked=False,
        apply_config=False,
        consents=(),
        only=frozenset(),
        left_alone=frozenset(),
    )


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "b.toml").write_text(NOBODY)
    return Path("b.toml")


def test_whenever_the_data_cannot_be_used_there_is_a_next_step():
    lacking = [
        one.name
        for one in situations()
        if summarize_serving(plain_up(one), one.facts).answer is not ServingState.YES
        and not any(node.managers for node in one.facts.nodes)
        and next_step(plain_up(one), one.facts) is None
    ]
    assert not lacking


@pytest.mark.parametrize("name", ["there", "stack-there", "one-primary-there"])
def test_a_pair_that_runs_has_no_next_step(name):
    situation = load(HERE / name)
    assert next_step(plain_up(situation), situation.facts) is None


def test_every_command_that_reads_the_file_keeps_it():
    assert set(COMMANDS) - set(COMMANDS_WITH_CONFIG) == {"init", "explain", "completion", "graph", "lab", "demo"}
    text = (
        "first `orchestrate fence-ack a`, then: orchestrate up. See orchestrate explain up, /run/orchestrate up and "
        "`orchestrate` status"
    )
    kept = add_config_flag_to_commands(text, Path("my pair.toml"))
    named = "orchestrate -c 'my pair.toml'"
    assert kept == text.replace("`orchestrate f", f"`{named} f").replace(": orchestrate", f": {named}")
    assert add_config_flag_to_commands(kept, Path("my pair.toml")) == kept


@pytest.mark.parametrize("words", [("-c", "b.toml", "status"), ("status", "-c", "b.toml"), ("-c", "b.toml", "up")])
def test_a_suggested_command_names_the_file_that_was_typed(file, words, capsys):
    assert typed(*words) == 6
    said = capsys.readouterr()
    assert (said.out if "status" in words else said.err).endswith("orchestrate -c b.toml up\n")


def test_a_script_gets_words_that_work_in_any_folder(file, capsys):
    assert typed("-c", file, "status", "--json") == 6
    advice = json.loads(capsys.readouterr().out)["advice"]
    assert advice["argv"] == ["orchestrate", "-c", str(file.absolute()), "up"]
    assert (advice["task"]["kind"], advice["task"]["node"], advice["machine"]) == ("make-reachable", "nas1", None)
    assert advice_to_json(Advice(command=orchestrate_command("fence", "a")), None)["argv"] == [
        "orchestrate",
        "fence",
        "a",
        "--yes",
    ]


def test_a_second_file_wins_with_a_warning(file, capsys):
    assert typed("-c", "a.toml", "status", "--config=b.toml") == 6
    assert "warning: `status` is about one cluster. It uses b.toml and ignores a.toml" in capsys.readouterr().err
    assert typed("-c", "b.toml", "status", "-c", "b.toml") == 6
    assert "warning" not in capsys.readouterr().err


def test_without_a_file_status_points_to_init(file, capsys, monkeypatch):
    monkeypatch.delenv("ORCHESTRATE_CONFIG", raising=False)
    assert typed("status") == 2
    assert "`orchestrate init NODE NODE`" in capsys.readouterr().err


def test_after_status_with_nodes_a_repair_begins_with_init(file, tmp_path):
    config = loaded(tmp_path, SERVICE)
    facts = ClusterFacts(tuple(NodeFacts(name, Node.UNREACHABLE) for name in config.node_names))
    Path("cluster.toml").unlink(missing_ok=True)
    assert status_report.status_to_json(config, facts, {}, ("fs1", "fs2"))["advice"]["argv"] == [
        "orchestrate",
        "init",
        "fs1",
        "fs2",
    ]
    Path("cluster.toml").touch()
    assert status_report.status_to_json(config, facts, {}, ("fs1",))["advice"]["argv"] == [
        "orchestrate",
        "-c",
        "cluster-1.toml",
        "init",
        "fs1",
    ]


def test_advice_to_repeat_a_command_gets_that_command():
    advice = task_then_retry_advice(ManualTask(ManualTaskKind.REPAIR_NODE, "make room on a", "a"))
    assert str(advice) == "make room on a. Then run the same command again"
    assert with_command_to_repeat(advice, orchestrate_command("down")).command == orchestrate_command("down")
    assert reword_advice_for_status(advice).command == UP


def test_a_dead_node_has_one_next_step_with_its_name(tmp_path):
    config = loaded(tmp_path, SERVICE)
    facts = load(HERE / "service-lost").facts
    advice = next_step(plain_up(load(HERE / "service-lost")), facts)
    assert advice.command == orchestrate_command("fence", ONE)
    text = drawn(config, facts.with_node(evolve(facts.node(ONE), why=f"unreachable: {ONE}: timed out")))
    assert "NODE" not in text
    assert text.count("type next") == 1
    assert f"{ONE} cannot be reached: timed out\n" in text


def test_resources_with_their_primaries_on_different_nodes_can_all_be_used():
    situation = load(HERE / "two-resources")
    facts = situation.facts
    for node, name in product((ONE, OTHER), ("r0", "r1")):
        role = Role.PRIMARY if (node == ONE) == (name == "r0") else Role.SECONDARY
        side = evolve(load(HERE / "there").facts.node(node).side("r0"), role=role)
        facts = facts.with_node(facts.node(node).with_side(name, side))
    answer = summarize_serving(situation.goal, facts)
    assert (answer.answer, answer.summary) == (ServingState.YES, f"All data can be used: r0 on {ONE}; r1 on {OTHER}.")


def test_a_service_that_runs_on_both_nodes_is_said_to():
    situation = load(HERE / "service-serves")
    one, other = situation.facts.nodes
    both = situation.facts.with_node(
        evolve(other, layers=one.layers).with_side("r0", evolve(other.side("r0"), role=Role.PRIMARY))
    )
    assert f"runs on both {ONE} and {OTHER}" in summarize_serving(situation.goal, both).summary
    assert "both" not in summarize_serving(situation.goal, situation.facts).summary


def test_a_take_over_is_promised_only_while_a_supervisor_watches(tmp_path):
    config, promise = loaded(tmp_path, SERVICE + FENCED.removeprefix(PLAIN)), "and the other one takes over."
    facts = facts_of(config)

    def watched(digest):
        return drawn(
            config,
            ClusterFacts(
                tuple(evolve(node, watcher=SupervisorIdentity("a:1:1", "root@a", digest)) for node in facts.nodes)
            ),
        )

    assert promise in watched(status_report.config_digest(config))
    assert promise not in watched("another")
    assert promise not in drawn(config, facts)


def test_an_old_verify_does_not_vouch_for_copies_that_are_apart(tmp_path):
    config = loaded(tmp_path)
    facts, same = facts_of(config), VerifyResult("r0", 0.0, ONE, 0)
    alone = ConnectionState.STAND_ALONE
    apart = ClusterFacts(tuple(node.with_side("r0", node.side("r0").changed(connection=alone)) for node in facts.nodes))
    assert status_report.is_verify_result_current(same, config, facts)
    assert not status_report.is_verify_result_current(same, config, apart)
    assert status_report.is_verify_result_current(evolve(same, blocks=1), config, apart)
