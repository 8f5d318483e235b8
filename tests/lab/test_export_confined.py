"""An NFS client stays inside its export, what that costs at a take-over, and which versions of NFS it gets."""

from __future__ import annotations

import json

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from fixtures.lab.notes import ADDRESS
from tests.lab.cluster import N1, N2, Cluster, booted

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

TOP, OTHER = "/srv/share0", {N1: N2, N2: N1}
SERVICE = f'[service.files]\nresource = "r0"\nmount = "{TOP}"\naddress = "{ADDRESS}/24"\n'
UNCHECKED, NFS3 = 'options = "no_subtree_check"\n', "[nfs]\nversion3 = true\n"
EXPORTS = f'\n[export.new]\nwrite = ["10.99.0.40"]\n[export.old]\nwrite = ["10.99.0.40"]\n{UNCHECKED}'
USER = """
import fcntl, json, os, sys
top, pipe = f"/mnt/{sys.argv[1]}/{sys.argv[1]}", f"/run/{sys.argv[1]}"
questions, answers = os.open(f"{pipe}.ask", os.O_RDWR), os.open(f"{pipe}.answer", os.O_RDWR)
os.setgid(1000); os.setuid(1000); os.umask(0o077)
os.mkdir(top); os.chdir(top)
files = {}
for name in ("untouched", "renamed", "folder moved", "deleted", "moved", "left"):
    os.mkdir(name)
    files[name] = os.open(f"{name}/file", os.O_RDWR | os.O_CREAT | os.O_SYNC)
    fcntl.lockf(files[name], fcntl.LOCK_EX)
os.mkdir("other")
os.rename("renamed/file", "renamed/now")
os.rename("folder moved", "other/folder")
os.unlink("deleted/file")
os.rename("moved/file", "other/file")
def by_name():
    with open("untouched/draft", "w") as file:
        file.write("text")
    os.rename("untouched/draft", "other/letter")
    os.link("other/letter", "renamed/letter")
    assert open("renamed/letter").read() == open("other/letter").read() == "text"
    os.unlink("renamed/letter")
    open("other/file").read()
def failure(work):
    try:
        work()
    except OSError as error:
        return error.strerror
while os.read(questions, 9):
    failures = {name: failure(lambda: os.write(file, b"x")) for name, file in files.items()}
    failures["by name"] = failure(by_name)
    os.write(answers, json.dumps({name: why for name, why in failures.items() if why}).encode() + b"\\n")
"""
"""A user with private folders keeps files open, and writes to each one when it is asked."""


@pytest.fixture(params=["gfs2", "service"])
def pair(request, tmp_path):
    both = request.param == "gfs2"
    with booted(tmp_path / "lab", LabSpec(memory=700, disk=128, flavour="full", client=True, ctdb=both)) as lab:
        text = lab.config_path.read_text()
        lab.config_path.write_text((text if both else text.partition("[filesystem.")[0] + SERVICE) + EXPORTS)
        made = Cluster(lab, tmp_path, {"token = 5000": "token = 10000"} if both else {})
        made.up(timeout=900)
        lab.run(CLIENT, "cat >/run/user.py; systemctl start rpc-statd", stdin=USER, check=True)
        yield made


def mount(pair, name, export, version):
    options = f"vers={version},nosharecache,retry=0"
    return pair.lab.run(CLIENT, f"mount --mkdir -t nfs -o {options} {ADDRESS}:{TOP}/{export} /mnt/{name}", timeout=200)


def start_user(pair, name, export, version):
    assert not (said := mount(pair, name, export, version)).returncode, said
    pair.lab.run(CLIENT, f"mkfifo /run/{name}.ask /run/{name}.answer; systemd-run python3 /run/user.py {name}")
    assert failures(pair, name) == {}


def failures(pair, name):
    ask = f"echo >/run/{name}.ask && head -n1 /run/{name}.answer"
    found = json.loads(pair.lab.run(CLIENT, ask, check=True, timeout=150).stdout)
    print(name, found)
    return found


def serving(pair):
    return next(node for node in (N1, N2) if pair.lab.is_on(node) and f"{ADDRESS}/" in pair.sh(node, "ip -o addr"))


def edit(pair, old, new):
    pair.lab.config_path.write_text(pair.lab.config_path.read_text().replace(old, new))


def test_a_new_export_holds_its_clients_and_an_older_one_stays_as_it_is(pair):
    both_serve = "[filesystem." in pair.lab.config_path.read_text()
    start_user(pair, "new4", "new", "4.2")
    if both_serve:
        assert mount(pair, "refused", "new", "3").returncode
        edit(pair, "[export.new]", f"{NFS3}[export.new]")
        pair.up()
        assert failures(pair, "new4").keys() <= {"moved"}
    start_user(pair, "new3", "new", "3")
    start_user(pair, "old3", "old", "3")
    start_user(pair, "old4", "old", "4.2")

    edit(pair, UNCHECKED, "")  # the nodes now have what they would have from a release without these defaults
    edit(pair, NFS3, "")
    said = pair.run("up", timeout=600)
    print(said.out, said.err)
    assert said.code == 0
    assert ('"subtree_check"' in said.out + said.err, "version3" in said.out + said.err) == (True, both_serve)

    lost = serving(pair)
    for name in ("new3", "new4", "old3", "old4"):
        pair.lab.run(lost, f"mv {TOP}/{name[:3]}/{name}/left {TOP}/left-{name}", check=True)
        assert ("left" in failures(pair, name)) == name.startswith("new")

    pair.lab.power_off(lost)
    if not both_serve:
        pair.until(lambda: "cs:Connected" not in pair.proc(OTHER[lost]), "DRBD misses its peer")
        assert pair.run("fence", lost, "--yes").code == 0
        pair.up("--degraded")
    found = {name: set(failures(pair, name)) for name in ("new3", "new4", "old3", "old4")}
    assert found == {"new3": {"left", "moved"}, "new4": {"left", "moved"}, "old3": set(), "old4": set()}
