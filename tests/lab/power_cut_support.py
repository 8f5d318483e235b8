"""Holds a command at one of its steps, so that a test can cut the power there while a client writes."""

from __future__ import annotations

from contextlib import contextmanager

from fixtures.lab.layout import CLIENT
from tests.lab.office import Writer, until

WAIT = ": >/run/waiting; until [ -e /run/go-on ]; do sleep 0.2; done"
FAILED = (3, 4, 5, 6)


def start_writer(pair):
    """The client has the share at /mnt. It also writes the file `large`."""
    pair.lab.run(CLIENT, "dd if=/dev/urandom of=/mnt/large bs=1M count=50 conv=fsync", check=True)
    writer = Writer(pair, "/mnt")
    writer.start()
    return writer


@contextmanager
def held_command(pair, words, node, program, script, codes=FAILED):
    """Types the command, and yields when `script`, which stands in for `program` on that node, has reached WAIT.
    The yielded list gets the command's output, after that command has ended with one of the `codes`."""
    link, output = f"/usr/local/sbin/{program}", []
    install = f"cat >/run/{program} && chmod +x /run/{program} && ln -sf /run/{program} {link}"  # gone after a boot
    pair.lab.run(node, install, stdin=f"#!/bin/sh\n{script}\n", check=True)
    with pair.start(*words) as typed:
        try:
            until(lambda: typed.poll() is not None or "waiting" in pair.sh(node, "ls /run"), f"{program} on {node}", 1)
            assert typed.poll() is None, typed.communicate()
            yield output
            if pair.lab.is_on(node):
                pair.sh(node, f"rm {link} /run/waiting; : >/run/go-on")
            output.append("".join(typed.communicate(timeout=900)))
        finally:
            typed.kill()
    if pair.lab.is_on(node):
        pair.sh(node, "rm /run/go-on")
    print(f"--- {program} on {node}: exit {typed.returncode}\n{output[0]}")
    assert typed.returncode in codes, output


def switch_on_and_wait(pair, node):
    """As the messages advise."""
    pair.lab.power_on(node)
    until(lambda: pair.run("up", timeout=900).code == 0 and "UpToDate/UpToDate" in pair.proc(node), "`up` succeeds")
