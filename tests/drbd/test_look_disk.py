"""look_disk.sh in a real shell, with tools that answer as others were seen to."""

from __future__ import annotations

import random
import subprocess
from pathlib import Path

import pytest

from orchestrator.drbd.backing_disk import parse_backing_disk_facts
from orchestrator.layers.profiles import MODERN_PROFILE
from orchestrator.node.look import SCRIPT
from orchestrator.node.steps import SCRIPT as STEPS
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.state_enums import DiskContents, DiskRecord, MetadataState

LOG = """[    4.580000] systemd[1]: Reached target
[  129.230000] block drbd1: disk( Diskless -> Attaching )
[  129.260000] block drbd1: disk( Attaching -> UpToDate )"""


def sh(script: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["sh", "-c", f"{SCRIPT}\n{script}"], capture_output=True, text=True, check=False, timeout=20)


@pytest.mark.parametrize(
    ("code", "said", "metadata"),
    [
        (1, "", MetadataState.MISSING),  # drbd-utils 9.22, get-gi
        (255, "", MetadataState.MISSING),  # before 9.4, and since 9.32
        (255, "No valid meta data found", MetadataState.MISSING),
        (20, "open(/dev/vdb) failed: Device or resource busy", MetadataState.UNKNOWN),
        (255, "pread(5,...,4096,536866816) failed: Input/output error", MetadataState.UNKNOWN),
        (127, "sh: drbdmeta: not found", MetadataState.UNKNOWN),
    ],
)
def test_what_drbdmeta_prints_decides_and_not_its_code(code: int, said: str, metadata: MetadataState) -> None:
    tools = f"drbdmeta() {{ printf '%s' '{said}'; return {code}; }}; blkid() {{ return 2; }}"
    seen = sh(f"{tools}; generation=8 old=no disk=/dev/vdb sys=/nowhere; look_unused /dev/vdb 777 -").stdout
    assert parse_backing_disk_facts(f"disk /dev/vdb\n{seen}").get("metadata", MetadataState.UNKNOWN) is metadata


@pytest.mark.parametrize(("written", "before"), [(200, True), (100, False), (-5, False)])
def test_a_mark_about_drbd_itself_is_told_by_the_kernel_s_log(written: int, before: bool) -> None:
    """`written`: seconds after the boot; DRBD has had its disk since second 129."""
    tools = f"""read -r uptime _ </proc/uptime; up=${{uptime%.*}}
dmesg() {{ printf '%s\\n' '{LOG}'; }}
date() {{ if [ "$1" = -r ]; then echo $((100000000 - up + {written})); else echo 100000000; fi; }}"""
    assert (sh(f"{tools}; had_before drbd1 /a/mark").returncode == 0) is before


EVENTS = """exists resource name:r0 role:{} suspended:no
exists resource name:r1 role:{} suspended:no
exists connection name:r0 peer-node-id:1 conn-name:n2 connection:Connected role:Primary congested:no
exists device name:r0 volume:0 minor:1 disk:UpToDate client:no quorum:yes size:204756
exists device name:r1 volume:0 minor:11 disk:UpToDate client:no quorum:yes size:204756
exists -"""


@pytest.mark.parametrize(
    ("roles", "minor", "primary"),
    [
        (("Primary", "Secondary"), 1, True),
        (("Secondary", "Primary"), 1, False),
        (("Secondary", "Primary"), 11, True),
        (("Primary", "Primary"), 2, False),
    ],
)
def test_drbd_9_is_asked_for_the_role(roles: tuple[str, str], minor: int, primary: bool) -> None:
    """Its device is never read-only, and opening it would promote it."""
    tools = f"generation=9 setup=said; said() {{ printf '%s\\n' '{EVENTS.format(*roles)}'; }}"
    assert (sh(f"{MODERN_PROFILE.look_scripts[0]}\n{tools}; is_primary {minor}").returncode == 0) is primary


def test_drbd_9_is_told_how_fast_to_copy() -> None:
    """Resync settings belong to the peer's device there, and `attach` and `connect` do not send them."""
    done = sh(
        f"{STEPS}\ngeneration=9 old=no setup=: adm=typed; typed() {{ printf '%s\\n' \"$1\"; }}; attach r0 1 no no"
    ).stdout.split()
    assert done == ["new-resource", "new-peer", "new-path", "new-minor", "peer-device-options", "attach"]


