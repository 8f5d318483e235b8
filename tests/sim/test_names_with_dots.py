"""`uname -n` prints a full name on many machines: the whole stack goes up and down under such names, too."""

from __future__ import annotations

import subprocess
import sys

SCRIPT = """
import fixtures.sim.seeds as seeds
seeds.NAMES = ("fs1.example.com", "fs2.example.com")  # before anybody takes them from there
from fixtures.sim.layers.stage import Scene, play

async def act(scene: Scene) -> None:
    print((await scene.up()).code, (await scene.down()).code, *scene.operator.world.config.node_names)

print(play(0, act).unknown())
"""


def test_the_whole_stack_under_names_with_dots() -> None:
    done = subprocess.run([sys.executable, "-c", SCRIPT], capture_output=True, text=True, check=False, timeout=300)
    assert done.stdout.splitlines() == ["0 0 fs1.example.com fs2.example.com", "[]"], done.stderr
