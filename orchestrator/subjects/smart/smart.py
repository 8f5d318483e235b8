"""Reads the JSON of `smartctl --all`, from release 7.0 on, for SATA, SAS and NVMe disks."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

from attrs import evolve, frozen

from orchestrator.subjects.smart import counts
from orchestrator.subjects.smart.counts import list_at, number_at, text_at, value_at
from states.subjects.smart.facts import Smart

SLEEPS_CODE, TIMEOUT_CODES = 3, (124, 137)
SAVES_POWER = re.compile(r"Device is in (STANDBY|LOW POWER)")
"""smartctl says SLEEP, with the same exit code, if the disk has not answered the question for its power mode."""
NO_PHYSICAL_DISK = re.compile(r"logical volume|virtual|^QEMU|^VBOX", re.IGNORECASE)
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
    if code in TIMEOUT_CODES:
        return Smart(why_unknown="it has not answered smartctl in time")
    try:
        said = json.loads(text)
    except ValueError:
        return Smart(why_unknown=f"smartctl 7.0 or later is needed; it said: {text_at(text)[:120]}", is_unable=True)
    messages = "; ".join(text_at(one, "string") for one in list_at(said, "smartctl", "messages"))
    if code == SLEEPS_CODE and SAVES_POWER.search(messages):
        return Smart(why_unknown="it sleeps", is_asleep=True)
    if code == SLEEPS_CODE:
        return Smart(why_unknown="it has not told smartctl whether it sleeps", is_unable=True)
    smart = _read_values(said)
    why = _why_no_verdict(smart, messages)
    return evolve(smart, passed=None, why_unknown=why, is_unable=True, hours_since_tests=None) if why else smart


def _read_values(said: Any) -> Smart:
    passed, tests = value_at(said, "smart_status", "passed"), list(_self_tests(said))
    warning, errors = number_at(said, counts.NVME_LOG, "critical_warning") or 0, counts.uncorrected_errors(said)
    return Smart(
        model=text_at(said, "model_name") or text_at(said, "scsi_model_name"),
        serial=text_at(said, "serial_number"),
        passed=passed if isinstance(passed, bool) else None,
        complaints=(
            *(f"{text_at(one, 'name')} is below its limit" for one in counts.attributes_of(said) if _has_failed(one)),
            *(words for bit, words in NVME_WARNINGS.items() if warning & bit),
            *filter(None, [text_at(said, "smart_status", "scsi", "ie_string")]),
        ),
        is_only_hot=warning == NVME_TOO_HOT and not errors and not _failed_test(tests),
        unreadable_sectors=counts.unreadable_sectors(said),
        replaced_sectors=counts.replaced_sectors(said),
        uncorrected_errors=errors,
        percent_used=counts.percent_used(said),
        celsius=number_at(said, "temperature", "current") or None,
        failed_test=_failed_test(tests),
        is_testing=_is_testing(said),
        hours_since_tests=_hours_since_tests(said, tests),
    )


def _why_no_verdict(smart: Smart, messages: str) -> str:
    """Controllers, USB bridges and hypervisors say "passed" for disks that they have not asked."""
    if smart.passed is None:
        return messages or "it has no SMART"
    if smart.passed and NO_PHYSICAL_DISK.search(smart.model):
        return "it is a controller's volume or a virtual disk"
    known = (smart.unreadable_sectors, smart.replaced_sectors, smart.uncorrected_errors, smart.percent_used)
    return "it reports no known count of errors" if smart.passed and all(one is None for one in known) else ""


def _has_failed(attribute: Any) -> bool:
    return value_at(attribute, "when_failed") == "now" and value_at(attribute, "flags", "prefailure") is True


def _self_tests(said: Any) -> Iterator[_SelfTest]:
    """Yield the entries of the log, the newest first."""
    for one in list_at(said, "ata_smart_self_test_log", "standard", "table"):
        status = (number_at(one, "status", "value") or 0) >> 4
        yield _SelfTest(
            number_at(one, "type", "value") in (2, 130),
            True if status == 0 else False if 3 <= status <= 8 else None,
            text_at(one, "status", "string"),
            number_at(one, "lifetime_hours") or 0,
        )
    for one in filter(None, (value_at(said, f"scsi_self_test_{number}") for number in range(20))):
        result = number_at(one, "result", "value") or 0
        yield _SelfTest(
            number_at(one, "code", "value") in (2, 6),
            True if result == 0 else False if 4 <= result <= 7 else None,
            text_at(one, "result", "string"),
            number_at(one, "power_on_time", "hours") or 0,
        )
    for one in list_at(said, "nvme_self_test_log", "table"):
        result = number_at(one, "self_test_result", "value") or 0
        yield _SelfTest(
            number_at(one, "self_test_code", "value") == 2,
            True if result == 0 else False if 5 <= result <= 7 else None,
            text_at(one, "self_test_result", "string"),
            number_at(one, "power_on_hours") or 0,
        )


def _failed_test(tests: list[_SelfTest]) -> str:
    """Only a long test reads the whole disk, so only that one disproves an older failure."""
    last = next((one for one in tests if one.passed is False or (one.passed and one.is_long)), None)
    return "" if last is None or last.passed else last.result or "failed"


def _is_testing(said: Any) -> bool:
    return (
        (number_at(said, "ata_smart_data", "self_test", "status", "value") or 0) >> 4 == 15
        or number_at(said, "scsi_self_test_0", "result", "value") == 15
        or bool(number_at(said, "nvme_self_test_log", "current_self_test_operation", "value"))
    )


def _hours_since_tests(said: Any, tests: list[_SelfTest]) -> tuple[int, int] | None:
    """smartctl prints nothing about the log of a SAS disk until it has an entry."""
    hours = number_at(said, "power_on_time", "hours")
    has_log = any(value_at(said, name) is not None for name in ("ata_smart_self_test_log", "nvme_self_test_log"))
    if hours is None or not (has_log or text_at(said, "device", "protocol") == "SCSI"):
        return None
    ages = [(one.is_long, (hours - one.hour) % LOGGED_HOURS) for one in tests if one.passed is not None]
    since_long = next((age for is_long, age in ages if is_long), LOGGED_HOURS)
    return ages[0][1] if ages else LOGGED_HOURS, since_long
