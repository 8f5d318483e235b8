"""Finds settings that `init` writes for a new pair and that an older cluster.toml lacks, for `check`. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.share import NEW_PAIR_SAMBA_KEYS
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, advise_decision, advise_edit

NEWER_DEFAULTS = ProblemKind("newer-samba-defaults", Severity.NOTICE)
GUESTS_AND_WINDOWS = ProblemKind("guests-and-windows", Severity.NOTICE)
WITHOUT = {
    "streams": "Windows and Macs cannot store all of a file",
    "announce": "Explorer and Finder do not list the pair",
}


def newer_default_findings(config: Config) -> Iterator[Problem]:
    """Yield notes about newer Samba keys that cluster.toml lacks, and about guest shares that make the login of Windows
    fail. A key that is written is not missing, whatever its value."""
    guests = [name for name, one in config.share.items() if one.guests]
    moves = bool(config.server_name and config.samba_addresses)
    applies = {"announce": moves}
    lacking = [key for key in NEW_PAIR_SAMBA_KEYS if getattr(config.samba, key) is None and applies.get(key, True)]
    if lacking and any(one.is_managed for one in config.share.values()):
        lines = ", ".join(f"`{key} = {NEW_PAIR_SAMBA_KEYS[key]}`" for key in lacking)
        yield Problem(
            NEWER_DEFAULTS,
            "samba",
            "cluster.toml lacks settings that a new pair has",
            "; ".join(WITHOUT[key] for key in lacking),
            advise_edit(f"read `orchestrate explain samba`, and write into [samba]: {lines}", APPLY_CONFIG),
        )
    if (
        guests
        and config.samba.guest_fallback is not True
        and any(one.write or one.read for one in config.share.values())
    ):
        yield Problem(
            GUESTS_AND_WINDOWS,
            "samba",
            "an unknown user is taken for a guest at all shares, and Windows 11 then fails without asking for a password",
            f"guests may use {', '.join(guests)}",
            advise_decision("give those devices a user, and remove `guests`. Or have Windows log in by name", "samba"),
        )
