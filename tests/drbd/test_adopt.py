"""A pair that exists already: what its nodes say, the cluster.toml that is enough for it, and what is filled in."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.situations import pair
from orchestrator.cli.discover import _no_resource_message
from orchestrator.cli.init import _count_primaries
from orchestrator.config import load
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.files import render_resource_file
from orchestrator.drbd.look import replication_port_state
from orchestrator.errors import ConfigError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.subjects.adoption.fill_config_from_nodes import complete_config_from_surveys, peer_hosts_of
from orchestrator.subjects.adoption.generate_config import (
    SshDestination,
    config_from_surveys,
    node_names_from_surveys,
    render_minimal_toml,
    suggested_service_toml,
)
from orchestrator.subjects.adoption.node_survey import SCRIPT as SURVEY
from orchestrator.subjects.adoption.node_survey import NodeSurvey, parse_node_survey
from orchestrator.subjects.adoption.run_surveys import SurveyResults
from orchestrator.text.output_sections import OutputSections
from states.model.facts import DrbdGeneration
from states.model.state_enums import ConnectionState, Layer, Role

CAPTURES = Path(__file__).parents[2] / "fixtures/captures"
ONE, OTHER = "linux-nas01", "linux-nas02"


def surveys():
    found = [
        parse_node_survey(f"fs{number}", (CAPTURES / f"survey/{name}.txt").read_text())
        for number, name in ((1, ONE), (2, OTHER))
    ]
    assert all(found)
    return {one.typed: one for one in found}


def survey_of(name, dump, **more):
    return NodeSurvey(name, name, "8.4.11", defined=parse_definitions((CAPTURES / f"dump/{dump}").read_text()), **more)


def test_logical_volumes_on_drbd_are_one_service():
    found = list(surveys().values())
    config, _ = config_from_surveys({ONE: SshDestination("fs1"), OTHER: SshDestination("fs2")}, found)
    mounts = (
        ("/dev/mapper/our-root", "/", "ext4"),
        ("/dev/mapper/our--data-files", "/srv/files", "xfs"),
        ("/dev/mapper/our--data-mail", "/srv/mail", "ext4"),
    )
    below = f"drbd{config.minor_of(next(iter(config.resource)), ONE)}"
    lines = "\n".join(
        suggested_service_toml(
            config, [evolve(found[0], mounts=mounts, volumes=((below, "our--data-pool_tdata"),))], ""
        )
    )
    assert lines.count("[service.") == 1
    assert '#vg = "our-data"\n#lv = "files"\n#mount = "/srv/files"\n# /srv/mail is mounted' in lines


def test_what_runs_on_the_primary_is_proposed_as_a_service(tmp_path):
    found = list(surveys().values())
    config, _ = config_from_surveys({ONE: SshDestination("fs1"), OTHER: SshDestination("fs2")}, found)
    busy = evolve(found[0], moving=("192.0.2.50/24",), using=(("/srv/data", "backup.service"),))
    lines = "\n".join(suggested_service_toml(config, [busy, found[1]], ""))
    assert f"# This runs on {ONE} today." in lines
    assert "orchestrate explain pacemaker" in "\n".join(suggested_service_toml(config, [busy, found[1]], "Pacemaker"))
    path = tmp_path / "cluster.toml"
    path.write_text(
        render_minimal_toml(config, {"r0": 1}, "orchestrate init")
        + "\n".join(line.removeprefix("#") for line in lines.splitlines()[2:])
    )
    (service,) = load(path).service.values()
    assert (service.mount, service.address, service.units) == (
        "/srv/data",
        "192.0.2.50/24",
        ["backup", "smbd", "nfs-server"],
    )
    wanted = complete_config_from_surveys(load(path), found).wanted_resource_state(next(iter(config.resource)))
    assert (wanted.as_found, wanted.primaries, "boot" in wanted.layers) == (True, 1, True)


def test_what_a_node_says():
    one = surveys()["fs1"]
    assert (one.name, one.version, one.user, one.managers) == (ONE, "8.4.11", "", ())
    assert [defined.name for defined in one.defined] == ["r0"]
    assert {"10.98.0.11", "10.99.0.11"} <= one.addresses
    assert one.serves == ("Samba share Team Data on /srv/data/team", "NFS export /srv/data/backup")


def test_an_answer_that_was_cut_off_is_none():
    whole = (CAPTURES / f"survey/{ONE}.txt").read_text()
    for length in range(0, whole.index("\n==end"), 97):
        assert parse_node_survey("fs1", whole[:length]) is None


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("fs1", SshDestination("fs1")),
        ("anna@fs1", SshDestination("fs1", "anna")),
        ("fs1:2222", SshDestination("fs1", port=2222)),
        ("anna@[fd00::1]:22", SshDestination("fd00::1", "anna", 22)),
        ("fd00::1", SshDestination("fd00::1")),
        ("[fd00::1]", SshDestination("fd00::1")),
        ("anna@office@192.0.2.1", SshDestination("192.0.2.1", "anna@office")),
    ],
)
def test_a_node_as_it_is_typed_for_ssh(text, meant):
    assert SshDestination.parse(text) == meant


def test_a_cluster_from_two_names(tmp_path):
    found = surveys()
    typed = {text: SshDestination.parse(text) for text in found}
    names = node_names_from_surveys(typed, found)
    assert names == {"fs1": ONE, "fs2": OTHER}
    config, left = config_from_surveys({name: typed[text] for text, name in names.items()}, found.values())
    assert (config.storage_nodes, tuple(config.resource), left) == ((ONE, OTHER), ("r0",), ())
    place = config.resource_placement("r0", OTHER)
    assert (place.address, place.port, place.minors, config.backing_disk_of("r0", OTHER)) == (
        "10.98.0.12",
        7788,
        (1,),
        "/dev/ubdb",
    )
    path = tmp_path / "cluster.toml"
    path.write_text(render_minimal_toml(config, {"r0": 1}, "orchestrate init fs1 fs2"))
    again = load(path)
    assert again.resources_without_disk_keys == ("r0",)
    whole = complete_config_from_surveys(again, found.values())
    assert (whole.found, whole.node) == (config.found, config.node)
    assert whole.resource["r0"].primaries == 1
    assert whole.resource["r0"].after_sb_1pri == "discard-secondary"
    assert not whole.resources_without_disk_keys


def test_one_node_is_off():
    """Its name is in the other one's definition."""
    found = {"fs1": surveys()["fs1"]}
    assert node_names_from_surveys({"fs1": SshDestination("fs1"), "fs2": SshDestination("fs2")}, found) == {
        "fs1": ONE,
        "fs2": OTHER,
    }
    assert node_names_from_surveys({"fs1": SshDestination("fs1"), OTHER: SshDestination(OTHER)}, found) == {
        "fs1": ONE,
        OTHER: OTHER,
    }
    undefined = {"fs1": evolve(found["fs1"], defined=())}
    assert node_names_from_surveys({"fs1": SshDestination("fs1"), "fs2": SshDestination("fs2")}, undefined) == {
        "fs1": ONE
    }


