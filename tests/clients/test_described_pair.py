"""The judge of rights on described shares and the pair's own users, with real Samba in containers."""

from __future__ import annotations

import shlex
from random import Random

import pytest

from fixtures.clients.administrators import DESCRIBED_SHARES, WithCommands
from fixtures.clients.rights import Rights
from orchestrator.config import load
from orchestrator.file_server.shares import apply_shares_argv
from tests.layers.shares.samba_support import SCRIPT
from tests.support.containers import NAMES, started
from tests.users.pair_support import CLUSTER, PREPARE, Pair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

TAKE_OVERS = 8


def test_each_change_of_rights_holds_on_the_node_that_has_missed_it(tmp_path):
    with started(tmp_path, [*NAMES, "desk"]) as (*nodes, desk):
        for node in nodes:
            node.run(PREPARE, check=True)
        pair, chance = Pair(tmp_path, nodes), Random(1)
        pair.path.write_text(CLUSTER + DESCRIBED_SHARES)
        commands = WithCommands(lambda words, stdin: pair.type(" ".join(words), stdin.strip() or None))
        rights = Rights(desk, (), commands)

        def take_over(node):
            pair.serve(node)
            call = shlex.join(apply_shares_argv(load(pair.path), node.name, "files"))
            node.run("sh", stdin=f"{SCRIPT}\n{call}", check=True)
            desk.run("ip neighbour flush all", check=True)
            pair.silent, rights.addresses = set(nodes) - {node}, (node.address,)

        take_over(pair.second)
        rights.begin()
        for number in range(TAKE_OVERS):
            print(*(rights.change(chance) for _ in range(3)), sep="; ")
            take_over(nodes[number % 2])
            assert list(rights.findings()) == []
