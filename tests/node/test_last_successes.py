"""The times of routine jobs, from the nodes' files to what the outputs get."""

from __future__ import annotations

import subprocess

from orchestrator.node import look
from orchestrator.node.records import parse_node_records
from orchestrator.text.output_sections import OutputSections
from states.health.last_tests import last_successes
from states.model.facts import ClusterFacts, NodeFacts
from states.model.state_enums import Node


def node_with(folder, **files):
    (folder / "last").mkdir(parents=True)
    for name, text in files.items():
        (folder / "last" / name).write_text(text)
    script = f"{look.SCRIPT}\nLAST_DIR={folder}/last\nlook_kept"
    said = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False).stdout
    return NodeFacts(folder.name, Node.REACHABLE, records=parse_node_records(OutputSections.parse(said).get("kept")))


def test_the_newest_time_of_each_job_counts_and_a_damaged_one_does_not(tmp_path):
    first = node_with(tmp_path / "one", **{"backup": "200\n", "version": "5\n", "trial-restore": "junk\n"})
    second = node_with(tmp_path / "two", **{"backup": "90\n", "backup.new": "999\n", "trial-restore": "70\n"})
    assert last_successes(ClusterFacts((first, second))) == {"backup": 200, "trial-restore": 70, "version": 5}
