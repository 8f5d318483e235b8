"""The result of a node's last rehearsal."""

from __future__ import annotations

from attrs import frozen

STALE_SECONDS = 100
"""A supervisor renews its result several times within this time. `own_now` in sweep.sh has the same number."""


@frozen
class FailedTrial:
    """A trial of a rehearsal that has failed. `what`: words that follow the node's name, such as "cannot mount /srv".
    `said`: by the program that failed. `task`: what a person does before `up`; "" if `up` is enough. `freezes`: a
    Primary needs it to go on alone. `old_copy_of`: the resource that must not be served from this node. `at_boot`: only
    the next boot needs it."""

    what: str
    said: str
    task: str
    freezes: bool = False
    old_copy_of: str = ""
    at_boot: bool = False


@frozen
class Rehearsal:
    """The result of a node's last rehearsal. `age_seconds`: since the supervisor last renewed the result; None if there
    is no record. `complete`: each trial was made."""

    age_seconds: float | None = None
    complete: bool = False
    failures: tuple[FailedTrial, ...] = ()
