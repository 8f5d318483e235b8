"""From [export.NAME] to what the real exportfs has understood."""

from __future__ import annotations

import json
import re
import shlex

import pytest

from fixtures.lab.containers import NAMES
from orchestrator.config.load import parse_config_leniently
from orchestrator.render.addresses import places_of_clients
from orchestrator.subjects.exports.files import EXPORTS, SERVER, STATE_UNIT_PATH, nfs_files, render_exports
from orchestrator.subjects.exports.layers import SUBJECT, apply_exports_argv
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import read_scripts
from tests.everyday.pair_support import DESCRIBED
from tests.service.scripts_support import SCRIPT
from tests.support.containers import started
from tests.support.stack_cluster import loaded

PAIR = """
cluster = {name = "nas", accept_no_fencing = true}
node.linux-nas01.address = "10.99.0.11"
node.linux-nas02.address = "10.99.0.12"
resource.r0.disk = "/dev/sdb"
"""
SERVICE = PAIR + 'service.files = {resource = "r0", mount = "/srv/files", address = "10.99.0.50/24"}\n'
GFS2 = PAIR + 'filesystem.files = {resource = "r0", mount = "/srv/files"}\n'
CTDB = GFS2 + 'share.team = {}\nsamba = {clustering = "ctdb", name = "FILES", addresses = ["10.99.0.50/24"]}\n'
BACKUP = 'export.backup.write = ["10.99.0.0/24"]\n'
ODD_NAMES = ("Büro Daten", "R&D", "19%Umsatz", 'a "b" #c', "$(touch x) *(rw)", "-o", "日本/深い")
STATE = "/srv/files/.orchestrate/nfs"


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (SERVICE + "export.a = {}", "write"),
        (SERVICE + 'export.a.read = ["10.0.0.5/24"]', "read"),
        (SERVICE + 'export.a.read = ["10.0.0.256"]', "read"),
        (SERVICE + 'export.a.read = ["pc (rw)"]', "read"),
        (SERVICE + 'export.a.read = [""]', "read"),
        (SERVICE + 'export.a = {read = ["10.0.0.5"], write = ["10.0.0.5/32"]}', "write"),
        (SERVICE + 'export.a = {read = ["*"], options = "rw"}', "options"),
        (SERVICE + 'export.a = {read = ["*"], options = "no_root_sqash"}', "options"),
        (SERVICE + 'export.a = {read = ["*"], path = "."}', "path"),
        (SERVICE + 'export.a = {read = ["*"], path = "../etc"}', "path"),
        (SERVICE + 'export.a = {read = ["*"], path = "./.orchestrate/samba"}', "path"),
        (SERVICE + 'export.a = {read = ["*"], path = "x\\ny"}', "path"),
        (SERVICE + BACKUP + 'export.a = {read = ["*"], path = "backup/x"}', "path"),
        (SERVICE + BACKUP + 'export.z = {read = ["*"], path = "backup/"}', "path"),
        (SERVICE.replace(', address = "10.99.0.50/24"', "") + BACKUP, "service"),
        (PAIR + BACKUP, "service"),
        (GFS2 + BACKUP, "filesystem"),
    ],
    ids=lambda value: value.splitlines()[-1],
)
def test_a_mistake_names_its_key(tmp_path, text, key):
    (tmp_path / "cluster.toml").write_text(text)
    (mistake,) = parse_config_leniently(tmp_path / "cluster.toml").mistakes
    assert re.fullmatch(rf"export\.\w+\.{key}", mistake.key)


def test_the_fsid_outlasts_a_new_name_and_further_exports(tmp_path):
    def numbers(text):
        return re.findall(r"fsid=(\w+)", render_exports(loaded(tmp_path, SERVICE + text)))

    released = "9862f650db582edd33b22795afbb0cb9"
    assert numbers(BACKUP) == [released], "another number makes every client's mount stale"
    more = 'export.a = {read = ["*"], options = "fsid=7"}\nexport.b = {read = ["*"], path = "./backup/"}'
    assert numbers(more) == ["7", released]


def test_a_server_that_never_moves_gets_only_its_exports_and_versions(tmp_path):
    config = loaded(tmp_path, GFS2 + BACKUP + 'nfs.node = "linux-nas02"')
    assert [[file.path for file in nfs_files(config, node)] for node in NAMES] == [[], [PLACES["NFS_CONF"], EXPORTS]]
    assert config.build_layer_stack().layer_by_name("exports").nodes == NAMES[1:]


