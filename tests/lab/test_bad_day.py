"""Faults of both nodes or of one node's system, while a client writes. The owner does only what `status` advises."""

import re
import shlex
import subprocess
from contextlib import contextmanager

import pytest

from fixtures.lab.layout import CLIENT
from fixtures.obedient.reader import faults_of
from fixtures.web.browser import Browser
from tests.lab import working_day_support as day
from tests.lab.cluster import DISK, N1, N2
from tests.lab.growing_office_support import typed, write_key
from tests.lab.kinds import in_both_layouts, where_both_serve
from tests.lab.office import until
from tests.lab.power_cut_support import WAIT, held_command
from tests.lab.service_events import other
from tests.lab.task_pages import type_here

pytestmark = [where_both_serve, pytest.mark.long, pytest.mark.timeout(2400)]
BACKUP = f'\n[backup]\nrepository = "/srv/backup/nas"\npassword = "a-word-9"\nnode = "{N2}"\nat = []\ntrial_days = 0\n'
MOST_STEPS = 8
NOTE_TEXTS = """window.texts = new Set();
    new MutationObserver(() => texts.add(document.getElementById('main').innerText))
        .observe(document.getElementById('main'), { childList: true, subtree: true, characterData: true })"""


def read_status(pair):
    status = pair.run("status", "--json").json()
    print(f"$ orchestrate status\n{status['verdict']['text']}", flush=True)
    assert not faults_of(status)
    return status


def status_with(pair, words):
    seen = []
    until(lambda: seen.append(read_status(pair)) or re.search(words, seen[-1]["verdict"]["text"]), words)
    return seen[-1]


def take_step(pair, advice):
    task, argv = advice["task"] or {"kind": ""}, advice["argv"]
    if task["kind"] in ("switch-on", "make-reachable"):
        for node in (N1, N2):
            pair.lab.power_on(node)
    elif not argv:
        assert task["kind"] == "repair-network", advice
    elif advice["machine"]:
        print(pair.lab.run(advice["machine"], shlex.join(argv)))
    else:
        print(f"$ {shlex.join(argv)}", type_here(pair, shlex.join(argv), 1200), flush=True)


def next_advice(pair):
    """Wait for as long as `status` says so. None if the pair then serves, and nothing is advised."""
    seen = []

    def has_waited():
        seen.append(advice := read_status(pair)["advice"])
        return (advice["task"] or {}).get("kind") != "wait" if advice else pair.is_serving()

    until(has_waited, "the end of the wait", 10)
    return seen[-1]


def obey(pair, writer):
    """Until `status` advises nothing. Both nodes then have each confirmed file."""

    steps = []
    while advice := next_advice(pair):
        steps.append(advice["text"])
        assert len(steps) <= MOST_STEPS, steps
        take_step(pair, advice)
    print(f"the client waited for {writer.longest_pause():.1f} s")
    for node in (N1, N2) if pair.both_serve else (pair.serving(),):
        writer.assert_nothing_is_lost(node)


def black_out(pair):
    for node in (N1, N2):
        pair.lab.power_off(node)


def restore_power(pair):
    for node in (N1, N2):
        pair.lab.power_on(node, wait=False)
    for node in (N1, N2):
        pair.lab.wait_ready(node)


