"""The set-up that `test_look.py` shares with other tests."""

from __future__ import annotations

from pathlib import Path

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import ExpectedStack
from orchestrator.layers.profiles import expected_stack, read_stack_layer_facts
from states.model.state_enums import Layer
from tests.support.stack_cluster import ONE, OTHER
from tests.support.stack_world import World

L = Layer
KEY = b"k" * 256
LVM = b"\0" * 512 + b"LABELONE" + b"\0" * 4096
GROUP = LVM + b"vg0 {\nseqno = 4\n"


def expected(config: Config, node: str = ONE) -> ExpectedStack:
    found = expected_stack(config, node)
    assert found is not None
    return found


def seen(
    tmp_path: Path, config: Config, case: str, node: str = ONE, head: bytes = b""
) -> tuple[World, dict[str, tuple[Layer, str]]]:
    """The captured node with our files on it, and what is said of each layer."""
    root = tmp_path / "root"
    root.mkdir()
    world = World(root, case, node)
    world.device("drbd1", head)
    world.device("ubdb", head)
    for file in expected(config, node).files:
        world.write(file.path, file.text)
    world.write("/etc/corosync/authkey", KEY.decode())
    return world, facts(world, expected(config, node))


def facts(world: World, stack: ExpectedStack) -> dict[str, tuple[Layer, str]]:
    return {fact.name: (fact.state, fact.detail) for fact in read_stack_layer_facts(world.sections(stack), stack)}


UPPER = (
    "corosync",
    "dlm",
    "lvmlockd",
    "vg opt",
    "lockspace opt",
    "lv opt",
    "active opt",
    "gfs2 opt",
    "mount opt",
    "ctdb",
    "samba",
)
ALL_DOWN = dict.fromkeys(UPPER, L.DOWN)
CASES: tuple[tuple[str, str, bytes, dict[str, Layer]], ...] = (
    # captured           node   device   what is said of the layers above the files
    ("nothing", OTHER, b"", ALL_DOWN),
    ("drbd-only", ONE, b"", ALL_DOWN),
    (
        "drbd-only",
        OTHER,
        GROUP,
        {**ALL_DOWN, "vg opt": L.UNKNOWN, "gfs2 opt": L.UNKNOWN},
    ),  # LVM's tools show nothing of a shared group
    ("corosync-alone", ONE, b"", {**ALL_DOWN, "corosync": L.STARTING}),
    ("corosync-alone", OTHER, b"", ALL_DOWN),
    ("up", ONE, b"", {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN}),
    ("up", OTHER, b"", {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN}),
    ("ctdb-up", ONE, b"", dict.fromkeys(UPPER, L.UP)),
    ("ctdb-up", OTHER, b"", dict.fromkeys(UPPER, L.UP)),
    (
        "fencing",
        ONE,
        b"",
        {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN, "dlm": L.HUNG, "lockspace opt": L.HUNG, "mount opt": L.HUNG},
    ),
    (
        "fencing",
        OTHER,
        b"",
        {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN, "dlm": L.HUNG, "lockspace opt": L.HUNG, "mount opt": L.HUNG},
    ),
    (
        "healed-unfenced",
        ONE,
        b"",
        {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN, "dlm": L.HUNG, "lockspace opt": L.HUNG, "mount opt": L.HUNG},
    ),
    ("partner-off", ONE, b"", {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN}),
    (
        "victim",
        ONE,
        b"",
        {
            **dict.fromkeys(UPPER, L.UP),
            "ctdb": L.DOWN,
            "corosync": L.DOWN,
            "dlm": L.HUNG,
            "lockspace opt": L.HUNG,
            "mount opt": L.HUNG,
        },
    ),
    ("victim", OTHER, b"", {**dict.fromkeys(UPPER, L.UP), "ctdb": L.DOWN}),
    (
        "vg-on-backing",
        ONE,
        GROUP,
        {**ALL_DOWN, "vg opt": L.UP, "lv opt": L.UP, "active opt": L.FAILED, "gfs2 opt": L.UNKNOWN},
    ),
)
