"""Who has a device open, in the words of the node's own script."""

import subprocess
from pathlib import Path

import pytest

import orchestrator.drbd

SCRIPT = (Path(orchestrator.drbd.__file__).parent / "users.sh").read_text()
LINK = "lr-x------ 1 root root 64 Dec 22 04:40"


@pytest.mark.parametrize(
    ("users", "links", "said"),
    [
        ("user mount:/mnt/a", "", "/mnt/a is mounted. To end that, on this node: umount /mnt/a\n"),
        (
            "user mount:/srv\nuser mount:/srv/deep",
            "",
            "/srv/deep is mounted. To end that, on this node: umount /srv/deep\n/srv is mounted. To end that, on this "
            "node: umount /srv\n",
        ),
        ("user dm-0 (vg-lv)", "", "dm-0 (vg-lv) stands on it. Stop that on this node first\n"),
        (
            "",
            f"/proc/1/fd:\ntotal 0\n{LINK} 3 -> /dev/drbd1\n{LINK} 4 -> /dev/drbd1",
            "process 1 ({}) has it open. Stop that on this node first\n",
        ),
        (
            "",
            f"/proc/1/fd:\ntotal 0\n{LINK} 3 -> /dev/drbd12",
            "Something in the kernel has r0 open: a loop device, swap or an iSCSI target. Stop that on this node "
            "first\n",
        ),
    ],
)
def test_the_user_is_named(users, links, said):
    stubs = "look_users() { printf '%s\\n' \"$told\"; }; ls() { printf '%s\\n' \"$links\"; }"
    script = f'{stubs}\neach() {{ "$@"; }}\n{SCRIPT}\nwho_has r0 1'
    env = {"told": users, "links": links, "PATH": "/usr/bin:/bin"}
    ran = subprocess.run(["sh", "-c", script], env=env, capture_output=True, text=True, check=True, timeout=30)
    assert ran.stdout == said.format(Path("/proc/1/comm").read_text().strip())