@pytest.mark.parametrize(
    "dump", sorted(path.name for path in (CAPTURES / "dump").glob("*.txt") if "three" not in path.name)
)
def test_every_definition_that_drbdadm_prints(dump, tmp_path):
    """However it is written: the same disk, device and address come out."""
    told = parse_definitions((CAPTURES / "dump" / dump).read_text())
    here = frozenset(re.findall(r"\d+\.\d+\.\d+\.\d+", told[0].hosts[0].address))
    nodes = ("fs1", "fs2")
    one = survey_of("fs1", dump, addresses=here)
    config, left = config_from_surveys({name: SshDestination(name) for name in nodes}, [one])
    assert config.resource or left
    for name in config.resource:
        for node in nodes:
            place = config.resource_placement(name, node)
            assert re.fullmatch(r"\d+\.\d+\.\d+\.\d+", place.address), place
            assert place.port > 1000
            assert all(volume.disk.startswith("/dev/") for volume in place.volumes)


def test_a_resource_that_no_node_defines(tmp_path):
    path = tmp_path / "cluster.toml"
    text = f'[cluster]\nname = "x"\n[node.{ONE}]\naddress = "fs1"\n[node.{OTHER}]\naddress = "fs2"\n[resource.data]\n'
    path.write_text(text)
    with pytest.raises(ConfigError, match=r"no node defines data\. The nodes define: r0"):
        complete_config_from_surveys(load(path), surveys().values())
    broken = evolve(surveys()["fs1"], defined=(), unreadable="drbd.d/x.res:3: Parse error")
    with pytest.raises(ConfigError, match="drbdadm on linux-nas01 cannot read its files"):
        complete_config_from_surveys(load(path), [broken])
    path.write_text(text.replace(OTHER, "fs9"))
    with pytest.raises(ConfigError, match="not for fs9"):
        complete_config_from_surveys(
            load(path.rename(tmp_path / "b.toml")),
            [evolve(surveys()["fs1"], defined=tuple(evolve(one, name="data") for one in surveys()["fs1"].defined))],
        )


