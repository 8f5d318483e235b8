"""Nothing takes the square of what there is to do. `make growth` has the figures of larger sizes."""

from __future__ import annotations

import gc

import pytest

from orchestrator.config.validate import MOST_RESOURCES
from orchestrator.errors import ConfigError
from tests.bench.growth import ROWS, configured, seconds

SIZES = {
    "plan": 6,
    "decide": 20,
    "judge": 20,
    "volumes": 15,
    "watched": 20,
    "config": 60,
    "sections": 20_000,
    "journal": 2000,
    "last": 2000,
    "names": 1000,
}
"""The smaller of two sizes, the other one is ten times as large. At it, the work itself outweighs what is the same for
every size."""
MOST = 35
"""Times as long as the smaller one that the larger one may take. Work that grows with its size takes about 10 times as
long, work that grows with the square takes up to 100 times."""


@pytest.mark.parametrize("name", ROWS)
def test_ten_times_as_much_takes_about_ten_times_as_long(name: str) -> None:
    small, large = (ROWS[name].made(size) for size in (SIZES[name], 10 * SIZES[name]))
    gc.collect()
    found = []
    while len(found) < 5 and (not found or min(found) > MOST):  # a busy machine only ever adds time
        found.append(seconds(large) / seconds(small))
    assert min(found) <= MOST, f"each time: {found}"


def test_more_resources_than_can_be_managed_are_refused() -> None:
    configured(MOST_RESOURCES)()
    with pytest.raises(ConfigError, match=f"at most {MOST_RESOURCES} .* found {MOST_RESOURCES + 1}"):
        configured(MOST_RESOURCES + 1)()
