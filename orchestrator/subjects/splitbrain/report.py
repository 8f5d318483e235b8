"""Writes the report of a finished recovery: who decided what, when and why, the evidence, the steps, and the state
afterwards.

The report is in two files beside the archive: `NAME.report.json` and `NAME.report.txt`. They are written even if
nothing was archived. Steps that another machine took are missing, because they are in the journal of that machine.
"""

from __future__ import annotations

import datetime as dt
import json
import shlex
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from attrs import frozen

from orchestrator.advice_output import add_current_config_flag
from orchestrator.durable_files import write_atomically
from orchestrator.errors import StepFailedError
from orchestrator.run.journal import COPIED_KEY, Record, read_records, records_newest_first
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.assess import assessment_as_json, identifiers_from_json
from orchestrator.subjects.splitbrain.saved_files import FILE_LIST_NAME
from orchestrator.subjects.splitbrain.volume_archives import VolumeArchives
from states.machines.resource_pair import CRASH_OVERCOUNT_NOTE
from states.model.consent import NOT_SAVED, NOTHING_CHANGED, Consent
from states.model.goal import Step
from states.subjects.splitbrain.assessment import SplitBrainAssessment
from states.subjects.splitbrain.steps import DISCARDS, FORGET

REASON_NOTHING_CHANGED = "it had changed nothing since the nodes lost contact"
REASON_HUMAN_CHOSE = "a human chose the victim after seeing the evidence"


@frozen
class FinishedRecovery:
    """A recovery that has come to its end. `before`: as this run found it; `after`: as it is now. `records`: the
    journal since then. `place`: of the archive, as the nodes had it on record before this run, "" if they had none."""

    consent: Consent
    before: SplitBrainAssessment
    after: SplitBrainAssessment
    records: tuple[Record, ...]
    place: str = ""


def archive_folder_name(consent: Consent) -> str:
    """The name of the archive and of the report, which is the same for every run of a recovery."""
    return f"{consent.resource}-{consent.victim}-{consent.identifiers_token}"


def how_to_get_files_back(victim: str, archive: Path) -> str:
    """Return the last lines of a recovery, which say how to put the victim's files back; "" if the archive has no
    files."""
    if not any(archive.glob(FILE_LIST_NAME)) and not any(archive.glob(f"*/{FILE_LIST_NAME}")):
        return ""
    command = add_current_config_flag(shlex.join(["orchestrate", "splitbrain", "put-back", str(archive)]))
    return (
        f"\nThe files that {victim} changed are now only in the archive. To put them back:\n    {command}\n"
        "It shows first what it will do, and overwrites nothing.\n"
    )


def _report_path(consent: Consent, folder: Path) -> Path:
    return folder / f"{archive_folder_name(consent)}.report.txt"


def build_report_document(ended: FinishedRecovery, folder: Path) -> dict[str, Any]:
    """The report as a document. Times: seconds since the epoch; sizes: KiB or bytes, as their names say."""
    consent = ended.consent
    mine = _records_of_recovery(ended.records, consent)
    agreed = next((one for one in mine if one["kind"] == "consent"), None)
    survivor = consent.survivor
    return {
        "resource": consent.resource,
        "victim": consent.victim,
        "survivor": survivor,
        "token": consent.identifiers_token,
        "agreed_by": consent.by,
        "agreed_at": agreed["at"] if agreed else None,
        "why": REASON_NOTHING_CHANGED if consent.by == NOTHING_CHANGED else REASON_HUMAN_CHOSE,
        "identifiers_shown": {node: str(ids) for node, ids in consent.shown},
        "before": agreed["seen"] if agreed else assessment_as_json(ended.before),
        "steps": list(_steps_with_outcomes(mine)),
        "archive": _archive_report_section(
            _saved_archive_location(mine, consent) or ended.place, folder / archive_folder_name(consent)
        ),
        "after": {"state": ended.after.why, "sides": assessment_as_json(ended.after)["sides"]},
        "finished_at": mine[-1]["at"] if mine else None,
    }


