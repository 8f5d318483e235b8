"""What real disks have told smartctl."""

import json

import pytest

from orchestrator.subjects.smart.smart import parse_smart
from states.subjects.smart.facts import Disk, DiskHealth
from states.subjects.smart.problems import disk_health, signs_of_failure
from tests.server_room.servers_support import RECORDED, recorded

GOOD, FAILING, UNKNOWN = DiskHealth


def disk_that_says(said, code=0):
    return Disk("sda").with_answer(parse_smart(json.dumps(said), code), 0.0)


@pytest.mark.parametrize(
    ("name", "health", "signs"),
    [
        ("sata-ssd", GOOD, ""),
        ("sata-testing", GOOD, ""),
        ("sas", GOOD, ""),
        ("sas-worn", GOOD, ""),
        ("nvme", GOOD, ""),
        (
            "sata-failing",
            FAILING,
            "its own health check has failed; Reallocated_Sector_Ct is below its limit; "
            'a self-test has ended with "Completed: read failure"; unreadable sectors: 8; replaced sectors: 1975',
        ),
        ("sata-replaced-sectors", FAILING, "replaced sectors: 387"),
        ("scsi-failing", FAILING, "uncorrected errors: 535; replaced sectors: 260"),
        ("nvme-media-errors", FAILING, "uncorrected errors: 7"),
        (
            "nvme-failing",
            FAILING,
            "its own health check has failed; the protection of its cache against a power cut has failed",
        ),
        ("raid-volume", UNKNOWN, ""),
        ("not-opened", UNKNOWN, ""),
    ],
)
def test_the_verdict(name, health, signs):
    disk = disk_that_says(recorded(name))
    assert (disk_health(disk), "; ".join(signs_of_failure(disk))) == (health, signs)


MANY = [json.loads(line) for line in (RECORDED / "many-disks.jsonl").read_text().splitlines()]


@pytest.mark.parametrize("one", MANY, ids=lambda one: one["said"].get("model_name") or one["said"]["scsi_model_name"])
def test_many_disks(one):
    disk = disk_that_says(one["said"])
    assert (disk_health(disk).value, disk.smart.percent_used) == (one["health"], one["percent_used"])


def sata(number, name, value, raw, *, model="SSD", statistics=None):
    table = [
        {"id": 197, "name": "Current_Pending_Sector", "value": 100, "raw": {"string": "0"}},
        {"id": number, "name": name, "value": value, "raw": {"string": raw}},
    ]
    used = {"offset": 8, "value": statistics or 0, "flags": {"valid": statistics is not None}}
    return {
        "model_name": model,
        "smart_status": {"passed": True},
        "ata_smart_attributes": {"table": table},
        "ata_device_statistics": {"pages": [{"number": 7, "table": [used]}]},
    }


@pytest.mark.parametrize(
    ("said", "signs", "percent_used"),
    [
        (sata(5, "Reallocate_NAND_Blk_Cnt", 90, "120"), "replaced sectors: 120", None),
        (sata(197, "Pending_Sector_Count", 100, "12"), "unreadable sectors: 12", None),
        (sata(197, "Current_Pending_ECC_Cnt", 100, "1"), "", None),
        (sata(198, "Host_Reads_GiB", 100, "5000"), "", None),
        (sata(187, "Uncorrectable_Error_Cnt", 118, "200000000", model="INTEL SSDSC2CW120A3"), "", None),
        (sata(202, "Percent_Lifetime_Remain", 5, "95"), "", 95),
        (sata(202, "Percent_Lifetime_Remain", 174, "182", statistics=182), "", 182),
        (sata(177, "Wear_Leveling_Count", 1, "9000", statistics=20), "", 99),
        (sata(177, "Wear_Leveling_Count", 0, "0"), "", None),
        (sata(230, "Media_Wearout_Indicator", 4, "0x0429020a0429"), "", None),
        (sata(231, "SSD_Life_Left", 3, "3", statistics=3), "", 3),
    ],
)
def test_each_maker_counts_in_its_own_way(said, signs, percent_used):
    disk = disk_that_says(said)
    assert ("; ".join(signs_of_failure(disk)), disk.smart.percent_used) == (signs, percent_used)


@pytest.mark.parametrize(
    "said",
    [
        recorded("raid-volume"),
        recorded("sas") | {"model_name": "HPE LOGICAL VOLUME"},
        recorded("sata-ssd") | {"model_name": "QEMU HARDDISK"},
        {"ata_smart_attributes": {"table": [{"id": 99, "name": "Unknown_Attribute", "raw": {"string": "7"}}]}},
    ],
)
def test_a_pass_without_a_disk_behind_it_is_unknown_but_a_failure_counts(said):
    verdicts = [disk_health(disk_that_says(said | {"smart_status": {"passed": one}})) for one in (True, False)]
    assert verdicts == [UNKNOWN, FAILING]


def test_tolerance_covers_only_the_counts():
    for name, health in (("nvme-media-errors", GOOD), ("sata-failing", FAILING)):
        disk = disk_that_says(recorded(name))
        assert disk_health(disk, [recorded(name)["serial_number"]]) is health


def test_the_hours_in_the_log_of_self_tests_wrap_around():
    assert disk_that_says(recorded("sata-failing")).smart.hours_since_tests == (14, 52)  # 65592 hours; 42 and 4


def test_a_running_test_is_seen():
    names = ("sata-testing", "sata-ssd", "sas", "nvme")
    assert [name for name in names if disk_that_says(recorded(name)).smart.is_testing] == ["sata-testing"]


@pytest.mark.parametrize(
    ("name", "log", "testing", "failed"),
    [  # with the names and numbers of smartctl's scsiprint.cpp and nvmeprint.cpp
        ("sas", {"scsi_self_test_0": {"code": {"value": 1}, "result": {"value": 15}}}, True, False),
        ("sas", {"scsi_self_test_0": {"code": {"value": 2}, "result": {"value": 7}}}, False, True),
        ("sas", {"scsi_self_test_0": {"code": {"value": 2}, "result": {"value": 1}}}, False, False),
        ("nvme", {"nvme_self_test_log": {"current_self_test_operation": {"value": 2}}}, True, False),
        ("nvme", {"nvme_self_test_log": {"table": [{"self_test_result": {"value": 7}}]}}, False, True),
    ],
)
def test_the_logs_of_sas_and_nvme(name, log, testing, failed):
    smart = disk_that_says(recorded(name) | log).smart
    assert (smart.is_testing, bool(smart.failed_test), smart.hours_since_tests is None) == (testing, failed, False)


@pytest.mark.parametrize("text", ["", "=======> UNRECOGNIZED OPTION: json", "[]", "null", '{"smart_status": 1}'])
def test_other_text_is_no_verdict(text):
    assert parse_smart(text, 1).passed is None


def test_the_name_of_a_disk_has_no_escapes():
    assert "\x1b" not in str(disk_that_says(recorded("sas") | {"model_name": "a\x1b[2J\nb"}))