MOUNTED = {
    "a volume, by the name that mount gives it": ("vg0-r0", "254:3 / /mnt rw - ext4 /dev/mapper/vg0-r0 rw"),
    "btrfs, which has a number of its own": (
        "vg0-r0",
        "0:47 / /mnt rw shared:9 - btrfs /dev/mapper/vg0-r0 rw,subvol=/",
    ),
    "a partition": ("", "8:17 / /mnt rw,relatime shared:1 - ext4 /dev/sdb1 rw"),
}


@pytest.mark.parametrize("case", MOUNTED)
def test_a_disk_that_is_mounted_without_drbd_is_seen(tmp_path: Path, case: str) -> None:
    volume, line = MOUNTED[case]
    more = {"dm/name": volume} if volume else {"sdb1/dev": "8:17", "sdb1/partition": "1"}
    for path, text in {"dev": "254:3", "size": "2048", **more}.items():
        (tmp_path / "dm-3" / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "dm-3" / path).write_text(f"{text}\n")
    (tmp_path / "sdb1").symlink_to("dm-3/sdb1")
    (tmp_path / "mountinfo").write_text(f"29 1 8:1 / / rw - ext4 /dev/sda1 rw\n41 29 {line}\n")
    script = SCRIPT.replace("/sys/class/block", str(tmp_path)).replace("/proc/self/mountinfo", f"{tmp_path}/mountinfo")
    tools = f"resolve() {{ disk=/dev/dm-3 sys={tmp_path}/dm-3; }}; generation=8 old=no"
    done = subprocess.run(
        ["sh", "-c", f"{script.replace('[ -b ', '[ -n ')}\n{tools}; look_disk /dev/vg0/r0 0 - yes r0"],
        capture_output=True,
        text=True,
        check=False,
        timeout=20,
    )
    assert parse_backing_disk_facts(done.stdout)["holders"] == ("mount:/mnt",)


def test_btrfs_on_drbd_keeps_the_device_in_use(tmp_path: Path) -> None:
    (tmp_path / "drbd0").mkdir()
    (tmp_path / "drbd0" / "dev").write_text("147:0\n")
    (tmp_path / "mountinfo").write_text(
        "41 29 0:47 / /srv/files rw,relatime shared:23 - btrfs /dev/drbd0 rw,subvol=/\n"
    )
    script = SCRIPT.replace("/sys/class/block", str(tmp_path)).replace("/proc/self/mountinfo", f"{tmp_path}/mountinfo")
    done = subprocess.run(
        ["sh", "-c", f"{script}\nlook_users 0"], capture_output=True, text=True, check=False, timeout=20
    )
    assert done.stdout == "user mount:/srv/files\none node btrfs on /srv/files\n"


@pytest.mark.parametrize(
    ("before", "mounts", "after"),
    [
        ("", ("/a",), "used by mount:/a"),
        ("", ("/a", "/b"), "used by mount:/a mount:/b"),
        ("kept", ("/a", "/b"), "used by mount:/a mount:/b"),
        ("used by mount:/a", ("/b",), "used by mount:/a"),
        ("used by dm-0", (), "used by dm-0"),
    ],
)
def test_a_disk_that_was_mounted_in_several_places_is_noted(
    tmp_path: Path, before: str, mounts: tuple[str, ...], after: str
) -> None:
    mark = tmp_path / "touched" / "r0"
    mark.parent.mkdir()
    mark.write_text(f"{before}\n")
    held = "".join(f"holder mount:{one}\\n" for one in mounts)
    done = sh(
        f"{STEPS}\nTOUCHED_DIR={mark.parent}; sync() {{ :; }}; look_disk() {{ printf 'disk /dev/vdb\\n{held}'; }}; note_use r0 "
        "0 /dev/vdb"
    )
    assert (done.returncode, mark.read_text()) == (0, f"{after}\n")


