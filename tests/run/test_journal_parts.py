"""A journal that was put aside in parts: nothing of it is lost, and later runs know what they would know from all of
it."""

from __future__ import annotations

import itertools
import tempfile
from collections.abc import Iterable
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

import orchestrator.run.journal
from orchestrator.run.journal import (
    KEEP_STEPS_SECONDS,
    Journal,
    Record,
    all_records,
    intents_without_outcome,
    journal_files,
    last_known_identifiers,
    read_records,
    records_newest_first,
    unfinished_steps,
)
from orchestrator.subjects.splitbrain.report import records_since_consent, unreported_recovery
from orchestrator.subjects.verify.records import VerifyResultReader
from orchestrator.supervisor.supervisor import (
    SUPERVISOR_SUFFIX,
    alarms_from_journal,
    maintenance_from_journal,
    repair_history_from_journal,
)
from states.model.consent import Consent
from states.model.generation_identifiers import Identifiers
from tests.support.strategies import STEADY

SMALL = 4000
"""Bytes after which the journals of these tests are put aside."""
IDS = "00000000000000{}1:0000000000000000:0000000000000000:0000000000000000"
SEEN = {"sides": [{"node": node, "identifiers": IDS.format("1")} for node in "ab"]}
SHOWN = tuple((node, Identifiers.parse_without_flags(IDS.format("1"))) for node in "ab")
R, N, SOME = st.sampled_from(("r0", "r1")), st.sampled_from("ab"), st.integers(0, 3)


def record(kind: str, **fields: Any) -> st.SearchStrategy[Record]:
    made = {name: one if isinstance(one, st.SearchStrategy) else st.just(one) for name, one in fields.items()}
    return st.fixed_dictionaries({"kind": st.just(kind), **made})


ONE = st.one_of(
    record("known", resource=R, node=N, identifiers=SOME.map(IDS.format)),
    record("marked", node=N, text=st.sampled_from(("", "new memory"))),
    record(
        "alarm",
        name=st.sampled_from(("down", "split")),
        about=R,
        change=st.sampled_from(("raised", "cleared")),
        severity="warning",
        what=SOME.map(str),
        evidence="",
        remedy="",
    ),
    record("assessed", resource=R, token=SOME.map(str), split=True),
    record("verified", resource=R, node=N, finished=st.booleans(), blocks=SOME),
    record("consent", resource=R, victim="a", by="anna", token=SOME.map(str), seen=SEEN),
    record("reported", resource=R, token=SOME.map(str), place="/x"),
    record("moved", resource=R, to="Down"),
).map(lambda one: [one])
KEYS = ("attach:r0:a", "discard-changes:r0:a", "discard-changes:r1:a")
RUN = st.builds(
    lambda holder, key, ended: [
        {"kind": "run", "goal": "up", "holder": holder},
        {"kind": "intent", "key": key, "node": "a"},
        *[{"kind": "outcome", "key": key, "node": "a", "said": "exited"}] * ended,
    ],
    st.sampled_from(("root@admin1:1", f"root@admin1:1{SUPERVISOR_SUFFIX}")),
    st.sampled_from(KEYS),
    st.booleans(),
)
CLOSED = st.builds(
    lambda key, back: [{"kind": "outcome", "key": key, "node": "a", "said": "unknown", "back": back}],
    st.sampled_from(KEYS),
    st.integers(1, 5),
)
"""What a run says of the step that an earlier one left open, `back` runs ago."""


def numbered(one: Record, number: int) -> Record:
    """The record as that run writes it."""
    of = number - one.get("back", 0)
    return {**one, **({"run": str(of), "op": f"{of}-0"} if one["kind"] in ("run", "intent", "outcome") else {})}


def known(path: Path, past: Iterable[Record], now: float) -> dict[str, Any]:
    """All that a run takes from the journal when it starts."""
    past = tuple(past)
    verified = VerifyResultReader(path)
    verified.read_new_records()
    return {
        "newest": set(last_known_identifiers(past)),
        "open": set(intents_without_outcome(past)),
        "alarms": alarms_from_journal(past),
        "marks": maintenance_from_journal(past),
        "tried": repair_history_from_journal(past, now, 3, KEEP_STEPS_SECONDS / 2),
        "unreported": [unreported_recovery(past, name, path) for name in ("r0", "r1")],
        "told": {one["resource"]: one["token"] for one in past if one["kind"] == "assessed"},
        "verified": verified.last,
    }


@STEADY
@given(
    st.lists(st.tuples(ONE | RUN | CLOSED, st.sampled_from((1.0, 60.0, KEEP_STEPS_SECONDS / 3))), max_size=60),
    st.integers(1, 4),
)
def test_later_runs_know_what_they_would_know_from_all_of_it(
    said: list[tuple[list[Record], float]], openings: int
) -> None:
    now = [1e9]
    steps = enumerate(said * 4)
    with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        whole, cut = Path(folder) / "whole", Path(folder) / "cut"
        for opening in range(openings):
            patch.setattr(orchestrator.run.journal, "FULL", 1 << 30)
            one = Journal(whole, lambda: now[0])
            patch.setattr(orchestrator.run.journal, "FULL", SMALL)
            with one, Journal(cut, lambda: now[0]) as other:
                share = len(said) * 4 // openings if opening < openings - 1 else None
                for number, (records, pause) in itertools.islice(steps, share):
                    now[0] += pause
                    for journal in (one, other):
                        journal.write(*(numbered(record, number) for record in records), sync=False)
        all_of_it = list(read_records(whole))
        assert list(all_records(cut)) == all_of_it
        assert list(records_newest_first(cut)) == all_of_it[::-1]
        after = known(whole, all_of_it, now[0])
        assert {
            name: found for name, found in known(cut, read_records(cut), now[0]).items() if found != after[name]
        } == {}
        assert set(unfinished_steps(cut)) == set(intents_without_outcome(all_of_it))


