"""The look at a blank server, in a real shell with stand-ins for LVM and sudo."""

import os
import re
import subprocess
from pathlib import Path

import anyio
import pytest

from orchestrator.abilities.preparation.look import SCRIPT, read_package_plan
from orchestrator.config import load
from orchestrator.text.output_sections import OutputSections
from orchestrator.transport import CommandExited


def look(before, user=""):
    call = f"look_preparation '' no '{user}' /dev/no-such-disk pair /dev/no-such-group/r0"
    script = f"{SCRIPT}\nlook_node() {{ uptime=1.00; }}; runuser() {{ false; }}; pvs() {{ :; }}; {before}; {call}"
    return OutputSections.parse(subprocess.run(["sh"], input=script, capture_output=True, text=True, check=True).stdout)


@pytest.mark.parametrize(
    ("group", "unfit"), [("pair", None), ("pair orchestrate-unfinished", ""), ("", "does not exist")]
)
def test_a_finished_group_is_left_alone_and_an_unfinished_one_goes_on(group, unfit):
    assert look(f"pvs() {{ echo '  {group}  '; }}").get("disk-unfit") == unfit


@pytest.mark.parametrize(
    ("typed_by", "allowed", "gets"), [("owner", "owner", "owner"), ("bob", "owner", ""), ("bob", "", "")]
)
def test_only_the_user_of_the_file_gets_sudo_without_a_password(typed_by, allowed, gets):
    assert look(f"SUDO_USER={typed_by}", allowed).get("sudo") == gets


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
