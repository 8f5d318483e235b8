"""Keeps the lists of hidden paths the same on both nodes, also if one has missed a command. A part of a node's guard."""

from __future__ import annotations

import hashlib
import json
import shlex

from attrs import Factory, define

from orchestrator.subjects.versions import hiding, places
from orchestrator.subjects.versions.answers import NodeError
from orchestrator.subjects.versions.background import BackgroundWork
from orchestrator.subjects.versions.peer import run_on_peer
from orchestrator.subjects.versions.settings import GuardSettings
from orchestrator.subjects.versions.store import read_note
from states.subjects.versions.hidden import Hiding

RETRY_SECONDS = 2.0
"""A node that has booted must have the other one's list before it serves."""


@define
class HiddenExchange:
    """Compares the lists when the guard starts, and after each change, until that has succeeded."""

    settings: GuardSettings
    node: str
    _covering: BackgroundWork = Factory(lambda: BackgroundWork(30))
    _comparing: BackgroundWork = Factory(lambda: BackgroundWork(RETRY_SECONDS))
    _compared: str | None = None

    @property
    def failure(self) -> str:
        """Why paths are not hidden on this node. The other node may be off, so a failed comparison is no fault."""
        return self._covering.failure and f"paths cannot be hidden: {self._covering.failure}"

    @property
    def digest(self) -> str:
        """Of the list that this node's versions follow; empty if there is none."""
        text = read_note(places.COVERED_FILE)
        return text and hashlib.sha256(text.encode()).hexdigest()[:16]

    def turn(self) -> None:
        """Start what is due."""
        listed = read_note(places.HIDDEN_FILE)
        if listed != read_note(places.COVERED_FILE):
            self._covering.start(hiding.follow_list)
        else:
            self._covering.failure = ""
        if listed != self._compared:
            self._comparing.start(lambda: self._compare(listed))

    def _compare(self, listed: str) -> None:
        said = run_on_peer(self.settings, self.node, f"[ ! -e {places.HIDDEN_FILE} ] || cat {places.HIDDEN_FILE}")
        theirs = hiding.parse_list(said.strip(), "the other node")
        if news := [one for one in hiding.learn(theirs) if one not in theirs]:
            self._tell(news)
        self._compared = listed

    def _tell(self, news: list[Hiding]) -> None:
        request = json.dumps({"hidings": news})
        call = shlex.join((*places.on_node_program("versions"), "learn_hidden", "@/dev/stdin"))
        answer = run_on_peer(self.settings, self.node, f"printf %s {shlex.quote(request)} | {call}")
        if error := json.loads(answer).get("error"):
            raise NodeError(f"the other node cannot hide paths: {error}")