def test_it_is_put_aside_when_it_is_full(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path = tmp_path / "journal.jsonl"
    with Journal(path, lambda: 1e9) as journal:
        for number in range(500):
            journal.write(
                {"kind": "known", "resource": "r0", "node": "a", "identifiers": IDS.format(number % 10)}, sync=False
            )
    assert [part.name for part in journal_files(path)[:3]] == ["journal.jsonl.1", "journal.jsonl.2", "journal.jsonl.3"]
    assert all(SMALL <= part.stat().st_size < SMALL + 300 for part in journal_files(path)[:-1])
    assert path.stat().st_size < SMALL
    assert path.stat().st_mode & 0o077 == 0
    assert len(list(all_records(path))) == 500
    for part in journal_files(path)[:-1]:  # somebody needs the room
        part.unlink()
    assert last_known_identifiers(all_records(path)) == (("r0", "a", Identifiers.parse_without_flags(IDS.format(9))),)


def test_what_is_needed_to_the_last_record_is_not_put_aside_at_every_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path, made = tmp_path / "journal", []
    monkeypatch.setattr(
        orchestrator.run.journal, "records_kept_after_rotation", lambda records, since: made.append(1) or tuple(records)
    )
    with Journal(path, lambda: 1e9) as journal:
        for number in range(500):
            journal.write(
                {"kind": "known", "resource": f"r{number}", "node": "a", "identifiers": IDS.format(1)}, sync=False
            )
    assert journal_files(path) == (path,)
    assert len(made) < 8


def test_runs_that_write_at_once_lose_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path = tmp_path / "journal"

    def run(name: str) -> None:
        with Journal(path, lambda: 1e9) as journal:
            for number in range(400):
                said = {
                    "kind": "known",
                    "resource": name,
                    "node": "a",
                    "identifiers": IDS.format(number % 10),
                    "at": number,
                }
                journal.write(said, sync=False)

    threads = [Thread(target=run, args=(f"r{number}",)) for number in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    records = list(all_records(path))
    assert len(journal_files(path)) > 10
    for name in ("r0", "r1", "r2", "r3"):
        assert [one["at"] for one in records if one["resource"] == name] == list(range(400))
    assert len(last_known_identifiers(read_records(path))) == 4


def test_a_run_killed_while_it_puts_the_journal_aside(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path = tmp_path / "journal"
    with Journal(path, lambda: 1e9) as journal:
        while not path.with_name("journal.1").exists():
            journal.write({"kind": "moved"}, sync=False)
        journal.write({"kind": "moved"}, sync=False)
        before = len(list(all_records(path)))
        path.with_name("journal.2").hardlink_to(path)  # all that it had done
        assert len(list(all_records(path))) == before
        while not path.with_name("journal.3").exists():
            journal.write({"kind": "moved"}, sync=False)
            before += 1
    assert len(list(all_records(path))) == before


def test_the_records_of_a_recovery_reach_back_to_where_it_began(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path, consent = tmp_path / "journal", Consent("r0", "a", SHOWN, "anna")
    agreed = {
        "kind": "consent",
        "resource": "r0",
        "victim": "a",
        "by": "anna",
        "token": consent.identifiers_token,
        "seen": SEEN,
    }
    with Journal(path, itertools.count(1e9).__next__) as journal:
        assert records_since_consent(path, consent) == ()
        for said in (*[{"kind": "moved"}] * 200, agreed, *[{"kind": "moved"}] * 200, agreed, {"kind": "moved"}):
            journal.write(said, sync=False)
    assert len(journal_files(path)) > 2
    assert [one["kind"] for one in records_since_consent(path, consent)] == [
        "consent",
        *["moved"] * 200,
        "consent",
        "moved",
    ]


def test_damage_is_found_from_the_end_too(tmp_path: Path) -> None:
    path = tmp_path / "journal"
    with Journal(path, lambda: 1e9) as journal:
        for _ in range(5):
            journal.write({"kind": "moved"}, sync=False)
    path.write_bytes(path.read_bytes().replace(b"moved", b"mofed", 3) + b"torn")
    found = records_newest_first(path)
    assert [next(found)["kind"] for _ in range(2)] == ["moved", "moved"]
    with pytest.raises(orchestrator.run.journal.JournalError, match="line 1"):
        next(found)


def test_a_recovery_without_its_report_is_known_however_long_ago_it_was(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(orchestrator.run.journal, "FULL", SMALL)
    path, now = tmp_path / "journal", itertools.count(1e9, KEEP_STEPS_SECONDS / 10)
    agreed = {"kind": "consent", "resource": "r0", "victim": "a", "by": "anna", "token": "1", "seen": SEEN}
    step = {"op": "1-0", "run": "1", "node": "a", "key": "discard-changes:r0:a"}
    with Journal(path, now.__next__) as journal:
        for said in (agreed, {"kind": "intent", **step}, {"kind": "outcome", **step}, *[{"kind": "moved"}] * 300):
            journal.write(said, sync=False)
    assert len(journal_files(path)) > 2
    assert unreported_recovery(read_records(path), "r0", tmp_path) is not None
    assert intents_without_outcome(read_records(path)) == ()
