"""The threads of a node's guard."""

import threading

from orchestrator.subjects.versions import background
from orchestrator.subjects.versions.background import BackgroundWork


def test_work_that_is_repeated_starts_no_new_thread():
    job, threads = BackgroundWork(60), []
    for _ in range(3):
        job.start(lambda: threads.append(threading.get_native_id()))
        job.wait(10)
    assert len(threads) == 3
    assert len(set(threads)) == 1


def test_work_is_done_after_the_idle_thread_has_ended(monkeypatch):
    monkeypatch.setattr(background, "IDLE_SECONDS", 0)
    job, threads = BackgroundWork(60), []
    for count in (1, 2):
        job.start(lambda: threads.append(threading.current_thread()))
        job.wait(10)
        assert len(set(threads)) == count
        threads[-1].join(10)
        assert not threads[-1].is_alive()


def test_running_work_is_not_started_twice():
    job, gate, done = BackgroundWork(60), threading.Event(), []
    job.start(lambda: done.append(gate.wait(10)))
    job.start(lambda: done.append("second"))
    gate.set()
    job.wait(10)
    assert done == [True]