@pytest.mark.parametrize("other", [":nas02", ""], ids=["with a tie-breaker", "two nodes"])
def test_every_resource_is_asked_for_the_identifiers_of_the_same_peer(tmp_path: Path, other: str) -> None:
    """DRBD 9. A look at one disk must not change which connection the next resource is asked about."""
    # cluster.toml has another minor than the pair that runs
    (tmp_path / "vdb" / "holders" / "drbd7").mkdir(parents=True)
    (tmp_path / "proc-drbd").write_text("version: 9.2.18 (api:2/proto:86-122)\n")
    script = (
        SCRIPT.replace("/sys/class/block", str(tmp_path))
        .replace("/proc/drbd", f"{tmp_path}/proc-drbd")
        .replace("[ -b ", "[ -n ")
    )
    tools = f"""generation=9 old=no setup=said adm=asked own_peer=1 peers=' ' brief=yes other={other}
said() {{ printf 'exists resource name:r0 role:Secondary\\nexists device name:r0 volume:0 minor:0 disk:UpToDate\\nexists -\\n'; }}
asked() {{ printf '%s\\n' "$*" >>{tmp_path}/asked; }}"""
    looks = "".join(f"look_resource r{number} {number} /dev/vdb 7788 -\n" for number in range(3))
    subprocess.run(["sh", "-c", f"{script}\n{tools}\n{looks}"], capture_output=True, check=False, timeout=20)
    assert (tmp_path / "asked").read_text().splitlines() == [f"get-gi r{number}{other}" for number in range(3)]


@pytest.mark.parametrize(
    ("generation", "seen", "code"),
    [
        (9, "exists -", 0),
        (
            9,
            "exists resource name:r0 role:Secondary\nexists device name:r0 volume:0 minor:1 disk:UpToDate\nexists -",
            76,
        ),
    ],
)
def test_a_disk_that_drbd_9_does_not_have_can_be_given_up(generation: int, seen: str, code: int) -> None:
    """Of a resource that is down, events2 prints only its last line (fixtures/captures/three-nodes/17-down)."""
    tools = f"""generation={generation} old=no setup=said adm=typed
said() {{ printf '%s\\n' '{seen}'; }}; typed() {{ [ "$1" = get-gi ] && echo A:B:C:D:1:1 || echo "drbdadm $*"; }}
resolve() {{ sys=/nowhere; }}"""
    done = sh(f"{STEPS}\n{tools}; distrust r0 1 /dev/vdb A:B:C:D")
    assert (done.returncode, "drbdadm invalidate r0" in done.stdout) == (code, not code), done


def test_who_waits_for_a_node_without_an_agent_that_failed_gives_no_reason(tmp_path: Path) -> None:
    """The number of dlm_controld's process was shown as the fence agent's words."""
    files = {
        "asked.nas02": "12345 dlm",
        "nodes": "2 nas02 agent fence_ipmilan off 20 0",
        "dlm.service/cgroup.procs": "871",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    places = {
        "/run/orchestrate/": f"{tmp_path}/",
        "/etc/orchestrate/fence": str(tmp_path),
        "/sys/fs/cgroup/system.slice": str(tmp_path),
    }
    script = f"{SCRIPT}\n{MODERN_PROFILE.look_scripts[0]}"
    for old, new in places.items():
        script = script.replace(old, new)
    words = "uptime=200.00 members='daemon now 200\nfence 2 nodedown\n'; say_fencing"
    done = subprocess.run(["sh", "-c", f"{script}\n{words}"], capture_output=True, text=True, check=False, timeout=20)
    assert done.stdout.split() == ["==fencing", "nas02", "12345"]


@pytest.mark.parametrize(
    ("losetup", "drbdmeta", "metadata"),
    [
        ("echo 'losetup: cannot find an unused loop device' >&2; false", "return 1", MetadataState.UNKNOWN),
        ("echo /dev/loop0", "case $3 in *loop0) echo 'Input/output error' ;; esac; return 255", MetadataState.UNKNOWN),
        ("echo /dev/loop0", "return 1", MetadataState.MISSING),
    ],
)
def test_an_old_end_that_cannot_be_read_may_have_metadata(tmp_path, losetup, drbdmeta, metadata) -> None:
    (tmp_path / "drbd-minor-7.lkbd").write_text("1048576\t/dev/vdb\n")
    (tmp_path / "size").write_text("4096\n")
    tools = f'losetup() {{ [ "$1" = -d ] || {{ {losetup}; }}; }}; drbdmeta() {{ {drbdmeta}; }}'
    call = f"{tools}; generation=8 old=no disk=/dev/vdb sys={tmp_path}; look_unused /dev/vdb 7 -"
    script = f"{SCRIPT.replace('/var/lib/drbd', str(tmp_path))}\n{call}"
    seen = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=False, timeout=20).stdout
    assert parse_backing_disk_facts(f"disk /dev/vdb\n{seen}").get("metadata", MetadataState.UNKNOWN) is metadata


