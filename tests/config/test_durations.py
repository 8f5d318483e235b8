"""Times with a unit in cluster.toml."""

import pytest

from orchestrator.errors import ConfigError
from tests.support.stack_cluster import FENCED, loaded


def test_a_time_is_read_in_the_unit_of_its_key(tmp_path):
    text = '[supervise]\nlook_every = "1.5 min"\nsweep = "300ms"\nalerts = {repeat = "2h"}\n'
    config = loaded(tmp_path, FENCED.replace("[resource.r0]", '[resource.r0]\nping_timeout = "2.3s"') + text)
    section = config.supervise
    assert (section.look_every, section.sweep, section.alerts.repeat, config.resource["r0"].ping_timeout) == (
        90,
        0.3,
        7200,
        23,
    )


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ('look_every = "4 hours"', '"4h"'),
        ('names = {ttl = "1.5s"}', "whole number .seconds"),
        ('flaps = "3h"', "whole number was"),
    ],
)
def test_a_time_that_does_not_fit_is_refused(tmp_path, line, named):
    with pytest.raises(ConfigError, match=named):
        loaded(tmp_path, f"{FENCED}[supervise]\n{line}\n")
