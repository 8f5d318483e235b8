"""Reads and writes a node's records of services and of unguarded peers. Pure. The script on the node is `look_kept.sh`."""

from __future__ import annotations

from functools import lru_cache

from states.in_force import KINDS, Kept, Part, Started


@lru_cache(256)
def read_kept(text: str | None) -> Kept | None:
    """The records in a look; None if it has no such section. A line that cannot be read is left out."""
    if text is None:
        return None
    notes, *services = f"\n{text}".split("\nstarted ")
    lines = (line.split(maxsplit=3) for line in notes.splitlines())
    return Kept(tuple(filter(None, map(_started, services))),
                tuple((words[1], words[2], words[3]) for words in lines if len(words) == 4 and words[0] == "unguarded"))


def _started(text: str) -> Started | None:
    resource, *rest = text.splitlines() or [""]
    lines = [line.partition(" ")[::2] for line in rest]
    head = dict(lines)
    if not (resource and head.get("service") and head.get("minor", "").isdecimal()):
        return None

    def parts(found: list[tuple[str, str]]) -> tuple[Part, ...]:
        return tuple(Part(kind, name) for kind, name in found if kind in KINDS and name)

    retired, running = (parts([words.partition(" ")[::2] for first, words in lines if first == mark]) for mark in ("retired", "running"))
    return Started(resource, head.get("cluster", ""), head["service"], int(head["minor"]), parts(lines), retired, running,
                   ("running", f"minor {head['minor']}") in lines)


def record_text(record: Started) -> str:
    """A record as the node keeps it."""
    return "\n".join((f"cluster {record.cluster}", f"service {record.service}", f"minor {record.minor}",
                      *(f"{part.kind} {part.name}" for part in record.parts),
                      *(f"retired {part.kind} {part.name}" for part in record.retired)))
