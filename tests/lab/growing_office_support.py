"""A pair as `init` makes it, with spare disks and a client that writes."""

from __future__ import annotations

import re
import subprocess
from contextlib import contextmanager

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, booted
from tests.lab.office import Writer

SPEC = LabSpec(flavour="full", memory=1200, disk=1024, disks=3, client=True)


@contextmanager
def office(folder, layout):
    with booted(folder / "lab", SPEC) as lab:
        pair = day.describe_pair(lab, folder, layout)
        day.start_pair(pair)
        login = f"user={day.USER},password={day.PASSWORD},hard"
        lab.run(CLIENT, f"mount -t cifs -o {login} //{day.ADDRESSES[layout][-1]}/files /mnt", check=True)
        writer = Writer(pair, "/mnt")
        writer.start()
        yield pair, writer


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