def test_a_disk_that_cannot_be_read_has_unknown_contents(tmp_path: Path) -> None:
    (tmp_path / "size").write_text("4096\n")
    seen = sh(f"look_contents {tmp_path} 0 {tmp_path}").stdout  # a folder gives an error at each read
    assert parse_backing_disk_facts(f"disk /dev/vdb\nmetadata missing\n{seen}")["contents"] is DiskContents.UNKNOWN


def test_samples_tell_a_changed_disk_from_an_equal_one_and_fail_at_an_unreadable_one(tmp_path: Path) -> None:
    data = random.Random(1).randbytes(8 << 20)
    disks = {
        "equal": data,
        "head": bytes(4096) + data[4096:],
        "middle": data[: 3 << 20] + bytes(1 << 20) + data[4 << 20 :],
    }
    for name, content in disks.items():
        (tmp_path / name).write_bytes(content)
    script = f"""{read_scripts("drbd/samples.sh").replace(" iflag=direct", "")}
        blockdev() {{ :; }}; record_disk() {{ echo "$3"; }}; cd {tmp_path}; read_samples equal 8000; theirs="8000$sums"
        for one in equal head middle gone; do compare_samples r0 1 $one no "$theirs" || echo failed; done"""
    assert sh(script).stdout.splitlines() == [
        "equal",
        "differs",
        "differs",
        "a sample of gone could not be read",
        "failed",
    ]


@pytest.mark.parametrize(
    ("before", "looked", "record", "after"),
    [
        (None, "tidy=yes; look_record r0 d yes", DiskRecord.NO_DOUBT, "known LVM-new"),
        (None, "look_record r0 d yes", DiskRecord.NO_DOUBT, None),
        (None, "tidy=yes; unit_runs() { :; }; look_record r0 d yes", DiskRecord.NO_DOUBT, None),
        ("known LVM-old", "tidy=yes; look_record r0 d yes", DiskRecord.OTHER, "known LVM-old"),
        ("equal LVM-old", "look_record r0 d no", DiskRecord.OTHER, "equal LVM-old"),
        ("wiped LVM-old", "look_record r0 d no", DiskRecord.WIPED, "wiped LVM-old"),
        ("known LVM-new", "tidy=yes no_metadata=yes; look_record r0 d no", DiskRecord.NO_DOUBT, "lost LVM-new"),
        ("trusted", "look_record r0 d no", DiskRecord.EQUAL, "trusted"),
        ("differs LVM-new", "forget_use r0", DiskRecord.NO_DOUBT, None),
    ],
)
def test_a_node_knows_which_disk_drbd_had(tmp_path, before, looked, record, after) -> None:
    (tmp_path / "dm").mkdir()
    (tmp_path / "dm/uuid").write_text("LVM-new\n")
    if before is not None:
        (tmp_path / "r0").write_text(f"{before}\n")
    tools = f"sync() {{ :; }}; resolve() {{ :; }}; unit_runs() {{ false; }}; sys={tmp_path} DISKS_DIR={tmp_path}"
    seen = sh(f"{read_scripts('node/lease.sh')}\n{tools} TOUCHED_DIR={tmp_path}/none; {looked}")
    assert (parse_backing_disk_facts(seen.stdout)["record"], seen.stderr) == (record, "")
    assert ((tmp_path / "r0").read_text().strip() if (tmp_path / "r0").exists() else None) == after


def test_the_smallest_block_of_the_mounted_volumes_counts() -> None:
    tools = """numbers_of() { numbers=' 147:1 /dev/drbd1 /dev/mapper/a /dev/mapper/b '; }; remembered() { shift 2; "$@"; }
        mount_of() { case $1 in /dev/mapper/*) ;; *) false ;; esac; }; timeout() { shift 3; "$@"; }
        blkid() { [ "$6" = /dev/mapper/a ] && echo 4096; }; stat() { echo 1024; }"""
    seen = [sh(f"{tools}; linked=yes mixed=' {minor} '; look_blocks 1").stdout for minor in (1, 11)]
    assert [parse_backing_disk_facts(one)["block_bytes"] for one in seen] == [1024, None]
