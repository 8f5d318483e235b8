"""Writes Prometheus's text format (0.0.4), and the metrics of this process.

prometheus_client is not used, because it brings an HTTP server and a client: 2.5 MiB of memory, and 0.1 s at the
start. The tests read the text with that package's parser, and with promtool.
"""

from __future__ import annotations

import os
import resource
from collections.abc import Iterable, Iterator
from pathlib import Path

from attrs import define, field

LABEL_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})
HELP_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n"})


@define
class MetricFamily:
    """All samples of one name. `kind`: gauge, or counter, whose name ends in _total."""

    name: str
    text: str
    labels: tuple[str, ...] = ()
    kind: str = "gauge"
    samples: list[tuple[tuple[str, ...], float]] = field(factory=list)

    def add_sample(self, value: float, *labels: str) -> None:
        """One sample, with a value for each label."""
        self.samples.append((labels, value))

    def text_lines(self) -> Iterator[str]:
        """As Prometheus reads it. ValueError where a sample lacks a label."""
        yield f"# HELP {self.name} {self.text.translate(HELP_ESCAPES)}\n# TYPE {self.name} {self.kind}\n"
        for labels, value in self.samples:
            told = ",".join(
                f'{key}="{one.translate(LABEL_ESCAPES)}"' for key, one in zip(self.labels, labels, strict=True)
            )
            yield f"{self.name}{{{told}}} {float(value)!r}\n" if told else f"{self.name} {float(value)!r}\n"


def render_families(families: Iterable[MetricFamily]) -> bytes:
    """The text of all families that have samples."""
    return "".join(line for family in families if family.samples for line in family.text_lines()).encode()


def process_metrics(proc: Path = Path("/proc")) -> tuple[MetricFamily, ...]:
    """The names every Prometheus client has. From proc(5): utime, stime, starttime, vsize and rss are fields 14, 15,
    22, 23, 24 of stat."""
    fields = (proc / "self" / "stat").read_text().rpartition(")")[2].split()
    utime, stime, start, virtual, pages = (int(fields[number - 3]) for number in (14, 15, 22, 23, 24))
    ticks = os.sysconf("SC_CLK_TCK")
    booted = next(
        float(line.split()[1]) for line in (proc / "stat").read_text().splitlines() if line.startswith("btime ")
    )
    found = (
        ("cpu_seconds_total", "Total user and system CPU time spent in seconds.", "counter", (utime + stime) / ticks),
        (
            "start_time_seconds",
            "Start time of the process since unix epoch in seconds.",
            "gauge",
            booted + start / ticks,
        ),
        ("virtual_memory_bytes", "Virtual memory size in bytes.", "gauge", virtual),
        ("resident_memory_bytes", "Resident memory size in bytes.", "gauge", pages * os.sysconf("SC_PAGE_SIZE")),
        ("open_fds", "Number of open file descriptors.", "gauge", sum(1 for _ in (proc / "self" / "fd").iterdir())),
        ("max_fds", "Maximum number of open file descriptors.", "gauge", resource.getrlimit(resource.RLIMIT_NOFILE)[0]),
    )
    return tuple(MetricFamily(f"process_{name}", text, (), kind, [((), value)]) for name, text, kind, value in found)
