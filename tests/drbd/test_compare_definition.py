"""Definitions that exist, as the node's own drbdadm prints them, beside what cluster.toml says."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.files import render_resource_file
from states.model.facts import DrbdGeneration
from states.model.resource_on_node import DefinitionFact
from states.model.state_enums import Layer
from tests.drbd.compare_definition_support import CLUSTER, ONE, configured, read

RECORDED = Path(__file__).parents[2] / "fixtures" / "captures" / "dump"
ALL_KEYS = (
    ONE
    + """protocol = "C"
port = 7789
ping_timeout = 5
after_sb_0pri = "disconnect"
after_sb_1pri = "disconnect"
after_sb_2pri = "disconnect"
[resource.r0.resync]
c_plan_ahead = 20
rate = "100M"
c_max_rate = "700M"
c_min_rate = "10M"
c_fill_target = "1M"
max_buffers = 8000
"""
)
SAME = (
    "own",
    "protocol-outside-net",
    "once-for-both-nodes",
    "device-without-minor",
    "device-by-minor",
    "default-left-out",
    "1024k-for-1M",
    "address-with-ipv4",
    "names-in-quotes",
    "other-node-first",
)
BOTH = pytest.mark.parametrize("utils", ["84", "9"])


def recorded(folder: Path, text: str, name: str, utils: str = "84") -> DefinitionFact:
    """What a recorded node is told, with its file at r0.res."""
    dump = (RECORDED / f"{name}.{utils}.txt").read_text().replace(f"/{name}.res", "/r0.res")
    return read(configured(folder, text), dump, (RECORDED / f"{name}.res").read_text()).defined


@BOTH
@pytest.mark.parametrize("name", SAME)
def test_the_same_in_other_words_is_the_same(tmp_path: Path, name: str, utils: str) -> None:
    for text in (ONE, ALL_KEYS):
        assert recorded(tmp_path, text, name, utils).state is Layer.UP


@BOTH
def test_an_option_counts_only_if_cluster_toml_has_its_key(tmp_path: Path, utils: str) -> None:
    assert recorded(tmp_path, ONE, "own", utils).state is Layer.UP
    found = recorded(tmp_path, ALL_KEYS.replace('"1M"', '"2M"'), "own", utils)
    assert (found.state, found.detail) == (Layer.FAILED, "disk/c-fill-target: the node has 1M, cluster.toml wants 2M")
    assert 'resync.c_fill_target = "1M"' in found.remedy


def test_only_what_differs_is_changed(tmp_path: Path) -> None:
    found = recorded(tmp_path, ONE + 'shared_secret = "new; #1"\nverify_alg = "sha256"\n', "handlers")
    old = (RECORDED / "handlers.res").read_text()
    new = old.replace(r'"a;b #c \"d\""', '"new; #1"')
    assert found.new == new.replace("\t\tsndbuf-size 512k;\n", "\t\tsndbuf-size 512k;\n\t\tverify-alg sha256;\n")
    assert not any(secret in f"{found!r}" for secret in ("a;b", "new; #1"))


def test_a_secret_with_signs_is_read_back(tmp_path: Path) -> None:
    for secret in ("Geheim;123", "Geheim#123", "two words"):
        config = configured(tmp_path, ONE + f'shared_secret = "{secret}"\n')
        text = render_resource_file(config, "r0", DrbdGeneration.V84)
        found = read(config, text, text)
        assert found.defined.state is Layer.UP
        assert dict(found.due)["shared-secret"] == secret
        changed = read(configured(tmp_path, ONE + f'shared_secret = "{secret}9"\n'), text, text).defined
        assert (changed.state, changed.new) == (Layer.FAILED, text.replace(secret, f"{secret}9"))


@pytest.mark.parametrize(
    ("name", "rule", "says", "types"),
    [
        (
            "two-volumes",
            "same-device",
            "r0 has 2 volumes: 0 on /dev/vdb, 1 on /dev/vdc",
            'write into cluster.toml, below [resource.r0.volume.1]: minor = 2, disk = "/dev/vdc"',
        ),
        (
            "external-metadata",
            "same-device",
            "r0 is on /dev/vdb with its metadata on /dev/vdc",
            'write meta_disk = "/dev/vdc" below [resource.r0]',
        ),
        ("elsewhere", "cannot-describe", "r0 is defined for fs3 and fs4, not for fs1 and fs2", "use drbdadm for r0"),
        (
            "another-name",
            "keep-definition",
            "/dev/drbd1 belongs to resource data (/etc/drbd.d/r0.res:1 on fs1), not to r0",
            "[resource.data]",
        ),
    ],
)
def test_what_stands_in_the_way_is_named_and_nothing_replaces_it(
    tmp_path: Path, name: str, rule: str, says: str, types: str
) -> None:
    found = recorded(tmp_path, ONE, name)
    assert (found.rule, found.new) == (rule, "")
    assert says in found.seen
    assert types in found.remedy
    assert "--apply-config" not in found.remedy


def test_status_names_it_too(tmp_path: Path) -> None:
    told = DefinitionTexts((RECORDED / "two-volumes.84.txt").read_text(), "", "", {})
    assert "r0 has 2 volumes" in compare_definition("fs1", "r0", told, None, frozenset()).defined.seen


@pytest.mark.parametrize("name", ["address-in-connection", "two-paths"])
def test_addresses_may_stand_in_the_connection(tmp_path: Path, name: str) -> None:
    assert recorded(tmp_path, ONE, name, "9").state is Layer.UP
    assert "port = 7789" in recorded(tmp_path, ONE + "port = 7788\n", name, "9").remedy


@BOTH
def test_nodes_may_be_known_by_their_addresses(tmp_path: Path, utils: str) -> None:
    assert recorded(tmp_path, ONE, "floating", utils).state is Layer.UP


def test_a_third_node_is_named(tmp_path: Path) -> None:
    assert "r0 has 3 nodes: fs1, fs2, fs3" in recorded(tmp_path, ONE, "three-nodes", "9").seen


def test_the_keys_of_another_device_are_named(tmp_path: Path) -> None:
    text = ONE.replace("minor = 1\n", "port = 7788\n").replace("/dev/vdb", "/dev/vdc")
    found = recorded(tmp_path, text, "once-for-both-nodes")
    assert found.rule == "same-device"
    assert found.remedy == 'write minor = 1, disk = "/dev/vdb", port = 7789 below [resource.r0] in cluster.toml'


def test_two_names_of_one_disk_are_one_disk(tmp_path: Path) -> None:
    config = configured(tmp_path, ONE.replace("/dev/vdb", "/dev/vg0/r0"))
    dump = (RECORDED / "own.84.txt").read_text().replace("/dev/vdb", "/dev/mapper/vg0-r0")
    assert read(config, dump).defined.rule == "same-device"
    assert (
        read(config, dump, links={"/dev/vg0/r0": "/dev/dm-3", "/dev/mapper/vg0-r0": "/dev/dm-3"}).defined.state
        is Layer.UP
    )


def test_another_resource_on_the_same_disk_is_named(tmp_path: Path) -> None:
    dump = (
        (RECORDED / "another-name.84.txt")
        .read_text()
        .replace("drbd1 minor 1", "drbd5 minor 5")
        .replace(":7789", ":7799")
    )
    assert read(configured(tmp_path, ONE), dump).defined.seen.startswith("/dev/vdb belongs to resource data")


def test_a_definition_in_another_file_is_used_and_changed_there(tmp_path: Path) -> None:
    dump = (RECORDED / "own.84.txt").read_text()
    assert read(configured(tmp_path, ONE), dump).defined.state is Layer.UP
    found = read(configured(tmp_path, ONE + 'protocol = "B"\n'), dump).defined
    assert (found.rule, found.new) == ("keep-definition", "")
    assert "/etc/drbd.d/own.res:1" in found.seen
    assert 'protocol = "C"' in found.remedy
    source = "# mine\nresource other { disk { on-io-error detach; } }\n" + (RECORDED / "own.res").read_text()
    told = DefinitionTexts(dump, "", "", {}, source)
    config = configured(tmp_path, ONE + 'protocol = "B"\n')
    found = compare_definition(
        "fs1", "r0", told, render_resource_file(config, "r0", DrbdGeneration.V84), config.given["r0"]
    ).defined
    assert (found.rule, found.place, "--apply-config" in found.remedy) == ("", "/etc/drbd.d/own.res:1", True)
    changed = [(old, new) for old, new in zip(source.splitlines(), found.new.splitlines(), strict=True) if old != new]
    assert [(old.strip(), new.strip()) for old, new in changed] == [("protocol C;", "protocol B;")]


def test_where_drbdadm_can_read_nothing_nothing_is_written(tmp_path: Path) -> None:
    found = read(
        configured(tmp_path, ONE), "", refused="drbd.d/b.res:2: conflicting use of resource section 'a' ..."
    ).defined
    assert (found.rule, found.new) == ("keep-definition", "")
    assert "b.res:2: conflicting use" in found.seen


def test_a_file_that_defines_something_else_is_kept(tmp_path: Path) -> None:
    config = configured(tmp_path, ONE)
    assert "defines data" in read(config, "", "resource data { }").defined.seen
    assert "does not read" in read(config, "", "resource r0 { }").defined.seen
    assert read(config, "", "# nothing yet\n").defined.new == render_resource_file(config, "r0", DrbdGeneration.V84)


def test_a_file_of_ours_follows_cluster_toml_in_everything(tmp_path: Path) -> None:
    text = render_resource_file(configured(tmp_path, ONE + 'shared_secret = "hush"\n'), "r0", DrbdGeneration.V84)
    now = configured(tmp_path, ONE.replace("minor = 1", "minor = 2") + 'port = 7790\nshared_secret = ""\n')
    assert read(now, text, text).defined.new == render_resource_file(now, "r0", DrbdGeneration.V84)


def test_a_secret_that_cluster_toml_does_not_name_stays_in_a_file_of_ours(tmp_path: Path) -> None:
    text = render_resource_file(configured(tmp_path, ONE + 'shared_secret = "hush"\n'), "r0", DrbdGeneration.V84)
    now = configured(tmp_path, ONE + "port = 7790\n")
    assert read(now, text, text).defined.new == text.replace(":7789", ":7790")


def test_two_primaries_are_never_advised(tmp_path: Path) -> None:
    assert "primaries = 2" not in recorded(tmp_path, ONE, "handlers").remedy
    assert "primaries = 1" in recorded(tmp_path, CLUSTER, "own").remedy


def test_other_resources_in_the_same_file_stay(tmp_path: Path) -> None:
    data = (
        (RECORDED / "another-name.res")
        .read_text()
        .replace("drbd1", "drbd5")
        .replace("vdb", "vde")
        .replace(":7789", ":7799")
    )
    file = data + (RECORDED / "own.res").read_text()
    found = read(configured(tmp_path, ONE + 'after_sb_0pri = "disconnect"\nprotocol = "B"\n'), file, file).defined
    assert found.new == file.replace("protocol C;", "protocol B;")


def test_a_secret_may_have_another_hash(tmp_path: Path) -> None:
    config = configured(tmp_path, ONE + 'shared_secret = "hush"\n')
    text = render_resource_file(config, "r0", DrbdGeneration.V84).replace("cram-hmac-alg sha1", "cram-hmac-alg sha256")
    found = read(config, text, text)
    assert found.defined.state is Layer.UP
    assert dict(found.due)["cram-hmac-alg"] == "sha256"


def test_what_common_says_counts_and_the_resource_can_say_otherwise(tmp_path: Path) -> None:
    own = (RECORDED / "own.84.txt").read_text().replace("/own.res", "/r0.res")
    dump = own.replace("        protocol           C;\n", "").replace(
        "common {\n", "common {\n    net {\n        protocol A;\n    }\n"
    )
    file = (RECORDED / "own.res").read_text().replace("\t\tprotocol C;\n", "")
    found = read(configured(tmp_path, ONE + 'protocol = "C"\n'), dump, file).defined
    assert found.detail == "net/protocol: the node has A, cluster.toml wants C"
    assert found.new == file.replace("\t\tping-timeout 5;\n", "\t\tping-timeout 5;\n\t\tprotocol C;\n")


@pytest.mark.parametrize("names", [("fs1.example.com", "fs2.example.com"), ("FS1", "Fs2")])
def test_nine_takes_a_name_without_its_domain_and_in_capitals(tmp_path: Path, names: tuple[str, str]) -> None:
    """`uname -n` prints these. The drbdadm of 8.4 does not take them, and says that it ignores the resource."""
    text = ONE.replace("[node.fs1]", f'[node."{names[0]}"]').replace("[node.fs2]", f'[node."{names[1]}"]')
    for utils, state in (("9", Layer.UP), ("84", Layer.FAILED)):
        dump = (
            (RECORDED / f"own.{utils}.txt")
            .read_text()
            .replace(": not ignored", ": ignored" if utils == "84" else ": not ignored")
        )
        assert read(configured(tmp_path, text), dump).defined.state is state


@pytest.mark.parametrize(("as_found", "state"), [(True, Layer.UP), (False, Layer.FAILED)])
def test_a_file_of_ours_stays_as_it_is_once_cluster_toml_leaves_it_to_the_nodes(tmp_path, as_found, state):
    wanted = render_resource_file(configured(tmp_path, ONE), "r0", DrbdGeneration.V84)
    there = wanted.replace("after-sb-0pri disconnect", "after-sb-0pri discard-zero-changes")
    assert (
        compare_definition(
            "fs1", "r0", DefinitionTexts(there, "", there, {}), wanted, frozenset(), as_found=as_found
        ).defined.state
        is state
    )


def test_a_renamed_machine_is_not_told_that_two_equal_names_differ(tmp_path: Path) -> None:
    config = configured(tmp_path, ONE)
    text = render_resource_file(config, "r0", DrbdGeneration.V84)
    dump = f"# resource r0 on fileserver-b: ignored, not stacked\n{text}"
    assert "no section for the host name that this machine has now" in read(config, dump, text).defined.seen
