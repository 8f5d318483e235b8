"""What the layers above DRBD read, rendered; what of it is secret; and what of a node's files may be written over
unasked."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.layers.node_file import NodeFile, is_package_default_file, record_of_files
from orchestrator.layers.profiles import (
    MODERN_PROFILE,
    expected_stack,
    layer_step_argv,
    layer_step_scripts,
)
from orchestrator.node import look
from orchestrator.subjects.fencing.files import quote_fence_agent_option
from orchestrator.subjects.gfs2.layers import render_lvm_conf
from orchestrator.subjects.samba.files import render_samba_conf
from orchestrator.text.config_syntax_helpers import FENCE_PATH
from orchestrator.text.read_shell_scripts import PACKAGE, read_scripts
from states.model.goal import Step
from states.model.step_kinds import Action
from tests.support.stack_cluster import CTDB, FENCED, ONE, OTHER, PLAIN, facts_of, loaded

SCRIPT = "\n".join(MODERN_PROFILE.act_scripts)

WRITTEN = "# written by orchestrate from cluster.toml"


def files(config: Config, node: str = ONE) -> dict[str, NodeFile]:
    return {file.path: file for file in MODERN_PROFILE.files(config, node)}


def test_membership_is_on_the_replication_addresses_and_encrypted(tmp_path: Path) -> None:
    config = loaded(tmp_path, FENCED.replace("[share.public]", "[corosync]\ntoken = 5000\nport = 5500\n[share.public]"))
    text = files(config)["/etc/corosync/corosync.conf"].text
    assert text.startswith(WRITTEN)
    for line in (
        "cluster_name: NASCluster",
        "token: 5000",
        "mcastport: 5500",
        "crypto_cipher: aes256",
        "two_node: 1",
        "provider: corosync_votequorum",
    ):
        assert f"\t{line}\n" in text, line
    nodes = re.findall(r"name: (\S+)\n\t\tnodeid: (\d)\n\t\tring0_addr: (\S+)", text)
    assert nodes == [(ONE, "1", "10.98.0.11"), (OTHER, "2", "10.98.0.12")]
    assert text.count("{") == text.count("}")
    assert "10.99." not in text


def test_the_shared_files_are_the_same_on_every_node(tmp_path: Path) -> None:
    config = loaded(tmp_path, CTDB)
    assert MODERN_PROFILE.files(config, ONE) == MODERN_PROFILE.files(config, OTHER)


@pytest.mark.parametrize(
    ("text", "says", "paths"),
    [
        (PLAIN, "enable_fencing=0", 0),
        (FENCED, f"enable_fencing=1\nfence_all {FENCE_PATH}", 6),
    ],
)
def test_the_lock_manager_is_told_how_to_fence(tmp_path: Path, text: str, says: str, paths: int) -> None:
    found = files(loaded(tmp_path, text))
    assert found["/etc/dlm/dlm.conf"].text == f"{WRITTEN}; `orchestrate plan` shows any difference\n{says}\n"
    assert sum("fence" in path for path in found) == paths


def test_lvm_sees_no_disk_below_drbd_and_every_other(tmp_path: Path) -> None:
    text = FENCED + f'[resource.r1]\ndisks = {{"{ONE}" = "/dev/sdb", "{OTHER}" = "/dev/sdc"}}\nminor = 2\nport = 7790\n'
    config = loaded(tmp_path, text)
    assert 'global_filter = [ "r|^/dev/ubdb$|", "r|^/dev/sdb$|" ]' in render_lvm_conf(config, ONE)
    assert '"r|^/dev/sdc$|"' in render_lvm_conf(config, OTHER)
    assert '"a|' not in render_lvm_conf(config, ONE), "one accepted name of a disk is enough to accept it"
    assert "use_lvmlockd = 1" in render_lvm_conf(config, ONE)
    assert "\tuse_devicesfile = 0\n" in render_lvm_conf(config, ONE), "with a devices file LVM ignores every filter"
    named = loaded(tmp_path, FENCED.replace('"/dev/ubdb"', '"/dev/vg0/nas+data.1"'))
    assert '"r|^/dev/vg0/nas[+]data[.]1$|"' in render_lvm_conf(named, ONE), "in a pattern + and . mean something else"


def test_shares_are_rendered_with_their_options(tmp_path: Path) -> None:
    text = CTDB.replace('filesystem = "opt"\n', 'filesystem = "opt"\npath = "team/x"\noptions = {"guest ok" = "yes"}\n')
    found = render_samba_conf(loaded(tmp_path, text))
    assert "[global]\n\tclustering = yes\n" in found
    assert "[public]\n\tpath = /opt/team/x\n\tread only = no\n" in found
    assert "\tguest ok = yes" in found
    plain = render_samba_conf(loaded(tmp_path, FENCED))
    assert "clustering" not in plain
    assert "\tpath = /opt\n" in plain


def test_there_is_no_samba_file_where_nothing_is_served(tmp_path: Path) -> None:
    assert "/etc/samba/orchestrate.conf" in files(loaded(tmp_path, CTDB))
    assert "/etc/samba/orchestrate.conf" not in files(loaded(tmp_path, CTDB.replace('"ctdb"', '"none"')))
    assert "/etc/samba/orchestrate.conf" not in files(
        loaded(tmp_path, FENCED.replace('[share.public]\nfilesystem = "opt"', ""))
    )


def test_who_is_shot_how_is_one_table(tmp_path: Path) -> None:
    text = FENCED.replace("[share.public]", "[corosync]\nfence_delay = 7\n[share.public]").replace(
        f'[node.{OTHER}.fence]\nagent = "fence_ipmilan"',
        f'[node.{OTHER}.fence]\nagent = "fence_ipmilan"\naction = "reboot"\ntimeout = 60',
    )
    found = files(loaded(tmp_path, text))
    table = found["/etc/orchestrate/fence/nodes"].text
    assert table == f"1 {ONE} agent fence_ipmilan off 20 7\n2 {OTHER} agent fence_ipmilan reboot 60 0\n"
    assert (
        found[f"/etc/orchestrate/fence/{ONE}"].text == "ip=10.99.0.1\nipport=6231\nusername=admin\npassword=hush-hush\n"
    )
    assert found[FENCE_PATH].mode == "0755"


@pytest.mark.parametrize(
    "password", ["plain", '"quoted"', "blank at its end ", " before", '"', '""', "a=b#c", '"one" and "two"', "tab\t"]
)
def test_an_agent_gets_its_options_as_they_were_written(password: str) -> None:
    """fencing.py takes the line's ends off, then one pair of quotes around the value."""
    line = f"password={quote_fence_agent_option(password)}\n".strip()
    assert re.sub('^"(.*)"$', "\\1", line.partition("=")[2]) == password


