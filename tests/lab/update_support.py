"""A month's updates in the office: the packages of Samba with the next patch level, and a reboot."""

from __future__ import annotations

import base64
import json
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor

from fixtures.lab.layout import CLIENT
from fixtures.lab.office import MIRROR
from fixtures.lab.system import wait_until
from tests.lab.cluster import N1, N2
from tests.lab.office import Writer, until
from tests.lab.task_pages import type_here

REPACK = r"""
mkdir old new && tar -xC old
for deb in old/*.deb; do
    name=${deb#old/} && dpkg-deb -R "$deb" tree
    grep -rlF -- "$1" tree | while read -r file; do perl -0777 -pi -e "s/\\Q$1\\E/$2/g" "$file"; done
    dpkg-deb -Zgzip -z1 -b tree "new/$name" >/dev/null && rm -r tree
    { dpkg-deb -f "new/$name"; echo "Filename: ./$name"; echo "Size: $(stat -c %s "new/$name")"
        echo "SHA256: $(sha256sum <"new/$name" | cut -c -64)"; echo; } >>new/Packages
done
printf 'Origin: Debian\nLabel: Debian-Security\nVersion: 13\nSuite: stable-security\nDate: %s\nSHA256:\n %.64s %s Packages\n' \
    "$(date -Ru -d yesterday)" "$(sha256sum <new/Packages)" "$(stat -c %s new/Packages)" >new/Release
tar -cC new .
"""
"""Each package gets the new version in its description and in its programs, and keeps its scripts."""
UPDATES = "/var/local/updates"
VERSION_AND_JOB = "smbd --version; cat /var/lib/orchestrate/jobs/rolling.job"
HOLD_APT = 'DPkg::Pre-Invoke { ": >/run/waiting; until [ -e /var/go-on ]; do sleep 1; done"; };'


def offer_new_version(pair, package):
    """With the other packages of its source, which has the same name. Returns the new version."""
    old = pair.sh(N1, f"dpkg-query -Wf '${{Version}}' {package}").rpartition(":")[2]
    new = re.sub(r"\d$", lambda last: chr(ord(last[0]) + 1).replace(":", "a"), old)
    installed = pair.sh(N1, "dpkg-query -Wf '${db:Status-Status} ${source:Package} ${Package}.deb\n'")
    debs = " ".join(re.findall(rf"^installed {package} (\S+)$", installed, re.MULTILINE))
    packed = pair.lab.run(N1, f"tar -cC {MIRROR} {debs} | base64", timeout=300, check=True).stdout
    (folder := pair.folder / f"repacked-{package}").mkdir()
    argv = ["sh", "-ec", REPACK, "sh", old, new]
    made = subprocess.run(argv, cwd=folder, input=base64.b64decode(packed), stdout=subprocess.PIPE, check=True).stdout
    source = f"echo 'deb [trusted=yes] file:{UPDATES}-{package} ./' >>/etc/apt/sources.list"
    for node in (N1, N2):
        unpack = f"mkdir {UPDATES}-{package} && base64 -d | tar -xC {UPDATES}-{package} && {source} && sync"
        pair.lab.run(node, unpack, stdin=base64.encodebytes(made).decode(), timeout=300, check=True)
    return new


def assert_colleague_cannot_disturb(pair):
    """The colleague's machine has an empty journal."""
    colleague = "XDG_STATE_HOME=$PWD/colleague; orchestrate"
    (job,) = json.loads(type_here(pair, f"{colleague} status --json").out)["jobs"]
    assert (job["kind"], job["runs"], job["stage"]) == ("update", True, "install_updates")
    status, up = (type_here(pair, f"{colleague} {command}") for command in ("status", "up"))
    print(status.out, up.err)
    assert ("is installing its updates" in status.out, up.code) == (True, 75)
    assert "orchestrate down" not in status.out
    assert pair.sh(job["node"], "grep -c ro: /proc/drbd").strip() == "0"


def update_while_a_client_writes(pair):
    """The client has the share at /mnt. Its writes may wait, and none may fail."""
    version = offer_new_version(pair, "samba")
    pair.both("touch /run/reboot-required")
    pair.lab.run(CLIENT, "mkdir -p /mnt/month /month && mount --bind /mnt/month /month", timeout=300, check=True)
    since, boots = pair.sh(CLIENT, "date +%s").strip(), [pair.lab.boots(node) + 1 for node in (N1, N2)]
    writer = Writer(pair, "/month")
    writer.start()
    pair.both(f"echo '{HOLD_APT}' >/etc/apt/apt.conf.d/hold")
    with ThreadPoolExecutor() as threads:
        typed = threads.submit(type_here, pair, "orchestrate update --json", timeout=1500)
        try:
            until(lambda: typed.done() or any(pair.both("ls /run | grep -x waiting").values()), "apt has begun")
            assert not typed.done(), typed.result()
            assert_colleague_cannot_disturb(pair)
        finally:
            pair.both(": >/var/go-on")
        said = typed.result()
    print(said.err, f"the client's longest pause: {writer.longest_pause():.1f} s")
    assert said.code == 0, said
    assert sorted(json.loads(said.out)["rebooted"]) == [N1, N2]
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots
    assert all(version in one for one in pair.both("smbd --version").values())
    writer.assert_nothing_is_lost(next(node for node in (N1, N2) if pair.sh(node, "findmnt -n /srv/files")))
    assert pair.sh(CLIENT, f"journalctl -q -S @{since} -t python3 -g month-") == ""
    raised = pair.both(f"journalctl -q -S @{since} -g 'alarm_raised|orchestrate-fence.* is off' | grep -v notice")
    assert raised == {N1: "", N2: ""}
    again = type_here(pair, "orchestrate update")
    assert (again.code, again.out) == (0, f"{N1} has no updates.\n{N2} has no updates.\n")


