"""The first steps of the tutorial for a pair in which both serve, and a power cut."""

from __future__ import annotations

from tests.lab.cluster import N1, N2
from tests.lab.long_copy_support import with_rate
from tests.lab.office import Writer, until
from tests.lab.tutorial_support import BOTH_SERVE, held_addresses, steps, type_step

PAGE = steps(BOTH_SERVE)
ADDRESSES = ["10.99.0.50", "10.99.0.51"]
SLOW_RATE = "250K"
"""The copy of a small disk then outlasts the first steps, as that of a real disk does."""


def type_first_steps(pair, page):
    """Up to the client's first file, which it writes during the copy, and the `up` that waits for that copy."""
    type_step(pair, page[0], patiently=False)
    written = pair.at.read_text()
    with_rate(pair.at, SLOW_RATE)
    type_step(pair, "".join(page[1:4]), patiently=False)
    assert [held_addresses(pair, node) for node in (N1, N2)] == [ADDRESSES, []]
    assert pair.sh(N2, "systemctl is-active smbd nmbd lvmlocks").split() == ["inactive"] * 3
    pair.at.write_text(written)
    type_step(pair, "```console\n$ orchestrate up --apply-config\n```", patiently=False)


def cut_the_power_of_a_writing_clients_node(pair):
    until(lambda: is_spread(pair), "each node has an address")
    writer = Writer(pair, "/mnt")
    writer.start()
    lost, left = (N1, N2) if ADDRESSES[0] in held_addresses(pair, N1) else (N2, N1)
    assert held_addresses(pair, left) == ADDRESSES[1:]
    pair.lab.power_off(lost)
    print(f"power cut: the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(left)
    assert held_addresses(pair, left) == ADDRESSES
    assert f"{lost} is off (fence_ipmilan" in pair.sh(left, "journalctl -q -t orchestrate-fence")


def is_spread(pair):
    return [len(held_addresses(pair, node)) for node in (N1, N2)] == [1, 1]