def test_on_gfs2_the_server_waits_for_its_lists_of_clients_however_long_a_fence_takes(tmp_path):
    (unit,) = (one for one in nfs_files(loaded(tmp_path, CTDB + BACKUP), NAMES[0]) if one.path == STATE_UNIT_PATH)
    assert "TimeoutStartSec=infinity" in unit.text.splitlines()


@pytest.fixture
def node(tmp_path):
    with started(tmp_path, NAMES[:1]) as (one,):
        one.write("/usr/local/bin/systemctl", '#!/bin/sh\necho "$*" >>/run/calls\n', 0o755)
        one.run(
            "ln -sf /usr/local/bin/systemctl /usr/bin; ip addr add 10.99.0.50/24 dev vec0; : >/run/calls", check=True
        )
        yield one


def apply(node, config):
    for file in nfs_files(config, node.name):
        node.write(file.path, file.text, int(file.mode, 8))
    call = shlex.join(apply_exports_argv(config, node.name, config.nfs_service))
    return node.run("sh", stdin=f"{SCRIPT}\n{read_scripts(*SUBJECT.layers['exports'].scripts)}\n{call}")


def exported(node):
    lines = re.findall(r"^(\S+)\t(\S+)\((r[ow]),", node.read("/var/lib/nfs/etab"), re.MULTILINE)
    return [(path.encode().decode("unicode_escape").encode("latin-1").decode(), *rest) for path, *rest in lines]


def served(node):
    """Whether each export has the check, and the setting for NFS 3, as nfs-utils have understood them."""
    lines = node.read("/var/lib/nfs/etab").splitlines()
    checks = {line.split()[0].rpartition("/")[2]: "no_subtree_check" not in line for line in lines}
    return checks, node.run("nfsconf --get nfsd vers3").stdout.strip()


@pytest.mark.parametrize(("layout", "version3"), [(CTDB, "n"), (SERVICE, "")], ids=["both serve", "one serves"])
def test_a_new_pair_confines_its_clients_and_has_nfs3_only_in_a_service(node, tmp_path, layout, version3):
    for _ in range(2):
        config = loaded(tmp_path, layout + BACKUP)
        assert apply(node, config).returncode == 0
        assert served(node) == ({"backup": True}, version3)


def test_odd_names_stay_text(node, tmp_path):
    text = "".join(f'export.{json.dumps(name)}.write = ["fd00::/64"]\n' for name in ODD_NAMES)
    done = apply(node, loaded(tmp_path, SERVICE + text))
    assert (done.returncode, done.stderr) == (0, "")
    folders = sorted(f"/srv/files/{name}" for name in ODD_NAMES)
    assert sorted(exported(node)) == [(folder, "fd00::/64", "rw") for folder in folders]
    assert sorted(node.run("find /srv/files -perm 1777").stdout.splitlines()) == folders


def test_a_change_withdraws_a_right_in_spite_of_a_bad_folder_and_keeps_the_owners_mode(node, tmp_path):
    assert apply(node, loaded(tmp_path, SERVICE + BACKUP)).returncode == 0
    node.run("chmod 750 /srv/files/backup; touch /srv/files/a", check=True)
    changed = 'export.a.read = ["*"]\nexport.backup = {write = ["10.0.0.0/8"], read = ["10.99.0.0/24"]}'
    assert apply(node, loaded(tmp_path, SERVICE + changed)).returncode == 1
    rights = [one[1:] for one in exported(node) if one[0].endswith("backup")]
    assert rights == [("10.99.0.0/24", "ro"), ("10.0.0.0/8", "rw")]
    assert node.run("stat -c %a /srv/files/backup").stdout == "750\n"


