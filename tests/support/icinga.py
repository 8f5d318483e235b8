"""A real Icinga 2 that runs the manual's example. It needs Debian's package icinga2-bin."""

from __future__ import annotations

import grp
import json
import os
import pwd
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from attrs import frozen

from tests.support.folder_of_pairs import ORCHESTRATE, ROOT

ICINGA = shutil.which("icinga2", path=f"{os.environ['PATH']}:/usr/sbin")
needs_icinga = pytest.mark.skipif(ICINGA is None, reason="it needs Debian's icinga2-bin, which make does not install")
AROUND = """
include <itl>
object CheckerComponent "checker" {{ }}
object PerfdataWriter "results" {{
  service_temp_path = "{folder}/results"
  service_format_template = "$service.state$\\t$service.output$\\t$service.perfdata$"
  rotation_interval = 1s
}}
object Host "berlin" {{ check_command = "dummy" }}
"""
FOLDERS = ("DataDir", "LogDir", "CacheDir", "SpoolDir", "InitRunDir", "ZonesDir", "ConfigDir")


def _configuration(folder: Path, cluster_file: Path) -> str:
    page = (ROOT / "docs/guide/monitoring.md").read_text()
    example = re.search(r"^### Icinga\n\n```\n(.*?)^```", page, re.MULTILINE | re.DOTALL)[1]
    example = example.replace('"/usr/bin/orchestrate"', json.dumps(ORCHESTRATE)[1:-1])
    often = '"\n  check_interval = 4s\n  retry_interval = 4s'
    return example.replace('/etc/orchestrate/berlin.toml"', f"{cluster_file}{often}") + AROUND.format(folder=folder)


def own_folders_and_user(folder: Path) -> list[str]:
    """Options with which Icinga uses nothing of an installed one."""
    user, group = pwd.getpwuid(os.getuid()).pw_name, grp.getgrgid(os.getgid()).gr_name
    return [*(f"-D{name}={folder}" for name in FOLDERS), f"-DRunAsUser={user}", f"-DRunAsGroup={group}"]


@frozen
class Icinga:
    """The daemon, and the folder with all of its files."""

    folder: Path
    daemon: subprocess.Popen[bytes]

    def wait_for_state(self, state: str, words: str = "") -> tuple[str, str]:
        """The output and the performance data of a result with this state and these words, as Icinga has recorded
        them."""
        deadline, results = time.monotonic() + 180, []
        while self.daemon.poll() is None and time.monotonic() < deadline:
            files = (self.folder / "perfdata").glob("service-perfdata.*")
            results = [line.split("\t") for file in files for line in file.read_text().splitlines()]
            for found, output, data in results:
                if found == state and words in f"{output} {data}":
                    print(found, output, data, sep="  ")
                    return output, data
            time.sleep(0.5)  # Icinga only writes files, so they are read again until the deadline
        pytest.fail(f"no {state} with {words!r} in {results}\n{(self.folder / 'log').read_text()}")


@contextmanager
def running_icinga(folder: Path, cluster_file: Path) -> Iterator[Icinga]:
    """It checks this cluster every 4 s."""
    assert ICINGA is not None
    (folder / "perfdata").mkdir(parents=True)
    (folder / "icinga2.conf").write_text(_configuration(folder, cluster_file))
    argv = [ICINGA, "daemon", *own_folders_and_user(folder), "-c", str(folder / "icinga2.conf")]
    with (
        (folder / "log").open("w") as log,
        subprocess.Popen(argv, stdout=log, stderr=log, env=os.environ | {"PYTHONPATH": str(ROOT)}) as daemon,
    ):
        try:
            yield Icinga(folder, daemon)
        finally:
            daemon.terminate()
