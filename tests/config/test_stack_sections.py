"""The sections of what stands on DRBD: defaults, and each wrong value said in one line that names the key."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.config import Config, load
from orchestrator.config.stack_sections import CorosyncSection, SambaSection
from orchestrator.errors import ConfigError
from states.model.state_enums import Direction
from tests.support.stack_cluster import CTDB, FENCED, OLD_STACK, ONE, OTHER, PLAIN, THIRD, VOTED, loaded

FILE = '[filesystem.opt]\nresource = "r0"\nmount = "/opt"\nvg = "vg0"\n'
SHARE = '[share.public]\nfilesystem = "opt"\n'
SECOND = '[resource.r1]\ndisk = "/dev/ubdc"\nminor = 2\nport = 7790\n'
TEXT = f"{FENCED}\n{SECOND}"


def test_the_defaults(tmp_path: Path) -> None:
    config = loaded(tmp_path, PLAIN)
    section = config.filesystem["opt"]
    assert (section.size, section.options, section.journal) == ("100%FREE", "noatime", 32)
    assert config.corosync == CorosyncSection()
    assert config.samba == SambaSection()
    assert config.share["public"].path == ""
    assert config.node[ONE].fence is None
    fence = loaded(tmp_path, FENCED).node[ONE].fence
    assert fence is not None
    assert (fence.method, fence.action, fence.timeout) == ("agent", "off", 0.0)


def test_names_of_group_and_volume_follow_the_file_systems(tmp_path: Path) -> None:
    assert loaded(tmp_path, PLAIN).lvm_group_and_volume("opt") == ("vg0", "opt")
    assert loaded(tmp_path, PLAIN.replace('vg = "vg0"', "")).lvm_group_and_volume("opt") == ("vg_opt", "opt")
    assert loaded(tmp_path, PLAIN.replace('vg = "vg0"', 'lv = "data"')).lvm_group_and_volume("opt") == (
        "vg_opt",
        "data",
    )


@pytest.mark.parametrize(("text", "seconds"), [(FENCED, 6.6), (VOTED, 8.03)])
def test_a_third_node_makes_corosync_wait_longer(tmp_path: Path, text: str, seconds: float) -> None:
    """token 3000, and 650 more for each node above two (corosync.conf(5)): 2.2 times that."""
    assert loaded(tmp_path, text).node_loss_seconds == pytest.approx(seconds)


MANUAL = f'\n[node.{OTHER}.fence]\nmethod = "manual"\n'
ONE_ONLY = FENCED.split(f"[node.{OTHER}.fence]")[0]


@pytest.mark.parametrize(
    ("text", "fencing"),
    [
        (PLAIN, "none"),
        (FENCED, "agent"),
        (ONE_ONLY, "none"),
        (ONE_ONLY + MANUAL, "manual"),
    ],
)
def test_fencing_is_as_good_as_its_weakest_node(tmp_path: Path, text: str, fencing: str) -> None:
    config = loaded(tmp_path, text)
    assert config.arbiter.name == fencing
    stack = config.build_layer_stack()
    assert stack is not None
    assert stack.arbiter.name == fencing
    assert (config.wanted_resource_state("r0").fencing == "resource-and-stonith") == (fencing != "none")


def test_without_a_file_system_there_is_no_stack(tmp_path: Path) -> None:
    config = loaded(tmp_path, FENCED.replace(FILE, "").replace(SHARE, ""))
    assert config.build_layer_stack() is None
    assert config.build_goal(Direction.UP).stack is None
    assert config.wanted_resource_state("r0").fencing == "dont-care"
    assert not {"corosync", "dlm"} & set(config.wanted_resource_state("r0").layers)


def test_with_one_a_primary_needs_the_lock_manager(tmp_path: Path) -> None:
    assert {"corosync", "dlm"} <= set(loaded(tmp_path).wanted_resource_state("r0").layers)


WRONG: tuple[tuple[str, str, str], ...] = (
    # what is there          what is written instead                                   what is said
    ("[filesystem.opt]", "[filesystem.Opt]", "filesystem.Opt: a name of at most 30 small letters"),
    ("[filesystem.opt]", f"[filesystem.{'a' * 31}]", f"filesystem.{'a' * 31}: a name of at most 30"),
    (
        'resource = "r0"',
        'resource = "r9"',
        "filesystem.opt.resource: there is no resource 'r9'. The resources are r0, r1",
    ),
    ('mount = "/opt"', 'mount = "opt"', "filesystem.opt.mount: an absolute path was expected, found 'opt'"),
    ('mount = "/opt"', 'mount = "/"', "filesystem.opt.mount: an absolute path was expected"),
    ('mount = "/opt"', 'mount = "/srv/../etc"', "filesystem.opt.mount: an absolute path was expected"),
    ('mount = "/opt"', 'mount = "/srv/a b"', "filesystem.opt.mount: it cannot have ' ' (space)"),
    ('vg = "vg0"', 'vg = "a/b"', "filesystem.opt.vg: 'a/b' is no name for LVM"),
    ('vg = "vg0"', 'lv = "-x"', "filesystem.opt.lv: '-x' is no name for LVM"),
    ("[filesystem.opt]", "[filesystem.snapshots]", "filesystem.snapshots.lv: LVM reserves names like 'snapshots'"),
    ('vg = "vg0"', 'lv = "pvmove0"', "filesystem.opt.lv: LVM reserves names like 'pvmove0'"),
    ('vg = "vg0"', 'lv = "team_mlog"', "filesystem.opt.lv: LVM reserves names like 'team_mlog'"),
    ('vg = "vg0"', 'lv = "a_rimage_0"', "filesystem.opt.lv: LVM reserves names like 'a_rimage_0'"),
    ('vg = "vg0"', f'vg = "{"v" * 60}"', "filesystem.opt.vg: at most 59 characters were expected"),
    ('vg = "vg0"', 'vg = "disk"', "filesystem.opt.vg: LVM cannot create a group of this name"),
    (
        'vg = "vg0"',
        f'vg = "{"v-" * 29}"\nlv = "{"l-" * 20}l"',
        "filesystem.opt.lv: the names of group and volume are too long",
    ),
    ('vg = "vg0"', 'size = "big"', "filesystem.opt.size: a size like 20G or 100%FREE"),
    ('vg = "vg0"', 'size = "0G"', "filesystem.opt.size: a size like"),
    ('vg = "vg0"', 'size = "101%FREE"', "filesystem.opt.size: a size like"),
    ('vg = "vg0"', 'options = "noatime; reboot"', "filesystem.opt.options: mount options like"),
    ('vg = "vg0"', "journal = 4", "filesystem.opt.journal: 8 to 1024 was expected, found 4"),
    ('vg = "vg0"', 'journal = "big"', "filesystem.opt.journal: a whole number was expected"),
    ('vg = "vg0"', "cached_files = 5", "filesystem.opt.cached_files: 0, or 1000 to 1000000000"),
    ('vg = "vg0"', "inodes = 4", "filesystem.opt.inodes: unknown key"),
    ('resource = "r0"\n', "", "filesystem.opt.resource: missing"),
    (
        SHARE,
        SHARE + '[filesystem.two]\nresource = "r0"\nmount = "/two"\n',
        "filesystem.two.resource: file system opt has r0 already",
    ),
    (
        SHARE,
        SHARE + '[filesystem.two]\nresource = "r1"\nmount = "/opt"\n',
        "filesystem.two.mount: file system opt has /opt already",
    ),
    (
        SHARE,
        SHARE + '[filesystem.two]\nresource = "r1"\nmount = "/two"\nvg = "vg0"\n',
        "filesystem.two.vg: file system opt has vg0 already",
    ),
    ('filesystem = "opt"', 'filesystem = "top"', "share.public.filesystem: there is no file system 'top'"),
    (SHARE, SHARE + 'path = "/etc"\n', "share.public.path: a path inside the file system was expected"),
    (SHARE, SHARE + 'path = "a/../../etc"\n', "share.public.path: a path inside the file system"),
    (
        SHARE,
        SHARE + 'options = {"read only" = "no\\n[global]"}\n',
        "share.public.options.'read only': an option of smb.conf",
    ),
    (SHARE, SHARE + "options = {comment = 'the\\ '}\n", "share.public.options.'comment': an option of smb.conf"),
    (SHARE, SHARE + "path = 'a\\'\n", "share.public.path: a path inside the file system"),
    (
        SHARE,
        SHARE + '[supervise.layers]\nsmbd = "off"\n',
        "supervise.layers.'smbd': there is no such layer. The layers are ",
    ),
    (
        SHARE,
        SHARE + '[supervise.layers]\n"samba on x" = "off"\n',
        "supervise.layers.'samba on x': there is no such layer. The layers are ",
    ),
    (SHARE, SHARE + 'options = {"[global]" = "no"}\n', "share.public.options.'[global]': an option of smb.conf"),
    (SHARE, SHARE + 'options = {"read only" = true}\n', "share.public.options.read"),
    (SHARE, SHARE + '[share.Public]\nfilesystem = "opt"\n', "share.Public: share public is the same name to Samba"),
    ("[share.public]", "[share.global]", "share.global: the name of a share was expected"),
    ("[share.public]", '[share."a]b"]', "share.a]b: the name of a share was expected"),
    (
        SHARE,
        SHARE + '[samba]\nclustering = "both"\n',
        "samba.clustering: plain or ctdb or none was expected, found 'both'",
    ),
    (SHARE, SHARE + '[samba]\nserve_on = ["nas9"]\n', "samba.serve_on: no such node: nas9"),
    (SHARE, SHARE + '[samba]\nsmb_conf = "smb.conf"\n', "samba.smb_conf: an absolute path was expected"),
    (SHARE, SHARE + "[corosync]\ntoken = 100\n", "corosync.token: 300 to 60000 (milliseconds) was expected, found 100"),
    (SHARE, SHARE + "[corosync]\nport = 0\n", "corosync.port: 1 to 65535"),
    (SHARE, SHARE + "[corosync]\nfence_delay = -1\n", "corosync.fence_delay: 0 to 60 (seconds) was expected, found -1"),
    (SHARE, SHARE + "[corosync]\nring = 1\n", "corosync.ring: unknown key"),
    (
        'agent = "fence_ipmilan"',
        'agent = "ipmitool; reboot"',
        f"node.{ONE}.fence.agent: a program like fence_ipmilan was expected",
    ),
    (
        'agent = "fence_ipmilan"',
        'method = "agent"',
        f"node.{ONE}.fence.agent: a program like fence_ipmilan was expected, found ''",
    ),
    (
        'agent = "fence_ipmilan"',
        'method = "hope"',
        f"node.{ONE}.fence.method: agent or manual was expected, found 'hope'",
    ),
    (
        'agent = "fence_ipmilan"',
        'agent = "fence_ipmilan"\naction = "on"',
        f"node.{ONE}.fence.action: off or reboot was expected, found 'on'",
    ),
    (
        'agent = "fence_ipmilan"',
        'agent = "fence_ipmilan"\ntimeout = 0.5',
        f"node.{ONE}.fence.timeout: 0, or 1 to 300 (seconds) was expected, found 0.5",
    ),
    (
        'agent = "fence_ipmilan"',
        'agent = "fence_ipmilan"\npassword = "hush-hush"',
        f"node.{ONE}.fence.password: unknown key",
    ),
    (
        'username = "admin"',
        'username = "admin\\naction=on"',
        f"node.{ONE}.fence.options.username: a name and one line of text",
    ),
    ('username = "admin"', 'username = "a\\u0001b"', f"node.{ONE}.fence.options.username: a name and one line of text"),
    ('username = "admin"', 'name = "admin"', f"node.{ONE}.fence.options.name: remove it"),
    ('username = "admin"', '"user name" = "admin"', f"node.{ONE}.fence.options.user name: a name and one line of text"),
    ('username = "admin"', 'action = "on"', f"node.{ONE}.fence.options.action: write it as node.{ONE}.fence.action"),
    (
        'ipport = "6231"',
        "ipport = true",
        f"node.{ONE}.fence.options.ipport: text in quotes was expected, found a boolean",
    ),
)


@pytest.mark.parametrize(
    ("old", "new", "said"), WRONG, ids=[f"{n}-{row[2].split(':')[0]}" for n, row in enumerate(WRONG)]
)
def test_what_is_wrong_is_one_line_with_file_and_key(tmp_path: Path, old: str, new: str, said: str) -> None:
    assert old in TEXT
    path = tmp_path / "cluster.toml"
    path.write_text(TEXT.replace(old, new, 1))
    with pytest.raises(ConfigError) as caught:
        load(path)
    text = str(caught.value)
    assert text.startswith(f"{path}: ")
    (line,) = (line for line in text.splitlines() if said in line)
    assert re.search(r"\bline [0-9]+: ", line)
    assert caught.value.code == 2


@pytest.mark.parametrize(
    ("old", "new", "said"), [row for row in WRONG if "fence.timeout" in row[2] or "filesystem.opt.mount" in row[2]]
)
def test_a_wrong_value_ends_the_command_with_2_before_any_connection(
    tmp_path: Path, old: str, new: str, said: str
) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(TEXT.replace(old, new, 1))
    done = subprocess.run(
        [sys.executable, "-m", "orchestrator", "-c", str(path), "plan"],
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 2
    assert said in done.stderr
    assert len(done.stderr.splitlines()) == 1


def parts_that_are_good() -> list[str]:
    return [
        TEXT + '[supervise.layers]\nsamba = "off"\n"mount opt" = "observe"\n',
        TEXT.replace('vg = "vg0"', 'size = "20G"\noptions = ""\njournal = 8'),
        TEXT.replace('mount = "/opt"', 'mount = "/srv/share-1.d/x"'),
        TEXT.replace(
            SHARE, f'{SHARE}path = "a/b"\noptions = {{"vfs objects" = "acl_xattr", "fruit:metadata" = "stream"}}\n'
        ),
        TEXT.replace(
            SHARE,
            f'{SHARE}[samba]\nclustering = "none"\nserve_on = ["{ONE}"]\n[corosync]\nfence_delay = 0\ntoken = 5000\n',
        ),
        TEXT.replace("[share.public]", '[share."Team 1$"]'),
        TEXT.replace('agent = "fence_ipmilan"', 'agent = "fence_ipmilan"\naction = "reboot"\ntimeout = 60', 1),
    ]


@pytest.mark.parametrize("text", parts_that_are_good())
def test_what_is_right_is_read(tmp_path: Path, text: str) -> None:
    assert isinstance(loaded(tmp_path, text), Config)


@pytest.mark.parametrize(
    ("text", "node", "said"),
    [
        (FENCED, "nobody", "nfs.node: there is no node 'nobody'"),
        (VOTED, THIRD, "nfs.node: node linux-nas03 has storage = false"),
        (FENCED.replace(FILE, "").replace(SHARE, ""), ONE, "nfs.node: NFS needs a [filesystem.NAME]"),
        (OLD_STACK, ONE, "nfs.node: not possible with profile rhcs"),
    ],
)
def test_nfs_has_to_have_something_to_serve(tmp_path: Path, text: str, node: str, said: str) -> None:
    with pytest.raises(ConfigError) as caught:
        loaded(tmp_path, f'{text}\n[nfs]\nnode = "{node}"\n')
    assert said in str(caught.value)


def test_the_cluster_is_let_in_with_the_first_resource(tmp_path: Path) -> None:
    config = loaded(tmp_path, TEXT)
    assert config.firewall_ports("r0") == (("tcp", 7789), ("udp", 5405), ("tcp", 21064))
    assert config.firewall_ports("r1") == (("tcp", 7790),)
    assert loaded(tmp_path, CTDB).firewall_ports("r0")[-1] == ("tcp", 4379)
    assert loaded(tmp_path, OLD_STACK).firewall_ports("r0")[-1] == ("udp", 5404)
    assert loaded(tmp_path, FENCED.replace(FILE, "").replace(SHARE, "")).firewall_ports("r0") == (("tcp", 7789),)


@pytest.mark.parametrize("option", ["localflocks", "ro", "spectator", "norecovery", "lockproto=lock_nolock"])
def test_a_mount_option_that_breaks_the_lock_of_ctdb_is_refused(tmp_path, option):
    text = CTDB.replace('filesystem = "opt"\n', "").replace('vg = "vg0"', f'options = "noatime,{option}"')
    with pytest.raises(ConfigError, match=rf"filesystem\.opt\.options: remove {option}, because "):
        loaded(tmp_path, text)


def test_local_locks_are_accepted_without_ctdb(tmp_path):
    config = loaded(tmp_path, PLAIN.replace('vg = "vg0"', 'options = "localflocks"'))
    assert config.filesystem["opt"].options == "localflocks"
