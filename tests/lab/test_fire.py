"""Scheduled backups through a take-over, and then the fire as docs/emergencies/fire.md has it, in both layouts.

The repository is on restic's REST server in append-only mode. Its machine is also the client.
"""

from __future__ import annotations

import json
import re
import sys
from contextlib import contextmanager

import pytest

from fixtures.lab import LabSpec
from tests.backup.office_support import LIST_FILES, ODD_FILES, PASSWORD, SERVE
from tests.lab.cluster import DISK, N1, N2, Cluster, booted, write_ssh_config
from tests.lab.office import keep_logs, until
from tests.lab.task_pages import toml_of, type_here, type_well
from tests.lab.tutorial_support import BOTH_SERVE, steps, type_step
from tests.support.containers import started

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

ADDRESS = "10.99.0.50"
INIT = (
    f"echo lab | orchestrate init root@10.99.0.11 root@10.99.0.12 --disk {DISK} --address {ADDRESS} "
    "--bmc 10.99.0.1:6231 --bmc 10.99.0.1:6232 --bmc-user admin --password-stdin --alerts nowhere"
)
A_DAY_LATER = """
import json, pathlib
path = pathlib.Path("/var/lib/orchestrate/backups")
record = json.loads(path.read_text())
record["serial"] += 10
record["started"] -= 86400
record["backup"]["at"] -= 86400
path.write_text(json.dumps(record) + "\\n")
"""
MOUNT_OPTIONS = "findmnt -no OPTIONS /srv/files"
LEFT = "lvs --noheadings -o lv_name | grep _backup; grep /run/orchestrate/backup/ /proc/mounts"


def lab_spec(flavour, disk):
    return LabSpec(flavour=flavour, disk=disk, memory=700)


@contextmanager
def with_vault(lab, folder):
    """The pair, and the machine with the repository. The repository outlasts the lab."""
    if not (folder / ".ssh").exists():
        folder.mkdir(exist_ok=True)
        write_ssh_config(lab, folder, "10.99.0.11", "10.99.0.12")
    with started(folder.parent / "vault", ["vault"], network=lab.network) as (vault,):
        vault.run(f"ln -s /srv/files /root/store; {SERVE}", check=True)
        at_home = ("env", f"HOME={folder}", f"XDG_STATE_HOME={folder}", sys.executable, "-m", "orchestrator")
        pair = Cluster(lab, folder, at=folder / "cluster.toml", program=at_home)
        try:
            yield pair, vault
        finally:
            keep_logs(pair)


def without_packages(pair):
    """The flavour `full` has all that is needed, and no source of packages."""
    pair.at.write_text(pair.at.read_text().replace("packages = true", "packages = false"))


def can(vault, user, command):
    return not vault.run(f'smbclient -U {user}%{user}s-word //{ADDRESS}/files -c "$1"', command).returncode


def list_files(pair, node):
    return pair.lab.run(node, "python3 - /srv/files", stdin=LIST_FILES, check=True).stdout.splitlines()


def job_on(pair):
    """The node that is sending a backup, if there is one."""
    running = pair.both("systemctl is-active 'orchestrate-backup-*'; cat /run/orchestrate/backup-job/state")
    return next((node for node, said in running.items() if re.match(r'active\n.*"stage": "backup"', said)), None)


def until_backed_up(pair, node, count):
    def is_stored():
        return '"serial"' in (said := pair.sh(node, "cat /var/lib/orchestrate/backups")) and '"backup": {' in said

    def is_at_rest():
        return not pair.sh(node, f"systemctl is-active 'orchestrate-backup-*'; {LEFT}")

    until(lambda: is_stored() and is_at_rest(), "the end of a backup")
    listed = type_well(pair, "orchestrate backups list --json").json()
    assert len(listed["backups"]) == count, listed
    return listed


def set_up(pair, vault):
    type_well(pair, INIT)
    without_packages(pair)
    table = re.sub(r"rest:[^\"]*", f"rest:http://{vault.address}:8000/nas", toml_of("backup.md")[0])
    table = table.replace('{file = "backup-password"}', f'"{PASSWORD}"')
    pair.at.write_text(f"{pair.at.read_text()}\n{table}upload_limit = 4\n")
    type_well(pair, "orchestrate up")
    users = "".join(f"{name},{name}s-word\n" for name in ("anna", "bob", "leaver"))
    (pair.folder / "users.csv").write_text(f"user,password\n{users}")
    type_well(pair, "orchestrate user add --from users.csv --yes && orchestrate user remove leaver --yes")
    until_backed_up(pair, N1, 1)  # the supervisor has made it by itself. It has no file, and so no trial
    assert can(vault, "anna", "put /etc/os-release diary")
    vault.run(f"smbcacls -U anna%annas-word //{ADDRESS}/files diary -S ACL:anna:ALLOWED/0/FULL", check=True)
    pair.lab.run(N1, "sh -s /srv/files/files", stdin=f"{ODD_FILES}head -c 40M /dev/urandom >slow\n", check=True)


