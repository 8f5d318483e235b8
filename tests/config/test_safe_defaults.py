"""Which safeguards a cluster.toml gets without naming them, and which it can decline."""

import re
import tomllib

import pytest

from orchestrator.config.digest import config_digest
from orchestrator.config.load import parse_config_leniently
from orchestrator.subjects.installation.settings import config_as_toml
from tests.support.manual import manual_text
from tests.support.stack_cluster import FENCE, ONE, OTHER, SERVICE, loaded

NODES = SERVICE.partition("[service.")[0].replace(
    "[resource.r0]", FENCE.format(name=ONE, port=1) + FENCE.format(name=OTHER, port=2) + "[resource.r0]"
)
GFS2 = '[filesystem.files]\nresource = "r0"\nmount = "/srv"\n[share.a]\n'
ONE_SERVES = '[service.files]\nresource = "r0"\nmount = "/srv"\n[share.a]\n'


def safeguards(config):
    share = config.share["a"]
    found = {
        "common-locks": config.samba.clustering == "ctdb",
        "folder-and-rights a" if share.write == ["*"] else "folder a": share.filesystem and share.path == "a",
        "admins": config.samba.admins,
        "fencing r0": config.resource["r0"].fencing == "resource-and-stonith",
    }
    return ", ".join(name for name, has in found.items() if has)


@pytest.mark.parametrize(
    ("text", "assumed"),
    [
        (GFS2, "common-locks, folder-and-rights a, admins"),
        (f'{GFS2}write = ["anna"]', "common-locks, folder a, admins"),
        (f'{GFS2}options = {{"valid users" = "anna"}}', "common-locks"),
        (f'{GFS2}path = "."\n[samba]\nclustering = "plain"', "admins"),
        (f'{GFS2}path = "."\n[samba]\nserve_on = ["{ONE}"]', "admins"),
        (GFS2.replace("[share", 'options = "localflocks"\n[share'), "folder-and-rights a, admins"),
        (f'{GFS2}options = {{"comment" = "for all"}}', "common-locks, folder-and-rights a, admins"),
        (ONE_SERVES, "admins, fencing r0"),
        (f'{ONE_SERVES}options = {{"admin users" = "boss"}}', "fencing r0"),
        (f'protocol = "A"\n{ONE_SERVES}', "admins"),
        (f'fencing = "dont-care"\n{ONE_SERVES}[samba]\nadmins = []', ""),
    ],
)
def test_a_default_yields_to_what_is_written_also_in_the_nodes_copy(tmp_path, text, assumed):
    config = loaded(tmp_path, NODES + text)
    assert safeguards(config) == assumed
    copy = loaded(tmp_path, config_as_toml(config))
    assert (config_digest(copy), copy.resource) == (config_digest(config), config.resource)


@pytest.mark.parametrize("place", [GFS2, ONE_SERVES], ids=["both serve", "one serves"])
def test_the_manuals_shares_fit_beside_each_other_and_each_has_its_own_folder(tmp_path, place):
    examples = "".join(re.findall(r"^```toml\n(\[share\..*?)^```$", manual_text("shares.md"), re.MULTILINE | re.DOTALL))
    config = loaded(tmp_path, f"{NODES}{place}[samba]\nstreams = true\n{examples}")
    written = tomllib.loads(examples)["share"]
    assert {"Büro Daten", "home", "backups"} <= written.keys()
    assert {name: config.folder_of(config.share[name]) for name in written} == {
        name: f"/srv/{keys.get('path', name)}" for name, keys in written.items()
    }
    assert parse_config_leniently(config.path).notes == ()


def test_a_published_backup_password_is_named(tmp_path):
    backup = '[supervise]\non_nodes = true\n[backup]\nrepository = "/backups"\npassword = "a-long-random-password"\n'
    (note,) = parse_config_leniently(loaded(tmp_path, NODES + ONE_SERVES + backup).path).notes
    assert "published example" in note.what
