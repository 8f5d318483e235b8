"""What the fourth release stored of a file server opens, and gives what it gave then.

The keys of `status --json` and `drill --json` are compared in tests/sim/test_drill.py.
"""

import json
import shlex
import shutil
import subprocess

import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from fixtures.sim.layers.stage import play, stack_config
from orchestrator.config import load
from orchestrator.config.file_server import apply_file_server_defaults
from orchestrator.config.service_move_goal import goal_for_service_move
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.layers.profiles import MODERN_PROFILE, SERVICE_PROFILE, expected_stack, layer_step_argv
from orchestrator.node.records import format_drill_record, format_service_record, parse_node_records
from orchestrator.run.history import parse_history
from orchestrator.run.journal import Journal
from orchestrator.subjects.exports.files import SERVER
from orchestrator.subjects.rehearsal.record import parse_record
from orchestrator.subjects.settings.layers import file_servers
from orchestrator.subjects.setup.parse import read_config_files
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.output_sections import OutputSections
from orchestrator.web.history_json import history_to_json
from states.history.incidents import history_from_records
from states.model.facts import ClusterFacts
from states.model.goal import Step
from states.model.state_enums import Layer
from states.model.step_kinds import Action
from tests.installation.released_file_server_support import (
    NODES,
    STORED,
    files_of_node,
    keys_that_have_gone,
    released_output,
)
from tests.installation.reworded_support import with_plain_names, without_words_on_loss
from tests.project.json_documents import documents
from tests.sim.service_support import OTHER, served
from tests.support.released_commands import typed
from tests.users.pair_support import started_pair


@pytest.fixture
def folder(tmp_path):
    return shutil.copytree(STORED, tmp_path / "nas")


@pytest.fixture
def config():
    return load(STORED / "cluster.toml")


def test_its_cluster_toml_has_no_mistakes(folder):
    assert "cluster.toml has no mistakes" in typed(folder, "check", "--offline")


def test_the_journal_is_read_to_its_end(folder):
    with Journal(folder / "journal.jsonl", lambda: 1798600000.0) as opened:
        assert len(opened.past) == 415


def test_plan_and_up_print_the_same_keys(tmp_path):
    printed = documents(tmp_path)
    assert not keys_that_have_gone("plan", printed["plan"]) | keys_that_have_gone("up", printed["up"])


def test_the_history_on_the_nodes_tells_the_same():
    then = with_plain_names(released_output("history"))
    texts = (files_of_node(node)["/var/lib/orchestrate/history/NASCluster.history"] for node in NODES)
    records = [record for text in texts for record in parse_history(text.encode())]
    found = history_to_json(history_from_records(records, then["since"], None, then["until"]))
    now = json.loads(without_words_on_loss(json.dumps({"cluster": "NASCluster", **found, "skipped": []})))
    assert not keys_that_have_gone("history", now)
    assert (now["incidents"], now["drills"]) == (then["incidents"], then["drills"])


@pytest.mark.parametrize("node", NODES)
def test_a_nodes_records_are_read(node):
    files = files_of_node(node)
    drill, started = files["/var/lib/orchestrate/drill/last"], files["/var/lib/orchestrate/started/r0"]
    found = parse_node_records(f"drill {drill}started r0\n{started}")
    assert format_drill_record(found.drill) == "1798532289 passed linux-nas02 linux-nas01 15.0"
    assert [format_service_record(one).strip() for one in found.started] == [started.strip()]
    rehearsal = parse_record(files["/run/orchestrate/rehearsal"], 1000.0)
    assert (rehearsal.complete, rehearsal.failures) == (True, ())


@pytest.mark.parametrize("node", NODES)
def test_the_file_of_a_nodes_supervisor_loads(node, config, tmp_path):
    (tmp_path / "cluster.toml").write_text(files_of_node(node)["/etc/orchestrate/node/cluster.toml"])
    own = load(tmp_path / "cluster.toml")
    assert (own.service, own.share, own.export) == (config.service, config.share, config.export)


