"""What `up` writes is read by its program first. If that refuses, every file is as it was, and the step says the
program's words."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.layers.profiles import MODERN_PROFILE, layer_step_argv, layer_step_scripts
from orchestrator.node import look
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.goal import Step
from states.model.step_kinds import Action
from tests.support.stack_cluster import CTDB, ONE, PLAIN, facts_of, loaded

SCRIPT = "\n".join(MODERN_PROFILE.act_scripts)

SYSTEM = ("cat", "chmod", "cmp", "cp", "df", "env", "grep", "mkdir", "mv", "rm", "sed", "sh", "sync", "tail", "timeout")
LIMIT = "timeout -k 1 10 "
COROSYNC, LVM = "/etc/corosync/corosync.conf", "/etc/lvm/lvmlocal.conf"
SAMBA, SMB_CONF = "/etc/samba/orchestrate.conf", "/etc/samba/smb.conf"
HANGS = "exec timeout 30 tail -f /dev/null"
REFUSALS = [
    # program    reads                            what it refuses               words of the real one (Debian 12)
    ("corosync", '"$3"', "cluster_name: NASCluster", "parse error in config: No valid name found for local host"),
    ("lvm", '"$LVM_SYSTEM_DIR/lvm.conf"', "use_lvmlockd = 1", 'Configuration setting "global/use_lvmlockd" invalid.'),
    ("testparm", '"$2"', "clustering = yes", "Error loading services."),
]
PATHS = {"corosync": COROSYNC, "lvm": LVM, "testparm": SAMBA}


class Node:
    """Its files are below `root`, and its programs are this machine's own tools and the stand-ins that a test
    writes."""

    def __init__(self, folder: Path) -> None:
        self.root = folder / "node"
        self.tools = folder / "bin"
        self.tools.mkdir()
        for name in SYSTEM:
            (self.tools / name).symlink_to(shutil.which(name) or name)
        self.config = loaded(folder, CTDB)

    def tool(self, name: str, script: str) -> None:
        (self.tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (self.tools / name).chmod(0o755)

    def write(self, path: str, text: str) -> None:
        place = Path(f"{self.root}{path}")
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(text)

    def files(self) -> dict[str, str]:
        return {
            str(path).removeprefix(str(self.root)): path.read_text() for path in self.root.rglob("*") if path.is_file()
        }

    def start(self, layer: str) -> subprocess.CompletedProcess[str]:
        """What the step sends for this layer, and for samba only what it writes: there is no service here."""
        step = Step(Action.START_LAYER, ONE, "", layer)
        function, *arguments = layer_step_argv(step, StepContext(self.config, facts_of(self.config), ""))
        function = {"start_samba": "include_shares"}.get(function, function)
        own = read_scripts(*layer_step_scripts(step, self.config))
        script = "\n".join((look.SCRIPT, *MODERN_PROFILE.look_scripts, SCRIPT, own))
        assert LIMIT in script
        script = script.replace(LIMIT, "timeout -k 1 1 ")
        for place in ("/etc/", "/run/"):
            script = script.replace(place, f"{self.root}{place}")
        arguments = [f"{self.root}{word}" if word.startswith(("/etc/", "/usr/")) else word for word in arguments]
        return subprocess.run(
            ["sh", "-c", f'{script}\n{function} "$@" 2>&1', "sh", *arguments],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            env={"PATH": str(self.tools)},
        )


@pytest.fixture
def node(tmp_path: Path) -> Node:
    found = Node(tmp_path)
    (found.root / "run").mkdir(parents=True)
    return found


def refuses(node: Node, program: str, reads: str, what: str, said: str) -> None:
    node.tool(program, f"if grep -q '{what}' {reads}; then echo '{said}' >&2; exit 1; fi")


@pytest.mark.parametrize("before", ["old\n", ""], ids=["over an old file", "first time"])
@pytest.mark.parametrize(("program", "reads", "what", "said"), REFUSALS, ids=list(PATHS))
def test_a_file_that_its_program_refuses_changes_nothing(
    node: Node, program: str, reads: str, what: str, said: str, before: str
) -> None:
    for other, *how in REFUSALS:
        refuses(node, other, how[0], what if other == program else "nothing of ours", said)
    for path in PATHS.values() if before else ():
        node.write(path, before)
    was = node.files()
    found = node.start("files")
    assert found.returncode != 0
    assert f"{PATHS[program]} was not replaced" in found.stdout
    assert said in found.stdout
    assert node.files() == was


@pytest.mark.parametrize("how", ["missing", "slow", "broken", "content"])
def test_a_program_that_is_missing_or_too_slow_has_refused_nothing(node: Node, how: str) -> None:
    for program in PATHS if how != "missing" else ():
        node.tool(program, {"slow": HANGS, "broken": "exec /no/such/library", "content": "exit 0"}[how])
    node.write(COROSYNC, "old\n")
    found = node.start("files")
    assert (found.returncode, found.stdout) == (0, "")
    wanted = {file.path: file.text for file in MODERN_PROFILE.files(node.config, ONE)}
    assert node.files() == {**wanted, f"{COROSYNC}.before": "old\n"}


def test_older_programs_that_know_less_are_served(node: Node) -> None:
    """corosync before 3.0.2 has no -c, and LVM before 2.03.12 no devices file."""
    node.tool("corosync", "echo \"corosync: invalid option -- 'c'\"; exit 1")
    node.tool(
        "lvm",
        'grep -q "^[^#]*use_devicesfile" "$LVM_SYSTEM_DIR/lvm.conf" || exit 0\n'
        "echo 'Configuration setting \"devices/use_devicesfile\" unknown.'; exit 1",
    )
    assert node.start("files").returncode == 0
    assert "# use_devicesfile = 0" in node.files()[LVM]
    assert "cluster_name: NASCluster" in node.files()[COROSYNC]


MINE = "[global]\n\tvfs objects = acl_xattr\n[mac]\n\tpath = /opt/mac\n"
SHOWN = "[global]\\n\\tvfs objects = acl_xattr\\n[mac]\\n\\tpath = /opt/mac\\n\\tvfs objects = acl_xattr\\n"
LISTS = f"case $2 in *.plain) printf '{SHOWN}'; exit ;; esac"


def serving(node: Node) -> dict[str, str]:
    """A node that has served before, by another list of modules."""
    node.write(SAMBA, "[global]\n\tclustering = yes\n[public]\n\tpath = /opt\n")
    node.write(SMB_CONF, f"{MINE}\n[global]\n\tinclude = {node.root}{SAMBA}\n")
    node.write("/etc/samba/orchestrate.modules.conf", "# an older list\n")
    return node.files()


@pytest.mark.parametrize(
    ("testparm", "said"),
    [
        (
            f"{LISTS}; grep -q modules.conf.new \"$2\" && {{ echo 'Error loading services.' >&2; exit 1; }}",
            "Error loading services.",
        ),
        ("echo 'Error loading services.' >&2; exit 1", "Error loading services."),
        (HANGS.replace("30", "3"), "testparm does not list the shares"),
        ("exec /no/such/library", "testparm does not list the shares"),
    ],
    ids=["with the new list", "without it", "slow", "broken"],
)
def test_smb_conf_and_its_modules_change_together_or_not_at_all(node: Node, testparm: str, said: str) -> None:
    """Without the list of modules two nodes might lock different files, so here a testparm that says nothing counts as
    a refusal."""
    was = serving(node)
    node.tool("testparm", testparm)
    found = node.start("samba")
    assert found.returncode != 0
    assert said in found.stdout
    assert found.stdout.endswith(f"{SMB_CONF}\n"), "which file it is about"
    assert node.files() == was


def test_smb_conf_that_samba_reads_has_both(node: Node) -> None:
    was = serving(node)
    Path(f"{node.root}{SMB_CONF}").chmod(0o640)
    node.tool("testparm", f"{LISTS}; echo 'Loaded services file OK.' >&2")
    assert node.start("samba").returncode == 0
    now = node.files()
    assert now["/etc/samba/orchestrate.modules.conf"].endswith("[mac]\n\tvfs objects = fileid acl_xattr\n")
    assert now[SMB_CONF] == f"{was[SMB_CONF]}\n[global]\n\tinclude = {node.root}/etc/samba/orchestrate.modules.conf\n"
    assert now[f"{SMB_CONF}.before"] == was[SMB_CONF]
    assert set(now) == {*was, f"{SMB_CONF}.before"}
    assert Path(f"{node.root}{SMB_CONF}").stat().st_mode & 0o777 == 0o640


def test_without_ctdb_the_list_of_modules_is_empty(node: Node, tmp_path: Path) -> None:
    """A share that is gone would stay in smb.conf by its modules alone."""
    serving(node)
    node.write("/etc/samba/orchestrate.modules.conf", "[gone]\n\tvfs objects = fileid\n")
    node.write(SAMBA, "[public]\n\tpath = /opt\n")
    node.config = loaded(tmp_path, PLAIN)
    node.tool("testparm", f"{LISTS}; echo 'Loaded services file OK.' >&2")
    assert node.start("samba").returncode == 0
    assert "vfs objects" not in node.files()["/etc/samba/orchestrate.modules.conf"]
