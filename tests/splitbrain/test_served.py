"""The column "serves" of `recover-splitbrain --plan` says what clients get."""

import pytest

from orchestrator.subjects.splitbrain.print_plan import describe_served
from states.model.state_enums import Layer
from tests.support.stack_cluster import FENCED, ONE, SERVICE, facts_of, goal_of, loaded, with_layer

SHARE = '[share.office]\nwrite = ["*"]\n'


@pytest.mark.parametrize(
    ("text", "down", "served"),
    [
        (FENCED, (), "the share public"),
        (FENCED, ("samba",), "the mount /opt"),
        (FENCED, ("samba", "mount opt"), ""),
        (SERVICE, (), "the service files"),
        (SERVICE + SHARE, (), "the share office"),
        (SERVICE + SHARE, ("address files",), ""),
    ],
)
def test_what_a_node_serves(tmp_path, text, down, served):
    config = loaded(tmp_path, text)
    facts = facts_of(config)
    for layer in down:
        facts = with_layer(facts, layer, Layer.DOWN)
    assert describe_served(config, goal_of(config), facts, "r0", ONE) == served
