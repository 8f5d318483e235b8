"""The real script, on a folder that looks like a node's root: which kernel boots next, and whether it has DRBD."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from orchestrator.node import look
from orchestrator.node.next_kernel import SCRIPT, parse_next_kernel
from states.health.next_kernel import NextKernel, next_kernel_finding

OLD, NOW, NEW = "6.1.0-9-amd64", "6.1.0-18-amd64", "6.12.3+deb13-amd64"
MENU = """\
if [ "${{next_entry}}" ] ; then
   set default="${{next_entry}}"
else
   set default="{default}"
fi
function load_video {{
  insmod all_video
}}
password_pbkdf2 root secret
menuentry 'Debian GNU/Linux' --class debian $menuentry_id_option 'gnulinux-simple-1' {{
\tlinux\t/boot/vmlinuz-{new} root=UUID=1 ro key=secret
}}
submenu 'Advanced options' $menuentry_id_option 'gnulinux-advanced-1' {{
\tmenuentry 'Debian, with Linux {now}' $menuentry_id_option 'gnulinux-{now}-advanced-1' {{
\t\tlinux\t/boot/vmlinuz-{now} root=UUID=1 ro
\t}}
\tmenuentry 'Debian, with Linux {old}' $menuentry_id_option 'gnulinux-{old}-advanced-1' {{
\t\tlinux\t/boot/vmlinuz-{old} root=UUID=1 ro
\t}}
}}
"""


def asked(root: Path, files: dict[str, str]) -> NextKernel:
    """DRBD 9 runs. The old kernel has only its own DRBD, and the new one has none."""
    modinfo = f'#!/bin/sh\ncase "$*" in *{OLD}*) echo 8.4.11 ;; *{NEW}*) exit 1 ;; *) echo 9.2.18 ;; esac\n'
    always = {"proc/sys/kernel/osrelease": f"{NOW}\n", "proc/drbd": "version: 9.2.17 (api:2)\n", "bin/modinfo": modinfo}
    for name, text in {**always, "bin/grubby": "#!/bin/sh\n", **files}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    said = subprocess.run(
        ["sh", "-c", f'{look.SCRIPT}\n{SCRIPT}\nlook_next_kernel "$0"', root],
        env={"PATH": f"{root}/bin:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    assert "secret" not in said
    assert parse_next_kernel("n1", said.rpartition("==end")[0]) is None, "an answer that was cut off"
    found = parse_next_kernel("n1", said)
    assert found is not None
    return found


def grub(default: str = "0", variables: str = "") -> dict[str, str]:
    return {
        "boot/grub/grub.cfg": MENU.format(default=default, old=OLD, now=NOW, new=NEW),
        "boot/grub/grubenv": variables,
    }


@pytest.mark.parametrize(
    ("files", "release", "guessed"),
    [
        ({}, NEW, True),
        (grub(), NEW, False),
        (grub("1>1"), OLD, False),
        (grub(f"Advanced options>Debian, with Linux {NOW}"), NOW, False),
        (grub("${saved_entry}", f"saved_entry=gnulinux-advanced-1>gnulinux-{OLD}-advanced-1\n"), OLD, False),
        (grub("0", "saved_entry=1>1\nnext_entry=\n"), NEW, False),
        (grub("0", "next_entry=1>0\n"), NOW, False),
        (grub("${saved_entry}", f"saved_entry=0a1b-{NOW}\n"), NOW, False),
        (grub("an entry that is gone"), NEW, True),
        ({**grub(), "bin/grubby": f"#!/bin/sh\necho /boot/vmlinuz-{OLD}\n"}, OLD, False),
        ({**grub(), "etc/kernel/proxmox-boot-pin": f"{NOW}\n"}, NOW, False),
    ],
)
def test_the_kernel_that_boots_next(tmp_path: Path, files: dict[str, str], release: str, guessed: bool) -> None:
    images = {f"boot/vmlinuz-{name}": "" for name in (OLD, NOW, NEW, "0-rescue-99")}
    found = asked(tmp_path, images | files)
    assert (found.release, found.is_guessed, found.running_drbd) == (release, guessed, "9.2.17")
    finding = next_kernel_finding(found)
    assert (finding and finding.what.partition(" boots next has ")[2]) == {
        OLD: "DRBD 8.4, but DRBD 9 runs",
        NOW: None,
        NEW: "no DRBD",
    }[release]


def test_without_a_kernel_in_boot_the_module_on_the_disk_counts(tmp_path: Path) -> None:
    assert next_kernel_finding(asked(tmp_path, {})) is None
    finding = next_kernel_finding(asked(tmp_path, {"proc/drbd": "version: 8.4.11 (api:1)\n"}))
    assert finding is not None
    assert finding.what.endswith("has DRBD 9, but DRBD 8.4 runs")


@pytest.mark.parametrize(
    ("then", "wanted", "problem"), [("9.2.18", True, False), ("9.2.18", False, True), (None, True, True)]
)
def test_drbd_9_in_the_next_kernel_is_no_problem_if_cluster_toml_wants_it(then, wanted, problem) -> None:
    found = next_kernel_finding(NextKernel("fs1", "6.12", then, "6.1", "8.4.11", wants_drbd_9=wanted))
    assert (found is not None) is problem
    assert ("drbd_version = 9" in str(found)) is (not wanted)
