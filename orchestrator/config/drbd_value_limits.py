"""What drbd.conf(5) takes: a value that drbdadm refuses makes it refuse every resource of the node, so none is ever
written.

Limits: `drbdsetup xml-help`, and the narrower one where the tools of 8.4 and 9 differ; a test compares them with what
these said.
"""

from __future__ import annotations

import re

from orchestrator.config.sections import ResourceSection, ResyncSection, drbd_net_settings
from states.model.connection_settings import discarding_policies

NUMBERS: dict[str, tuple[int, int]] = {
    "minor": (0, 1048575),
    "port": (1, 65535),
    "ping_timeout": (1, 300),
    "connect_deadline": (1, 86400),
    "stall_after": (1, 86400),
}
RESYNC_NUMBERS = {"c_plan_ahead": (0, 300), "max_buffers": (32, 131072)}
SIZES: dict[str, tuple[str, int, str, str]] = {
    # key            unit without a letter, its bytes   least    most
    "rate": ("KiB/s", 1024, "1K", "4G"),
    "c_max_rate": ("KiB/s", 1024, "250K", "4G"),
    "c_min_rate": ("KiB/s", 1024, "0", "4G"),
    "c_fill_target": ("sectors of 512 bytes", 512, "0", "512M"),
}
SIZE = re.compile(r"([0-9]+)([KMG]?)")
MAX_SECRET_BYTES, MAX_ALGORITHM_BYTES = 64, 63
"""Bytes. DRBD 9 takes one less of a secret: rule `secret-fits`."""
AFTER_SPLIT: dict[str, tuple[str, ...]] = {
    "after_sb_0pri": (
        "disconnect",
        "discard-younger-primary",
        "discard-older-primary",
        "discard-zero-changes",
        "discard-least-changes",
    ),
    "after_sb_1pri": ("disconnect", "consensus", "discard-secondary", "call-pri-lost-after-sb", "violently-as0p"),
    "after_sb_2pri": ("disconnect", "call-pri-lost-after-sb", "violently-as0p"),
}
ONE_SIDED = re.compile(r"discard-(local|remote|node-.*)")


def resource_value_problems(section: ResourceSection) -> list[str]:
    """What DRBD would not take of a [resource.NAME], each as `key: what was expected`."""
    found = [_out_of_range_problem(key, getattr(section, key), *limits) for key, limits in NUMBERS.items()]
    found += [
        _verify_alg_problem(section.verify_alg),
        _protocol_or_primaries_problem(section),
        *_split_brain_policy_problems(section),
        _shared_secret_problem(section.shared_secret),
        *_quorum_problems(section),
    ]
    return [text for text in (*found, *_resync_problems(section.resync)) if text]


def _out_of_range_problem(key: str, value: float, low: int, high: int) -> str:
    return "" if low <= value <= high else f"{key}: a number from {low} to {high} was expected, found {value}"


def _verify_alg_problem(name: str) -> str:
    if re.fullmatch(r"[A-Za-z0-9_-]*", name) and len(name) <= MAX_ALGORITHM_BYTES:
        return ""
    return f"verify_alg: the name of a hash of at most {MAX_ALGORITHM_BYTES} characters was expected, found {name!r}"


def _protocol_or_primaries_problem(section: ResourceSection) -> str:
    if section.primaries not in (0, 1, 2):
        return f"primaries: 0, 1 or 2 was expected, found {section.primaries}"
    if section.protocol not in ("A", "B", "C"):
        return f'protocol: "A", "B" or "C" was expected, found {section.protocol!r}'
    return (
        f'protocol: two Primaries need "C", found {section.protocol!r}'
        if section.primaries == 2 and section.protocol != "C"
        else ""
    )


def _quorum_problems(section: ResourceSection) -> list[str]:
    wrong = (
        []
        if section.quorum in ("", "majority", "off")
        else [f'quorum: "majority" or "off" was expected, found {section.quorum!r}']
    )
    if section.on_no_quorum not in ("io-error", "suspend-io"):
        wrong.append(f'on_no_quorum: "io-error" or "suspend-io" was expected, found {section.on_no_quorum!r}')
    return wrong


def _split_brain_policy_problems(section: ResourceSection) -> list[str]:
    found = []
    for key, good in AFTER_SPLIT.items():
        value = getattr(section, key)
        if ONE_SIDED.fullmatch(value):
            found.append(
                f"{key}: {value!r} names one side, and would mean the other one on the other node; write one of "
                f"{', '.join(good)}"
            )
        elif value not in good:
            found.append(f"{key}: {value!r} is no policy of drbd.conf(5) for it; write one of {', '.join(good)}")
    discards = sorted(discarding_policies(drbd_net_settings(section)))
    if discards and not section.accept_auto_discard:
        key, value = discards[0]
        found.append(
            f'{key.replace("-", "_")}: {value!r} discards data by itself; write "disconnect", or accept_auto_discard = '
            "true"
        )
    return found


def _shared_secret_problem(secret: str) -> str:
    if any(character in secret for character in '"\n\\'):
        return "shared_secret: one line of text without quotes and backslashes was expected"
    length = len(secret.encode())
    what = (
        f"shared_secret: at most {MAX_SECRET_BYTES - 1} bytes were expected (DRBD 8.4 takes {MAX_SECRET_BYTES}), found "
        f"{length}"
    )
    return f"{what}; a letter like \u00fc has two" if length > MAX_SECRET_BYTES else ""


def _resync_problems(section: ResyncSection) -> list[str]:
    found = [_out_of_range_problem(key, getattr(section, key), *limits) for key, limits in RESYNC_NUMBERS.items()]
    for key, (unit, one, least, most) in SIZES.items():
        text = getattr(section, key)
        if not SIZE.fullmatch(text):
            found.append(f"{key}: a number with K, M or G was expected, found {text!r}")
        elif not drbd_size_in_bytes(least, one) <= drbd_size_in_bytes(text, one) <= drbd_size_in_bytes(most, one):
            bare = f"; without a letter it means {unit}" if text.isdecimal() else ""
            found.append(f"{key}: {least} to {most} was expected, found {text!r}{bare}")
    return [f"resync.{text}" for text in found if text]


def drbd_size_in_bytes(text: str, one: int) -> int:
    """A size as DRBD reads it. `one`: bytes that a number without a letter counts."""
    return int(text.rstrip("KMG")) * {"K": 1 << 10, "M": 1 << 20, "G": 1 << 30}.get(text[-1], one)