def back_up_through_a_move(pair, vault):
    """And through a restart of the supervisors."""
    pair.lab.run(N1, "python3", stdin=A_DAY_LATER, check=True)
    until(lambda: job_on(pair) == N2, "a scheduled backup on the standby", pause_seconds=2)
    pair.both("systemctl restart orchestrate-node")
    assert job_on(pair) == N2
    type_well(pair, "orchestrate move files")
    assert can(vault, "anna", "get diary -")
    listed = until_backed_up(pair, N2, 2)
    assert (listed["last_backup"]["node"], listed["last_trial"]["files"] > 0) == (N2, True), listed
    assert re.search(r"Last backup: .* Last trial restore: ", type_well(pair, "orchestrate status").out)
    type_well(pair, "orchestrate backups sheet > ../sheet.toml")


def back_up_after_a_take_over(pair, vault, count):
    """The second node has made the last backup. `count`: how many there are afterwards."""

    def last_backup():
        return json.loads(pair.sh(N1, "cat /var/lib/orchestrate/backups"))["backup"] or {}

    until(lambda: last_backup().get("node") == N2 and last_backup()["files"] > 1, "the record on both nodes")
    pair.lab.power_off(N2)
    until(lambda: can(vault, "anna", "get diary -"), "the take-over")
    pair.lab.run(N1, "python3", stdin=A_DAY_LATER, check=True)
    until(lambda: last_backup()["node"] == N1, "the next backup")
    backup = until_backed_up(pair, N1, count)["last_backup"]
    assert (backup["files"], backup["read_files"]) == (9, 0), backup
    assert PASSWORD not in pair.sh(N1, "journalctl -q; cat /var/lib/orchestrate/supervisor/*/*")


def describe_new_pair(pair, *, both_serve):
    (pair.folder / "sheet.toml").write_text((pair.folder.parent / "sheet.toml").read_text())
    text = steps("fire.md")[0]
    if both_serve:  # it asks as in that tutorial
        questions = re.search(r"^Two free.*?^The user", steps(BOTH_SERVE)[0], re.MULTILINE | re.DOTALL)[0]
        text = re.sub(r"(?ms)^A free.*?^The user", lambda _: questions, text).replace("owner@", "root@")
    type_step(pair, text.replace(" init ", f" init --{'both-serve' if both_serve else 'one-serves'} "), patiently=False)
    if both_serve:
        without_packages(pair)


def interrupt_restore(pair, *, cuts_power):
    pair.lab.limit(20)  # so that the restore takes a while
    with pair.start("up", "--no-wait") as typed:
        try:
            until(
                lambda: typed.poll() is not None or "a [b]" in pair.sh(N1, "ls /srv/files/files"), "the first files", 1
            )
            assert "sync" not in pair.sh(N1, MOUNT_OPTIONS)
            if cuts_power:
                pair.lab.power_off(N1)
        finally:
            typed.terminate()
        said = typed.communicate()
        print(*said)
        assert "restores the files" in said[1] or "opens the repository" in said[1], said
    pair.lab.limit(None)
    pair.lab.up()


def assert_names_are_safe(pair):
    """GFS2 needs only the flusher for that."""
    assert pair.sh(N1, "systemctl is-active orchestrate-flusher") == "active\n"
    assert re.search(r"gfs2|dirsync", pair.sh(N1, "findmnt -no FSTYPE,OPTIONS /srv/files"))


def restore(pair, vault, users, files, count):
    type_step(pair, steps("fire.md")[1], patiently=False)
    assert list_files(pair, N1) == files
    assert_names_are_safe(pair)
    assert type_well(pair, "orchestrate user list --json").json() == users
    assert can(vault, "anna", "get diary -")
    assert can(vault, "bob", "ls")
    assert not can(vault, "bob", "get diary -")
    assert not can(vault, "leaver", "ls")
    until_backed_up(pair, N1, count)


def test_two_fires_that_each_change_the_layout(tmp_path):
    with booted(tmp_path / "lab", lab_spec("full", 900)) as lab, with_vault(lab, tmp_path / "first") as (pair, vault):
        set_up(pair, vault)
        back_up_through_a_move(pair, vault)
        back_up_after_a_take_over(pair, vault, 3)
        users, files = type_here(pair, "orchestrate user list --json").json(), list_files(pair, N1)
    with booted(tmp_path / "lab", lab_spec("full", 600)) as lab, with_vault(lab, tmp_path / "second") as (pair, vault):
        describe_new_pair(pair, both_serve=True)
        interrupt_restore(pair, cuts_power=False)
        restore(pair, vault, users, files, 4)
        back_up_after_a_take_over(pair, vault, 5)
    blank = lab_spec("office-blank", 600)
    with booted(tmp_path / "lab", blank) as lab, with_vault(lab, tmp_path / "third") as (pair, vault):
        describe_new_pair(pair, both_serve=False)
        interrupt_restore(pair, cuts_power=True)
        restore(pair, vault, users, files, 6)
