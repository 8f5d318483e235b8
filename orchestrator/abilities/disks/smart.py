"""Reads the JSON of `smartctl --all`, from release 7.0 on, for SATA, SAS and NVMe disks."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

from attrs import frozen

from orchestrator.text.sanitize import sanitize_text
from states.abilities.disks.facts import Smart

SLEEPS_CODE, TIMEOUT_CODES = 3, (124, 137)
LOGGED_HOURS = 1 << 16
"""The logs of SATA and SAS have only 16 bits for the hour of a self-test."""
NVME_TOO_HOT = 2
NVME_WARNINGS = {
    1: "it has few spare blocks left",
    NVME_TOO_HOT: "its temperature is out of range",
    4: "its reliability is degraded",
    8: "it has become read-only",
    16: "the protection of its cache against a power cut has failed",
    32: "its persistent memory is unreliable",
}


@frozen
class _SelfTest:
    """An entry of a disk's log. `passed`: None if the test was aborted, or still runs."""

    is_long: bool
    passed: bool | None
    result: str
    hour: int


def parse_smart(text: str, code: int) -> Smart:
    """Convert what smartctl has printed, and its exit code. Any other text gives no verdict, and is quoted."""
    if code == SLEEPS_CODE:
        return Smart(why_unknown="it sleeps", is_asleep=True)
    if code in TIMEOUT_CODES:
        return Smart(why_unknown="it has not answered smartctl in time")
    try:
        said = json.loads(text)
    except ValueError:
        return Smart(why_unknown=f"smartctl 7.0 or later is needed; it said: {_text(text)[:120]}", is_unable=True)
    passed = _at(said, "smart_status", "passed")
    messages = [_text(_at(one, "string")) for one in _entries(said, "smartctl", "messages")]
    attributes = {_text(_at(one, "name")): one for one in _entries(said, "ata_smart_attributes", "table")}
    nvme, tests = _at(said, "nvme_smart_health_information_log"), list(_self_tests(said))
    warning = _number(nvme, "critical_warning") or 0
    scsi_errors = (_number(said, "scsi_error_counter_log", way, "total_uncorrected_errors") for way in _SCSI_WAYS)
    has_verdict = isinstance(passed, bool)
    return Smart(
        model=_text(_at(said, "model_name") or _at(said, "scsi_model_name")),
        serial=_text(_at(said, "serial_number")),
        passed=passed if has_verdict else None,
        complaints=(
            *(f"{name} is below its limit" for name, one in attributes.items() if _has_failed(one)),
            *(words for bit, words in NVME_WARNINGS.items() if warning & bit),
            *filter(None, [_text(_at(said, "smart_status", "scsi", "ie_string"))]),
        ),
        is_only_hot=warning == NVME_TOO_HOT and not _number(nvme, "media_errors") and not _failed_test(tests),
        why_unknown="" if has_verdict else "; ".join(messages) or "it has no SMART",
        is_unable=not has_verdict,
        unreadable_sectors=_most(*(_raw(attributes.get(name)) for name in _UNREADABLE)),
        replaced_sectors=_most(_raw(attributes.get("Reallocated_Sector_Ct")), _number(said, "scsi_grown_defect_list")),
        uncorrected_errors=_most(
            _raw(attributes.get("Reported_Uncorrect")), _number(nvme, "media_errors"), *scsi_errors
        ),
        percent_used=_most(_number(nvme, "percentage_used"), _number(said, "scsi_percentage_used_endurance_indicator")),
        celsius=_number(said, "temperature", "current") or None,
        failed_test=_failed_test(tests),
        is_testing=_is_testing(said),
        hours_since_tests=_hours_since_tests(said, tests),
    )


_SCSI_WAYS = ("read", "write", "verify")
_UNREADABLE = ("Current_Pending_Sector", "Offline_Uncorrectable")  # by name, because makers reuse the numbers


def _at(value: Any, *keys: str) -> Any:
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def _entries(value: Any, *keys: str) -> list[Any]:
    return found if isinstance(found := _at(value, *keys), list) else []


def _number(value: Any, *keys: str) -> int | None:
    return found if isinstance(found := _at(value, *keys), int) else None


def _text(value: Any) -> str:
    return " ".join(sanitize_text(value).split()) if isinstance(value, str) else ""


def _most(*counts: int | None) -> int | None:
    return max((one for one in counts if one is not None), default=None)


def _raw(attribute: Any) -> int | None:
    """The count as smartctl prints it. The raw value may have further counts in its upper bytes."""
    found = re.match(r"[0-9]{1,20}", _text(_at(attribute, "raw", "string")))
    return int(found[0]) if found else None


def _has_failed(attribute: Any) -> bool:
    return _at(attribute, "when_failed") == "now" and _at(attribute, "flags", "prefailure") is True


def _self_tests(said: Any) -> Iterator[_SelfTest]:
    """Yield the entries of the log, the newest first."""
    for one in _entries(said, "ata_smart_self_test_log", "standard", "table"):
        status = (_number(one, "status", "value") or 0) >> 4
        yield _SelfTest(
            _number(one, "type", "value") in (2, 130),
            True if status == 0 else False if 3 <= status <= 8 else None,
            _text(_at(one, "status", "string")),
            _number(one, "lifetime_hours") or 0,
        )
    for one in filter(None, (_at(said, f"scsi_self_test_{number}") for number in range(20))):
        result = _number(one, "result", "value") or 0
        yield _SelfTest(
            _number(one, "code", "value") in (2, 6),
            True if result == 0 else False if 4 <= result <= 7 else None,
            _text(_at(one, "result", "string")),
            _number(one, "power_on_time", "hours") or 0,
        )
    for one in _entries(said, "nvme_self_test_log", "table"):
        result = _number(one, "self_test_result", "value") or 0
        yield _SelfTest(
            _number(one, "self_test_code", "value") == 2,
            True if result == 0 else False if 5 <= result <= 7 else None,
            _text(_at(one, "self_test_result", "string")),
            _number(one, "power_on_hours") or 0,
        )


def _failed_test(tests: list[_SelfTest]) -> str:
    """Only a long test reads the whole disk, so only that one disproves an older failure."""
    last = next((one for one in tests if one.passed is False or (one.passed and one.is_long)), None)
    return "" if last is None or last.passed else last.result or "failed"


def _is_testing(said: Any) -> bool:
    return (
        (_number(said, "ata_smart_data", "self_test", "status", "value") or 0) >> 4 == 15
        or _number(said, "scsi_self_test_0", "result", "value") == 15
        or bool(_number(said, "nvme_self_test_log", "current_self_test_operation", "value"))
    )


def _hours_since_tests(said: Any, tests: list[_SelfTest]) -> tuple[int, int] | None:
    hours = _number(said, "power_on_time", "hours")
    logs = ("ata_smart_self_test_log", "nvme_self_test_log", "scsi_self_test_0", "scsi_extended_self_test_seconds")
    if hours is None or all(_at(said, name) is None for name in logs):
        return None
    ages = [(one.is_long, (hours - one.hour) % LOGGED_HOURS) for one in tests if one.passed is not None]
    since_long = next((age for is_long, age in ages if is_long), LOGGED_HOURS)
    return ages[0][1] if ages else LOGGED_HOURS, since_long
