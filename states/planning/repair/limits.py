"""No flapping: what a supervisor has tried, how often, and when it has to stop and wait for a human.

A thing is one step on one machine. Sent often enough within the window it is given up, and stays so until its machine
was seen well, or a human has been at work. A run that failed is not begun again at once. Times are seconds since the
epoch.
"""

from __future__ import annotations

from attrs import evolve, field, frozen

from states.model.goal import Step

RETRY_PAUSES_SECONDS = (2.0, 10.0, 30.0, 60.0)
"""Seconds from a repair that came to nothing to the next; the last one from then on."""


@frozen
class RepairAttempt:
    """A step was sent."""

    key: str
    at: float


@frozen
class RepairHistory:
    """What was tried. `limit` tries within `window` seconds are enough. `given_up`: steps, each with its machine, that
    wait for a human. `failures`: of the last repairs in a row; `failed`: when, and in words."""

    limit: int = 3
    window: float = 600.0
    tried: tuple[RepairAttempt, ...] = ()
    given_up: tuple[tuple[str, str], ...] = ()
    failures: int = 0
    failed: tuple[float, str] = field(default=(0.0, ""))

    def with_steps_sent(self, steps: tuple[tuple[str, str], ...], now: float) -> RepairHistory:
        """These steps (key, machine) were sent."""
        recent = tuple(one for one in self.tried if now - one.at < self.window)
        tried = (*recent, *(RepairAttempt(key, now) for key, _ in steps))
        counts = {key: sum(one.key == key for one in tried) for key, _ in steps}
        over = {key: machine for key, machine in steps if counts[key] >= self.limit}
        return evolve(self, tried=tried, given_up=tuple({**dict(self.given_up), **over}.items()))

    def with_repair_outcome(self, now: float, said: str = "") -> RepairHistory:
        """A repair has ended; `said`: why it came to nothing."""
        return evolve(self, failures=self.failures + 1 if said else 0, failed=(now, said))

    def allow_retry_for_healthy(self, machines: frozenset[str]) -> RepairHistory:
        """These are as they should be: what was given up for them may be tried again, as far as the window lets it."""
        kept = tuple(one for one in self.given_up if one[1] not in machines)
        return self if kept == self.given_up else evolve(self, given_up=kept)

    def with_step_given_up(self, key: str, machine: str) -> RepairHistory:
        """That step waits for a human, or until its machine is well."""
        return evolve(self, given_up=tuple({**dict(self.given_up), key: machine}.items()))

    def reset_after_manual_work(self) -> RepairHistory:
        """A human has been at work: everything may be tried again."""
        return RepairHistory(self.limit, self.window)

    def is_step_given_up(self, key: str, now: float) -> bool:
        """That step is not sent again by itself."""
        return self.recent_attempt_count(key, now) >= self.limit or key in dict(self.given_up)

    def recent_attempt_count(self, key: str, now: float) -> int:
        """How often it was sent within the window."""
        return sum(one.key == key and now - one.at < self.window for one in self.tried)

    @property
    def next_try_time(self) -> float:
        """Not before then."""
        return (
            self.failed[0] + RETRY_PAUSES_SECONDS[min(self.failures, len(RETRY_PAUSES_SECONDS)) - 1]
            if self.failures
            else 0.0
        )


def repair_step_keys_and_targets(steps: tuple[Step, ...]) -> tuple[tuple[str, str], ...]:
    """Key and machine of each that repairs something. To tell a side that it is old repairs nothing."""
    return tuple((step.key, step.resource or step.stack_machine) for step in steps if not step.kind.only_records)
