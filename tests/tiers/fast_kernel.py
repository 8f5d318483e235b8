"""The kernel of the tests. A change at Debian must never fail a test, so the faster kernel has to earn its place."""

from __future__ import annotations

import tempfile
from pathlib import Path

from fixtures.lab import Lab, LabError, LabSpec, kernel, unstable_kernel
from tests.tiers.choice import listed


def choose() -> tuple[str, str]:
    """The kernel's name or folder, and a sentence that says why."""
    try:
        version = unstable_kernel.version(unstable_kernel.provide())
        if version not in listed()["tried-kernels"]:
            return _release(f"Debian unstable has {version}, which is not among the tried-kernels of tests/tiers.toml")
        boot()
    except LabError as error:
        return _release(f"that of Debian unstable cannot be used: {error}")
    without_leak = str(unstable_kernel.provide_without_gfs2_leak())  # a busy GFS2 would exhaust a node's memory
    return without_leak, f"The nodes run {kernel.PACKAGE} {version} of Debian unstable, without its leak in GFS2."


def boot() -> None:
    """Raises LabError unless a node boots and loads DRBD."""
    with tempfile.TemporaryDirectory(prefix="orchestrate-") as folder:
        lab = Lab(Path(folder, "lab"))
        try:
            (node,) = lab.up(LabSpec(nodes=1, disk=4, flavour="full", kernel=kernel.UNSTABLE))
            lab.run(node, "modprobe drbd", check=True)
        finally:
            lab.down()


def _release(reason: str) -> tuple[str, str]:
    return kernel.RELEASE, f"The nodes run the slower kernel of their release, because {reason}"
