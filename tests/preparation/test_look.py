"""The look at a blank server, in a real shell with stand-ins for LVM and sudo."""

import os
import re
import subprocess
from pathlib import Path

import anyio
import pytest

from orchestrator.config import load
from orchestrator.subjects.preparation.hardware import parse_description
from orchestrator.subjects.preparation.look import SCRIPT, read_package_plan
from orchestrator.text.output_sections import OutputSections
from orchestrator.transport import CommandExited


def look(before, user=""):
    call = f"look_preparation '' no '{user}' /dev/no-such-disk pair /dev/no-such-group/r0"
    script = f"{SCRIPT}\nlook_node() {{ uptime=1.00; }}; runuser() {{ false; }}; pvs() {{ :; }}; {before}; {call}"
    return OutputSections.parse(subprocess.run(["sh"], input=script, capture_output=True, text=True, check=True).stdout)


@pytest.mark.parametrize(
    ("group", "unfit"), [("pair", None), ("pair orchestrate-unfinished", None), ("", "does not exist")]
)
def test_a_finished_group_is_left_alone_and_an_unfinished_one_goes_on(group, unfit):
    said = look(f"pvs() {{ echo '  {group}  '; }}")
    assert said.get("disk-unfit /dev/no-such-disk") == unfit
    assert (said.get("disk-kib /dev/no-such-disk") is None) == (group == "pair")


@pytest.mark.parametrize(
    ("typed_by", "allowed", "gets"), [("owner", "owner", "owner"), ("bob", "owner", ""), ("bob", "", "")]
)
def test_only_the_user_of_the_file_gets_sudo_without_a_password(typed_by, allowed, gets):
    assert look(f"SUDO_USER={typed_by}", allowed).get("sudo") == gets


@pytest.mark.parametrize(
    ("at", "length", "contents"),
    [(None, 48, "is blank"), (0, 48, "has unknown data"), (47, 48, "has unknown data"), (None, 0, "could not be read")],
)
def test_a_disk_without_a_signature_is_blank_only_if_it_reads_as_zeros(tmp_path, at, length, contents):
    (tmp_path / "size").write_text(f"{48 * 2048}\n")
    if length:
        with (tmp_path / "image").open("wb") as image:
            image.truncate(length << 20)
            image.seek((at or 0) << 20)
            image.write(b"" if at is None else b"old")
    before = f"""lsblk() {{ echo 'MODEL="A  B" TRAN="nvme" RM="0"'; }}; resolve() {{ disk={tmp_path}/image sys={tmp_path}; }}"""
    about = parse_description("/dev/no-such-disk", look(before))
    assert (about.traits, about.contents) == (("A B", "NVME"), contents)


def test_a_program_that_has_a_disk_open_is_named(tmp_path):
    call = f"{SCRIPT}\nsleep() {{ :; }}\nprograms_that_keep_open {tmp_path}/image"

    def named():
        return subprocess.run(["sh"], input=call, capture_output=True, text=True, check=True).stdout.strip()

    with (tmp_path / "image").open("w"):
        assert named() == Path("/proc/self/comm").read_text().strip()
    assert named() == ""


def test_a_program_that_only_scans_the_disk_is_not_named(tmp_path):
    scan = f"exec 7>{tmp_path}/image; sleep() {{ echo scanned; exec 7>&-; }}"
    call = f"{SCRIPT}\n{scan}\nprograms_that_keep_open {tmp_path}/image"
    assert subprocess.run(["sh"], input=call, capture_output=True, text=True, check=True).stdout.split() == ["scanned"]


class ThisMachineAsUser:
    async def run(self, command):
        user = {"user": 65534} if os.geteuid() == 0 else {}
        done = await anyio.run_process(["sh"], input=command.argv[2].encode(), cwd="/", **user)
        return CommandExited(0, re.sub(rb"(?m)^hostname .*", b"hostname linux-nas01", done.stdout), b"")


def test_a_user_without_root_sees_which_packages_up_would_install(tmp_path):
    text = (Path(__file__).parents[2] / "README.md").read_text().split("```toml")[1].split("```")[0]
    text = text.replace("fence_ipmilan", "fence_absent")
    (tmp_path / "cluster.toml").write_text(text)
    (item,) = anyio.run(read_package_plan, load(tmp_path / "cluster.toml"), ThisMachineAsUser()).items
    assert (item.node, "fence-agents-absent" in item.because) == ("linux-nas01", True)