def test_a_human_is_in_the_table_too(tmp_path: Path) -> None:
    text = FENCED.split(f"[node.{OTHER}.fence]")[0] + f'[node.{OTHER}.fence]\nmethod = "manual"\n'
    assert f"2 {OTHER} manual - off 20 0\n" in files(loaded(tmp_path, text))["/etc/orchestrate/fence/nodes"].text


def test_secrets_are_for_root_and_in_nothing_that_is_printed(tmp_path: Path) -> None:
    config = loaded(tmp_path, CTDB)
    assert "hush-hush" not in repr(config)
    secret = [file for file in MODERN_PROFILE.files(config, ONE) if "hush-hush" in file.text]
    assert {file.path for file in secret} == {f"/etc/orchestrate/fence/{name}" for name in (ONE, OTHER)}
    assert all(file.secret and file.mode == "0600" for file in secret)
    assert "hush-hush" not in repr(MODERN_PROFILE.files(config, ONE))
    assert "hush-hush" not in repr(expected_stack(config, ONE))


def test_the_programs_that_have_to_be_there(tmp_path: Path) -> None:
    lowest = {"corosync", "dlm_controld", "lvmlockd", "vgs", "mkfs.gfs2"}
    assert set(MODERN_PROFILE.programs(loaded(tmp_path, PLAIN), ONE)) == {*lowest, "smbd"}
    assert set(MODERN_PROFILE.programs(loaded(tmp_path, CTDB), ONE)) == {
        *lowest,
        "smbd",
        "ctdbd",
        "samba/vfs/fileid.so",
        "fence_ipmilan",
    }
    assert (
        set(MODERN_PROFILE.programs(loaded(tmp_path, PLAIN.replace('[share.public]\nfilesystem = "opt"', "")), ONE))
        == lowest
    )


