"""Several volumes in cluster.toml, and in the resource file that is made of it."""

import pytest

from fixtures.rules import step_violation
from fixtures.situations import LIKE, WANTED, pair
from orchestrator.config import load
from orchestrator.config.resource_on_node import VolumePlacement
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.files import render_resource_file
from orchestrator.errors import ConfigError
from states.model.facts import DrbdGeneration
from states.model.goal import Goal, Step
from states.model.resource_on_node import join_volumes
from states.model.state_enums import Direction, Layer
from states.model.step_kinds import Action
from tests.config.config_support import GOOD, written

SECOND = """
meta_disk = "/dev/sdd[0]"
[resource.r0.volume.1]
minor = 7
disk = "/dev/vg0/data"
disks.b = "/dev/vg1/data"
meta_disk = "/dev/vg0/md"
"""


def test_a_volume_has_its_own_disks_minor_and_metadata(tmp_path):
    place = load(written(tmp_path, GOOD + SECOND)).resource_placement("r0", "b")
    assert place.volumes == (
        VolumePlacement(0, 0, "/dev/sdb", "/dev/sdd[0]"),
        VolumePlacement(1, 7, "/dev/vg1/data", "/dev/vg0/md"),
    )
    assert [one.metadata_device_and_index for one in place.volumes] == [
        ("/dev/sdd", "0"),
        ("/dev/vg0/md", "flex-external"),
    ]
    assert VolumePlacement(0, 0, "/dev/sdb").metadata_device_and_index == ("", "")


@pytest.mark.parametrize("generation", [DrbdGeneration.V84, DrbdGeneration.V9])
def test_the_resource_file_has_every_volume(tmp_path, generation):
    config = load(written(tmp_path, GOOD + SECOND))
    (found,) = parse_definitions(render_resource_file(config, "r0", generation))
    for host in found.hosts:
        place = config.resource_placement("r0", host.name)
        assert host.address == f"{place.address}:{place.port}"
        assert [(int(one.number), int(one.minor), one.disk, one.metadata) for one in host.volumes] == [
            (one.number, one.minor, one.disk, one.metadata) for one in place.volumes
        ]


def test_a_single_volume_is_written_as_ever(tmp_path):
    text = render_resource_file(load(written(tmp_path, GOOD)), "r0", DrbdGeneration.V84)
    assert "volume" not in text
    assert "\tmeta-disk internal;" in text


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            "[resource.r0.volume.0]\nminor = 1\ndisk = '/dev/sdc'",
            "resource.r0.volume.0: a number from 1 to 65535 was expected",
        ),
        (
            "[resource.r0.volume.1]\nminor = 0\ndisk = '/dev/sdc'",
            "resource.r0.volume.1.minor: resource.r0 has 0 already",
        ),
        (
            "[resource.r0.volume.1]\nminor = 1\ndisk = '/dev/sdb'",
            "resource.r0.volume.1.disk: resource.r0 has /dev/sdb on a already",
        ),
        ("[resource.r0.volume.1]\nminor = 1", "resource.r0.volume.1.disk: a device path below /dev"),
        ("[resource.r0.volume.1]\ndisk = '/dev/sdc'", "resource.r0.volume.1.minor: missing"),
        ("meta_disk = '/dev/sdd[x]'", "resource.r0.meta_disk: a device such as"),
    ],
)
def test_a_mistake_is_named_with_its_key(tmp_path, text, said):
    with pytest.raises(ConfigError) as error:
        load(written(tmp_path, GOOD + text))
    assert said in str(error.value)


def test_a_resource_of_the_original_stack_has_one_volume(tmp_path):
    text = (
        GOOD.replace('name = "c"', 'name = "c"\nprofile = "rhcs"')
        + "[resource.r0.volume.1]\nminor = 1\ndisk = '/dev/sdc'"
    )
    with pytest.raises(ConfigError, match=r"resource\.r0\.volume: DRBD 8\.3"):
        load(written(tmp_path, text))


# -- what a node has already -------------------------------------------------------------------------------------------


def told(text: str, file: str = "") -> DefinitionTexts:
    return DefinitionTexts(text, "", file, {})


def compared(config, text: str, file: str = ""):
    """The definition of r0 on node a, where drbdadm prints `text`."""
    wanted = render_resource_file(config, "r0", DrbdGeneration.V84)
    return compare_definition("a", "r0", told(text, file), wanted, config.given["r0"]).defined


def test_a_volume_that_is_added_gets_into_our_own_file(tmp_path):
    ours = render_resource_file(load(written(tmp_path, GOOD)), "r0", DrbdGeneration.V84)
    config = load(written(tmp_path, GOOD + SECOND.replace('meta_disk = "/dev/sdd[0]"', "")))
    found = compared(config, ours, ours)
    assert found.state is Layer.FAILED
    assert "the node has 0, cluster.toml wants 0 1" in found.detail
    assert found.new == render_resource_file(config, "r0", DrbdGeneration.V84).rstrip("\n")


def test_another_disk_of_one_volume_is_changed_there_alone(tmp_path):
    config = load(written(tmp_path, GOOD + SECOND))
    ours = render_resource_file(config, "r0", DrbdGeneration.V84)
    found = compared(
        config, ours.replace("/dev/vg1/data", "/dev/vg1/old"), ours.replace("/dev/vg1/data", "/dev/vg1/old")
    )
    assert found.detail == "on/b/volume/1/disk: the node has /dev/vg1/old, cluster.toml wants /dev/vg1/data"
    assert found.new == ours


def test_somebodys_volumes_are_named_with_what_to_write(tmp_path):
    theirs = render_resource_file(load(written(tmp_path, GOOD + SECOND)), "r0", DrbdGeneration.V84).partition("\n")[2]
    found = compared(load(written(tmp_path, GOOD)), theirs)
    assert (found.rule, found.new) == ("same-device", "")
    assert (
        'below [resource.r0.volume.1]: minor = 7, disks.a = "/dev/vg0/data", disks.b = "/dev/vg1/data", meta_disk = '
        '"/dev/vg0/md"' in found.remedy
    )
    assert compared(load(written(tmp_path, GOOD + SECOND)), theirs).rule == ""


def test_metadata_is_not_created_on_a_device_that_others_may_share():
    side = LIKE["blank"].changed(node="linux-nas01", number=1, metadata_on="/dev/sdd")
    node = (
        pair("blank").node("linux-nas01").with_side("r0", join_volumes((side.changed(number=0, metadata_on=""), side)))
    )
    facts = pair("blank").with_node(node)
    found = step_violation(
        facts, Step(Action.CREATE_METADATA, "linux-nas01", "r0", volume=1), WANTED, Goal(Direction.UP, (WANTED,))
    )
    assert found is not None
    assert (found.rule, "drbdadm create-md r0/1" in found.advice_text) == ("no-create-md", True)
