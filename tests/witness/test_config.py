"""[witness] in cluster.toml, and what a look says about it."""

from __future__ import annotations

import pytest

from orchestrator.config.digest import config_digest
from orchestrator.errors import ConfigError
from orchestrator.subjects.witness.driver import witness_facts
from orchestrator.subjects.witness.files import guard_digest
from states.model.installation import Installed
from states.model.witness import NO_WITNESS, GuardFacts, RoundOutcome, WatchdogKind
from tests.installation.settings_support import GFS2, NODES, SERVICE, on_a_node, written
from tests.witness.config_support import SECTION, WITNESSED, loaded


def test_the_nodes_get_the_same_witness(tmp_path):
    config = written(tmp_path, SERVICE + SECTION + "port = 2222\n")
    wanted = config.wanted_resource_state("r0")
    assert (wanted.arbiter.name, wanted.fencing) == ("witness", "resource-and-stonith")
    assert config_digest(on_a_node(tmp_path / "node", config)) == config_digest(config)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (NODES + GFS2 + SECTION, "still holds locks of GFS2"),
        (NODES + "[resource.r0]\n" + SECTION, r"needs a \[service.NAME\]"),
        (WITNESSED.replace("on_nodes = true", ""), "needs on_nodes = true"),
        (WITNESSED.replace("ping_timeout = 5", 'protocol = "A"'), 'needs protocol = "C"'),
        (WITNESSED.replace("ping_timeout = 5", 'fencing = "dont-care"'), "dont-care"),
        (WITNESSED + '[node.fs3]\naddress = "192.0.2.13"\nstorage = false\n', "a third node votes already"),
        (WITNESSED.replace("router.example.org", "-oProxyCommand=x"), "witness.address: a host name"),
        (WITNESSED.replace('user = "nas"', 'user = "a\\nb"'), "witness.user: a user name"),
        (WITNESSED.replace('user = "nas"', ""), "user"),
        (WITNESSED + "watchdog_timeout = 1\n", "watchdog_timeout: 3 to 60"),
        (WITNESSED + 'watchdog = "softdog"\n', "a path below /dev"),
    ],
    ids=lambda value: value[:30] if "\n" not in value else "",
)
def test_what_cannot_work_is_refused_with_the_reason(tmp_path, text, said):
    with pytest.raises(ConfigError, match=said):
        loaded(tmp_path, text)


def test_a_look_is_read(tmp_path):
    config = loaded(tmp_path, WITNESSED)
    said = {
        "round": "abc won 17",
        "witness": "answers 0123 through-peer",
        "guard": "software 5 /dev/watchdog1",
        "guarded": guard_digest(config, "fs2"),
        "enrolled": "of another witness",
    }
    found = witness_facts(said | {"witness-runs": "", "guard-runs": ""}, config, "fs2")
    assert (found.has_won, found.wait_seconds, found.answers, found.routed_through_peer) == (True, 17, True, True)
    assert found.guard == GuardFacts(WatchdogKind.SOFTWARE, 5, "/dev/watchdog1")
    assert (found.guard_files, found.enrolled) == (Installed.SAME, Installed.OTHER)
    stopped = witness_facts(said, config, "fs2")
    assert (stopped.answers, stopped.trouble, stopped.guard) == (
        False,
        "its unit orchestrate-witness does not run",
        None,
    )
    assert witness_facts({"round": "abc"}, config, "fs2").outcome is RoundOutcome.FORGOTTEN
    assert witness_facts({}, config, "fs2") == NO_WITNESS
