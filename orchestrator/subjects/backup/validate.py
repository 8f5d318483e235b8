"""The mistakes in [backup] and each [backup_to.NAME]."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config.sections import Config
from states.subjects.backup.place import section_of_place


def mistakes(config: Config) -> Iterator[str]:
    """Yield each as `key: what was expected`."""
    if config.backup_to and not config.backup.repository:
        yield "backup_to: these are further places, so the first one was expected in [backup]"
    if config.backup.restore_from not in ("", *config.backup_to):
        yield f"backup.restore_from: the NAME of a [backup_to.NAME] was expected, found {config.backup.restore_from!r}"
    taken = set[tuple[str, str]]()
    for place, section in config.backup_places.items():
        at = section_of_place(place)
        yield from (at + one.removeprefix("backup") for one in section.problems(config.mounts))
        if section.node not in ("", *config.storage_nodes):
            yield f"{at}.node: one of {', '.join(config.storage_nodes)} was expected, found {section.node!r}"
        if (section.node, section.repository) in taken and section.repository.startswith(
            ("/", "sftp:", "rest:", "s3:")
        ):
            yield f"{at}.repository: a place of its own was expected. Disks that take turns need only one section"
        taken.add((section.node, section.repository))
    for place, section in config.backup_to.items():
        if not re.fullmatch(r"\w[\w-]{0,31}", place, re.ASCII):
            yield f"backup_to: names of up to 32 letters, digits, - and _ were expected, found {place!r}"
        if section.restore or section.restore_from:
            yield f"backup_to.{place}: `restore` and `restore_from` were expected in [backup]"
