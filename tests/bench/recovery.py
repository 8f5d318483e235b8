"""`make bench`, last part: a recovery from split brain on real kernels.

How fast the victim's changes are saved, as a share of a plain `dd` of the same blocks over the same way; and the time
from consent to two Primaries again, against the longest chain of the plan that was shown, each step at the time its
node counted for it. And how far off the ETA of a resync is.
"""

from __future__ import annotations

import statistics
from pathlib import Path
from typing import Any

import click

from fixtures.lab import Lab, LabSpec
from tests.bench.critical_path import longest
from tests.bench.eta import eta_errors
from tests.bench.folder import bench_folder
from tests.bench.progress import Progress, table
from tests.bench.saving import share_of_dd
from tests.lab.cluster import N2, Cluster
from tests.lab.recover_support import LONG, split


def seconds(records: list[dict[str, Any]]) -> dict[str, float]:
    """By key: a step from its first line on the node to the end of the look that shows it done; a save, and what was
    awaited, as the journal has them."""
    found: dict[str, float] = {}
    sent: dict[str, float] = {}
    for record in records:
        if record["kind"] == "intent":
            sent[record["key"]] = record["at"]
        elif record["kind"] == "outcome" and record["said"] == "exited":
            found[record["key"]] = record["looked"] - record["began"]
        elif record["kind"] == "outcome" and record["said"] == "saved":
            found[record["key"]] = record["at"] - sent[record["key"]]
        elif record["kind"] == "came" and record["event"] != "answers":
            key = f"{record['event']}:{record['resource']}"
            found[key] = found.get(key, 0.0) + record["waited"]
    return found


def recovered(nodes: Cluster, archives: Path) -> tuple[float, float]:
    """Split it, agree, recover. Seconds from the journal's first line to its last, and of the longest chain."""
    split(nodes)
    shown = nodes.run("recover-splitbrain", "r0", "--plan", "--json").json()[0]
    items = next(choice["steps"] for choice in shown["choices"] if choice["victim"] == N2)
    before = len(nodes.records())
    said = nodes.run(
        "recover-splitbrain", "r0", "--victim", N2, "--shown", shown["token"], "--archive", str(archives), timeout=LONG
    )
    if said.code:
        raise SystemExit(f"the recovery failed: {said.err}")
    records = nodes.records()[before:]
    looks = max(record["ended"] - record["began"] for record in records if record["kind"] == "looked")
    return records[-1]["at"] - records[0]["at"], looks + longest(items, seconds(records))


@click.command()
@click.option("--runs", type=click.IntRange(1), default=2, show_default=True)
def main(runs: int) -> None:
    """Recover a few times, and compare."""
    work = Progress("Recover a pair from split brain on real kernels", 130 + 50 * runs)
    with bench_folder() as name, work as progress:
        folder = Path(name)
        lab = Lab(folder / "lab")
        try:
            lab.up(LabSpec())
            nodes = Cluster(lab, folder)
            found = []
            for number in range(runs):
                progress.now(f"recovery {number + 1} of {runs}")
                nodes.up("-q")
                found.append(recovered(nodes, folder / f"archives{number}"))
            progress.now("how well the end of a resync is foreseen")
            nodes.up("-q")
            etas = eta_errors(nodes)
            progress.now("how fast the changes of one side are saved")
            nodes.up("-q")
            shares = share_of_dd(nodes, folder, runs)
        finally:
            lab.down()
    wall, critical = min(found, key=lambda run: run[0] / run[1])
    click.echo(
        table(
            (f"recovery from split brain, best of {runs}", "measured"),
            ("from your consent to two Primaries", f"{wall:.1f} s"),
            ("its critical path", f"{critical:.1f} s"),
            ("speed of a save, to that of `dd` over ssh (median)", f"{statistics.median(shares):.0%}"),
            ("time left of a resync, off by (median)", f"{statistics.median(etas):.0%}"),
            ("time left of a resync, off by (worst)", f"{max(etas):.0%}"),
        )
    )


if __name__ == "__main__":
    main()
