"""A server of a pair as `init` makes it is replaced, while a client writes."""

from __future__ import annotations

import pytest

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.growing_office_support import blank_disk, typed
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.lab.task_pages import type_here

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]


def replace_server(pair, writer, layout):
    pair.lab.power_off(N2)
    until(lambda: "Outdated" in pair.sh(N1, "cat /proc/drbd"), "the other node has fenced it", 1)
    (pair.lab.layout.node(N2) / "cow").unlink()
    blank_disk(pair, N2, 1)
    pair.lab.power_on(N2)
    assert type_here(pair, "orchestrate plan").code == 10
    typed(pair, "orchestrate up")
    typed(pair, "orchestrate move files" if layout == day.ONE_SERVES else f"orchestrate move --from {N1}")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(N2)
    day.smbclient(pair, day.Server(day.ADDRESSES[layout]), [f"put {day.local_file(pair, 1)} new"])


@in_both_layouts
def test_one_up_sets_the_new_server_up(finished, writer):
    replace_server(finished, writer, finished.layout)