@contextmanager
def page_of(pair, node):
    """The page of the supervisor on that node, through a forwarded port."""
    ssh, *rest = pair.lab.ssh_argv(node)
    argv = [ssh, "-oControlPath=none", "-oExitOnForwardFailure=yes", "-L19943:localhost:9943", *rest, "echo; cat"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tunnel, Browser() as browser:
        assert tunnel.stdout.readline()
        browser.open("http://localhost:19943/")
        browser.until("!!document.querySelector('.link.equal')")
        yield browser


@in_both_layouts
def test_the_page_asks_for_nothing_while_the_supervisors_take_over(finished, writer):
    pair, lost = finished, finished.serving()
    with page_of(pair, other(lost)) as browser:
        browser.run(NOTE_TEXTS)
        pair.lab.cut(lost, "mgmt")
        until(lambda: "10.99.0.50/" in pair.sh(other(lost), "ip -o addr"), "the address has moved", 1)
        print(f"the client waited for {writer.longest_pause():.1f} s")
        texts = browser.run("[...texts]")
    pair.lab.heal()
    assert len(texts) > 1
    assert not [one for one in texts if "You have to act" in one or "orchestrate fence" in one]
    obey(pair, writer)


def test_a_dead_node_and_then_a_blackout_with_the_older_node_back(finished, writer):
    pair = finished
    pair.lab.power_off(N2)
    writer.longest_pause()
    status_with(pair, f"Files are served by {N1}. {N2} is off")
    pair.lab.power_off(N1)
    pair.lab.power_on(N2)
    advice = status_with(pair, "safe choice(.|\n)*risky choice")["advice"]
    assert (advice["cost"], "lacks those writes" in advice["otherwise"]["cost"]) == (None, True)
    obey(pair, writer)


def test_a_node_that_is_restored_from_a_snapshot(finished, writer):
    pair, folder = finished, finished.lab.layout.node(N2)

    def count():
        return int(pair.sh(N1, "cat /var/lib/orchestrate/lifetime || echo 0 0").split()[1])

    def copy(suffix, to):
        for name in ("cow", "disk1.img"):
            subprocess.run(["cp", "--sparse=always", folder / f"{name}{suffix}", folder / f"{name}{to}"], check=True)

    until(count, "the nodes count")
    pair.lab.hang(N2)
    copy("", ".snapshot")
    pair.lab.resume(N2)
    obey(pair, writer)
    before = count()
    until(lambda: count() > before + 2, "the snapshot is old")
    pair.lab.power_off(N2)
    writer.longest_pause()
    copy(".snapshot", "")
    pair.lab.power_on(N2)
    obey(pair, writer)
    typed(pair, "orchestrate verify r0")


@pytest.mark.parametrize(("mount", "folder"), [("/", "/var/tmp"), ("/run", "/run")], ids=["root", "run"])
def test_a_full_system_disk(finished, writer, mount, folder):
    pair, full = finished, finished.serving()
    pair.lab.run(
        full, f"fallocate -l $(df -k --output=avail {folder} | tail -n 1)k {folder}/full; cat /dev/zero >{folder}/rest"
    )
    advice = status_with(pair, f"next step: on {full}, make room in {mount}\\s")["advice"]
    if mount == "/":  # sooner or later it ends by itself
        pair.lab.run(full, "systemctl kill -s KILL ctdb")
        status_with(pair, f"Files are served by {other(full)}(.|\n)*(repair failed|nothing is repaired)")
    print(f"the client waited for {writer.longest_pause():.1f} s")
    pair.lab.run(full, f"rm {folder}/full {folder}/rest", check=True)
    print(type_here(pair, shlex.join(advice["argv"])))
    obey(pair, writer)


def test_a_new_host_name_withdraws_the_promise_and_does_not_stop_fencing(finished, writer):
    pair = finished
    pair.lab.run(N2, f"hostname {N2}.office.example", check=True)
    status = status_with(pair, f"`hostname {N2}`")
    assert f"{N2} serves after" not in status["verdict"]["text"]
    pair.lab.power_off(N1)
    print(f"the client waited for {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(N2)
    read_status(pair)
    pair.lab.run(N2, f"hostname {N2}", check=True)
    obey(pair, writer)


def test_a_renamed_network_card(finished, writer):
    pair = finished
    pair.lab.run(N2, "ip link set vec0 name lan0", check=True)
    until(lambda: " lan0" in pair.sh(N2, "cat /etc/ctdb/public_addresses"), "the supervisors have told ctdb")
    obey(pair, writer)
    pair.lab.power_off(N1)
    status_with(pair, f"Files are served by {N2}")
    obey(pair, writer)
    pair.lab.power_off(N2)  # the boot gives the card another name again
    writer.longest_pause()
    obey(pair, writer)


def test_a_port_with_a_small_mtu_is_the_cause_in_all_outputs(finished, writer):
    pair, set_port = finished, [*finished.lab.network.enter(), "ip", "link", "set", "repl2", "mtu"]
    set_nodes = "ip link set $(ip -o addr show to 10.98.0.0/24 | cut -d ' ' -f 2) mtu"
    typed(pair, f"orchestrate down --node {N2}")
    pair.lab.run(N1, "dd if=/dev/urandom of=/srv/files/files/large bs=1M count=20 conv=fsync", check=True)
    subprocess.run([*set_port, "1200"], check=True)
    print(said := type_here(pair, "orchestrate up", 900))
    assert (said.code != 0, "lower the MTU" in said.err) == (True, True)
    assert "lower the MTU" in read_status(pair)["advice"]["task"]["words"]
    pair.both(f"{set_nodes} 1200")
    until(lambda: "MTU" not in read_status(pair)["verdict"]["text"], "the alarm ends", 15)
    obey(pair, writer)
    subprocess.run([*set_port, "1500"], check=True)
    pair.both(f"{set_nodes} 1500")


def test_a_blackout_during_a_rolling_restart(finished, writer):
    pair = finished
    with pair.start("restart", "--rolling") as restart:
        until(lambda: restart.poll() is not None or "cs:Connected" not in pair.sh(N1, "cat /proc/drbd"), "a stop", 1)
        assert restart.poll() is None, restart.communicate()
        black_out(pair)
        print(*restart.communicate(timeout=900))
    restore_power(pair)
    obey(pair, writer)


def test_a_blackout_during_a_repair_of_the_file_system(finished, writer):
    pair = finished
    script = f'case "$1" in -y) {WAIT} ;; esac; exec /usr/sbin/fsck.gfs2 "$@"'
    with held_command(pair, ("fsck", "--repair", "--yes"), N1, "fsck.gfs2", script):
        black_out(pair)
    restore_power(pair)
    status_with(pair, "safe choice: to finish the repair")
    obey(pair, writer)
    assert "maintenance" not in read_status(pair)["verdict"]["text"]


def test_a_blackout_while_a_disk_is_added(finished, writer):
    pair = finished
    write_key(pair, "disks", f'["{DISK}", "/dev/ubdc"]')
    with held_command(pair, ("up", "--yes"), N2, "vgextend", f'/usr/sbin/vgextend "$@" || exit; {WAIT}'):
        black_out(pair)
    restore_power(pair)
    obey(pair, writer)
    assert int(pair.sh(N1, "df -m --output=size /srv/files | tail -n 1")) > 1024


def test_a_blackout_during_a_backup(finished, writer):
    pair = finished
    mount = "mount --mkdir -o loop /srv/backup.img /srv/backup"
    pair.lab.run(N2, f"mkfs.ext4 -q /srv/backup.img 100M && sync && {mount}", check=True)
    pair.apply(BACKUP)
    script = f'case "$*" in *--tag=pair=*) {WAIT} ;; esac; exec /usr/bin/restic "$@"'
    with held_command(pair, ("backups", "now", "--new-disk"), N2, "restic", script):
        black_out(pair)
    restore_power(pair)
    pair.lab.run(N2, mount, check=True)
    obey(pair, writer)


def test_a_split_brain_with_a_mount_made_by_hand(finished):
    pair = finished
    pair.lab.power_off(CLIENT)
    day.split(pair, lambda node: pair.lab.run(node, f"echo only on {node} >/mnt/files/of-{node}", check=True))
    pair.lab.cut(N2, "repl")
    pair.lab.run(N2, f"set -e\ndrbdadm primary --force r0{day.MOUNT_BY_HAND}", check=True, timeout=300)
    pair.lab.heal()
    status_with(pair, f"split brain(.|\n)*on {N2} is mounted by hand, at /mnt")
    print(plan := type_here(pair, "orchestrate recover-splitbrain r0 --plan").out)
    assert (f"If {N1} is the victim, 1 file loses changes (1 of root)" in plan, "umount /mnt" in plan) == (True, True)
