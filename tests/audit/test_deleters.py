"""Who is named for a deletion: from Samba's lines on two nodes, through their logs, to the answer of a search."""

import json

import anyio
import pytest

from orchestrator.subjects.audit import log as places
from orchestrator.subjects.audit import on_node, search
from orchestrator.subjects.audit.deleters import changes_among
from orchestrator.subjects.audit.log import AuditLog, Search, log_parts
from orchestrator.subjects.audit.reader import EventReader

PIDS = {"anna": 1, "bob": 2, "carl": 3}
OPERATIONS = {
    "reads": "create_file|ok|0x120089|file|open|/srv/x",
    "takes-all": "create_file|ok|0x2000000|file|open|/srv/x",
    "asks": "create_file|ok|0x10080|file|open|/srv/x",
    "copies": "create_file|ok|0x17019f|file|create|/srv/x",
    "moves": "renameat|ok|/srv/x|/srv/y",
    "unlinks": "unlinkat|ok|/srv/x",
    "goes-on": "create_file|ok|0x80|dir|open|/srv/other",
}


def line_of(user, verb):
    return f"  orchestrate|{PIDS[user]}|{user}|10.0.0.{PIDS[user]}|pc|{OPERATIONS[verb]}"


@pytest.fixture
def play(tmp_path, monkeypatch):
    """Returns a function that records steps such as "A bob asks", and returns one that searches."""

    async def run_on_node(_transport, node, _what, _word, **request):
        monkeypatch.setattr(places, "LOG_DIR", tmp_path / node)
        return json.loads(json.dumps(on_node.search(**json.loads(json.dumps(request)))))

    def found(most=50, nodes="AB", **wanted):
        answer = anyio.run(search.search_logs, None, nodes, Search(**wanted), most)
        return [f"{one.client.user} {one.action.value}" for one, _ in answer.events]

    def played(story, pause=60.0):
        nodes = {name: (EventReader({"files": "/srv"}), AuditLog(tmp_path / name, 90)) for name in "AB"}
        now = 1000.0
        for node, *step in map(str.split, story.split(", ")):
            for name, (reader, log) in nodes.items():
                log.append(reader.read([line_of(*step)] * (name == node), now, "nobody"))
                log.append(reader.read([], now + pause, "nobody"))
            now += pause
        for reader, log in nodes.values():
            log.append(reader.read([], now + 60, "nobody"))
        return found

    monkeypatch.setattr(search, "run_on_node", run_on_node)
    return played


@pytest.mark.parametrize("pause", [0.01, 60.0])
@pytest.mark.parametrize(
    ("story", "deleter"),
    [
        ("A bob asks, A bob unlinks", "bob"),
        ("A anna reads, A bob asks, A anna unlinks, A anna goes-on", "bob"),
        ("A anna reads, B bob asks, A anna unlinks", "bob"),
        ("A anna takes-all, B bob asks, A anna unlinks", "bob"),
        ("A anna asks, A anna reads, B bob asks, A anna unlinks", "bob"),
        ("A carl asks, A anna reads, B bob asks, A anna unlinks", "bob"),
        ("A carl asks, A bob takes-all, A bob unlinks", "bob"),
        ("A bob asks, A bob reads, A bob unlinks", "bob"),
        ("A bob copies, A anna reads, A anna unlinks", "bob"),
        ("A anna reads, A anna unlinks", ""),
    ],
)
def test_the_deleter(play, story, deleter, pause):
    found = play(story, pause)
    assert found(actions=("deleted",)) == found(path="files/x")[-1:] == [f"{deleter} deleted"]
    assert (found(who="bob", actions=("deleted",)), found(who="anna")) == (["bob deleted"] * bool(deleter), [])


def test_without_the_other_node_the_reader_is_not_blamed(play):
    assert play("A anna reads, B bob asks, A anna unlinks")(nodes="A") == [" deleted"]


def test_the_deletions_of_others_do_not_use_up_a_search_for_one_user(play):
    found = play("A carl asks, A anna unlinks, " + "B bob asks, A anna unlinks, " * 3 + "A anna reads")
    assert found(most=1, who="carl") == ["carl deleted"]


def test_ordinary_work_adds_no_line_to_the_log(play, tmp_path):
    play("A bob copies, A anna reads, A anna takes-all, A bob asks, A bob moves, A bob asks, A bob unlinks", 0.1)
    (part,) = log_parts(tmp_path / "A")
    assert [line.split("\t")[1] for line in part.read_text().splitlines()] == ["created", "moved", "deleted"]


@pytest.mark.parametrize(("steps", "heard"), [(["bob asks", "anna unlinks"], ["bob"]), (["anna unlinks"], [])])
def test_the_watch_for_ransomware_never_hears_the_reader(steps, heard):
    reader = EventReader({"files": "/srv"})
    lines = [line_of(*step.split()) for step in (*steps, "anna goes-on")]
    assert [one.client.user for one in changes_among(reader.read(lines, 0, "nobody"))] == heard
