"""The look at a blank server, in a real shell with stand-ins for LVM and sudo."""

import subprocess

import pytest

from orchestrator.abilities.preparation.look import SCRIPT
from orchestrator.text.output_sections import OutputSections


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