def test_names_that_toml_has_to_quote(tmp_path):
    """Whatever somebody called his resource and his node."""
    found = [
        evolve(
            survey,
            name=survey.name + ".example.com",
            defined=tuple(
                evolve(
                    one,
                    name='we"ird\\.x',
                    hosts=tuple(evolve(host, name=f"{host.name}.example.com") for host in one.hosts),
                )
                for one in survey.defined
            ),
        )
        for survey in surveys().values()
    ]
    config, _ = config_from_surveys({one.name: SshDestination("root@" + one.typed) for one in found}, found)
    path = tmp_path / "cluster.toml"
    path.write_text(render_minimal_toml(config, {}, "orchestrate init"))
    import tomllib

    data = tomllib.loads(path.read_text())
    assert list(data["node"]) == [one.name for one in found]
    assert list(data["resource"]) == ['we"ird\\.x']


def test_a_split_brain_is_no_wish_for_two_primaries():
    config, _ = config_from_surveys({ONE: SshDestination("fs1"), OTHER: SshDestination("fs2")}, surveys().values())
    both = pair()
    for node in both.nodes:
        both = both.with_node(node.with_side("r0", evolve(node.side("r0"), role=Role.PRIMARY)))
    assert _count_primaries(config, both) == {"r0": 2}
    for node in both.nodes:
        both = both.with_node(node.with_side("r0", node.side("r0").changed(connection=ConnectionState.STAND_ALONE)))
    assert _count_primaries(config, both) == {"r0": 1}


def test_the_others_of_a_node_that_are_known_by_their_addresses():
    """`floating`: an address is no name, and the node that does not answer is called as it was typed."""
    one = survey_of("fs1", "floating.84.txt", addresses=frozenset({"192.0.2.1"}))
    assert peer_hosts_of(one) == ["192.0.2.2"]
    typed = {"fs1": SshDestination("fs1"), "b": SshDestination("b")}
    assert node_names_from_surveys(typed, {"fs1": one}) == {"fs1": "fs1"}
    assert node_names_from_surveys(typed, {"fs1": one}, ["b"]) == {"fs1": "fs1", "b": "b"}
    config, left = config_from_surveys({"fs1": typed["fs1"], "b": typed["b"]}, [one])
    assert (config.resource_placement("r0", "b").address, left) == ("192.0.2.2", ())


def test_the_domain_may_be_missing_in_the_definition():
    one = evolve(survey_of("fs1", "own.9.txt"), name="fs1.example.com")
    assert peer_hosts_of(one) == ["fs2"]
    assert node_names_from_surveys({"a": SshDestination("a"), "b": SshDestination("b")}, {"a": one}) == {
        "a": "fs1.example.com",
        "b": "fs2",
    }


def test_a_file_without_a_section_for_its_node_does_not_hide_the_definition_of_the_peer():
    found = [survey_of("fs1", "elsewhere.84.txt"), survey_of("fs2", "own.84.txt")]
    for order in (found, found[::-1]):
        config, left_out = config_from_surveys({one.name: SshDestination(one.typed) for one in found}, order)
        assert (list(config.resource), left_out) == (["r0"], ())


