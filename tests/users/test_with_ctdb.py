"""With ctdb both nodes serve, and a change that is made on one holds on the other at once."""

from __future__ import annotations

import pytest

from tests.ctdb import pair_support as ctdb
from tests.support.containers import started
from tests.users.pair_support import OWN_SHARES, Pair, add_by_hand

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


def test_both_nodes_have_the_old_users_and_each_change(tmp_path):
    with started(tmp_path) as (first, second):
        pair, layers = Pair(tmp_path, (first, second)), ctdb.Pair(tmp_path, first, second)
        for node in pair.nodes:
            node.run(
                "cat >>/etc/samba/smb.conf; install -d -m 777 /srv/files/all /srv/files/all/watched", stdin=OWN_SHARES
            )
        layers.configure(ctdb.PLAIN)
        layers.start("samba", on=second)
        add_by_hand(second, "old", 1500, "kept")
        pair.server = second
        pair.put_file_for("old", "kept", "diary", "old")

        layers.configure(ctdb.with_ctdb())
        pair.path = layers.config.path
        layers.start("ctdb")
        for node in pair.nodes:  # the first one to start knows no Unix account of that user
            layers.start("users", "samba", on=node)
        assert not pair.problems(repair=True)
        pair.type("user add anna --group sales", "withdrawn")
        pair.type("user password anna", "secret-word")
        for node in pair.nodes:
            pair.server = node
            assert pair.can("old", "kept", "get diary -")
            assert pair.can("anna", "secret-word", share="sales")
            assert not pair.can("anna", "secret-word", "get diary -")
            assert not pair.can("anna", "withdrawn")
        with pair.session("anna", "secret-word") as on_second:
            pair.type("user remove anna --yes")
            on_second.wait(60)
        assert not pair.can("anna", "secret-word")
        assert pair.type("user import --yes")["imported"] == []
