"""A cluster.toml with only nodes, disks, a place for files and a share protects like the one that `init` writes."""

import tomllib

import pytest
from attrs import evolve

from orchestrator.drbd.files import render_resource_file
from orchestrator.subjects.adoption.connection_defaults import with_connection_defaults
from orchestrator.subjects.adoption.in_force import NodeInForce, NodesInForce
from orchestrator.subjects.preparation.new_config import render_new_pair
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.subjects.shares.strangers import NodeSamba, closing_lines
from orchestrator.subjects.shares.top_folders import top_folders_call
from orchestrator.text.write_toml import toml_value
from states.model.facts import DrbdGeneration
from tests.preparation.init_support import BOTH, loaded

NODES = """
[cluster]
name = "linux-nas"
[node]
linux-nas01 = {linux-nas01}
linux-nas02 = {linux-nas02}
[resource.r0]
disk = "/dev/pair/r0"
[share.files]
"""
ONE_SERVES = '[service.files]\nresource = "r0"\nmount = "/srv/files"\naddress = "192.0.2.50/24"\n'
BOTH_SERVE = """
[filesystem.files]
resource = "r0"
mount = "/srv/files"
[samba]
name = "linux-nas"
addresses = ["192.0.2.50/24", "192.0.2.51/24"]
"""


def on_blank_nodes(config):
    blank = NodesInForce(dict.fromkeys(config.node_names, NodeInForce("", {})))
    return with_connection_defaults(config, blank, "made-up")


def without_comforts(config):
    """What `init` adds for desktops, and the versions that need a part of each disk."""
    resource = evolve(config.resource["r0"], csums_alg="")
    samba = evolve(config.samba, streams=None, announce=None)
    return evolve(config, samba=samba, versions=None, resource={"r0": resource})


def protection_of(config):
    return {
        "resource": render_resource_file(config, "r0", DrbdGeneration.V84),
        "shares": render_samba_conf(config),
        "closed": list(closing_lines(config, NodeSamba({"global": {}}, {"global": {}}))),
        "top folders": top_folders_call(config, mends=True)[-1],
        "layers": [one.name for one in config.build_layer_stack().layers if one.spec.stop],
        "days between verifies": config.supervise.verify_days_of("r0"),
        "stops in order": config.hands_over,
    }


@pytest.mark.parametrize(("options", "place"), [({}, ONE_SERVES), (BOTH, BOTH_SERVE)], ids=["one serves", "both serve"])
def test_the_nodes_get_the_same_safeguards(ask, tmp_path, options, place):
    written = render_new_pair(evolve(ask(**options), drbd_secret="made-up"))  # noqa: S106 - as below
    nodes = {name: toml_value(keys) for name, keys in tomllib.loads(written)["node"].items()}
    least = protection_of(on_blank_nodes(loaded(tmp_path, NODES.format_map(nodes) + place)))
    assert least == protection_of(without_comforts(on_blank_nodes(loaded(tmp_path, written))))
    for line in ('shared-secret "made-up";', "verify-alg sha256;", "fencing resource-and-stonith;"):
        assert line in least["resource"]
    assert {"server multi channel support = no", "server signing = mandatory"} <= set(least["closed"])
    assert ('admin users = "@admins"' in least["shares"], least["days between verifies"]) == (True, 30)
    assert ("ctdb" in least["layers"], "path = /srv/files/files\n" in least["shares"]) == (bool(options), True)
