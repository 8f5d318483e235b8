"""The real supervisor records, and `orchestrate history` on another machine reads that from the nodes over real SSH."""

from __future__ import annotations

import getpass
import json
import os
import subprocess
import time

from tests.sim.supervise_process_support import ORCHESTRATE, PATIENCE, cluster, supervisor

__all__ = ["cluster", "supervisor"]


def test_a_machine_without_any_journal_is_told_who_took_the_cluster_down(supervisor, cluster, tmp_path):
    def typed(*words):
        env = os.environ | {"XDG_STATE_HOME": str(tmp_path / words[0])}
        argv = [*ORCHESTRATE, "-c", str(cluster), *words]
        return subprocess.run(argv, env=env, check=True, capture_output=True, text=True, timeout=PATIENCE).stdout

    typed("down", "-q")
    end = time.monotonic() + PATIENCE
    while "orchestrate down" not in (said := typed("history", "--json")):
        assert time.monotonic() < end, said
    told = json.loads(said)
    (incident,) = told["incidents"]
    assert (incident["kind"], incident["end"], told["skipped"]) == ("planned", None, []), incident
    assert incident["cause"].startswith(f"{getpass.getuser()}@")
