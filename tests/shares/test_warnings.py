"""What a look says of a service whose mount or whose Samba is older than cluster.toml."""

from __future__ import annotations

import pytest
from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from orchestrator.layers.layer_driver_types import expected_service
from orchestrator.subjects.service.parse import service_layer_fact
from orchestrator.text.output_sections import OutputSections

CONFIG = file_server_config()


def advice(layer, said, config=CONFIG):
    expected = expected_service(config, "files", config.storage_nodes[0])
    return [
        one for _, one in service_layer_fact(f"{layer} files", OutputSections({"service files": said}), expected).notes
    ]


@pytest.mark.parametrize(
    ("options", "commands"), [("rw,relatime", [("orchestrate", "move", "files")]), ("rw,dirsync", [])]
)
def test_a_mount_without_dirsync_is_to_be_moved(options, commands):
    assert [one.command for one in advice("mount", f"mounted ext4 /dev/drbd1 {options}")] == commands


def test_shares_that_outlive_their_description_are_named():
    assert advice("units", "our-shares", evolve(CONFIG, share={}))
    assert not advice("units", "", evolve(CONFIG, share={}))
    assert not advice("units", "our-shares")


@pytest.mark.parametrize(
    ("kind", "options", "moves"),
    [
        ("ext4", "rw,dirsync", 1),
        ("ext4", "rw", 1),
        ("ext4", "rw,commit=1", 0),
        ("xfs", "rw,dirsync", 0),
        ("xfs", "rw", 1),
    ],
)
def test_without_sync_names_a_mount_is_to_be_moved_only_if_that_changes_it(kind, options, moves):
    config = evolve(CONFIG, samba=evolve(CONFIG.samba, sync_names=False))
    assert len(advice("mount", f"mounted {kind} /dev/drbd1 {options}", config)) == moves
