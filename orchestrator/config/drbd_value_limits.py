"""Checks values against the limits of drbd.conf(5). A bad value is never written, because drbdadm would then refuse
every resource of the node.

Limits: `drbdsetup xml-help`, and the narrower one where the tools of 8.4 and 9 differ; a test compares them with what
these said.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import ResourceSection, ResyncSection, drbd_net_settings
from states.model.connection_settings import discarding_policies

SIZES: dict[str, tuple[str, int, str, str]] = {
    # key            unit without a letter, its bytes   least    most
    "rate": ("KiB/s", 1024, "1K", "4G"),
    "c_max_rate": ("KiB/s", 1024, "250K", "4G"),
    "c_min_rate": ("KiB/s", 1024, "0", "4G"),
    "c_fill_target": ("sectors of 512 bytes", 512, "0", "512M"),
    "rs_discard_granularity": ("bytes", 1, "0", "1M"),
}
BUFFER_SIZES = dict.fromkeys(("sndbuf_size", "rcvbuf_size"), ("bytes", 1, "0", "10M"))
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


def resource_value_problems(section: ResourceSection) -> Iterator[str]:
    """Yield the values of a [resource.NAME] that DRBD would refuse, each as `key: what was expected`."""
    for key, name in (("verify_alg", section.verify_alg), ("csums_alg", section.csums_alg)):
        if not re.fullmatch(r"[A-Za-z0-9_-]*", name) or len(name) > MAX_ALGORITHM_BYTES:
            yield f"{key}: the name of a hash of at most {MAX_ALGORITHM_BYTES} characters was expected, found {name!r}"
    if section.primaries not in (0, 1, 2):
        yield f"primaries: 0, 1 or 2 was expected, found {section.primaries}"
    elif section.protocol not in ("A", "B", "C"):
        yield f'protocol: "A", "B" or "C" was expected, found {section.protocol!r}'
    elif section.primaries == 2 and section.protocol != "C":
        yield f'protocol: two Primaries need "C", found {section.protocol!r}'
    yield from _split_brain_policy_problems(section)
    yield from _shared_secret_problems(section.shared_secret)
    if section.quorum not in ("", "majority", "off"):
        yield f'quorum: "majority" or "off" was expected, found {section.quorum!r}'
    if section.on_no_quorum not in ("io-error", "suspend-io"):
        yield f'on_no_quorum: "io-error" or "suspend-io" was expected, found {section.on_no_quorum!r}'
    yield from _size_problems(section, BUFFER_SIZES)
    for text in _size_problems(section.resync, SIZES):
        yield f"resync.{text}"


def _split_brain_policy_problems(section: ResourceSection) -> Iterator[str]:
    for key, good in AFTER_SPLIT.items():
        value = getattr(section, key)
        if ONE_SIDED.fullmatch(value):
            yield (
                f"{key}: {value!r} names one side, and would mean the other one on the other node; write one of "
                f"{', '.join(good)}"
            )
        elif value not in good:
            yield f"{key}: {value!r} is no policy of drbd.conf(5) for it; write one of {', '.join(good)}"
    discards = sorted(discarding_policies(drbd_net_settings(section)))
    if discards and not section.accept_auto_discard:
        key, value = discards[0]
        yield (
            f'{key.replace("-", "_")}: {value!r} discards data by itself; write "disconnect", or accept_auto_discard = '
            "true"
        )


def _shared_secret_problems(secret: str) -> Iterator[str]:
    if any(character in secret for character in '"\n\\'):
        yield "shared_secret: one line of text without quotes and backslashes was expected"
    elif len(secret.encode()) > MAX_SECRET_BYTES:
        yield (
            f"shared_secret: at most {MAX_SECRET_BYTES - 1} bytes were expected (DRBD 8.4 takes {MAX_SECRET_BYTES}), "
            f"found {len(secret.encode())}; a letter like \u00fc has two"
        )


def _size_problems(
    section: ResourceSection | ResyncSection, limits: dict[str, tuple[str, int, str, str]]
) -> Iterator[str]:
    for key, (unit, one, least, most) in limits.items():
        text = getattr(section, key)
        if not SIZE.fullmatch(text):
            yield f"{key}: a number with K, M or G was expected, found {text!r}"
        elif not drbd_size_in_bytes(least, one) <= drbd_size_in_bytes(text, one) <= drbd_size_in_bytes(most, one):
            bare = f"; without a letter it means {unit}" if text.isdecimal() else ""
            yield f"{key}: {least} to {most} was expected, found {text!r}{bare}"


def drbd_size_in_bytes(text: str, one: int) -> int:
    """Convert a size to bytes, as DRBD does. `one`: the unit of a number without a letter, in bytes."""
    return int(text.rstrip("KMG")) * {"K": 1 << 10, "M": 1 << 20, "G": 1 << 30}.get(text[-1], one)
