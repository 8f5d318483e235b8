"""A split brain on real kernels ends with the files back on the share, in each layout. Samba's own client judges."""

from __future__ import annotations

import json
import shlex
import subprocess

import pytest
from attrs import define

from fixtures.lab import LabSpec
from tests.lab.cluster import DISK, N1, N2, Cluster, booted
from tests.lab.stack_cluster import UNHURRIED

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

SPEC = LabSpec(nodes=2, memory=700, disk=128, flavour="full")
VICTIM, SURVIVOR, MOUNT = N1, N2, "/srv/files"
SERVICE = f'[service.files]\nresource = "r0"\nmount = "{MOUNT}"\naddress = "10.99.0.50/24"\nunits = ["smbd"]\n'
LAYOUTS = {
    "gfs2": f'[filesystem.files]\nresource = "r0"\nmount = "{MOUNT}"\njournal = 8\n'
    '[samba]\nclustering = "ctdb"\nname = "NASCLUSTER"\naddresses = ["10.99.0.50/24", "10.99.0.51/24"]\n',
    "service": SERVICE,
    "service-on-lvm": f'{SERVICE}vg = "our-data"\nlv = "files"\n',
}
SHARE = '[share.files]\npath = "files"\nwrite = ["*"]\n'
HIDE_DISK = f"""echo 'devices {{ global_filter = [ "r|{DISK}|" ] }}' >/etc/lvm/lvmlocal.conf; sync"""
MAKE_VOLUME = """vgcreate our-data /dev/drbd1; lvcreate -y -l 100%FREE -n files our-data
mkfs.ext4 -q -b 4096 /dev/our-data/files; vgchange -an our-data"""
BY_HAND = f"""cd {MOUNT}/files
echo posix >posix.txt; chown anna posix.txt; setfacl --set u::rw,u:carl:r,g::-,o::- posix.txt
setfattr -n user.note -v 0xff000a3d posix.txt; ln posix.txt twin.txt; ln -s posix.txt link
truncate -s 40M 'Größe.img'; echo end >>'Größe.img'
truncate -s 6G disk.img; echo end >>disk.img; chown anna disk.img; setfacl --set u::rw,u:carl:r,g::-,o::- disk.img
mkdir many; for i in $(seq 600); do echo $i >many/$i; done
"""
RESTORED = "secret.txt posix.txt twin.txt Größe.img disk.img old old/new.txt many many/600"
DESCRIBE = (
    f"cd {MOUNT}/files; stat -c '%n %U %G %a %y' {RESTORED}; stat -c '%n %s %h' *.img twin.txt; readlink link\n"
    f"getfattr -d -m - -e hex {RESTORED}; tail -qc 4 *.img; cat many/* | sha256sum"
)


@define
class Office(Cluster):
    """A pair with the share `files`, and the users anna, bob and carl."""

    tables: str = ""

    def config(self):
        path = super().config()
        path.write_text(path.read_text().partition("[filesystem.share0]")[0] + self.tables)
        return path

    def must(self, node: str, script: str) -> str:
        done = self.lab.run(node, "sh -e", stdin=script, timeout=600)
        assert done.returncode == 0, (script, done.stdout, done.stderr)
        return done.stdout

    def typed(self, *words: str, code: int = 0):
        said = self.run(*words, timeout=900)
        print(f"$ orchestrate {shlex.join(words)}\n{said.out}")
        assert said.code == code, said
        return said

    def smb(self, node: str, user: str, commands: str) -> str:
        return self.sh(node, f"smbclient //localhost/files -t 120 -U {user}%{user}-word -c {shlex.quote(commands)}")

    def write(self, node: str, user: str, name: str, text: str) -> None:
        self.must(node, f"echo {text} >/tmp/put")
        assert "putting file" in (said := self.smb(node, user, f'put /tmp/put "{name}"')), said

    def read(self, node: str, user: str, name: str) -> str:
        """The first line of the file, or Samba's error."""
        return self.smb(node, user, f'get "{name}" -').split()[0]

    def serve_alone(self, node: str, other: str) -> None:
        """From a machine that knows nothing of the other node's writes."""
        self.machine = node
        self.typed("fence", other, "--yes")
        self.typed("up", "--degraded", "--risk-old-data")