SMB_CONF = """\
[global]
\tvfs objects = acl_xattr
[old]
\tpath = /opt/old
[mac]
\tpath = /opt
\tvfs objects = catia fruit
[ready]
\tpath = /opt/x
\tvfs objects = fileid recycle
[elsewhere]
\tpath = /optional
"""


def test_every_share_that_several_nodes_serve_gets_fileid_and_keeps_its_own_modules(tmp_path: Path) -> None:
    """By the simulated testparm; the words are those that Samba 4.17's own was given."""
    from fixtures.sim.clock import sleep
    from fixtures.sim.layers.stage import Scene, play

    config = loaded(tmp_path, CTDB)
    step = Step(Action.START_LAYER, ONE, "", "samba")
    start = layer_step_argv(step, StepContext(config, facts_of(config), ""))
    assert start == ["start_samba", "/etc/samba/smb.conf", "/opt"]
    functions = (look.SCRIPT, *MODERN_PROFILE.look_scripts, SCRIPT, read_scripts(*layer_step_scripts(step, config)))
    script = "\n".join((*functions, "include_shares /etc/samba/smb.conf /opt"))
    found: list[str] = []

    async def act(scene: Scene) -> None:
        machine = scene.world.machines[0]
        machine.files.makedirs("/etc/samba")
        machine.files.write("/etc/samba/orchestrate.conf", render_samba_conf(config))
        machine.files.write("/etc/samba/smb.conf", SMB_CONF)
        for _ in range(2):  # the second time changes nothing
            said = await machine.run(("sh", "-c", script), pace=sleep)
            assert said.code == 0, said
            found.append(
                machine.files.read("/etc/samba/smb.conf") + machine.files.read("/etc/samba/orchestrate.modules.conf")
            )

    assert not play(0, act).unknown()
    assert found[0] == found[1]
    assert found[0].startswith(SMB_CONF)
    lists = dict(re.findall(r"^\[(\w+)\]\n\tvfs objects = (.*)$", found[0].removeprefix(SMB_CONF), re.MULTILINE))
    assert lists == {
        "old": "fileid acl_xattr",
        "mac": "fileid catia fruit",
        "public": "fileid full_audit acl_xattr syncops",
    }


DEBIANS = """\
# Please read the corosync.conf.5 manual page
totem {
	version: 2
	cluster_name: debian
	crypto_cipher: none
}
nodelist {
	node {
		name: node1
		nodeid: 1
		ring0_addr: 127.0.0.1
	}
}
"""


@pytest.mark.parametrize(
    ("path", "text", "theirs"),
    [
        ("/etc/corosync/corosync.conf", DEBIANS, True),
        ("/etc/corosync/corosync.conf", DEBIANS.replace("127.0.0.1", "10.0.0.1"), False),
        ("/etc/corosync/corosync.conf", DEBIANS.replace("debian", "mine"), False),
        ("/etc/corosync/corosync.conf", "", False),
        ("/etc/lvm/lvmlocal.conf", '# This is a local configuration file\nlocal {\n\t# system_id = ""\n}\n', True),
        ("/etc/lvm/lvmlocal.conf", 'local {\n\tsystem_id = "x"\n}\n', False),
        ("/etc/dlm/dlm.conf", "\n# nothing\n", True),
        (
            "/etc/ctdb/ctdb.conf",
            "[logging]\n\tlocation = syslog\n\tlog level = NOTICE\n[cluster]\n\t# cluster lock = x\n",
            True,
        ),
        ("/etc/ctdb/ctdb.conf", "[logging]\n\tlocation = syslog\n[cluster]\n\tcluster lock = /srv/x\n", False),
        ("/etc/dlm/dlm.conf", "enable_fencing=1\n", False),
    ],
)
def test_what_a_package_put_there_for_want_of_better(path: str, text: str, theirs: bool) -> None:
    assert is_package_default_file(path, text) == theirs


