"""A Primary of DRBD 9 whose disk failed while its peer was away, unnoticed: what it writes on the peer's disk later is
a new generation.

Found by seed 876, where it was none: after a power cut of both, the older disk was copied over the newer one. On 9.2.18
a Primary was seen "sending new current UUID" with its first write, and the peer had it before the write was confirmed.
"""

from __future__ import annotations

from fixtures.search.moves import TYPED
from fixtures.search.starts import healthy
from fixtures.search.view import with_defaults
from fixtures.sim.drbd import kernel, verbs
from states.model.facts import DrbdGeneration

NET = with_defaults((("allow-two-primaries", "yes"), ("protocol", "C")))


def test_the_newer_disk_is_copied_after_both_lost_power() -> None:
    pair = kernel.power_on(kernel.power_off(healthy(DrbdGeneration.V9, NET, 1), 1), 1)
    pair = kernel.fail_disk(pair, 0)
    pair = verbs.connect(verbs.prepare(pair.change(1, loaded=True), 1), 1, NET)
    while kernel.happenings(pair):
        pair = kernel.happen(pair, kernel.happenings(pair)[0])
    pair = verbs.attach(pair, 1)
    pair, written = kernel.write(pair, 0, 0, 77)
    assert written is kernel.Written.DONE
    for index in (0, 1):
        pair = kernel.power_on(kernel.power_off(pair, index), index)
    for index in (0, 1):
        pair = TYPED["up"](pair, index, NET)
    while kernel.happenings(pair):
        pair = kernel.happen(pair, kernel.happenings(pair)[0])
    assert [half.cells[0] for half in pair.halves] == [77, 77]
