"""DRBD's options for fast disks and links, which a resource file has only if cluster.toml names them. Pure."""

from __future__ import annotations

from attrs import evolve

from orchestrator.drbd.definitions.parse_dump import DEFAULTS, DefinedResource, Option

TUNING_KEYS: dict[Option, str] = {
    ("net", "max-epoch-size"): "max_epoch_size",
    ("net", "sndbuf-size"): "sndbuf_size",
    ("net", "rcvbuf-size"): "rcvbuf_size",
    ("disk", "al-extents"): "al_extents",
    ("disk", "disk-flushes"): "disk_flushes",
    ("disk", "md-flushes"): "md_flushes",
    ("disk", "rs-discard-granularity"): "resync.rs_discard_granularity",
}
"""With the key below [resource.NAME] that sets each."""
FLUSHES = (("disk", "disk-flushes"), ("disk", "md-flushes"))
FITTED_TO_THE_DISK = frozenset({"rs-discard-granularity"})
"""The kernel rounds it to what the disk can discard, so the running value cannot be compared."""
EARLIER_DEFAULTS: dict[Option, str] = {("net", "max-buffers"): "8000", ("disk", "c-max-rate"): "700M"}
"""What earlier releases wrote without a key. Such a file stays as it is."""


def with_tuning_of_own_file(
    ours: DefinedResource, mine: DefinedResource, named: frozenset[Option], *, edited: bool
) -> DefinedResource:
    """What is wanted of a file that `orchestrate` wrote (`mine`). An option whose key has left cluster.toml goes back
    to DRBD's default, unless a person has `edited` the file. `named`: the options that cluster.toml has keys for."""
    dropped = {option: DEFAULTS[option] for option in TUNING_KEYS if option in mine.options and not edited}
    kept = {
        option: value
        for option, value in EARLIER_DEFAULTS.items()
        if option in ours.options and option not in named and mine.options.get(option) == value
    }
    return evolve(ours, options={**dropped, **ours.options, **kept}) if dropped or kept else ours
