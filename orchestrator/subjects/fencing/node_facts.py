"""Reads from a look which nodes have to be switched off, and why the last one was. Pure."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from orchestrator.config import Config
from orchestrator.subjects.fencing import all_arbiters
from orchestrator.text.output_sections import OutputSections
from states.model.facts import PendingFenceFact
from states.model.past_fence import LinkFault, PastFence

LOOK_SCRIPT = all_arbiters.LOOK_SCRIPT


def facts_reader(_config: Config | None, _node: str) -> Callable[[OutputSections], dict[str, Any]]:
    """Return the function that reads this subject's fields of NodeFacts."""
    return lambda sections: {
        "fencing": parse_fencing_records(sections.get("fencing") or ""),
        "last_fence": parse_last_fence(sections.get("last-fence") or ""),
    }


def parse_fencing_records(text: str) -> tuple[PendingFenceFact, ...]:
    """Parse lines `VICTIM HUNDREDTHS [WORDS]`, as orchestrate-fence writes them."""
    words = (line.split(maxsplit=2) for line in text.splitlines())
    return tuple(
        PendingFenceFact(one[0], int(one[1]) / 100, one[2] if len(one) > 2 else "")
        for one in words
        if len(one) > 1 and one[1].isdecimal()
    )


def parse_last_fence(text: str) -> PastFence | None:
    """Parse what `record_cause` of orchestrate-fence has written. Return None unless the record is whole."""
    *lines, last = [line.split() for line in text.splitlines() if line.strip()] or [[]]
    if len(last) != 3 or last[0] not in ("switched", "found") or not last[2].isdecimal():
        return None
    said = {words[0]: words[1:] for words in lines}
    mode, (since, *callers) = "".join(said.get("mode", ())), said.get("asked") or [""]
    callers = [] if mode in ("--node", "--cycle") else callers
    return PastFence(
        last[1],
        int(last[2]) / 100,
        had_power=last[0] == "switched",
        retried="retried" in said,
        for_drbd="DRBD" in callers,
        for_locks="dlm" in callers,
        for_take_over=mode == "--silent",
        waiting_since=int(since) / 100 if since.isdecimal() else 0.0,
        clock=" ".join(said.get("clock", ())),
        answered=tuple(sorted({words[1] for words in lines if words[0] == "answered" and len(words) == 2})),
        link_faults=tuple(LinkFault(*words[1:]) for words in lines if words[0] == "link" and len(words) in (2, 3)),
    )
