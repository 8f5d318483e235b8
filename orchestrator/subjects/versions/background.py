"""The threads of a node's guard, and its log."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable

from attrs import Factory, define

from orchestrator.subjects.versions.answers import NodeError

IDLE_SECONDS = 60.0
"""A thread waits so long for more work. A new one looks like a new process, and so wakes the supervisors' probes."""


def log(text: str) -> None:
    """Write a line to standard error, which goes to systemd's journal."""
    print(text, file=sys.stderr, flush=True)


@define
class BackgroundWork:
    """Background work that runs in at most one thread at a time. After a failure it rests for `retry_seconds`."""

    retry_seconds: float
    failure: str = ""
    rests_until: float = 0.0
    _work: Callable[[], None] | None = None
    _has_thread: bool = False
    _changed: threading.Condition = Factory(threading.Condition)

    @property
    def is_running(self) -> bool:
        """Whether it was started, and has not ended."""
        return self._work is not None

    @property
    def is_free(self) -> bool:
        """Whether the job can be started: it neither runs nor rests."""
        return not self.is_running and time.monotonic() >= self.rests_until

    def start(self, work: Callable[[], None]) -> None:
        """Run `work` in the thread. Does nothing unless the job is free."""
        with self._changed:
            if not self.is_free:
                return
            if not self._has_thread:
                threading.Thread(target=self._serve, daemon=True).start()
                self._has_thread = True
            self._work = work
            self._changed.notify_all()

    def wait(self, seconds: float) -> None:
        """Return when the job does not run, or after so long."""
        with self._changed:
            self._changed.wait_for(lambda: not self.is_running, seconds)

    def _serve(self) -> None:
        while work := self._next_work():
            self._run(work)
            with self._changed:
                self._work = None
                self._changed.notify_all()

    def _next_work(self) -> Callable[[], None] | None:
        with self._changed:
            self._has_thread = self._changed.wait_for(lambda: self.is_running, IDLE_SECONDS)
            return self._work

    def _run(self, work: Callable[[], None]) -> None:
        try:
            work()
        except Exception as error:  # noqa: BLE001 - it becomes an alarm, and the other jobs have to go on
            failure = str(error) if isinstance(error, NodeError | OSError) else repr(error)
            if failure != self.failure:
                log(f"failed: {failure}")
            self.failure, self.rests_until = failure, time.monotonic() + self.retry_seconds
        else:
            self.failure = ""
