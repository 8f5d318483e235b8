"""Shares and exports that lead into a stricter share."""

from __future__ import annotations

import anyio
import pytest

from orchestrator.errors import ConfigError
from orchestrator.subjects.exports.files import render_exports
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.access import Right, access_of_user, overlap_warnings
from orchestrator.subjects.shares.new_overlaps import refuse_new_overlap
from orchestrator.subjects.shares.validate import warnings
from orchestrator.transport import CommandExited
from tests.support.stack_cluster import loaded
from tests.users.pair_support import CLUSTER

PAIR = CLUSTER[: CLUSTER.index("[share.")] + 'address = "10.99.0.50/24"\n[share.hr]\npath = "a/hr"\nwrite = ["anna"]\n'


@pytest.mark.parametrize(
    ("more", "words"),
    [
        ('[share.top]\npath = "."\nguests = "read"', "gives guests more"),
        ("[share.a]", "gives every user more"),
        ('[share.a]\nread = ["Anna", "bob"]', "gives bob more"),
        ('[share.a]\nread = ["Anna"]', ""),
        ('[share.beside]\npath = "a/hrx"', ""),
        ('[export.a]\nwrite = ["10.0.0.1"]', "could replace it with a link"),
        ('[export.hr]\npath = "a/hr"\nread = ["10.0.0.1"]', "NFS users cannot enter"),
        ('[export.hr]\npath = "a/hr"\nread = ["10.0.0.1"]\noptions = "all_squash,anongid=60999"', ""),
        ('[export.a]\nread = ["10.0.0.1"]', "can read its files"),
        (
            '[export.b]\nread = ["10.0.0.0/16"]\n[export.c]\npath = "b/c"\nread = ["10.0.0.0/24"]',
            "10.0.0.0/16 can read",
        ),
        ('[export.b]\nread = ["10.0.0.1"]\n[export.c]\npath = "b/c"\nwrite = ["10.0.0.0/24"]', ""),
        ('[share.a]\nread = ["anna"]\nadmins = ["anna"]', "gives anna more"),
        ('[samba]\nadmins = ["boss"]\n[share.a]\nread = ["anna"]', ""),
        ('[share.home]\nprivate = true\n[share.all]\npath = "home"', "gives every user more"),
        ('[share.home]\nprivate = true\n[share.all]\npath = "home"\nwrite = ["x"]\n[samba]\nadmins = ["x"]', ""),
    ],
)
def test_an_overlap_is_named(tmp_path, more, words):
    assert [words in one for one in overlap_warnings(loaded(tmp_path, PAIR + more))] == [True] * bool(words)


@pytest.mark.parametrize(
    ("served", "wished", "is_new"),
    [
        ("", "[share.a]", True),
        ("[share.a]", "[share.a]", False),
        ('[share.a]\nguests = "read"', '[share.a]\nguests = "write"', False),
        ('[share.a]\nread = ["bob"]', '[share.a]\nread = ["bob", "carl"]\n[samba]\nadmins = ["boss"]', False),
        ('[share.a]\nread = ["anna"]', '[share.a]\nread = ["anna", "bob"]', True),
        ('[share.a]\npath = "beside"', "[share.a]", True),
        ('[export.a]\nwrite = ["10.0.0.1"]', '[export.a]\nwrite = ["10.0.0.1", "10.0.0.2"]', False),
        ('[export.b]\nwrite = ["10.0.0.1"]', '[export.a]\nwrite = ["10.0.0.1"]', True),
    ],
)
def test_up_refuses_only_an_overlap_that_the_nodes_do_not_serve(tmp_path, served, wished, is_new):
    old = loaded(tmp_path, PAIR + served)
    nodes = NodesWith(render_samba_conf(old) + render_exports(old))
    refused = anyio.run(refuse_new_overlap, loaded(tmp_path, PAIR + wished), nodes)
    assert (refused is not None) is is_new


class NodesWith:
    def __init__(self, text):
        self.text = text

    async def run(self, command):
        return CommandExited(0, self.text.encode(), b"")


def test_an_administrator_is_named_as_one(tmp_path):
    (found,) = access_of_user(loaded(tmp_path, f'{PAIR}[samba]\nadmins = ["@admins"]'), "boss", ["admins"])
    assert (found.right, found.because) == (Right.ADMIN, "`admins` has @admins")


def test_a_share_above_counts_for_a_user(tmp_path):
    inner, _ = access_of_user(loaded(tmp_path, f'{PAIR}[share.a]\nread = ["@sales"]'), "bob", ["sales"])
    assert (inner.right, inner.because) == (Right.READ, "its folder lies in the share a")


def test_a_path_that_samba_would_shorten_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="quotation mark"):
        loaded(tmp_path, f"{PAIR}[share.team]\npath = 'team\"'")


@pytest.mark.parametrize(("name", "count"), [("Bu\u0308ro", 1), ("Büro", 0)])
def test_a_name_that_clients_would_type_differently_is_a_warning(tmp_path, name, count):
    config = loaded(tmp_path, f'{PAIR}[share."{name}"]\nwrite = ["anna"]')
    assert ["clients do not find it" in one for one in warnings(config)] == [True] * count
