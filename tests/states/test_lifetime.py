"""A node that was restored from a snapshot is noticed, and one that has only lost its power is not."""

import pytest

from states.model.lifetime import Lifetime, next_lifetime


def lived(rounds, one=None, other=None):
    for _ in range(rounds):
        one = next_lifetime(one, other, is_in_sync=True) or one
        other = next_lifetime(other, one, is_in_sync=True) or other
    return one, other


def test_a_restored_node_is_behind_and_knows_it_without_its_peer():
    snapshot, peer = lived(5)
    _, peer = lived(3, snapshot, peer)
    assert (snapshot.is_behind(peer), peer.is_behind(snapshot)) == (True, False)
    noted = Lifetime.parse(str(next_lifetime(snapshot, peer, is_in_sync=True)))
    assert noted.is_set_back
    assert next_lifetime(noted, None, is_in_sync=True) is None


def test_a_power_cut_that_undoes_the_last_count_sets_nobody_back():
    one, other = lived(5)
    assert not one.is_behind(lived(1, one, other)[1])


def test_a_node_without_a_record_goes_on_from_what_its_peer_has_seen():
    one, other = lived(1, None, lived(9)[1])
    assert not one.is_behind(other)
    assert not other.is_behind(one)


def test_nothing_is_counted_while_the_copies_differ():
    assert next_lifetime(*lived(2), is_in_sync=False) is None


@pytest.mark.parametrize("line", ["", "7", "7 x", "-1 2", "\0\0\0", "² 3", f"{'9' * 5000} 1"])
def test_a_damaged_record_is_none(line):
    assert Lifetime.parse(line) is None
