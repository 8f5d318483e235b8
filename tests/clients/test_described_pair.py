"""The judge of rights on described shares and the pair's own users, with real Samba in containers."""

from __future__ import annotations

import shlex
from random import Random

import pytest

from fixtures.clients.administrators import AS_ON_A_NEW_PAIR, DESCRIBED_SHARES, WithCommands, adding_words
from fixtures.clients.rights import NAMES_OF_FOUNDERS, Rights
from orchestrator.config import load
from orchestrator.subjects.samba.files import samba_files
from orchestrator.subjects.shares.layers import apply_shares_argv
from tests.shares.samba_support import SCRIPT
from tests.support.containers import NAMES, started
from tests.support.parts import protect_top_folders
from tests.users.pair_support import CLUSTER, PREPARE, Pair

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

TAKE_OVERS = 8


def test_each_change_of_rights_holds_on_the_node_that_has_missed_it(tmp_path):
    with started(tmp_path, [*NAMES, "desk"]) as (*nodes, desk):
        for node in nodes:
            node.run(PREPARE, check=True)
        pair, chance = Pair(tmp_path, nodes), Random(1)
        pair.path.write_text(f"{CLUSTER}[samba]\n{AS_ON_A_NEW_PAIR}{DESCRIBED_SHARES}")
        commands = WithCommands(lambda words, stdin: pair.type(" ".join(words), stdin.strip() or None))

        def add_unasked(user, password, group):
            asks = user in NAMES_OF_FOUNDERS
            pair.type(" ".join(adding_words(user, group)), password, code=2 if asks else 0)
            return not asks

        rights = Rights(desk, (), commands, add_unasked)

        def take_over(node):
            for file in samba_files(load(pair.path), node.name):
                node.write(file.path, file.text)
            pair.serve(node)
            call = shlex.join(apply_shares_argv(load(pair.path), node.name, "files"))
            node.run("sh", stdin=f"{SCRIPT}\n{call}", check=True)
            desk.run("ip neighbour flush all", check=True)
            pair.silent, rights.addresses = set(nodes) - {node}, (node.address,)

        take_over(pair.second)
        assert not protect_top_folders(load(pair.path), pair, pair.second.name)
        rights.begin()
        rights.add_user()
        for leaver in list(rights.passwords)[:2]:
            print(rights.remove_user(leaver), rights.give_name_away(), rights.try_to_change_top(leaver), sep="; ")
        for number in range(TAKE_OVERS):
            print(*(rights.change(chance) for _ in range(3)), sep="; ")
            take_over(nodes[number % 2])
            assert list(rights.findings()) == []
