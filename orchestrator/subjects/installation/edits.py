"""Tells how a cluster.toml differs from the one that the nodes' supervisors have."""

from __future__ import annotations

import re
from collections.abc import Iterator

from attrs import fields_dict

from orchestrator.config import Config
from orchestrator.subjects.installation.in_force import keys_as_shown
from orchestrator.subjects.installation.settings import settings_files
from orchestrator.subjects.versions.section import VersionsSection
from states.model.change import Change

TOLD_ELSEWHERE = re.compile(r"\[(share|export|quota|samba|nfs|ssh)[].]")
"""What the nodes' own files and quotas show, and what belongs to one machine."""
KEPT_FOR = re.compile(r"keep_\w+|audit_days|recycle_days")
PROTECTIONS = {
    r"\[versions]": "No more versions are taken.",
    r"\[witness]": "The witness no longer decides which node may go on alone.",
    r"\[backup]\n(?:\w.*\n)*?repository = ": "No more backups are made.",
}


def describe_edits(config: Config, in_force: str) -> Iterator[Change]:
    """`in_force`: the text of the nodes' cluster.toml. Raises ConfigError if a file that `config` names is missing."""
    wanted = settings_files(config)[0].content.decode()
    for pattern, words in PROTECTIONS.items():
        if re.search(f"(?m)^{pattern}", in_force) and not re.search(f"(?m)^{pattern}", wanted):
            yield Change(words, needs_consent=True)
    if config.versions is not None and "\n[versions]\n" not in in_force:
        yield Change("The pair takes versions from now on.")
    old, new = _values(in_force), _values(wanted)
    for heading, key in {**old, **new}:
        (had, had_shown), (has, has_shown) = (one.get((heading, key), ("", "")) for one in (old, new))
        if had == has or TOLD_ELSEWHERE.match(heading) or f"\n{heading}\n" not in wanted + "\n[backup]\n":
            continue
        how = "is no longer set" if not has else "changes" if has_shown == had_shown else f"becomes {has_shown}"
        deletes = bool(KEPT_FOR.fullmatch(key)) and _keeps_less(heading, key, had, has)
        yield Change(f"`{key}` in {heading} {how}.{' What is older is deleted.' * deletes}", needs_consent=deletes)
    for heading in dict.fromkeys(heading for heading, _ in old if f"\n{heading}\n" not in wanted):
        if heading.startswith("[backup_to.") and heading.count(".") == 1:
            yield Change(f"No more backups are made to {heading}.", needs_consent=True)
        elif not TOLD_ELSEWHERE.match(heading) and heading not in ("[versions]", "[witness]", "[backup]"):
            yield Change(f"{heading} is gone from cluster.toml.")


def _values(text: str) -> dict[tuple[str, str], tuple[str, str]]:
    """Return each value as it is written and as it may be shown, by its heading and key."""
    found = {}
    for line, shown in keys_as_shown(text):
        name, _, value = line.partition(" = ")
        heading, _, key = name.rpartition(" ")
        found[heading, key] = value, shown.partition(" = ")[2]
    return found


def _keeps_less(heading: str, key: str, old: str, new: str) -> bool:
    """A key that is left out has its default. For backups that is 0, which keeps all."""
    if heading != "[versions]":
        return bool(new) and (not old or float(new) < float(old))
    default = str(fields_dict(VersionsSection)[key].default)
    return float(new or default) < float(old or default)