def set_up(pair: Office, layout: str) -> None:
    pair.changes = dict(UNHURRIED)
    if layout == "service":
        pair.resource('fencing = "dont-care"')
    if layout == "service-on-lvm":
        pair.resource("primaries = 1")
        pair.both(HIDE_DISK)
        pair.typed("up")
        pair.must(VICTIM, MAKE_VOLUME)
    pair.tables = LAYOUTS[layout] + SHARE
    pair.typed("up", "--apply-config")
    for user in ("anna", "bob", "carl"):
        argv = [*pair.program, "-c", pair.config(), "user", "add", user, "--password-stdin"]
        subprocess.run(argv, input=f"{user}-word\n", text=True, check=True, timeout=600)
    pair.smb(VICTIM, "anna", "mkdir old; mkdir old/deep")
    for name in ("offer.docx", "old/deep/kept.txt"):
        pair.write(VICTIM, "anna", name, "common")
    pair.must(VICTIM, "sync")


def split(pair: Office) -> str:
    """Each node serves while the other one is off. Returns the description of the victim's files."""
    pair.serve_alone(VICTIM, SURVIVOR)
    for name in ("offer.docx", "secret.txt", "old/new.txt", "old/deep/kept.txt", "Case.txt", "equal.txt"):
        pair.write(VICTIM, "anna", name, "victim")
    acl = "ACL:NASCLUSTER\\anna:ALLOWED/0/FULL,ACL:NASCLUSTER\\carl:ALLOWED/0/READ"
    pair.must(VICTIM, f"smbcacls //localhost/files secret.txt -U anna%anna-word --set '{acl}'\n{BY_HAND}\nsync")
    assert_rights(pair, VICTIM)
    described = pair.must(VICTIM, DESCRIBE)
    assert "security.NTACL" in described
    pair.lab.power_off(VICTIM)
    pair.lab.power_on(SURVIVOR)
    pair.serve_alone(SURVIVOR, VICTIM)
    for name, text in (("offer.docx", "survivor"), ("CASE.TXT", "survivor"), ("equal.txt", "victim")):
        pair.write(SURVIVOR, "bob", name, text)
    pair.must(SURVIVOR, f"rm -r {MOUNT}/files/old; sync")
    pair.lab.power_on(VICTIM)
    pair.typed("up", code=3)
    return described


def assert_rights(pair: Office, node: str) -> None:
    for name, text in (("secret.txt", "victim"), ("posix.txt", "posix")):
        opened = {user: pair.read(node, user, name) for user in ("anna", "bob", "carl")}
        assert opened == {"anna": text, "bob": "NT_STATUS_ACCESS_DENIED", "carl": text}, name


def recover(pair: Office) -> list[str]:
    """Returns the command that the recovery ends with."""
    plan = pair.typed("recover-splitbrain", "r0", "--plan", code=10).out
    assert "the share files" in plan
    assert "(victim)" not in plan
    last_lines = pair.typed("recover-splitbrain", "r0", "--victim", VICTIM).out
    return shlex.split(next(line for line in last_lines.splitlines() if "put-back" in line))[1:]


def put_back(pair: Office, command: list[str], described: str) -> None:
    assert "To be put back: 608 files and 3 folders" in pair.typed(*command, "--plan", code=10).out
    assert "secret.txt" not in pair.must(SURVIVOR, f"ls {MOUNT}/files")
    assert "--yes" in pair.typed(*command, code=2).err
    (mount,) = json.loads(pair.run(*command, "--yes", "--json", timeout=900).out)["mounts"]
    files = {one["path"].removeprefix("files/"): one for one in mount["files"]}
    assert [one for one in files.values() if one["action"] == "failed"] == []
    assert {one["reason"] for one in files.values() if one["action"] in ("new", "beside")} == {None}
    assert files["equal.txt"]["action"] == "equal"
    assert pair.must(SURVIVOR, DESCRIBE) == described
    if "gfs2" not in pair.must(VICTIM, "cat /proc/mounts"):
        pair.typed("move", "files")
    assert_rights(pair, VICTIM)
    for name, theirs in (("offer.docx", "offer.docx"), ("Case.txt", "CASE.TXT")):
        copy = files[name]["placed_as"].removeprefix("files/")
        assert f" (conflict copy {VICTIM} " in copy
        assert [pair.read(VICTIM, "bob", one) for one in (theirs, copy)] == ["survivor", "victim"]
    assert pair.read(VICTIM, "bob", "old/deep/kept.txt") == "victim"
    pair.write(VICTIM, "anna", "secret.txt", "edited")
    listed = pair.must(VICTIM, f"find {MOUNT}/files | sort")
    assert "Nothing is left" in pair.typed(*command).out
    assert pair.must(VICTIM, f"find {MOUNT}/files | sort") == listed


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_files_come_back_with_their_owners_and_acls(layout, tmp_path):
    with booted(tmp_path / "lab", SPEC) as lab:
        pair = Office(lab, tmp_path)
        set_up(pair, layout)
        described = split(pair)
        put_back(pair, recover(pair), described)
