"""Tells what new files of the NFS server change for its clients. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.subjects.exports.section import ONLY_NFS4_LINE, parse_exports
from states.model.change import Change


def _by_folder(text: str) -> dict[str, dict[str, set[str]]]:
    folders: dict[str, dict[str, set[str]]] = {}
    for path, client, options in parse_exports(text):
        folders.setdefault(str(path), {})[client] = set(options)
    return folders


def describe_export_changes(old_text: str, new_text: str) -> Iterator[Change]:
    """Both are texts of our file of exports."""
    old, new = _by_folder(old_text), _by_folder(new_text)
    for folder in {**old, **new}:
        if folder not in old:
            yield Change(f"The export {folder} is new.")
        elif folder not in new:
            yield Change(f"NFS clients lose the export {folder}. Its files stay.", needs_consent=True)
        else:
            for client in {**old[folder], **new[folder]}:
                yield from _client_changes(folder, client, old[folder].get(client), new[folder].get(client))


def _client_changes(folder: str, client: str, old: set[str] | None, new: set[str] | None) -> Iterator[Change]:
    who = "Every machine" if client == "*" else client
    if new is None:
        who = "Machines that its lists do not name" if client == "*" else client
        yield Change(f"{who} may no longer use the export {folder}.", needs_consent=True)
    elif old is None or "rw" in new - old:
        yield Change(f"{who} may now {'write to' if 'rw' in new else 'read'} the export {folder}.")
    elif "rw" in old - new:
        yield Change(f"{who} may no longer write to the export {folder}.", needs_consent=True)
    if old is not None and new is not None and (options := sorted((old ^ new) - {"rw", "ro"})):
        words = f"The options of the export {folder} change ({', '.join(options)}). Open files there may become stale."
        yield Change(words, needs_consent=True)


def describe_version_changes(old_exports: str, old_settings: str, new_settings: str) -> Iterator[Change]:
    """The settings are texts of our part of nfs.conf."""
    had_3, has_3 = (ONLY_NFS4_LINE not in text for text in (old_settings, new_settings))
    if any(parse_exports(old_exports)) and had_3 != has_3:
        ends = "Clients lose NFS 3. To keep it, write `version3 = true` into [nfs]."
        yield Change("NFS 3 is served, too." if has_3 else ends, needs_consent=had_3)
