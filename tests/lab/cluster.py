"""The lab as the scenarios use it: the real command line against real kernels, and the nodes' own word afterwards."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from attrs import define, field, frozen

from fixtures.conformance.lab_stage import DRBD_9, lab_spec
from fixtures.lab import Lab, LabError, LabSpec
from fixtures.lab.config import ANY_KERNEL
from fixtures.lab.logs import keep_machine_logs
from fixtures.lab.state import State
from fixtures.lab.system import wait_until

N1, N2 = "linux-nas01", "linux-nas02"
DISK = "/dev/ubdb"
RUNNING_LABS: list[Lab] = []

RESET = f"""
setup=/lib/drbd/drbdsetup-84; [ -x $setup ] || setup=drbdsetup
for try in 1 2 3; do
    [ -r /proc/drbd ] || break
    $setup secondary 1; drbdadm disconnect r0; $setup down r0 && break
done >/dev/null 2>&1
iptables-legacy -F 2>/dev/null; iptables-legacy -P INPUT ACCEPT 2>/dev/null
for holder in /sys/class/block/ubdb/holders/*; do [ -e $holder ] && dmsetup remove --force $(cat $holder/dm/name); done
rm -rf /var/lib/orchestrate /etc/drbd.d/r0.res*
blkdiscard -z {DISK} || exit
dmesg -C; sync /etc/drbd.d; rmmod drbd 2>/dev/null
! [ -e /proc/drbd ]
"""
"""A node as it comes from the shop. Sent to both at once."""
UNLEASED = "read -r _ _ _ end </var/lib/orchestrate/lease; read -r now _ </proc/uptime; [ $end -le ${now%.*} ]"
WATCHED = "[ ! -e /run/orchestrate/watching ] || flock -n /run/orchestrate/watching true || echo yes"


def write_ssh_config(lab: Lab, home: Path, first: str, second: str) -> None:
    """Have `ssh FIRST` and `ssh SECOND` log in to the nodes, as a user with this home folder."""
    folder, user = lab.config_path.parent, State.load(lab.layout).spec.user
    (home / ".ssh").mkdir(exist_ok=True)
    (home / ".ssh/config").write_text(
        f"Host {first}\n"
        "  HostName 10.99.0.11\n"
        f"Host {second}\n"
        "  HostName 10.99.0.12\n"
        f"Host {first} {second}\n"
        f"  User {user}\n"
        f"  IdentityFile {folder}/key\n"
        f"  UserKnownHostsFile {folder}/known_hosts\n"
        f"  ProxyCommand {folder}/proxy %h %p\n"
    )


@contextmanager
def booted(folder: Path, spec: LabSpec | None) -> Iterator[Lab]:
    """A lab that is up: a new one, or without `spec` the one in the folder. In CI one that cannot start fails;
    elsewhere its scenarios are skipped, with the reason."""
    made = Lab(folder)
    try:
        made.up(spec)
    except LabError as error:
        if (folder / "lab.json").exists():  # a node that is only slow would run on
            error.add_note(keep_logs_of_failure(made, "failure"))
            made.down()
        if os.environ.get("CI"):
            raise
        pytest.skip(f"the lab cannot run here: {error}")
    except KeyboardInterrupt:
        made.down()
        raise
    RUNNING_LABS.append(made)
    try:
        yield made
    except (Exception, pytest.fail.Exception) as error:  # the lab is gone before pytest reports this failure
        error.add_note(keep_logs_of_failure(made, "failure"))
        raise
    finally:
        RUNNING_LABS.remove(made)
        made.down()


def keep_logs_of_failure(lab: Lab, name: str) -> str:
    """Returns a sentence that names the folder."""
    folder = lab.layout.root.parent / "logs" / re.sub(r"[^\w.-]+", "_", name)
    keep_machine_logs(lab, folder)
    return f"The logs of the lab's machines are in {folder}"


def drbd_9_spec() -> LabSpec:
    """Three nodes with the modules of a DRBD 9."""
    if DRBD_9 not in os.environ:
        # no package has these modules, and the project may not carry or build another project's code
        pytest.skip(f"Debian has no DRBD 9: build its modules, and name their folder in {DRBD_9}")
    return lab_spec(three=True, modules=os.environ[DRBD_9])


@frozen
class Said:
    """What one run of the command line said."""

    code: int
    out: str
    err: str

    def json(self) -> Any:
        """Its stdout, read as JSON."""
        assert self.out, self
        return json.loads(self.out)


def without_later_keys(text: str, program: tuple[str, ...]) -> str:
    """That cluster.toml without the keys that `program` would refuse, if it is the checkout of an earlier release."""
    for checkout in (Path(word.removeprefix("PYTHONPATH=")) for word in program if word.startswith("PYTHONPATH=")):
        schema = (checkout / "docs/cluster.schema.json").read_text()
        for key in ("accept_leaking_kernel", "version3", "without"):
            if f'"{key}"' not in schema:
                text = re.sub(rf"(?m)^{key} = .*\n", "", text)
    return text


@define
class Cluster:
    """Two lab nodes and an `orchestrate` that starts with an empty journal of its own."""

    lab: Lab
    folder: Path
    changes: dict[str, str] = field(factory=dict)
    machine: str = "one"
    at: Path | None = None  # another cluster.toml than the lab's
    program: tuple[str, ...] = (sys.executable, "-m", "orchestrator")
    is_at_home: bool = False  # the folder is the user's home, with the logins that a file of `init` leaves to ssh
    environment: dict[str, str] = field(factory=dict)  # further variables of the user's shell

    # -- the nodes -----------------------------------------------------------------------------------------------------

    def sh(self, node: str, script: str, timeout: float = 300) -> str:
        """What a shell on a node prints. Fails the test if the node cannot be reached."""
        done = self.lab.run(node, "sh", timeout=timeout, stdin=script)
        assert done.returncode != 255, f"ssh to {node}: {done.stderr}"
        return done.stdout + done.stderr

    def both(self, script: str) -> dict[str, str]:
        """The same on both nodes, at once."""
        with ThreadPoolExecutor(2) as pool:
            return dict(zip((N1, N2), pool.map(lambda node: self.sh(node, script), (N1, N2)), strict=True))

    def reset(self) -> None:
        """Both nodes blank, links whole, no file of ours left."""
        self.changes = {}
        self.lab.heal()
        for node in (N1, N2):
            if not self.lab.is_on(node):
                self.lab.power_on(node)
        said = self.both(RESET + "\nprintf 'reset %s' $?")
        stuck = [node for node, text in said.items() if not text.endswith("reset 0")]
        for node in stuck:  # a kernel that will not let go of the module: a fresh one does
            self.lab.power_off(node)
            self.lab.power_on(node)
            said = {node: self.sh(node, RESET + "\nprintf 'reset %s' $?")}
            assert said[node].endswith("reset 0"), said

    def proc(self, node: str) -> str:
        """/proc/drbd's line of r0, "" if there is none."""
        match = re.search(r"^ *1: (.*)$", self.sh(node, "cat /proc/drbd 2>/dev/null"), re.MULTILINE)
        return match[1] if match else ""

    def claims(self) -> list[tuple[str, str, str]]:
        """DESTRUCTIVE operations claimed on the nodes: node, step, outcome."""
        script = (
            "for c in /var/lib/orchestrate/claims/*; do read s _ <$c/intent &&"
            " printf '%s %s\\n' $s $(cat $c/outcome 2>/dev/null || echo open); done"
        )
        found = []
        for node, text in self.both(f"[ -d /var/lib/orchestrate/claims ] || exit 0; {script}").items():
            found += [(node, *line.split()) for line in text.splitlines()]
        return sorted((node, step, outcome) for node, step, outcome in found)

    def until(self, seen: Callable[[], bool], what: str, seconds: float = 60) -> None:
        """Ask again until it is so: for what the kernel does in its own time."""
        assert wait_until(seen, seconds, interval=0.3), f"not seen within {seconds} s: {what}"

    # -- the command line ----------------------------------------------------------------------------------------------

    def config(self) -> Path:
        """The lab's cluster.toml with this test's changes."""
        text = self.lab.config_path.read_text()
        own = {'journal = "journal.jsonl"': f'journal = "{self.folder / self.machine}.jsonl"'}
        for old, new in {**own, **self.changes}.items():
            assert old in text, old
            text = text.replace(old, new)
        path = self.lab.config_path.parent / "test.toml"
        path.write_text(without_later_keys(text, self.program))
        return path

    def accept_any_kernel(self) -> None:
        """In the file that `init` has written, if that has a GFS2."""
        text = self.at.read_text() if self.at is not None and self.at.exists() else ""
        if "[filesystem." in text and "accept_leaking_kernel" not in text:
            text = text.replace("[cluster]\n", f"[cluster]\n{ANY_KERNEL}")
            self.at.write_text(without_later_keys(text, self.program))

    def resource(self, *lines: str) -> None:
        """Add lines to [resource.r0]."""
        self.changes["minor = 1\n"] = "minor = 1\n" + "".join(f"{line}\n" for line in lines)

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Start `orchestrate WORDS` in a process group of its own."""
        env = {**os.environ, **self.environment, "COLUMNS": "200"}
        if self.is_at_home:
            env |= {"HOME": str(self.folder), "XDG_STATE_HOME": str(self.folder)}
        argv = [*self.program, "-c", str(self.at or self.config()), *words]
        return subprocess.Popen(
            argv,
            env=env,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def run(self, *words: str, timeout: float = 300) -> Said:
        """Run `orchestrate WORDS` to its end."""
        with self.start(*words) as process:
            try:
                out, err = process.communicate(timeout=timeout)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                out, err = process.communicate()
                raise AssertionError(f"orchestrate {' '.join(words)} did not end:\n{out}\n{err}") from None
        assert isinstance(process.args, list)
        # test_next_step_advice.py holds that every suggested command has it
        named = f"orchestrate -c {process.args[len(self.program) + 1]!s} "
        return Said(process.returncode, out.replace(named, "orchestrate "), err.replace(named, "orchestrate "))

    def up(self, *words: str, code: int = 0, timeout: float = 300) -> Said:
        """`orchestrate up`, and its exit code is `code`."""
        said = self.run("up", *words, timeout=timeout)
        assert said.code == code, f"exit {said.code}, not {code}\n{said.out}\n{said.err}"
        return said

    @contextmanager
    def supervisor(self, flaps: int = 3) -> Iterator[None]:
        """`orchestrate supervise` watches meanwhile. Its log is a file, because a pipe would be full after some
        minutes."""
        self.changes["[ssh]"] = f'[supervise]\nlisten = ""\nflaps = {flaps}\n\n[ssh]'
        argv = [*self.program, "-c", str(self.config()), "supervise"]
        with (
            (self.folder / "supervise.log").open("a") as log,
            subprocess.Popen(argv, stdout=log, stderr=log) as process,
        ):
            try:
                self.until(self.watched, "the supervisor watches")
                yield
            finally:
                process.terminate()

    def watched(self) -> bool:
        """A supervisor watches both nodes."""
        return all("yes" in said for said in self.both(WATCHED).values())

    def idle(self) -> bool:
        """A supervisor watches, and repairs nothing."""
        return self.watched() and all("yes" in said for said in self.both(f"{UNLEASED} && echo yes").values())

    def state(self) -> dict[str, Any]:
        """`orchestrate status --json` of r0."""
        resource: dict[str, Any] = self.run("status", "--json").json()["resources"]["r0"]
        return resource

    def records(self) -> list[dict[str, Any]]:
        """This machine's journal."""
        return [json.loads(line) for line in self.run("journal", "--json").out.splitlines()]

    def assert_dual_primary(self) -> None:
        """Both kernels say so, and orchestrate says so."""
        self.assert_both_primary()
        assert self.state()["state"] == "DualPrimary"

    def assert_both_primary(self) -> None:
        """Both kernels say so."""
        for node in (N1, N2):
            assert "cs:Connected ro:Primary/Primary ds:UpToDate/UpToDate" in self.proc(node), self.proc(node)
