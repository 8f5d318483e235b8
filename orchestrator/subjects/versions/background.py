"""The threads of a node's guard, and its log."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable

from attrs import define

from orchestrator.subjects.versions.answers import NodeError

_STARTING = threading.Lock()


def log(text: str) -> None:
    """Write a line to standard error, which goes to systemd's journal."""
    print(text, file=sys.stderr, flush=True)


@define
class BackgroundWork:
    """Background work that runs in at most one thread at a time. After a failure it rests for `retry_seconds`."""

    retry_seconds: float
    failure: str = ""
    _thread: threading.Thread | None = None
    rests_until: float = 0.0

    @property
    def is_running(self) -> bool:
        """Whether its thread is alive."""
        return self._thread is not None and self._thread.is_alive()

    @property
    def is_free(self) -> bool:
        """Whether the job can be started: it neither runs nor rests."""
        return not self.is_running and time.monotonic() >= self.rests_until

    def start(self, work: Callable[[], None]) -> None:
        """Run `work` in a new thread. Does nothing unless the job is free."""
        with _STARTING:
            if self.is_free:
                self._thread = threading.Thread(target=self._run, args=(work,), daemon=True)
                self._thread.start()

    def wait(self, seconds: float) -> None:
        """Return when the job does not run, or after so long."""
        with _STARTING:
            thread = self._thread
        if thread is not None:
            thread.join(seconds)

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