def let_a_night_pass_while_a_client_writes(pair):
    """The nodes have unattended-upgrades, and `update_hours` has begun."""
    version = offer_new_version(pair, "samba")
    offer_new_version(pair, "ipmitool")
    pair.lab.run(CLIENT, "mkdir -p /mnt/night /night && mount --bind /mnt/night /night", timeout=300, check=True)
    since, boots = pair.sh(CLIENT, "date +%s").strip(), [pair.lab.boots(node) for node in (N1, N2)]
    writer = Writer(pair, "/night")
    writer.start()
    pair.both("apt-get -qq update")
    print(type_here(pair, "orchestrate status").out)

    def has_ended():
        said = pair.both("cat /var/lib/orchestrate/update-setback")
        assert not any("why" in one for one in said.values()), said
        return all(version in one and '"kind"' not in one for one in pair.both(VERSION_AND_JOB).values())

    try:
        assert wait_until(has_ended, 900, 10)
    finally:
        print(*pair.both(f"journalctl -q -S @{since} -u orchestrate-node | cut -c -250").values(), sep="\n")
    print(type_here(pair, "orchestrate history").out, f"the client's longest pause: {writer.longest_pause():.1f} s")
    assert [pair.lab.boots(node) for node in (N1, N2)] == boots
    writer.assert_nothing_is_lost(next(node for node in (N1, N2) if pair.sh(node, "findmnt -n /srv/files")))
    assert pair.sh(CLIENT, f"journalctl -q -S @{since} -t python3 -g night-") == ""
    raised = pair.both(f"journalctl -q -S @{since} -g 'alarm_raised|orchestrate-fence.* is off' | grep -v notice")
    assert raised == {N1: "", N2: ""}
    assert json.loads(type_here(pair, "orchestrate status --json").out)["advice"] is None
    assert type_here(pair, "orchestrate update --plan").out == f"{N1} gets ipmitool.\n{N2} gets ipmitool.\n"


def follow_advice_until_none_is_left(pair):
    """Returns what `status` has advised, in its order."""
    advised = []

    def follow():
        advice = json.loads(type_here(pair, "orchestrate status --json").out)["advice"]
        if advice is None:
            return True
        task = advice["task"] or {}
        advised.append((task.get("kind"), " ".join(advice["argv"] or ())))
        print(advice)
        if task.get("kind") in ("switch-on", "make-reachable"):
            pair.lab.power_on(task["node"])
        elif not task:
            print(type_here(pair, shlex.join(advice["argv"]), timeout=1500))
        return False

    until(follow, "nothing is left to do")
    return advised


def cut_the_power_of_the_other_node_during_an_update(pair):
    version = offer_new_version(pair, "samba")
    pair.lab.run(CLIENT, "mkdir -p /mnt/month /month && mount --bind /mnt/month /month", timeout=300, check=True)
    pair.both(f"echo '{HOLD_APT}' >/etc/apt/apt.conf.d/hold && sync")
    writer = Writer(pair, "/month")
    writer.start()
    with ThreadPoolExecutor() as threads:
        typed = threads.submit(type_here, pair, "orchestrate update", timeout=1500)
        until(lambda: typed.done() or any(pair.both("ls /run | grep -x waiting").values()), "apt has begun")
        waiting = pair.both("ls /run | grep -x waiting")
        serving, updated = sorted(waiting, key=waiting.get)
        pair.sh(serving, ": >/var/go-on && sync")
        pair.lab.power_off(serving)
        pair.sh(updated, ": >/var/go-on")
        said = typed.result()
    print(said.err)
    assert said.code == 6, said
    print(follow_advice_until_none_is_left(pair), f"the client's longest pause: {writer.longest_pause():.1f} s")
    writer.assert_nothing_is_lost(next(node for node in (N1, N2) if pair.sh(node, "findmnt -n /srv/files")))
    assert type_here(pair, "orchestrate update", timeout=1500).code == 0
    assert all(version in one for one in pair.both("smbd --version").values())
