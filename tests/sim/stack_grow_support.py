"""The set-up that `test_stack_grow.py` shares with other tests."""

from __future__ import annotations

from fixtures.sim.layers.gfs2.contents import FileSystem, content_of
from fixtures.sim.layers.gfs2.volumes import HEAD
from fixtures.sim.layers.stage import Scene

MIB = 2**20


def sizes(scene: Scene) -> tuple[list[int], int]:
    """MiB of the volume in each kernel that has it, and of the file system."""
    head = content_of(scene.world.drbd.volumes[0].half(0).cells[HEAD])
    assert isinstance(head, FileSystem)
    kernels = [active.size // MIB for each in scene.stack.volumes.active for active in each.values()]
    return kernels, head.size // MIB
