"""Types a tutorial for Debian at a terminal, for two blank servers whose sudo asks for a password. Only addresses,
the disk and the BMCs are those of the lab."""

from __future__ import annotations

import re
import subprocess
import time
from contextlib import contextmanager

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT, parse_size
from orchestrator.ssh.sudo import PASSWORD_COMMAND
from tests.lab.cluster import DISK, N1, N2, Cluster, Said, booted, write_ssh_config
from tests.lab.office import keep_logs, until
from tests.lab.task_pages import type_at_terminal, type_here
from tests.support.manual import manual_text

ONE_SERVES, BOTH_SERVE = "tutorial-debian.md", "tutorial-both-serve.md"
IN_THE_LAB = {
    "192.0.2.21": "10.99.0.1:6231",
    "192.0.2.22": "10.99.0.1:6232",
    "192.0.2.": "10.99.0.",
    "198.51.100.": "10.98.0.",
    "/dev/sdb": DISK,
    ": secret": ": lab",
    "orchestrate user add": "echo her-word | orchestrate user add --password-stdin",
    "user=anna": "user=anna,password=her-word",
}
SUDO_WORD = "his-word"
ONLY_FOR_THE_LAB = "owner ALL=(root) NOPASSWD: /usr/bin/env"
FROM_A_PASSWORD_STORE = {PASSWORD_COMMAND: f"echo {SUDO_WORD}"}
"""For the commands that a test types without a terminal."""
UPDATERS = ("unattended-upgrades", "needrestart")
SOMETHING_TO_DO = 10
LINK_MBIT = 300
"""With more, the copy takes all of a node's one processor."""


def in_the_lab(text, names=IN_THE_LAB):
    for ours, theirs in names.items():
        text = text.replace(ours, theirs)
    return text


def type_as_user(lab, machine, line):
    done = subprocess.run([*lab.ssh_argv(machine), line], input="", capture_output=True, text=True, timeout=400)
    return Said(done.returncode, done.stdout, done.stderr)


def type_line(pair, place, line, answers):
    if place:
        return type_as_user(pair.lab, place, line)
    sudo = {f"[sudo] password of owner on {name}: ": SUDO_WORD for name in (N1, N2, "10.99.0.11", "10.99.0.12")}
    return type_at_terminal(pair, f"unset {PASSWORD_COMMAND}; {line}", answers | sudo)


def type_step(pair, text, *, patiently, names=IN_THE_LAB):
    """Returns the time at which each line was typed.

    `patiently`: the pair is at work by itself, so a command is repeated until it shows the page's words."""
    typed_at = {}
    for block in re.findall(r"^```console\n(.*?)^```$", in_the_lab(text, names), re.MULTILINE | re.DOTALL):
        for place, line, shown in re.findall(r"^(\w*)\$ (.*)\n((?:(?!\w*\$).*\n)*)", block, re.MULTILINE):
            start, good = time.time(), (0, SOMETHING_TO_DO)
            dialogue = [one for one in shown.splitlines()[:-1] if ": " in one]
            answers = {one.rpartition(": ")[0] + ": ": one.rpartition(": ")[2] for one in dialogue}
            words = [one for one in shown.splitlines() if one not in dialogue]
            while True:
                said = type_line(pair, place, line, answers)
                if all(one in said.out + said.err for one in words) if words else said.code in good:
                    break
                assert patiently, (line, said)
                assert time.time() < start + 400, (line, said)
                time.sleep(10)
            if line.startswith("orchestrate init "):
                pair.accept_any_kernel()
            typed_at[line] = start
            print(f"{place}$ {line}  [{time.time() - start:.0f} s]\n{'' if place else said.out}")
    return typed_at


def steps(page=ONE_SERVES):
    return re.split(r"^## ", manual_text(page), flags=re.MULTILINE)[1:]


def prepare_blank_servers(pair):
    """What the tutorials take for granted: a login, a sudo that asks, and a client that can mount."""
    install = "apt-get update && apt-get install -y --no-install-recommends cifs-utils"
    pair.lab.run(CLIENT, install, timeout=600, check=True)
    pair.both(f"echo owner:{SUDO_WORD} | chpasswd; echo '{ONLY_FOR_THE_LAB}' >/etc/sudoers.d/owner; sync")


@contextmanager
def blank_office(folder, disk, **more):
    spec = LabSpec(flavour="office-blank", disk=parse_size(disk), used=True, client=True, **more)
    with booted(folder / "lab", spec) as lab:
        made = Cluster(lab, folder, at=folder / "cluster.toml", is_at_home=True, environment=FROM_A_PASSWORD_STORE)
        write_ssh_config(lab, folder, "10.99.0.11", "10.99.0.12")
        lab.limit(LINK_MBIT)
        prepare_blank_servers(made)
        try:
            yield made
        finally:
            keep_logs(made)


def until_status_says(pair, words):
    until(lambda: words in type_here(pair, "orchestrate status").out, words, pause_seconds=10)


def held_addresses(pair, node):
    """Those of the clients, as the node's kernel has them."""
    return sorted(re.findall(r"inet (10\.99\.0\.5[01])/", pair.sh(node, "ip -o address")))
