"""A place is where backups go. That of [backup] has the name "", and each [backup_to.NAME] has its NAME."""

from __future__ import annotations


def section_of_place(place: str) -> str:
    """The heading of its section, without the brackets. It is also the subject of its alarms."""
    return f"backup_to.{place}" if place else "backup"


def place_option(place: str) -> tuple[str, ...]:
    """The words that make a command of `backups` mean this place."""
    return ("--place", place) if place else ()
