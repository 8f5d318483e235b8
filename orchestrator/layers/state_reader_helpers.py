"""What the readers of all layers share. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from orchestrator.layers.layer_driver_types import ExpectedStack, FactReader, LayerDriver, StepCall
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.text.output_sections import OutputSections
from states.model.distributions import UNITS
from states.model.facts import LayerFact
from states.model.mount_point import MountPointFiles
from states.model.remedy import Advice, ManualTask, ManualTaskKind
from states.model.state_enums import Layer

UP, DOWN, FAILED, HUNG = Layer.UP, Layer.DOWN, Layer.FAILED, Layer.HUNG
STARTING, UNKNOWN = Layer.STARTING, Layer.UNKNOWN
StateAndDetail = tuple[Layer, str]
FieldReader = Callable[[OutputSections], Any]
StateReader = Callable[[OutputSections, ExpectedStack], StateAndDetail]

TIMED_OUT_CODE = re.compile(r"^code (?:124|137)$", re.MULTILINE)
"""Exit codes of timeout(1) for a tool that did not answer: 124, or 137 if it had to be killed."""


def is_daemon_running(sections: OutputSections, service: str) -> bool | None:
    """Whether a daemon runs; None if that was not seen."""
    text = sections.get("services")
    return None if text is None else f"running {service}" in text.splitlines()


def fact_reader(read_state: StateReader, **fields: FieldReader) -> FactReader:
    """The reader of a layer that a node has only once. `fields`: readers of further fields of its fact."""
    return lambda name, sections, expected: LayerFact(
        name, *read_state(sections, expected), **{field: read(sections) for field, read in fields.items()}
    )


def debian_unit_of(layer: str) -> str:
    """systemd's unit for a layer, by Debian's name. The scripts on the nodes know the other names."""
    return UNITS[layer][0].split()[0]


def make_systemd_layer_driver(
    unit: str,
    start: StepCall,
    stop: StepCall,
    running: Callable[[OutputSections], StateAndDetail] | None = None,
    ended: Callable[[OutputSections], StateAndDetail | None] | None = None,
    **fields: FieldReader,
) -> LayerDriver:
    """A layer that is a unit of systemd. `running`: reads what the daemon says of itself. `ended`: finds what it has
    left behind."""

    def read_daemon_state(sections: OutputSections, expected: ExpectedStack) -> StateAndDetail:
        runs = is_daemon_running(sections, unit)
        if runs is None:
            return UNKNOWN, "not seen"
        if not runs:
            return (ended(sections) if ended is not None else None) or (DOWN, f"{unit} does not run")
        return running(sections) if running is not None else (UP, f"{unit} runs")

    return LayerDriver(fact_reader(read_daemon_state, **fields), start, stop, unit)


# Reads which files lie in a mount point on a node's own disk. Pure. `list_files` in `look.sh` prints them.


def parse_mount_point_files(sections: OutputSections, mount: str) -> MountPointFiles | None:
    """Parse the files that a look has seen in a mount point; None if it has seen no file."""
    lines = [line.partition(" ")[::2] for line in (sections.get(f"mount-point {mount}") or "").split("\n")]
    names, said = tuple(sorted(name for kind, name in lines if kind == "file")), dict(lines)
    return MountPointFiles(mount, said.get("folder", mount), names, said.get("login", "")) if names else None


def unprotected_mount_point_notes(text: str, mount: str, node: str) -> tuple[tuple[str, Advice], ...]:
    """One note for `check` if this part of a look shows that `seal` has failed for the mount point."""
    if not any(line.startswith("sealed cannot") for line in text.splitlines()):
        return ()
    words = f"make `chattr +i` work for it on {node}, and delete {RECORD_PATHS['SEALED_FILE']} there"
    advice = Advice(first=ManualTask(ManualTaskKind.REPAIR_NODE, words, node))
    return ((f"{mount} can be written to while nothing is mounted there", advice),)


def missing_programs(text: str) -> list[str]:
    """The programs that a part of a look calls missing."""
    return re.findall(r"^missing (\S+)$", text, re.MULTILINE)


def count_smb_sessions(sections: OutputSections) -> int | None:
    """How many clients smbd has: a count for IPv4, and one for IPv6."""
    counts = (sections.get("sessions") or "").split()
    return sum(map(int, counts)) if counts and all(map(str.isdecimal, counts)) else None