def test_the_lists_of_clients_are_in_the_mount_only_while_the_server_runs(node, tmp_path):
    apply(node, loaded(tmp_path, SERVICE + BACKUP))
    node.write(f"{STATE}/statd/sm/client", "")
    asked = "nfsconf --get statd state-directory-path; nfsconf --get nfsdcld storagedir"
    assert node.run(f"sh {SERVER} take-state; {asked}").stdout.split() == [f"{STATE}/statd", f"{STATE}/nfsdcld"]
    assert node.run(f"find {STATE} -type f -printf '%P %u'").stdout == "notify/sm.bak/client statd"
    node.write(f"{STATE}/statd/sm/later", "")
    node.write("/usr/sbin/rpc.nfsd", f"#!/bin/sh\nrm -f {STATE}/statd/sm/*\n", 0o755)  # as a lockd that stops does
    assert node.run(f"sh {SERVER} stop-serving; ls {STATE}/notify/sm.bak").stdout.split() == ["client", "later"]
    done = node.run(f"sh {SERVER} release-state; {asked}")
    assert (done.stdout, done.stderr) == ("", "")


def test_a_client_that_the_kernel_has_not_forgotten_is_on_record_when_the_node_serves_again(node, tmp_path):
    apply(node, loaded(tmp_path, SERVICE + BACKUP))
    node.write("/usr/sbin/rpc.nfsd", f"#!/bin/sh\nrm -f {STATE}/statd/sm/idle\n", 0o755)
    node.run(f"sh {SERVER} take-state && cd {STATE}/statd/sm && echo a >idle && echo b >waits", check=True)
    restart = f"sh {SERVER} stop-serving && sh {SERVER} release-state && eval $1 && sh {SERVER} take-state"
    served_elsewhere = f"find {STATE} -type f -delete"
    for meanwhile in ("true", served_elsewhere):
        node.run(restart, meanwhile, check=True)
        assert node.run(f"cd {STATE}/statd/sm && grep -r .").stdout == "waits:b\n"
    node.run(f"rm {STATE}/statd/sm/waits && {restart}", served_elsewhere, check=True)
    assert node.run(f"find {STATE} -type f").stdout == ""


def test_ctdb_starts_the_server_only_for_the_first_address_and_no_event_fails(node, tmp_path):
    apply(node, loaded(tmp_path, CTDB + BACKUP))
    node.run("echo 'exit 1' >>/usr/local/bin/systemctl; : >/run/calls", check=True)
    for event in ("takeip vec0 10.99.0.51 24", "takeip vec0 10.99.0.50 24", "monitor", "releaseip vec0 10.99.0.50 24"):
        node.run(f"for script in /etc/ctdb/events/legacy/*-nfs.script; do $script {event} || exit; done", check=True)
    assert re.findall(r"restart|stop", node.read("/run/calls")) == ["restart", "stop"]


def test_a_stop_that_hangs_is_named_and_keeps_addresses_away_until_it_ends(node, tmp_path):
    apply(node, loaded(tmp_path, CTDB + BACKUP))
    node.write("/usr/sbin/rpc.nfsd", "#!/bin/sh\necho >/run/begun; read -r _ </run/end\n", 0o755)
    script = f"""{SCRIPT}
    ask() {{ /etc/ctdb/events/legacy/09.*-nfs.script monitor >/dev/null; echo $?; look_nfs_clients; }}
    mkfifo /run/begun /run/end; sh {SERVER} take-state; sh {SERVER} stop-serving &
    read -r _ </run/begun; await 30 test -s $NFS_STOPPING_FILE; ask
    sed -i 's/ .*/ -60/' $NFS_STOPPING_FILE; ask
    echo >/run/end; wait; ask"""
    assert node.run("sh", stdin=script).stdout.split() == ["0", "1", "==nfs-hangs", "0"]


def test_a_slip_in_the_owners_exports_fails_the_step_only_if_it_harms_ours(node, tmp_path):
    config = loaded(tmp_path, SERVICE + BACKUP)
    for own, code in (
        ("/srv/gone *(ro)\n/srv pc.invalid\n/srv/files *(nonsense)\n", 0),
        ("/srv/gone *(ro)\n/srv/files/backup 10.99.0.0/24(ro)\n", 1),
    ):
        node.write("/etc/exports", own)
        assert apply(node, config).returncode == code
        assert (("/srv/files/backup", "10.99.0.0/24", "rw") in exported(node)) == (code == 0)
    node.run("echo '/srv/gone *(ro)' >/etc/exports; mount -o bind,ro /var/lib/nfs /var/lib/nfs", check=True)
    assert apply(node, config).returncode == 1


def test_an_export_with_fsid_0_is_named_as_nfs_4_mounts_it(tmp_path):
    assert "10.99.0.50:/" in places_of_clients(loaded(tmp_path, f'{DESCRIBED}options = "fsid=0"\n'))