def unreported_recovery(records: Iterable[Record], resource: str, folder: Path) -> Consent | None:
    """The last recovery of that resource, if this machine discarded something for it and was interrupted before it
    wrote the report."""
    found: Consent | None = None
    discarded = False
    for record in records:
        if record["kind"] == "consent" and record["resource"] == resource:
            found, discarded = (
                Consent(resource, record["victim"], identifiers_from_json(record["seen"]), record["by"]),
                False,
            )
        elif record["kind"] == "reported" and record["resource"] == resource:
            found = None
        elif found is not None and record["kind"] == "intent" and record["key"] in _discard_step_keys(found):
            discarded = True
    return found if found is not None and discarded and not _report_path(found, folder).exists() else None


def _discard_step_keys(consent: Consent) -> set[str]:
    """Return the keys that a discard step can have: in a pair, and on a node with several connections."""
    peers = "", consent.survivor
    return {Step(kind, consent.victim, consent.resource, peer=peer).key for kind in DISCARDS for peer in peers}


def records_since_consent(path: Path, consent: Consent) -> tuple[Record, ...]:
    """Return the journal's records, starting with this machine's first record of the consent; () if there is none."""
    mine = (
        one
        for one in read_records(path)
        if one["kind"] == "consent"
        and one["resource"] == consent.resource
        and one["token"] == consent.identifiers_token
    )
    begun = next(mine, None)
    if begun is None:
        return ()
    begun.pop(COPIED_KEY, None)
    found = []
    for record in records_newest_first(path):
        found.append(record)
        if record == begun:
            break
    return tuple(reversed(found))


def _records_of_recovery(records: Iterable[Record], consent: Consent) -> tuple[Record, ...]:
    """Return the records of one recovery, from its first consent record to the end of the run that forgot the
    consent."""
    found: list[Record] = []
    for record in records:
        mine = (
            record["kind"] != "consent"
            or record["resource"] != consent.resource
            or record["token"] == consent.identifiers_token
        )
        if found and not mine:
            break  # of a later split
        if found or (mine and record["kind"] == "consent" and record["resource"] == consent.resource):
            found.append(record)
    forgets = [
        at for at, record in enumerate(found) if record.get("key", "").startswith(f"{FORGET.value}:{consent.resource}:")
    ]
    last = forgets[-1] if forgets else len(found)
    return tuple(
        found[: next((at for at, record in enumerate(found) if at > last and record["kind"] == "run"), len(found))]
    )


def _steps_with_outcomes(records: tuple[Record, ...]) -> Iterator[dict[str, Any]]:
    """Yield each step with its outcome. No step is left out, because the steps on the victim's stack are part of the
    recovery."""
    outcomes = {record["op"]: record for record in records if record["kind"] == "outcome"}
    for record in records:
        if record["kind"] == "intent":
            came = outcomes.get(record["op"], {})
            yield {
                "at": record["at"],
                "key": record["key"],
                "node": record["node"],
                "because": record["because"],
                "said": came.get("said", "unknown"),
                "code": came.get("code"),
            }


def _saved_archive_location(records: tuple[Record, ...], consent: Consent) -> str:
    key = f"save-changes:{consent.resource}:{consent.victim}"
    saved = [
        record["text"]
        for record in records
        if record["kind"] == "outcome" and record["key"] == key and record["said"] == "saved"
    ]
    return saved[-1] if saved else ""


def _archive_report_section(place: str, folder: Path) -> dict[str, Any]:
    """Return the report's section that says where the victim's changes are saved and how they were verified."""
    if place.startswith(NOT_SAVED):
        return {"place": None, "not_saved_because": place.removeprefix(NOT_SAVED)}
    if not place:
        return {"place": None, "not_saved_because": "there was nothing to save"}
    if not (folder / "manifest.json").exists():  # it is on another machine
        return {"place": place}
    several = VolumeArchives.from_folder(folder)
    if several is None:
        return {"place": place, **_archive_summary(folder)}
    volumes = [{"volume": number, **_archive_summary(folder / str(number))} for number in several.saved]
    volumes += [{"volume": number, "unchanged": True} for number in several.unchanged]
    return {"place": place, "volumes": sorted(volumes, key=lambda one: one["volume"])}


