"""A file server with GFS2 that was made without `orchestrate`: the page about adopting it, typed on real kernels."""

from __future__ import annotations

import re
import shlex

import pytest

from fixtures.lab import LabSpec
from tests.lab.cluster import DISK, N1, N2, Cluster, booted, write_ssh_config
from tests.lab.task_pages import commands_of, type_here, type_well

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

FILES = {
    "/etc/drbd.d/data.res": f"""resource data {{
    device /dev/drbd3; disk {DISK}; meta-disk internal;
    disk {{ fencing resource-and-stonith; }}
    handlers {{ fence-peer "/usr/local/sbin/our-own-handler"; }}
    net {{ allow-two-primaries yes; ping-timeout 100; }}
    on {N1} {{ address 10.98.0.11:7790; }}
    on {N2} {{ address 10.98.0.12:7790; }}
}}""",
    "/usr/local/sbin/our-own-handler": "#!/bin/sh\nexit 1",
    "/etc/corosync/corosync.conf": f"""# by Pat
totem {{
    version: 2
    cluster_name: office
    transport: udpu
    token: 20000
}}
nodelist {{
    node {{
        name: {N1}
        nodeid: 2
        ring0_addr: 10.98.0.11
    }}
    node {{
        name: {N2}
        nodeid: 1
        ring0_addr: 10.98.0.12
    }}
}}
quorum {{
    provider: corosync_votequorum
    two_node: 1
}}""",
    "/etc/dlm/dlm.conf": """post_join_delay=600
device bmc /usr/sbin/fence_ipmilan ip=10.99.0.1 username=admin password=lab lanplus=1
connect bmc node=2 ipport=6231
connect bmc node=1 ipport=6232
""",
    "/etc/lvm/lvmlocal.conf": f'global {{ use_lvmlockd = 1 }}\ndevices {{ global_filter = [ "r|{DISK}|" ] }}',
    "/etc/samba/smb.conf": "[global]\nmap to guest = bad user\n[Office Files]\npath = /srv/office/docs\nguest ok = yes",
}
MAKING = (
    (
        (N1, N2),
        "chmod +x /usr/local/sbin/our-own-handler; sed -i 's/count yes/count no/' /etc/drbd.d/global_common.conf",
    ),
    ((N1, N2), "modprobe drbd; drbdadm create-md --force data; drbdadm up data; systemctl restart corosync"),
    ((N1,), "drbdadm wait-connect data; drbdadm new-current-uuid --clear-bitmap data"),
    ((N1, N2), "drbdadm primary data; until corosync-quorumtool -s; do sleep 1; done; systemctl start dlm lvmlockd"),
    ((N1,), "vgcreate --shared vg-office /dev/drbd3; lvcreate -asy -l 100%FREE -n main vg-office"),
    ((N1,), "mkfs.gfs2 -O -K -p lock_dlm -t office:files -j 2 -J 8 /dev/vg-office/main"),
    ((N2,), "vgchange --lock-start vg-office; lvchange -asy vg-office/main"),
    ((N1, N2), "mkdir -p /srv/office; mount -o noatime /dev/vg-office/main /srv/office"),
    ((N1,), "mkdir /srv/office/docs; echo kept >/srv/office/docs/letter; systemctl restart smbd"),
    ((N2,), "systemctl stop smbd"),
)
THEIRS = f"sha256sum {' '.join(FILES)}"
READS = "smbclient -N '//localhost/Office Files' -c 'get letter -'"
HOLDS = "(echo open letter; sleep infinity) | smbclient -N '//localhost/Office Files'"


def test_it_is_described_stopped_started_and_watched_with_its_own_files(tmp_path, monkeypatch):
    with booted(tmp_path / "lab", LabSpec(nodes=2, disk=160, memory=400, flavour="full")) as lab:
        pair = Cluster(lab, tmp_path, at=tmp_path / "cluster.toml")
        write_ssh_config(lab, tmp_path, "fs1", "fs2")
        monkeypatch.setenv("HOME", str(tmp_path))
        for path, text in FILES.items():
            pair.both(f"mkdir -p $(dirname {path}); cat >{path} <<'END'\n{text}\nEND")
        for nodes, script in MAKING:
            for node in nodes:
                said = pair.sh(node, f"exec 2>&1; set -e; {{ {script}; }} </dev/null; echo made")
                assert said.endswith("made\n"), (script, said)
        theirs = pair.both(THEIRS)
        init, use, plan, up = commands_of("adopting.md")
        said = type_well(pair, init).out
        assert "GFS2 files on /srv/office, in the shared volume group vg-office on data" in said
        assert '"lab"' not in pair.at.read_text()
        type_well(pair, use)
        assert all("key" in one["what"] for one in type_here(pair, f"{plan} --json").json()["items"])
        type_well(pair, up)
        type_well(pair, plan)
        assert pair.run("status", "--json").json()["nodes"][N2]["layers"]["mount files"] == "Up"
        type_well(pair, "orchestrate down")
        assert "".join(pair.both("grep gfs2 /proc/mounts; pidof corosync smbd").values()) == ""
        type_well(pair, up)
        assert "kept" in pair.sh(N1, READS)
        ask_everyday_questions(pair)
        pair.sh(N1, "systemctl stop smbd")
        pair.at.write_text(pair.at.read_text() + '\n[supervise]\nwithout = ["alerts", "backup"]\nlisten = ""\n')
        with pair.start("supervise") as supervisor:
            try:
                pair.until(lambda: "kept" in pair.sh(N1, READS), "the supervisor starts smbd", 300)
            finally:
                supervisor.terminate()
        assert pair.both(THEIRS) == theirs
        hand_fencing_over(pair)


def ask_everyday_questions(pair):
    """Without versions and without a share in cluster.toml, only `clients` can answer."""
    pair.lab.run(N1, f"systemd-run --collect sh -c {shlex.quote(HOLDS)}", check=True)
    pair.until(lambda: "letter" in type_well(pair, "orchestrate clients").out, "the open file is listed", 60)
    print(type_well(pair, "orchestrate clients /srv/office/docs/letter --free --yes").out)
    assert "letter" not in type_well(pair, "orchestrate clients").out
    for question in ("room", "audit letter", "ransomware"):
        said = type_here(pair, f"orchestrate {question}")
        print(said)
        assert (said.code != 0, "versions" in said.err) == (True, True), said


def hand_fencing_over(pair):
    type_well(pair, "orchestrate down")
    text = re.sub(r"^# (?=\[|\w+ = )", "", pair.at.read_text(), flags=re.MULTILINE)
    pair.at.write_text(re.sub(r'accept_no_fencing.*|"/etc/dlm/dlm.conf", ', "", text))
    (pair.folder / "secrets").mkdir()
    for node in (N1, N2):
        (pair.folder / f"secrets/{node}-password").touch(0o600)
        (pair.folder / f"secrets/{node}-password").write_text("lab")
    pair.both("sed -i /fence-peer/d /etc/drbd.d/data.res")
    type_well(pair, "orchestrate up --apply-config")
    pair.lab.power_off(N2)
    written = "timeout -k 1 300 sh -c 'date >/srv/office/later; sync /srv/office/later' && echo written"
    assert pair.sh(N1, written, timeout=400) == "written\n"
