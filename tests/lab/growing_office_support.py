"""What the owner and the users of a pair with spare disks do."""

from __future__ import annotations

import re
import subprocess

from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2


def typed(pair, line):
    print(said := day.type_and_succeed(pair, line))
    return said


def write_key(pair, key, value):
    """For both nodes, in [prepare]. None removes it."""
    text = re.sub(rf"(?m)^{key}\..*\n", "", pair.at.read_text())
    lines = "".join(f"{key}.{node} = {value}\n" for node in (N1, N2) if value)
    pair.at.write_text(text.replace("[prepare]\n", f"[prepare]\n{lines}"))


def blank_disk(pair, node, number):
    """Put a new disk of the same size into a node that is off. The first data disk is 1."""
    image = pair.lab.layout.node(node) / f"disk{number}.img"
    size = image.stat().st_size
    with image.open("r+b") as file:
        file.truncate(0)
        file.truncate(size)


def as_client(pair, who, program, *words):
    """Returns what it printed, also if it failed."""
    argv = [*pair.lab.network.enter(), program, f"//{who.addresses[0]}/{who.share}", f"-U{who.user}%{who.password}"]
    done = subprocess.run([*argv, *words], cwd=pair.folder, capture_output=True, text=True, timeout=600, check=False)
    return done.stdout + done.stderr
