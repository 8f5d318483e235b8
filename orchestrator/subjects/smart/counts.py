"""Reads a disk's counts of errors and of wear from smartctl's JSON. None stands for a count that the disk lacks.

The attributes of a SATA disk go by the names of smartctl's drive database, because makers reuse the numbers.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from typing import Any

from orchestrator.text.sanitize import sanitize_text

# Takes values out of smartctl's JSON. A value that is missing, or has another type, counts as not reported.


def value_at(value: Any, *keys: str) -> Any:
    """Follow the keys down."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def list_at(value: Any, *keys: str) -> list[Any]:
    """Empty if there is no list."""
    return found if isinstance(found := value_at(value, *keys), list) else []


def number_at(value: Any, *keys: str) -> int | None:
    """None if there is no whole number."""
    return found if isinstance(found := value_at(value, *keys), int) else None


def text_at(value: Any, *keys: str) -> str:
    """Return one line that is safe to print."""
    return " ".join(sanitize_text(found).split()) if isinstance(found := value_at(value, *keys), str) else ""


NVME_LOG = "nvme_smart_health_information_log"
UNREADABLE = (
    *("Current_Pending_Sector", "Pending_Sector_Count", "Total_Pending_Sectors"),
    *("Offline_Uncorrectable", "Total_Offl_Uncorrectabl", "Uncorrectable_Sector_Ct"),
)
"""Without Current_Pending_ECC_Cnt, which comes and goes on healthy SSDs of Crucial."""
UNCORRECTED = (
    *("Reported_Uncorrect", "Reported_UE_Counts", "Uncorrectable_Error_Cnt", "Uncorrectable_Err_Ct"),
    *("Uncorrectable_ECC_Ct", "Uncorrectable_ECC_Cnt", "Uncorrectable_Sectors", "Uncor_Read_Error_Ct"),
    *("Total_Unc_Read_Failures", "Lifetime_UECC_Ct"),
)
COUNTS_READS_AS_ERRORS = re.compile(r"SSDSC2[BC]W\d+A3")
"""Intel's series 520 has millions in Uncorrectable_Error_Cnt while its own statistics have no error."""
REPLACED_ID, REPLACED = 5, ("Grown_Bad_Blocks", "Grown_Bad_Block_Ct", "Later_Bad_Block_Count")
"""That number has many names, and one meaning."""
LIFE_LEFT = ("Wear_Leveling_Count", "Percent_Lifetime_Remain", "Percent_Lifetime_Used", "Perc_Rated_Life_Used")
"""The normalized value falls from 100, whatever the name says."""
LIFE_LEFT_ON_MOST = (
    *("Media_Wearout_Indicator", "SSD_Life_Left", "SSD_Life_Left_Perc", "Lifetime_Left", "Remaining_Life"),
    *("Remaining_Lifetime_Perc", "Percent_Life_Remaining", "Perc_Rated_Life_Remain", "PCT_Life_Remaining"),
    *("Lifetime_Remaining%", "Drive_Life_Remaining%", "DriveLife_Remaining%"),
)
"""On some models the value rises instead. So these count only on a disk without the standard's own indicator."""
LIFE_LEFT_IN_RAW = ("SSD_Life_Left", "Remaining_Lifetime_Perc")
"""Controllers of Phison and Silicon Motion leave the normalized value at 100."""
RISING_WEAR_ID = 230
SSD_STATISTICS_PAGE, PERCENT_USED_OFFSET = 7, 8


def attributes_of(said: Any) -> list[Any]:
    """Return the table of a SATA disk."""
    return list_at(said, "ata_smart_attributes", "table")


def unreadable_sectors(said: Any) -> int | None:
    """Sectors that the disk has neither read nor replaced."""
    return _most(*map(_raw, _named(said, UNREADABLE)))


def replaced_sectors(said: Any) -> int | None:
    """On an SSD, these are blocks."""
    numbered = (one for one in attributes_of(said) if number_at(one, "id") == REPLACED_ID)
    return _most(*map(_raw, (*numbered, *_named(said, REPLACED))), number_at(said, "scsi_grown_defect_list"))


def uncorrected_errors(said: Any) -> int | None:
    """Requests that have failed."""
    names = () if COUNTS_READS_AS_ERRORS.search(text_at(said, "model_name")) else UNCORRECTED
    ways = ("read", "write", "verify")
    scsi = (number_at(said, "scsi_error_counter_log", way, "total_uncorrected_errors") for way in ways)
    return _most(*map(_raw, _named(said, names)), number_at(said, NVME_LOG, "media_errors"), *scsi)


def percent_used(said: Any) -> int | None:
    """Of an SSD's rated writes. It can exceed 100."""
    standard = _most(
        number_at(said, NVME_LOG, "percentage_used"),
        number_at(said, "scsi_percentage_used_endurance_indicator"),
        *_percent_used_in_statistics(said),
    )
    names = LIFE_LEFT if standard is not None else (*LIFE_LEFT, *LIFE_LEFT_ON_MOST)
    return _most(standard, *map(_percent_used_by, _named(said, names)))


def _percent_used_in_statistics(said: Any) -> Iterator[int | None]:
    for page in list_at(said, "ata_device_statistics", "pages"):
        for one in list_at(page, "table") if number_at(page, "number") == SSD_STATISTICS_PAGE else ():
            if number_at(one, "offset") == PERCENT_USED_OFFSET and value_at(one, "flags", "valid"):
                yield number_at(one, "value")


def _percent_used_by(attribute: Any) -> int | None:
    """A disk that does not keep an attribute has only zeros in it."""
    left, raw = number_at(attribute, "value"), _raw(attribute)
    if left == 100 and raw and raw < 100 and text_at(attribute, "name") in LIFE_LEFT_IN_RAW:
        left = raw
    if left is None or left > 100 or not (left or raw) or number_at(attribute, "id") == RISING_WEAR_ID:
        return None
    return 100 - left


def _named(said: Any, names: Collection[str]) -> list[Any]:
    return [one for one in attributes_of(said) if text_at(one, "name") in names]


def _most(*counts: int | None) -> int | None:
    return max((one for one in counts if one is not None), default=None)


def _raw(attribute: Any) -> int | None:
    """The count as smartctl prints it. The raw value may have further counts in its upper bytes."""
    found = re.match(r"[0-9]{1,20}", text_at(attribute, "raw", "string"))
    return int(found[0]) if found else None
