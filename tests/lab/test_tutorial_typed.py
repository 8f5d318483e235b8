"""The tutorial, typed on real kernels: two nodes with run levels, `orchestrate` where its reader would have it.

Addresses and the disk have other names here. These nodes have DRBD 8.4, so what DRBD itself says there is not compared.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from fixtures.lab import Lab, LabSpec
from fixtures.lab.layout import ubd_name
from tests.lab.cluster import booted
from tests.tutorial.page import PAGE, Typed, blocks, same, written
from tests.tutorial.session import ROOT, SEED

pytestmark = [pytest.mark.long, pytest.mark.release_kernel, pytest.mark.timeout(3000)]
SPEC = LabSpec(nodes=2, memory=400, disk=1100, flavour="sysv")
OWN_WORDS = ("create-md", "/proc/drbd")
"""Commands that print what DRBD 8.3 says."""
ROOM = re.compile(r"\d+ % full: .* free")
"""It depends on the version of mkfs.gfs2."""


def names() -> dict[str, str]:
    """What the page calls it, and what it is here."""
    nodes = dict(zip(("192.168.0.18", "192.168.0.19"), (node.replication_address for node in SPEC.plan()), strict=True))
    return {"/dev/vda3": ubd_name(1), **nodes}


def seed(lab: Lab) -> str:
    """The how-to's cluster.toml, with the way to the lab's nodes."""
    layout = lab.layout
    proxy = f"{shlex.quote(str(layout.proxy))} %h %p"
    changes = {
        'key = "~/.ssh/id_rsa"': f'key = "{layout.key}"\nknown_hosts = "{layout.known_hosts}"\nproxy_command = {json.dumps(proxy)}',
        'profile = "rhcs"\n': 'profile = "rhcs"\njournal = "journal.jsonl"\n',
        '"/dev/vda3"': f'"{ubd_name(1)}"',
    }
    for number, node in zip((18, 19), SPEC.plan(), strict=True):
        changes[f'address = "192.168.0.{number}"'] = (
            f'address = "{node.address}"\nreplication_address = "{node.replication_address}"'
        )
    text = SEED.read_text()
    for old, new in changes.items():
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


def type_it(lab: Lab, folder: Path, typed: Typed) -> str:
    """What comes out of it, in the page's names."""
    text = typed.text
    for there, here in names().items():
        text = text.replace(there, here)
    if typed.prompt == "$":
        env = os.environ | {
            "PATH": f"{folder}:{os.environ['PATH']}",
            "COLUMNS": "140",
            "LC_ALL": "C.UTF-8",
            "PYTHONPATH": str(ROOT),
        }
        done = subprocess.run(
            ("bash", "-c", f"exec 2>&1; {text}"),
            check=False,
            cwd=folder,
            env=env,
            capture_output=True,
            text=True,
            timeout=900,
        )
    else:
        done = lab.run(typed.prompt.rstrip("#"), "sh", timeout=120, stdin=text)
    out = done.stdout + done.stderr
    for there, here in names().items():
        out = out.replace(here, there)
    return out


def test_what_is_typed_prints_what_is_shown(tmp_path: Path) -> None:
    wrong = []
    with booted(tmp_path / "lab", SPEC) as lab:
        (tmp_path / "cluster.toml").write_text(seed(lab))
        script = tmp_path / "orchestrate"
        script.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m orchestrator "$@"\n')
        script.chmod(0o755)
        for block in blocks(PAGE.read_text()):
            for typed in block.commands:
                out = type_it(lab, tmp_path, typed)
                print(written(typed, out), end="", flush=True)
                shown = "".join(f"{line}\n" for line in typed.shown)
                differs = ROOM.sub("", same(out)) != ROOM.sub("", same(shown))
                if differs and not any(word in typed.text for word in OWN_WORDS):
                    wrong.append(f"in the block at line {block.at}:\n{written(typed, out)}the page shows:\n{shown}")
    assert not wrong, "\n".join(wrong)
