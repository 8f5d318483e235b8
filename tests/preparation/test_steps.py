"""The installation of packages, in a real shell, with an apt-get that asks Debian's policy as a package does."""

import os
import subprocess

import pytest

from orchestrator.subjects.preparation.run import _failure_message
from orchestrator.text.read_shell_scripts import read_scripts
from states.subjects.preparation.plan import plan_preparation
from states.subjects.preparation.steps import ServerFacts

APT_GET = """#!/bin/sh
[ "$1" = install ] || exit 0
for unit in corosync.service smbd.service lvm2-monitor.service; do ./policy "$unit" start; echo "$unit $?"; done
./policy --quiet corosync start 5; echo "corosync $?"
cp policy policy.seen
exit "$CODE"
"""


@pytest.fixture
def install(tmp_path):
    """On a server that has smbd already. Returns the exit code, and the policy's answers."""
    (tmp_path / "apt-get").write_text(APT_GET)
    (tmp_path / "apt-get").chmod(0o755)
    (tmp_path / "smbd.service").touch()
    script = f"""{read_scripts("subjects/preparation/look.sh", "subjects/preparation/steps.sh")}
        have() {{ [ "$1" = apt-get ]; }}; dpkg() {{ :; }}
        START_POLICY=./policy UNIT_FOLDER=. INSTALLING_FILE=./installing
        run_package_manager 'corosync smbd' corosync"""

    def installed(code=0):
        env = {"PATH": f"{tmp_path}:{os.defpath}", "CODE": str(code)}
        done = subprocess.run(["sh", "-c", script], cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
        return done.returncode, [int(line.split()[1]) for line in done.stdout.splitlines()]

    return installed


@pytest.mark.parametrize("code", [0, 100])
def test_only_our_new_daemons_are_held_back_and_no_policy_stays(install, tmp_path, code):
    assert install(code) == (code, [101, 0, 0, 101])
    assert not (tmp_path / "policy").exists()


def test_the_policy_of_a_run_that_was_killed_holds_nothing_back_and_goes_with_the_next(install, tmp_path):
    install()
    left = (tmp_path / "policy.seen").rename(tmp_path / "policy")
    assert subprocess.run([left, "corosync.service", "start"], check=False).returncode == 0
    assert (install(), left.exists()) == ((0, [101, 0, 0, 101]), False)


def test_the_owners_policy_stays(install, tmp_path):
    (tmp_path / "policy").write_text("#!/bin/sh\nexit 104\n")
    (tmp_path / "policy").chmod(0o755)
    assert install() == (0, [104] * 4)
    assert (tmp_path / "policy").read_text() == "#!/bin/sh\nexit 104\n"


@pytest.mark.parametrize(
    ("volume", "calls"),
    [("pair/r0", ["vgchange"]), ("", ["lvremove", "lvcreate", "lvcreate", "lvrename", "vgchange"])],
)
def test_a_volume_that_has_its_name_is_never_made_again(volume, calls):
    """A power cut came before the group lost its tag. The volume has got files since, and is inactive today."""
    script = f"""{read_scripts("subjects/disk/look.sh", "subjects/disk/steps.sh")}
        pvs() {{ echo pair orchestrate-unfinished; }}; lvs() {{ [ "$1" = "{volume}" ]; }}
        lvchange() {{ false; }}; wipefs() {{ :; }}; zero_samples() {{ :; }}; time_flushes() {{ :; }}
        for tool in vgcreate vgchange lvremove lvcreate lvrename; do eval "$tool() {{ echo $tool; }}"; done
        make_volume /dev/no-such-disk pair r0 8192 16384 8192 64"""
    assert subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout.split() == calls


@pytest.mark.parametrize(
    ("said", "advice"),
    [
        (
            "E: dpkg was interrupted, you must manually run 'dpkg --configure -a' to correct the problem.",
            "--fix-broken",
        ),
        ("E: Unmet dependencies. Try 'apt --fix-broken install' with no packages", "dpkg --configure -a"),
        ("E: Unable to locate package samba", "its package sources"),
    ],
)
def test_the_advice_fits_what_apt_said(said, advice):
    (item,) = plan_preparation([ServerFacts("a", missing_packages=("samba",))], "r0").items
    assert advice in _failure_message(item.step, said).partition("next:")[2]
