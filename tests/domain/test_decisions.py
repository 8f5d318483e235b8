"""What [domain] means, and when a join is refused."""

from __future__ import annotations

import re
from importlib import import_module
from unittest import mock

import anyio
import pytest
from attrs import evolve
from click.testing import CliRunner

from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.domain.membership import JoinRequest, join_domain
from orchestrator.subjects.domain.node_calls import DomainNodes
from orchestrator.subjects.domain.settings import wanted_membership
from orchestrator.transport import CommandNotSent, TransportFailure
from states.model.remedy import ManualTaskKind
from states.subjects.domain.facts import DomainOnNode, obstacles_to_join
from tests.ctdb.pair_support import PLAIN, with_ctdb
from tests.domain.domain_support import SERVICE, SHARE
from tests.support.stack_cluster import loaded

cli = import_module("orchestrator.subjects.domain.command")
MEMBER = {"realm": "AD.EXAMPLE.COM", "backend": "rid", "ids": "1000000-1999999"}


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (SERVICE.replace("ad.example.com", "OFFICE"), "realm"),
        (SERVICE.replace("ad.example.com", "192.0.2.1"), "realm"),
        (SERVICE.replace("ad.example.com", "ad.example.com\\n"), "realm"),
        (SERVICE.replace('address = "10.99.0.50/24"', ""), "realm"),
        (SERVICE.replace('mount = "', 'units = ["winbind", "smbd"]\nmount = "'), "realm"),
        (PLAIN + SHARE, "realm"),
        (SERVICE + 'ids = "10000-999999"', "ids"),
        (SERVICE + 'ids = "1000000"', "ids"),
        (SERVICE + 'ids = "2000000-1000000"', "ids"),
    ],
    ids=range(9),
)
def test_a_mistake_is_named_by_its_key(tmp_path, text, key):
    with pytest.raises(ConfigError, match=rf"domain\.{key}"):
        loaded(tmp_path, text)


def test_winbind_starts_between_smbd_and_the_addresses(tmp_path):
    assert loaded(tmp_path, SERVICE).service["files"].units == ["smbd", "winbind"]
    layers = loaded(tmp_path, with_ctdb("10.99.0.50/24") + SHARE).build_layer_stack().layers
    needs = {(one.name, lower) for one in layers for lower in one.needs}
    assert {("samba", "domain"), ("winbind", "samba"), ("addresses", "winbind")} <= needs


@pytest.mark.parametrize(
    ("seen", "codes"),
    [
        (MEMBER, []),
        (MEMBER | {"backend": "ad"}, ["domain-ids-differ"]),
        (MEMBER | {"realm": "OLD.EXAMPLE.COM"}, ["domain-ids-differ"]),
        (MEMBER | {"realm": "OLD.EXAMPLE.COM", "ids": "10000-59999"}, []),
        ({"other_ids": "3000-1000000"}, ["domain-ids-differ"]),
        ({"clock_offset_seconds": -400}, ["domain-clock-differs"]),
        ({"has_nss": False}, ["no-nss-winbind"]),
    ],
)
def test_obstacles(tmp_path, seen, codes):
    node = evolve(DomainOnNode("a", has_nss=True, workgroup="OFFICE", serves=True), **seen)
    assert [one.code for one in obstacles_to_join(wanted_membership(loaded(tmp_path, SERVICE)), [node])] == codes


@pytest.mark.parametrize("unit", ["", "Servers/Files"])
def test_a_failed_join_names_the_ou_as_a_possible_cause(tmp_path, unit):
    call = mock.AsyncMock(side_effect=StepFailedError("No such object"))
    nodes = mock.Mock(wanted=wanted_membership(loaded(tmp_path, SERVICE)), call=call)
    seen = DomainOnNode("a", has_nss=True, workgroup="OFFICE", serves=True)
    with pytest.raises(StepFailedError) as failed:
        anyio.run(join_domain, nodes, seen, JoinRequest("admin", "secret", unit=unit))
    assert ("the OU Servers/Files" in str(failed.value)) == bool(unit)


def test_the_owner_is_not_sent_to_the_log_of_a_node_that_is_gone(tmp_path):
    config = loaded(tmp_path, SERVICE)
    gone = mock.Mock(run=mock.AsyncMock(return_value=CommandNotSent(TransportFailure.UNREACHABLE, "no route")))
    _, (problem,) = anyio.run(DomainNodes(config, gone, {config.node_names[0]: True}).look)
    assert problem.advice.first.kind is ManualTaskKind.MAKE_REACHABLE


def test_a_script_needs_yes_to_open_a_share_to_the_whole_domain(tmp_path, monkeypatch):
    (tmp_path / "cluster.toml").write_text(SERVICE + '\n[share.everybody]\nwrite = ["*"]\n')
    for name in ("connect_and_look_at_nodes", "_find_joining_node"):
        monkeypatch.setattr(cli, name, mock.AsyncMock())
    monkeypatch.setattr(cli, "serving_by_node", mock.Mock())
    monkeypatch.setattr(cli, "is_joined", lambda *_: False)
    done = CliRunner().invoke(cli.join, ["--password-stdin"], "word", obj={"config": tmp_path / "cluster.toml"})
    assert re.search(r"every account of .*everybody.*--yes", str(done.exception), re.DOTALL), done.exception
