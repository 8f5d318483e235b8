"""The real functions for keys and Python, in a real shell. A folder stands for each node, and all share one home."""

from __future__ import annotations

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.subjects.rehearsal.record import parse_record
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.installation import Rehearsal

FUNCTIONS = read_scripts("node/look.sh", "subjects/installation/look.sh", "subjects/installation/steps.sh")
PEERS = "a owner 192.0.2.1 22\nb owner 192.0.2.2 22"
ADMIT = f"admit_nodes nas digest owner hosts '{PEERS}' 'ssh-ed25519 A+a' 192.0.2.1 'ssh-ed25519 B/b' 192.0.2.2"


@pytest.fixture
def on(tmp_path):
    def run(node, script):
        stand_ins = f"""ON_NODE={tmp_path}/{node}
        uname() {{ echo {node}; }}
        runuser() {{ shift 3; "$@"; }}
        getent() {{ if [ $1 = passwd ]; then echo :::::{tmp_path}; else echo $2 STREAM; fi; }}"""
        return subprocess.check_output(["sh", "-c", f"{FUNCTIONS}\n{stand_ins}\n{script}"], text=True)

    return run


@pytest.fixture
def keys(tmp_path):
    (tmp_path / ".ssh").mkdir()
    (tmp_path / "shared").write_text("ssh-rsa mine")
    (tmp_path / ".ssh/authorized_keys").symlink_to(tmp_path / "shared")
    return tmp_path / "shared"


def test_nodes_that_share_the_file_keep_each_others_lines(on, keys):
    nodes = ("a", "b", "a.2", "a-2")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda node: on(node, f"{ADMIT} && {ADMIT}"), nodes))
    assert len(keys.read_text().splitlines()) == 9
    on("a.2", "authorize owner ''")
    assert [node for node in nodes if "keys-gone" in on(node, "look_keys")] == ["a.2"]
    assert list(keys.parent.glob("shared*")) == [keys]


def test_of_lines_with_the_bare_mark_only_those_of_this_pair_are_replaced(on, keys):
    ours, theirs = (f'restrict,from="127.0.0.1,::1,192.0.2.{n}" ssh-ed25519 K{n} orchestrate-node' for n in (2, 22))
    keys.write_text(f"{ours}\n{theirs}\n")
    on("a", f"note peers '{PEERS}'; {ADMIT}")
    assert [line for line in keys.read_text().splitlines() if not line.endswith(":a")] == [theirs]


@pytest.mark.parametrize("damage", ["sed -i /B.b/d", "sed -i s/^restrict/#restrict/", "rm"])
def test_lost_lines_are_seen_and_written_again(on, keys, damage):
    assert "keys-gone" in on("a", f"{ADMIT}; {damage} {keys}; look_keys")
    assert on("a", f"{ADMIT}; look_keys") == "keys-noted\n"


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ("sys.version_info = (3, 9)", "lacks python3\nlacks _cffi_backend\n"),
        ("sys.modules['_cffi_backend'] = None", "lacks _cffi_backend\n"),
    ],
)
def test_a_python_that_will_not_do_is_found_by_the_look(on, change, said):
    python = f'python3() {{ {sys.executable} -c "import platform, sys; {change}\n$3"; }}'
    assert on("a", f"{python}; PATH=/nowhere; look_python") == said


def test_a_noted_python_is_not_started_until_it_is_gone(on, tmp_path):
    first = on("a", f'python3() {{ {sys.executable} "$@"; }}; look_python; note python "$python_found"')
    assert len(first.split()) == 5
    assert on("a", "PATH=/nowhere; look_python") == first
    (tmp_path / "a/python").write_text("/nowhere/python3 /nowhere/python3.11 / x86_64 glibc 2.36 0\n")
    assert on("a", "PATH=/nowhere; look_python").startswith("python-gone /nowhere/python3.11\nlacks python3\n")


def test_a_unit_that_does_not_restart_is_explained_by_its_log_since_then(on, tmp_path):
    stand_ins = f"""UNITS={tmp_path} clock=500.08
    now() {{ uptime=$clock; }}
    systemctl() {{ [ "$1" != restart ] || {{ clock=590.91; return 1; }}; }}
    journalctl() {{ echo "$*"; }}"""
    assert on("a", f"{stand_ins}\nenable_unit orchestrate-node || echo failed").endswith("--since -92s\nfailed\n")


def test_new_settings_count_as_untried_although_the_old_supervisor_has_renewed_its_result(on, tmp_path):
    stand_ins = f"""RUN={tmp_path} REHEARSAL_FILE={tmp_path}/rehearsal
    now() {{ uptime=500.08; }}
    unpack_over() {{ :; }}
    enable_unit() {{ echo '500 - {{"complete": true, "failures": []}}' >$REHEARSAL_FILE; }}"""
    on("a", f"{stand_ins}\nnote peers ''; run_supervisor nas digest a b")
    assert parse_record((tmp_path / "rehearsal").read_text(), 501.0) == Rehearsal(1.0, complete=False)


EVERYTHING = ["enable guard", "restart guard", "enable watch", "restart watch"]


@pytest.mark.parametrize(
    ("change", "calls"),
    [
        ("echo new >cluster.toml", ["reload watch"]),
        ("echo new >versions.json", EVERYTHING),
        ("echo new >watch.service", EVERYTHING),
        ("rm $ON_NODE/settings", EVERYTHING),
        ("unit_runs() { false; }", EVERYTHING),
        ("starts_at_boot() { false; }", EVERYTHING),
    ],
)
def test_a_new_cluster_toml_alone_does_not_stop_the_pool_guard(on, tmp_path, change, calls):
    stand_ins = f"""RUN={tmp_path} REHEARSAL_FILE={tmp_path}/rehearsal UPLOAD_FILE={tmp_path}/upload UNITS={tmp_path}/units
    VERSIONS_UNIT=guard SUPERVISOR_UNIT=watch
    now() {{ uptime=500.08; }}
    systemctl() {{ echo "$*"; }}
    unit_runs() {{ :; }}
    starts_at_boot() {{ :; }}
    install() {{ tar -czf $UPLOAD_FILE -- * && run_supervisor nas digest b; }}
    mkdir $UNITS {tmp_path}/new && cd {tmp_path}/new && touch cluster.toml versions.json guard.service watch.service"""
    said = on("a", f"{stand_ins}\nnote peers ''; install >/dev/null; {change}; install")
    assert said.replace("-q ", "").splitlines() == calls
    assert (tmp_path / "a/cluster.toml").read_text() == (tmp_path / "new/cluster.toml").read_text()
