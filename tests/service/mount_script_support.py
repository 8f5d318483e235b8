"""The set-up that `test_mount_script.py` shares with other tests."""

from __future__ import annotations

import os
import shutil
import subprocess

import pytest
from attrs import define

from orchestrator.layers.layer_driver_types import ExpectedService
from orchestrator.subjects.service.parse import service_layer_fact
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import strip_shell_comments
from tests.service.scripts_support import SCRIPT, run

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("losetup", "chattr", "setpriv"))),
    reason="it needs root, loop devices, chattr and setpriv",
)


@define
class Node:
    """A loop device that stands for DRBD's. Each script has mounts, processes and a /run of its own, which end with
    it."""

    minor: int
    folder: str

    @property
    def where(self):
        return f"{self.folder}/at"

    def call(self, words, where=None, mounted=True):
        before = (
            "mount -t tmpfs run /run; mount --make-rshared /; is_primary() { :; }; is_suspended() { return 1; }\n"
            f"SEALED_FILE={self.folder}/sealed D=/dev/drbd{self.minor} M={where or self.where} T={self.folder}\n"
            f"see() {{ look_service x {self.minor} $D $M - -; }}; attach() {{ mount_service {self.minor} $M noatime "
            "$D; }\n"
            "logger() { :; }; is_stranger() { :; }\n"
        )
        script = f"{SCRIPT}\n{before}{'attach || exit 9' if mounted else ''}\n{words}\nexit 0"
        return run(
            "unshare", "-m", "-p", "-f", "--kill-child", "--mount-proc", "sh", "-c", strip_shell_comments(script)
        )

    def layer(self, kind, words, **how):
        one = ExpectedService("x", self.minor, "", self.where, "", "", ())
        return service_layer_fact(f"{kind} x", OutputSections.parse(self.call(f"{words}\nsee; say end 1", **how)), one)


@pytest.fixture
def node(tmp_path):
    disk, made = tmp_path / "disk", Node(2000 + os.getpid() % 1000, str(tmp_path))
    with disk.open("wb") as file:
        file.truncate(32 << 20)
    try:
        loop = run("losetup", "-f", "--show", str(disk)).strip()
    except AssertionError as error:
        pytest.skip(f"no loop device: {error}")
    try:
        run("cp", "-a", loop, f"/dev/drbd{made.minor}")
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", loop)
        yield made
    finally:
        subprocess.run(["chattr", "-R", "-f", "-i", made.where], capture_output=True)
        run("losetup", "-d", loop)
        run("rm", "-f", f"/dev/drbd{made.minor}")
