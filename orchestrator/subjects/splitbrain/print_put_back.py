"""What `splitbrain put-back` will do or has done, for people and as JSON. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from orchestrator.subjects.placing.files import FileKind, Placement
from orchestrator.subjects.placing.on_node import PlacingAction, Reason
from orchestrator.subjects.splitbrain.put_back import PreparedVolume
from states.model.size_format import format_size

LISTED_NAMES = 10
HEADINGS = {
    # before, and afterwards
    PlacingAction.NEW: ("To be put back", "Put back"),
    PlacingAction.BESIDE: ("To be put beside what has that name now", "Put beside what has that name now"),
    PlacingAction.EQUAL: ("Skipped, because the contents are equal",) * 2,
    PlacingAction.EARLIER: ("Put back by an earlier run",) * 2,
    PlacingAction.LEFT_OUT: ("Left out",) * 2,
    PlacingAction.FAILED: ("Cannot be put back", "Not put back"),
}
REASONS = {
    Reason.ACLS_NOT_SAVED: "for the owner alone, because an earlier release did not save the ACLs",
    Reason.FOLDER_NOT_SAVED: "for root alone, because an earlier release did not save the rights of the folder",
    Reason.ACLS_NOT_SUPPORTED: "for the owner alone, because the file system is mounted without ACLs",
    Reason.ACCOUNTS_CHANGED: "for the owner alone, because a user or group is gone or has another number",
    Reason.FOLDER_IS_WIDER: "for the owner alone, because more people can enter a folder above now",
    Reason.RIGHTS_DIFFER: "but the saved rights differ from the present ones, which stay",
    Reason.OWNER_UNKNOWN: "because the owner is no user here (to add one: orchestrate user add NAME)",
    Reason.SERVER_STATE: "because the server's own state (users, passwords, locks) is never put back",
    Reason.SPECIAL_FILE: "because devices and pipes are never put back",
    Reason.INCOMPLETE: "because only the changed parts were saved (see: orchestrate splitbrain extract --help)",
    Reason.OTHER_FILE_SYSTEM: "because another file system is mounted on a folder above",
    Reason.CHECKSUM: "because the checksum was wrong on the node (type the same again)",
    Reason.SYSTEM_ERROR: "because of an error on the node",
}
OWNER_ONLY_HINT = "To let others in, set the rights as usual: in Windows, or with chmod or setfacl on the node."


def put_back_lines(volume: PreparedVolume, placements: Sequence[Placement], *, done: bool) -> Iterator[str]:
    """Yield the lines of the report on one file system. Each outcome lists at most LISTED_NAMES names."""
    mount, source = volume.preview.mount, volume.saved.source
    yield f"{mount.path} on {mount.node}, files of {volume.saved.manifest.victim.node}:"
    for action, headings in HEADINGS.items():
        for reason in (None, *Reason):
            if group := [one for one in placements if one.action is action and one.reason is reason]:
                yield f"  {headings[done]}{f', {REASONS[reason]}' if reason else ''}: {count_in_words(group)}"
                needs_no_list = reason is Reason.SERVER_STATE or (reason is None and not group[0].is_written)
                yield from () if needs_no_list else _name_lines(group)
    if any(one.is_written and one.reason for one in placements):
        yield f"  {OWNER_ONLY_HINT}"
    if done:
        return
    if source.removed_names:
        yield f"  Names that {source.saved.victim} had deleted or renamed stay as they are: {source.removed_names}"
    yield from (f"  The archive may lack files: {_printable(why)}" for why in source.saved.unmapped)
    if volume.preview.to_send:
        needed, free = format_size(volume.preview.needed_bytes / 1024), format_size(mount.free_bytes / 1024)
        yield f"  Room: {needed} needed, {free} free"


def count_in_words(placements: Sequence[Placement]) -> str:
    """Count the files and folders in words, such as "2 files and 1 folder"."""
    folders = sum(one.kind is FileKind.FOLDER for one in placements)
    counts = (len(placements) - folders, "file"), (folders, "folder")
    return " and ".join(f"{count} {word}{'s' * (count != 1)}" for count, word in counts if count) or "nothing"


def _name_lines(group: Sequence[Placement]) -> Iterator[str]:
    for one in group[:LISTED_NAMES]:
        name = (one.placed_as or one.path) + "/" * (one.kind is FileKind.FOLDER)
        yield _printable(f"    {name}{f' ({one.detail})' if one.detail else ''}")
    if len(group) > LISTED_NAMES:
        yield f"    ... and {len(group) - LISTED_NAMES} more (--json lists all)"


def _printable(text: str) -> str:
    return "".join(letter if letter.isprintable() else letter.encode("unicode_escape").decode() for letter in text)


def put_back_as_json(volume: PreparedVolume, placements: Sequence[Placement]) -> dict[str, Any]:
    """Return the report on one file system in JSON form."""
    mount = volume.preview.mount
    return {
        "node": mount.node,
        "mount": mount.path,
        "needed_bytes": volume.preview.needed_bytes,
        "free_bytes": mount.free_bytes,
        "files": [
            {
                "path": one.path,
                "kind": one.kind.value,
                "action": one.action.value,
                "placed_as": one.placed_as or None,
                "reason": one.reason and one.reason.value,
                "detail": one.detail or None,
            }
            for one in placements
        ],
    }