def test_a_definition_with_ipv6_is_as_it_is():
    dump = re.sub(r"ipv4 192\.0\.2\.(\d)", r"ipv6 [fd00::\1]", (CAPTURES / "dump/own.84.txt").read_text())
    found = [NodeSurvey(name, name, "8.4.11", defined=parse_definitions(dump)) for name in ("fs1", "fs2")]
    config, _ = config_from_surveys({one.name: SshDestination(one.typed) for one in found}, found)
    read = compare_definition(
        "fs1",
        "r0",
        DefinitionTexts(dump, "", "", {}),
        render_resource_file(config, "r0", DrbdGeneration.V84),
        frozenset(),
    )
    assert read.defined.state is Layer.UP
    expected = NodeScriptRunner(config, None, float).expected_resources("fs1")[0]
    assert (
        replication_port_state(OutputSections.parse("\n==firewall\nactive iptables\n-P INPUT DROP\n"), expected).state
        is Layer.UP
    )


def test_a_tie_breaker_that_others_defined_is_left_as_it_is():
    dump = (CAPTURES / "three-nodes/tie-breaker-dump.txt").read_text()
    names = (ONE, OTHER, "linux-nas03")
    config, _ = config_from_surveys(
        {name: SshDestination(name) for name in names},
        [NodeSurvey(ONE, ONE, "9.2.18", defined=parse_definitions(dump))],
    )
    read = compare_definition(
        ONE, "r0", DefinitionTexts(dump, "", "", {}), render_resource_file(config, "r0", DrbdGeneration.V9), frozenset()
    )
    assert (read.defined.state, read.defined.detail.partition(",")[0]) == (Layer.UP, "as cluster.toml says")


def test_a_node_without_a_disk_is_no_half_of_a_pair():
    dump = (CAPTURES / "three-nodes/tie-breaker-dump.txt").read_text()
    with pytest.raises(ConfigError, match="linux-nas03 has no disk"):
        config_from_surveys(
            {name: SshDestination(name) for name in (ONE, "linux-nas03")},
            [NodeSurvey(ONE, ONE, "9.2.18", defined=parse_definitions(dump))],
        )


@pytest.mark.parametrize("name", ["100", "_data", "disk"])
def test_a_name_that_drbd_took_in_quotes(tmp_path, name):
    found = [evolve(one, defined=tuple(evolve(each, name=name) for each in one.defined)) for one in surveys().values()]
    path = tmp_path / "cluster.toml"
    path.write_text(
        render_minimal_toml(
            config_from_surveys({ONE: SshDestination("fs1"), OTHER: SshDestination("fs2")}, found)[0],
            {},
            "orchestrate init",
        )
    )
    assert load(path).resources_without_disk_keys == (name,)


@pytest.mark.parametrize(
    ("kernel", "runs"),
    [
        (
            "version: 8.4.11\n\n 3: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n 4: "
            "cs:Unconfigured",
            "/dev/drbd3",
        ),
        ("vm1 role:Primary\n  disk:UpToDate\n  fs2 role:Secondary\n    peer-disk:UpToDate", "vm1"),
    ],
)
def test_what_runs_without_a_definition_is_no_place_for_a_new_pair(kernel, runs):
    """Ganeti asks drbdsetup, and writes no file."""
    one = parse_node_survey(
        "fs1", f"\n==node\nhostname fs1\n\n==managers\nruns ganeti-noded\n\n==kernel\n{kernel}\n\n==end 5.00\n"
    )
    said = _no_resource_message(SurveyResults({"fs1": one}))
    assert f"DRBD on fs1 runs {runs}, under Ganeti" in said
    assert "new pair" not in said


@pytest.mark.parametrize(
    "cgroup", ["0::/system.slice/smbd.service\n", "12:perf_event:/\n1:name=systemd:/system.slice/smbd.service\n"]
)
def test_the_unit_that_uses_the_file_system_is_found_with_either_version_of_cgroups(tmp_path, cgroup):
    process = tmp_path / "4711"
    process.mkdir()
    (process / "cwd").symlink_to("/srv/files")
    (process / "cgroup").write_text(cgroup)
    (tmp_path / "mounts").write_text("/dev/drbd1 /srv/files ext4 rw 0 0\n")
    (tmp_path / "uptime").write_text("5.00 5.00\n")
    said = subprocess.run(
        ["sh", "-c", SURVEY.replace("/proc/", f"{tmp_path}/")], capture_output=True, text=True, check=False
    ).stdout
    assert "\n/srv/files smbd.service\n" in said
