"""`check` names each setting by which a resource can lose data."""

from __future__ import annotations

import json

import pytest
from attrs import evolve

from fixtures.obedient.sources import check
from fixtures.obedient.starts import starts
from fixtures.sim.layers.service.serving import service_config, with_fencing
from fixtures.sim.layers.stage import stack_config
from fixtures.sim.seeds import config_for
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.files import render_resource_file
from orchestrator.probes.upkeep import settings_of
from states.health.risky_settings import RISKS, risky_setting_findings
from states.model.facts import DrbdGeneration

HOSTS = "on a { address 192.0.2.1:7789; } on b { address 192.0.2.2:7789; }"
HANDLER = 'handlers { fence-peer "/usr/lib/drbd/crm-fence-peer.9.sh"; }'
CASES = {
    # in a resource with two Primaries, unless it says allow-two-primaries: the option that is named
    "protocol A;": "protocol",
    "net { protocol B; }": "protocol",
    "net { on-congestion pull-ahead; }": "on-congestion",
    "disk { disk-flushes no; }": "disk-flushes",
    "disk { no-disk-flushes; }": "disk-flushes",
    "volume 1 { disk { md-flushes no; } }": "md-flushes",
    "disk { no-disk-drain; }": "disk-drain",
    "disk { disk-barrier; }": "disk-barrier",
    "disk { disk-timeout 300; }": "disk-timeout",
    "disk { on-io-error pass_on; }": "on-io-error",
    "disk { on-io-error call-local-io-error; }": "on-io-error",
    "disk { size 10G; }": "size",
    "syncer { csums-alg crc32c; }": "csums-alg",
    "net { rr-conflict violently; }": "rr-conflict",
    "net { rr-conflict auto-discard; }": "rr-conflict",
    "net { always-asbp; after-sb-0pri discard-least-changes; }": "always-asbp",
    "net { allow-two-primaries; }": "allow-two-primaries",
    "startup { become-primary-on both; }": "become-primary-on",
    "options { quorum 1; }": "quorum",
    f"net {{ fencing resource-only; }} {HANDLER}": "fencing",
    "disk { fencing resource-and-stonith; }": "fencing",
    HANDLER: "fence-peer",
}
HARMLESS = (
    "net { protocol C; on-congestion block; always-asbp; csums-alg sha1; rr-conflict retry-connect; }",
    "disk { disk-timeout 0; disk-barrier no; on-io-error detach; size 0; } options { quorum 2; }",
    'disk { on-io-error call-local-io-error; } handlers { local-io-error "/sbin/halt"; }',
    'disk { fencing resource-and-stonith; } handlers { outdate-peer "/sbin/obliterate"; }',
)


def findings(text, primaries):
    (defined,) = parse_definitions(text)
    return list(risky_setting_findings("r0", dict.fromkeys("ab", settings_of(defined, primaries))))


def findings_with(lines):
    return findings(f"resource r0 {{ {lines} {HOSTS} }}", 1 if "two-primaries" in lines else 2)


@pytest.mark.parametrize("lines", [*CASES, *HARMLESS])
def test_a_setting_is_named_once_if_it_has_a_risk(lines):
    assert [one.cause for one in findings_with(lines)] == ([CASES[lines]] if lines in CASES else [])


def test_each_risk_has_a_case():
    assert len({one.what for lines in CASES for one in findings_with(lines)}) == len(RISKS)


@pytest.mark.parametrize("generation", [DrbdGeneration.V83, DrbdGeneration.V84, DrbdGeneration.V9])
@pytest.mark.parametrize("config", [config_for(), stack_config(), service_config(), with_fencing(service_config())])
def test_our_own_files_have_none(config, generation):
    assert not findings(render_resource_file(config, "r0", generation), config.resource["r0"].primaries)


@pytest.mark.long
@pytest.mark.parametrize(("kind", "nodes"), [("missing", ["linux-nas01", "linux-nas02"]), ("foreign", [])])
def test_check_names_a_handler_that_is_missing(kind, nodes):
    found = []

    async def check_once(terminal):
        done = await check(terminal)
        found.extend(json.loads(done.out))
        return evolve(done, out="[]")

    name = f"by hand with a {kind} handler, DRBD 8.4/drbd.service is enabled on the first node"
    next(one for one in starts() if one.name == name).walk(0, check_once)
    assert [one["where"] for one in found if one["code"] == "handler-missing"] == nodes
