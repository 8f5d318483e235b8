"""What follows from the answers of the real daemons: for exports, and for a move."""

import json
from types import SimpleNamespace
from unittest import mock

import anyio
import pytest

from orchestrator.errors import RefusedError
from orchestrator.subjects.shares.trial import parse_trial
from orchestrator.subjects.shares.visit import Visit
from orchestrator.subjects.up_down import clients_get_in, move
from states.health.unserved import facts_with_probed_outages, refusing_share_problem
from states.model.state_enums import Layer
from tests.ctdb.facts_support import TEXT, A, seen
from tests.support.stack_cluster import ONE, OTHER, loaded, with_layer

EXPORTS = '\n[export.near]\nwrite = ["10.99.0.0/24"]\n[export.far]\nread = ["10.7.0.0/24", "pc7"]\n'


@pytest.fixture
def visit(tmp_path):
    return Visit(loaded(tmp_path, TEXT + EXPORTS), ONE, with_shares=False, with_exports=True)


def test_only_an_export_that_admits_the_address_is_looked_up(visit):
    asked = json.loads(visit.calls[0][-1])
    assert ([path.rpartition("/")[2] for path in asked["admitted"]], asked["nfs"], asked["smb"]) == (["near"], [A], [])


@pytest.mark.parametrize(
    ("answers", "found"),
    [
        (["open", "listed"], []),
        (["10016", "listed"], []),  # it wants Kerberos
        (["2", "listed"], [("share-refuses", f"export near on {ONE}")]),
        (["open", "unlisted"], [("share-refuses", f"export far on {ONE}")]),
        (["silent", "silent"], [("shares-untried", ONE)]),
    ],
)
def test_an_export_that_does_not_open_is_not_served(visit, answers, found):
    problems = parse_trial(visit, f"==visit\n{json.dumps({'smb': {}, 'nfs': {A: answers}})}\n==visited\n")
    assert [(one.code, one.about) for one in problems] == found
    facts = facts_with_probed_outages(with_layer(seen(visit.config), "exports", Layer.UP), problems)
    assert (facts.node(ONE).layer("exports").state is Layer.FAILED) == any("share-refuses" in one for one in found)


def test_a_visitor_that_fails_is_named(visit):
    (problem,) = parse_trial(visit, "==visit\npython3 is not installed\n==visited\n")
    assert (problem.code, problem.evidence) == ("shares-untried", "python3 is not installed")


@pytest.mark.parametrize(
    ("refused_before", "failed_tries", "targets", "is_finished"),
    [
        (False, 0, [OTHER], True),
        (False, 2, [OTHER], True),
        (False, 99, [OTHER, ONE], False),
        (True, 99, [OTHER], False),
    ],
    ids=["opens", "opens late", "worse there", "as bad as before"],
)
def test_a_move_ends_when_the_share_opens_and_goes_back_if_that_helps(
    monkeypatch, refused_before, failed_tries, targets, is_finished
):
    left, moves = {ONE: int(refused_before), OTHER: failed_tries}, mock.AsyncMock()

    async def find_refusing_shares(*_, nodes):
        (node,) = nodes
        left[node] -= 1
        return [refusing_share_problem("files", node, "X", "", serves=True)] * (left[node] >= 0)

    monkeypatch.setattr(clients_get_in, "find_refusing_shares", find_refusing_shares)
    monkeypatch.setattr(clients_get_in, "PAUSE_SECONDS", 0)
    monkeypatch.setattr(move, "_move_or_start_again", moves)
    config = SimpleNamespace(storage_nodes=(ONE, OTHER), share=["files"], export=[], samba_service="files")
    arguments = (mock.MagicMock(config=config), None, "files", OTHER, lambda: True, print)
    if is_finished:
        anyio.run(move.move_service, *arguments)
    else:
        with pytest.raises(RefusedError, match=f"refuses every client on {OTHER}"):
            anyio.run(move.move_service, *arguments)
    assert [call.args[3] for call in moves.call_args_list] == targets
