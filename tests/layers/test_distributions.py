"""Names of packages and units on each distribution, and what a node of RHEL or SUSE is told in its own words."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.looks import parse_node_facts
from orchestrator.layers.profiles import MODERN_PROFILE, expected_stack
from orchestrator.node import boot_facts_parser as boot_probe
from orchestrator.node import look
from orchestrator.node.boot_facts_parser import parse_boot_facts
from orchestrator.node.client_access import ClientEndpoint, client_endpoints, mounts_served_by_samba
from orchestrator.subjects.adoption.node_survey import parse_node_survey
from orchestrator.subjects.rhcs.files import rhcs_required_programs as programs_of_rhel_6
from states.health.boot_facts import BackingDiskSeenByLvm, BootFacts
from states.health.boot_order import boot_order_findings
from states.health.cluster_findings import collect_findings
from states.health.layer_findings import client_access_findings
from states.model.distributions import (
    DEBIAN,
    PACKAGES,
    UNITS,
    Distribution,
    package_of_rhel_6,
    parse_os_release,
    program_providing_unit,
)
from states.model.goal import Refused
from states.model.state_enums import Layer
from states.planning.plan import build_plan
from tests import os_releases as known
from tests.support.captures import CAPTURES
from tests.support.stack_cluster import CTDB, OLD_STACK, ONE, SERVICE, facts_of, goal_of, loaded, with_layer


def here(text: str) -> Distribution:
    found = parse_os_release(text)
    assert found is not None
    return found


@pytest.mark.parametrize(("text", "command"), [
    (known.DEBIAN_12,  "apt install dlm-controld drbd-utils nfs-kernel-server samba samba-vfs-modules"),
    (known.UBUNTU,     (
"apt install dlm-controld drbd-utils linux-modules-extra-$(uname -r) nfs-kernel-server samba "
"samba-vfs-modules"
)),
    (known.RHEL_9,     "dnf install dlm drbd9x-utils kmod-drbd9x nfs-utils samba"),
    (known.ROCKY_9,    "dnf install dlm drbd9x-utils kmod-drbd9x nfs-utils samba"),
    (known.ALMA_8,     "dnf install dlm drbd90-utils kmod-drbd90 nfs-utils samba"),
    (known.CENTOS_7,   "yum install dlm drbd90-utils kmod-drbd90 nfs-utils samba"),
    (known.FEDORA,     "dnf install dlm drbd-utils nfs-utils samba"),
    (known.SLES_15,    "zypper install drbd-kmp-default drbd-utils libdlm nfs-kernel-server samba"),
    (known.TUMBLEWEED, "zypper install drbd-kmp-default drbd-utils libdlm nfs-kernel-server samba"),
])  # fmt: skip
def test_each_distribution_installs_in_its_own_words(text: str, command: str) -> None:
    assert (
        here(text).install_command(("drbdadm", "drbd.ko", "dlm_controld", "smbd", "samba/vfs/fileid.so", "exportfs"))
        == command
    )


def test_no_row_is_without_a_name() -> None:
    assert all(name for program, row in PACKAGES.items() for name in row if program not in ("drbd.ko", "wsdd2"))
    assert all(name for row in UNITS.values() for name in row)
    assert parse_os_release(known.ALPINE) is parse_os_release("") is None


def test_every_program_of_a_stack_has_a_package(tmp_path: Path) -> None:
    config = loaded(tmp_path, CTDB + f'\n[nfs]\nnode = "{ONE}"\n')
    assert all(DEBIAN.package_for_program(program) for program in MODERN_PROFILE.programs(config, ONE))
    assert all(package_of_rhel_6(program) for program in programs_of_rhel_6(loaded(tmp_path, OLD_STACK)))


@pytest.mark.parametrize(("text", "typed", "unit"), [
    (known.RHEL_9,    "smbd",              "smb"),
    (known.SLES_15,   "nmbd",              "nmb"),
    (known.RHEL_9,    "nfs-kernel-server", "nfs-server"),
    (known.DEBIAN_12, "smb",               "smb"),
    (known.RHEL_9,    "postgresql",        "postgresql"),
])  # fmt: skip
def test_a_unit_has_one_name_here(text: str, typed: str, unit: str) -> None:
    assert here(text).local_unit_name(typed) == unit


def test_the_program_of_a_unit() -> None:
    assert [program_providing_unit(unit) for unit in ("smb", "nfs-kernel-server", "ctdb", "web")] == [
        "smbd",
        "exportfs",
        "ctdbd",
        "",
    ]


# -- a look ------------------------------------------------------------------------------------------------------------


def looked(config, os_release: str, text: str):
    """Facts of a node whose look printed this."""
    head = f"\n==node\nboot_id 1\nhostname {ONE}\n==os\n{os_release}\n==proc-drbd\nversion: 8.4.11\n"
    return parse_node_facts(ONE, f"{head}{text}\n==end 1.00\n", (), 0.0, expected_stack(config, ONE))


MISSING = "==packages\nmissing dlm_controld\nmissing fence_ipmilan\n"


def test_up_and_check_give_the_command_for_what_is_missing(tmp_path: Path) -> None:
    config = loaded(tmp_path, CTDB)
    node = looked(config, known.RHEL_9, MISSING)
    assert node.layer("packages").detail == "not installed: dlm, fence-agents-all with fence_ipmilan"
    seen = with_layer(facts_of(config, Layer.DOWN), "packages", Layer.FAILED, node.layer("packages").detail, (ONE,))
    seen = seen.with_node(evolve(seen.node(ONE), to_install=node.to_install))
    refused = build_plan(goal_of(config), seen).refused
    assert isinstance(refused, Refused)
    assert refused.remedy == f"on {ONE}, type `dnf install dlm fence-agents-all`. Then run the same command again"
    (one,) = (one for one in collect_findings(goal_of(config), seen) if "dlm" in one.evidence and one.where == ONE)
    assert one.code == "programs-missing"
    assert "dnf install dlm fence-agents-all" in one.advice.first.words


def test_an_unknown_distribution_gets_the_names_of_debian(tmp_path: Path) -> None:
    node = looked(loaded(tmp_path, CTDB), known.ALPINE, MISSING)
    assert (
        node.layer("packages").detail == "not installed: dlm-controld, fence-agents with fence_ipmilan (Debian's names)"
    )
    assert node.to_install == ""


@pytest.mark.parametrize(
    ("called", "words", "command"),
    [
        (
            "called smb.service smbd.service",
            "there is no unit smbd.service. It is called smb here: write that into `units`",
            "",
        ),
        ("", "there is no unit smbd.service", "dnf install samba"),
    ],
)
def test_a_unit_that_is_called_otherwise_here(tmp_path: Path, called: str, words: str, command: str) -> None:
    units = "LoadState=not-found\nActiveState=inactive\n\nLoadState=loaded\nActiveState=inactive\n"
    node = looked(loaded(tmp_path, SERVICE), known.RHEL_9, f"==service files\ninterface eth0\n{units}{called}\n")
    assert node.layer("packages files").state is Layer.FAILED
    assert node.layer("packages files").detail == words
    assert node.to_install == command


def test_init_proposes_the_units_of_that_distribution(tmp_path: Path) -> None:
    text = (CAPTURES / f"survey/{ONE}.txt").read_text()
    survey = parse_node_survey("fs1", text.replace("\n==proc-drbd", f"\n==os\n{known.RHEL_9}\n==proc-drbd", 1))
    assert survey is not None
    assert survey.here.local_unit_name("smbd") == "smb"


# -- what keeps clients out --------------------------------------------------------------------------------------------

ROUTES = "default via 192.0.2.1 dev eth0\n192.0.2.0/24 dev eth0 proto kernel scope link src 192.0.2.11\n"
ENFORCED = "==selinux\nenforce 1\nsamba_export_all_rw 0 0\nlabel system_u:object_r:unlabeled_t:s0 /srv/files\n"


def boot(text: str, at: tuple[ClientEndpoint, ...] = ()) -> BootFacts:
    return parse_boot_facts(ONE, f"\n==init\nsysv\n{text}\n==end 1.00\n", doors=at)


def test_firewalld_that_keeps_clients_out_is_noted_with_its_zone(tmp_path: Path) -> None:
    config = loaded(tmp_path, SERVICE)
    found = tuple(client_endpoints(config, ONE))
    assert {one.service for one in found} == {"samba", "nfs"}
    rules = f"==firewall\nactive firewalld\n{ROUTES}active nft\n{(CAPTURES / 'firewalld/fresh.txt').read_text()}"
    samba, nfs = client_access_findings((boot(rules, found),))
    assert samba.what == "firewalld does not let clients in to Samba"
    assert (
        samba.advice.command[-1]
        == "firewall-cmd --permanent --zone=public --add-service=samba && firewall-cmd --reload"
    )
    assert "--add-service=nfs" in nfs.remedy
    opened = rules.replace("\t\ttcp dport 22 accept\n", "\t\ttcp dport 22 accept\n\t\ttcp dport 445 accept\n")
    assert [one.service for one in boot(opened, found).closed] == ["nfs"]
    assert boot("==firewall\n", found).closed == ()


def test_selinux_that_keeps_samba_out_is_noted(tmp_path: Path) -> None:
    assert mounts_served_by_samba(loaded(tmp_path, SERVICE)) == ["/srv/files"]
    assert mounts_served_by_samba(loaded(tmp_path, CTDB)) == ["/opt"]
    (one,) = client_access_findings((boot(ENFORCED),))
    assert one.what == "SELinux may keep Samba out of /srv/files"
    assert (
        one.advice.command[-1]
        == 'semanage fcontext -a -t samba_share_t "/srv/files(/.*)?" && restorecon -R "/srv/files"'
    )
    for fine in ("unlabeled_t", "samba_share_t"), ("enforce 1", "enforce 0"), ("rw 0 0", "rw 1 1"):
        assert boot(ENFORCED.replace(*fine)).labels == ()


def test_a_disk_in_lvm_s_devices_file_is_taken_out_of_it(tmp_path: Path) -> None:
    """For a service `up` writes no file of LVM's."""
    seen = BootFacts(
        ONE, read=True, init="systemd", backing=(BackingDiskSeenByLvm("r0", "/dev/vdb", "", "none", devices_file=True),)
    )
    (one,) = boot_order_findings(goal_of(loaded(tmp_path, SERVICE)), (seen,))
    assert one.advice.command == ("lvmdevices", "--deldev", "/dev/vdb")
    (one,) = boot_order_findings(goal_of(loaded(tmp_path, CTDB)), (seen,))
    assert one.advice.command == ("orchestrate", "up")


def test_the_look_at_selinux(tmp_path: Path) -> None:
    """The kernel's files there have no end of a line (selinuxfs.c)."""
    for path, text in {
        "sys/fs/selinux/enforce": "1",
        "sys/fs/selinux/booleans/samba_export_all_rw": "0 0",
        "proc/mounts": "/dev/drbd1 /srv/files ext4 rw 0 0\n/dev/vda1 / ext4 rw 0 0\n",
        "run/empty": "",
    }.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
    script = "\n".join((look.SCRIPT, *MODERN_PROFILE.look_scripts, boot_probe.SCRIPT))
    for path in ("/sys/", "/proc/", "/run/"):
        script = script.replace(path, f"{tmp_path}{path}")
    label = 'stat() { [ "$2" = "label %C %n" ] && echo "label system_u:object_r:var_t:s0 $3"; }'
    said = subprocess.run(
        ["sh", "-c", f"{script}\n{label}\nsay selinux\nlook_selinux /srv/files /opt"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert said.stderr == ""
    assert boot(said.stdout).labels == (("/srv/files", "system_u:object_r:var_t:s0"),)
