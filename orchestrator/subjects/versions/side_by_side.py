"""Works on several names at once, so that they share the flushes of a mount with `sync` or `dirsync`."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable


class SideBySide:
    """Gives each name a thread while one is free, and else does its work at once. So the work may nest without waiting
    for a thread. After the first error no further work begins."""

    def __init__(self, threads: int) -> None:
        self._free = threading.Semaphore(threads)
        self._errors: list[BaseException] = []

    def for_each(self, names: Iterable[str], work: Callable[[str], None]) -> None:
        """Return when all of that work has ended. Raises the first error of any work."""
        started: list[threading.Thread] = []
        try:
            for name in names:
                if self._errors:
                    break
                if self._free.acquire(blocking=False):
                    thread = threading.Thread(target=self._run_and_free, args=(work, name))
                    thread.start()
                    started = [*filter(threading.Thread.is_alive, started), thread]
                else:
                    self._run(work, name)
        finally:  # the caller closes the folders that the threads use
            for thread in started:
                thread.join()
        if self._errors:
            raise self._errors[0]

    def _run(self, work: Callable[[str], None], name: str) -> None:
        try:
            work(name)
        except BaseException as error:  # noqa: BLE001 - `for_each` raises it
            self._errors.append(error)

    def _run_and_free(self, work: Callable[[str], None], name: str) -> None:
        self._run(work, name)
        self._free.release()