def _archive_summary(folder: Path) -> dict[str, Any]:
    """What is in one archive."""
    manifest = Archive.open(folder).manifest
    return {
        "blocks": manifest.saved.block_count,
        "bytes": manifest.saved_bytes,
        "verified_at": manifest.verified,
        "whole_disk": manifest.covers_whole_disk,
        "data_sha256": manifest.data_sha256,
        "base_sha256": manifest.base_sha256,
        "victim_changed_kib": manifest.victim.extents.size_kib,
        "survivor_changed_kib": manifest.survivor.extents.size_kib,
        "files": manifest.files["count"] if manifest.files else 0,
        "file_list": str(folder / FILE_LIST_NAME) if manifest.files else None,
    }


def render_report_text(document: dict[str, Any]) -> str:
    """The report as text."""
    archive = document["archive"]
    lines = [
        f"Recovery of {document['resource']} from split brain",
        "",
        f"victim      {document['victim']}: its changes were discarded",
        f"survivor    {document['survivor']}",
        f"agreed      {document['agreed_by']}, {_format_utc_time(document['agreed_at'])}: {document['why']}",
        f"shown       token {document['token']}",
    ]
    lines += [f"            {node} {ids}" for node, ids in document["identifiers_shown"].items()]
    lines += ["", "before"]
    lines += [_side_state_line(side) for side in document["before"]["sides"]]
    lines += [f"  left alone, DRBD would have ended in: {document['before']['left_alone']}", "", "saved"]
    if archive["place"] is None:
        lines.append(f"  nothing: {archive['not_saved_because']}")
    else:
        lines.append(f"  {archive['place']}")
    if "blocks" in archive:
        lines += _archive_report_lines(archive, document["victim"])
    for volume in archive.get("volumes", ()):
        lines += ["", f"  volume {volume['volume']}"]
        unchanged = ["  nothing: it had changed nothing there"]
        lines += unchanged if volume.get("unchanged") else _archive_report_lines(volume, document["victim"])
    lines += ["", "done"]
    lines += [
        f"  {_format_utc_time(step['at'])}  {step['key']}: "
        f"{step['said']}{'' if step['code'] is None else ' ' + str(step['code'])}"
        for step in document["steps"]
    ]
    lines += ["", f"after, {_format_utc_time(document['finished_at'])}"]
    lines += [_side_state_line(side) for side in document["after"]["sides"]]
    return "\n".join(lines) + "\n"


def _archive_report_lines(archive: dict[str, Any], victim: str) -> Iterator[str]:
    """The lines about one archive."""
    if archive["whole_disk"]:
        yield f"  the whole disk of {victim}. To restore it: orchestrate splitbrain show"
    verified = f"read twice and compared, {_format_utc_time(archive['verified_at'])}"
    yield f"  {archive['blocks']} blocks ({archive['bytes']} bytes), {verified}"
    yield f"  sha256 of the blocks         {archive['data_sha256']}"
    yield f"  sha256 of all the rest       {archive['base_sha256'] or 'not read (a large disk, or --no-image)'}"
    yield f"  {archive['files']} files by name" + (": orchestrate splitbrain put-back" if archive["files"] else "")


def _side_state_line(side: dict[str, Any]) -> str:
    changed = "?" if side["changed_kib"] is None else side["changed_kib"]
    remark = CRASH_OVERCOUNT_NOTE if side["inflated_by_crash"] and side["changed_kib"] else ""
    state = f"{side['role']}/{side['disk']}, {side['connection']}"
    return f"  {side['node']} {state}, {changed} KiB out of sync{remark}, identifiers {side['identifiers']}"


def _format_utc_time(at: float | None) -> str:
    if at is None:
        return "at an unknown time (see the journal of the other machine)"
    return dt.datetime.fromtimestamp(at, dt.UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def write_report(ended: FinishedRecovery, folder: Path) -> Path:
    """Write both files, and return the path of the text. Raises StepFailedError if they cannot be written."""
    document = build_report_document(ended, folder)
    there = _report_path(ended.consent, folder)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        write_atomically(there.with_suffix(".json"), (json.dumps(document, indent=1) + "\n").encode())
        write_atomically(there, render_report_text(document).encode())
    except OSError as error:
        raise StepFailedError(
            f"{ended.consent.resource} is repaired, but its report could not be written: {error}"
        ) from error
    return there