def test_no_file_of_ours_is_taken_for_a_packages(tmp_path: Path) -> None:
    for file in MODERN_PROFILE.files(loaded(tmp_path, CTDB), ONE):
        assert not is_package_default_file(file.path, file.text), file.path


WITH_LAYERS = [one.parent for one in PACKAGE.glob("subjects/*/layers.py")]


@pytest.mark.parametrize(
    "path",
    sorted(path for top in (PACKAGE / "layers", *WITH_LAYERS) for path in top.rglob("*.sh")),
    ids=lambda path: f"{path.parent.name}/{path.name}",
)
def test_the_scripts_are_good_for_any_sh(path: Path) -> None:
    assert subprocess.run(["/bin/sh", "-n", str(path)], check=False).returncode == 0


def test_every_file_is_written_with_its_mode(tmp_path: Path) -> None:
    config = loaded(tmp_path, CTDB)
    found = layer_step_argv(Step(Action.START_LAYER, ONE, "", "files"), StepContext(config, facts_of(config), ""))
    assert found[0] == "write_files"
    written = [tuple(found[at : at + 3]) for at in range(1, len(found), 3)]
    files = list(MODERN_PROFILE.files(config, ONE))
    assert written == [(file.path, file.mode, file.text) for file in (*files, record_of_files("files", files))]


@pytest.mark.parametrize("last", ["UUID=2222 /home ext4 defaults\n", "UUID=2222 /home ext4 defaults", ""])
def test_a_line_of_fstab_stays_the_user_s(tmp_path: Path, last: str) -> None:
    """The last one may lack its end: what is put behind it would become one of its options, and the next boot fail."""
    fstab = tmp_path / "fstab"
    fstab.write_text(f"# mine\n{last}")
    fstab.chmod(0o600)  # a password of CIFS
    script = "\n".join(
        (SCRIPT, "blkid() { echo abcd-ef; }", "in_fstab vg lv /srv/data acl", "in_fstab vg lv /srv/data acl")
    )
    subprocess.run(["sh", "-c", script.replace("/etc/fstab", str(fstab))], check=True)
    ours = "UUID=abcd-ef /srv/data gfs2 noauto,X-fstrim.notrim,_netdev,acl 0 0"
    assert fstab.read_text().splitlines() == ["# mine", *last.splitlines(), ours]
    assert fstab.stat().st_mode & 0o777 == 0o600
    fstab.write_text(ours.replace("X-fstrim.notrim,", "") + "\n")  # as release 0.4 has written it
    subprocess.run(["sh", "-c", script.replace("/etc/fstab", str(fstab))], check=True)
    assert fstab.read_text() == f"{ours}\n"


@pytest.mark.parametrize(("text", "said"), [("old", ""), ("new", "daemon-reload\n")])
def test_systemd_reads_its_units_again_only_if_one_has_changed(tmp_path: Path, text: str, said: str) -> None:
    unit = tmp_path / "smbd.service.d/ours.conf"
    unit.parent.mkdir()
    unit.write_text("old")
    call = f"write_files {unit} 0644 {text} {tmp_path}/shares 0644 new"
    assert subprocess.check_output(["sh", "-c", f'{SCRIPT}\nsystemctl() {{ echo "$*"; }}\n{call}'], text=True) == said
    assert (unit.read_text(), (tmp_path / "shares").read_text(), list(tmp_path.rglob("*.new"))) == (text, "new", [])
