"""Waits until the guards have heard what clients have done."""

from fixtures.lab.system import wait_until
from orchestrator.subjects.versions import places


def wait_for_guards(nodes, close, name):
    """Each guard hears its clients in order, and notes a folder that one of them closes. `nodes`: by address, what runs a
    script there."""
    for address in nodes:
        close(f"{name}-{address}", address)
    for address in nodes:
        for run in nodes.values():
            has_heard = f"grep -sc '{name}-{address}' {places.COVERED_FILE}; true"
            assert wait_until(lambda run=run, script=has_heard: run(script).strip() == "1", 60, 0.1), (
                "a guard is behind"
            )