@pytest.mark.parametrize("node", NODES)
@pytest.mark.parametrize("profile", [SERVICE_PROFILE, file_servers(MODERN_PROFILE)], ids=["files", "settings"])
def test_no_file_that_it_wrote_needs_apply_config(node, config, profile):
    there, wanted = files_of_node(node), profile.files(config, node)
    assert {FENCE_PATH, SERVER} & there.keys() & {one.path for one in wanted}
    said = "".join(f"==absent {one.path}\n" for one in wanted if one.path not in there)
    said += "".join(f"\n==> {one.path} <==\n{there[one.path]}" for one in wanted if one.path in there)
    expected = evolve(expected_stack(config, node), files=wanted)
    fact = read_config_files(profile.name, OutputSections.parse(f"{said}\n==end 1\n"), expected)
    assert fact.state is Layer.DOWN or fact.follows_config, fact


def test_the_users_that_it_has_prepared_on_the_mount_are_not_prepared_again(config):
    """Another digest for the users would restart smbd. The shares and exports get new safeguards, so they are reloaded once."""
    step = Step(Action.START_LAYER, "linux-nas02", "", "users files")
    _, record, digest, *_ = layer_step_argv(step, StepContext(config, ClusterFacts(), ""))
    assert files_of_node("linux-nas02")[f"/run/orchestrate/prepared/{record}"] == f"{digest}\n/srv/files\n"


@pytest.mark.parametrize("goal", ["up", "move"])
def test_its_scripts_on_the_nodes_are_replaced_without_a_restart_and_hold_no_move_back(goal, config):
    async def act(scene):
        for machine in scene.world.machines:
            for path in (FENCE_PATH, SERVER):
                machine.files.write(path, files_of_node(machine.name)[path])
        since = len(scene.stack.log)
        if goal == "move":
            assert (await scene.operator.go(goal_for_service_move(scene.world.config, "files", OTHER))).code == 0
            assert scene.stack.answering == [1]
        else:
            assert (await scene.up()).code == 0
            assert scene.stack.log[since:] == []
            assert files_of_node(OTHER)[SERVER] != scene.world.machines[1].files.read(SERVER)

    plain = service_config()
    service = {"files": evolve(plain.service["files"], units=[])}
    served(1, act, apply_file_server_defaults(evolve(plain, service=service, export=config.export)))


def test_where_both_serve_an_older_script_is_replaced_without_a_restart():
    async def live(scene):
        await scene.brought_up()
        since, old = len(scene.stack.log), files_of_node(OTHER)[FENCE_PATH] + "# older\n"
        for machine in scene.world.machines:
            machine.files.write(FENCE_PATH, old)
        await scene.brought_up()
        assert (scene.stack.log[since:], scene.world.machines[1].files.read(FENCE_PATH) == old) == ([], False)

    play(1, live, stack_config())


@pytest.mark.timeout(1200)  # the image may have to be built
def test_a_real_samba_serves_its_users_passwords_and_acls_on_both_nodes(tmp_path):
    with started_pair(tmp_path) as pair:
        shutil.copy(STORED / "cluster.toml", pair.path)
        unpack = shlex.split("tar xz --acls --xattrs --xattrs-include=* --numeric-owner -C /mnt")
        subprocess.run(pair.first.argv(*unpack), input=(STORED / "files.tar.gz").read_bytes(), check=True)
        for node in pair.nodes:
            pair.serve(node)
            for command in ("user list", "group list"):
                assert not keys_that_have_gone(command, now := pair.type(command))
                assert released_output(command).items() <= now.items()
            assert pair.can("anna", "anna-word", "get pay.txt -", "files")
            assert not pair.can("bob", "bob-word", "get pay.txt -", "files")
            assert not pair.can("anna", "bob-word", share="files")
            read = pair.client("smbclient", "bob", "bob-word", "-c", "get open.txt -", share="files")
            assert "salaries" in subprocess.run(read, capture_output=True, text=True, check=True).stdout
            put = f"put /etc/hosts from-{node.name}"
            assert pair.can("bob", "bob-word", share="Büro Daten")
            assert not pair.can("bob", "bob-word", put, "Büro Daten")
            assert pair.can("anna", "anna-word", put, "Büro Daten")
        assert pair.type("user add carl", "another-word")["uid"] > 70004, (
            "the numbers of removed users are not given again"
        )
