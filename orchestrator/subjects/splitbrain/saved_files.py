"""The victim's changed files as files: `files.tar.gz` and `files.json` in the folder of an archive, and taking them out
again.

In the tar archive a file is below its volume, VG/LV/path, or below the resource's name where there is no LVM. It is a
plain one: `tar --acls --xattrs -xzf files.tar.gz` works without this program. files.json has the report and each file's
SHA-256. Large files are not in the tar archive: see large_files.py. Their rights are in files.json, and so are those of
the folders above the saved files.
"""

from __future__ import annotations

import gzip
import hashlib
import io
import json
import os
import shutil
import stat
import tarfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import IO, Any, cast

import anyio
from attrs import Factory, frozen

from orchestrator.durable_files import write_atomically
from orchestrator.errors import OrchestrateError, StepFailedError
from orchestrator.node.script_runner import NodeScriptRunner
from orchestrator.run.progress_listener import ProgressListener, SilentProgressListener
from orchestrator.subjects.placing.rights import SavedRights
from orchestrator.subjects.splitbrain.archive import Archive, translate_disk_errors
from orchestrator.subjects.splitbrain.extents import SECTOR_BYTES
from orchestrator.subjects.splitbrain.file_changes import FileChange, FileReport
from orchestrator.subjects.splitbrain.file_tree_parser import TreeError, gunzip
from orchestrator.subjects.splitbrain.large_files import LARGE_FOLDER, LargeFile, save_large_file, write_large_file
from orchestrator.subjects.splitbrain.node_disk import (
    STALL_SECONDS,
    WALK_TIMEOUT_SECONDS,
    CannotInspectError,
    InspectionRequest,
    NodeDisk,
)
from orchestrator.subjects.splitbrain.save_blocks import progress_callback

TAR, FILE_LIST_NAME = "files.tar.gz", "files.json"
PARTS_SUFFIX = ".changed-parts"
"""Ends the name of a large file that has only its changed parts, and holes between them."""


class NoSuchFileError(OrchestrateError):
    """What was asked for is not in the archive, is there more than once, or there is something in its way."""

    code = 2


@frozen
class SavedFiles:
    """What was saved. `sums`: name in the tar archive -> SHA-256, of the regular files. `names`: all that was saved.
    `unmapped`: what could not be looked into, and why: files may be missing. `rights`: of the large files, and of the
    folders above what was saved; None in an archive of a release up to 0.3.0. `victim`, `changes`: from the report."""

    tar: Path
    names: tuple[str, ...]
    sums: dict[str, str]
    unmapped: tuple[str, ...] = ()
    large: dict[str, LargeFile] = Factory(dict)
    rights: dict[str, SavedRights] | None = None
    victim: str = ""
    changes: tuple[dict[str, Any], ...] = ()

    @classmethod
    def from_folder(cls, folder: Path) -> SavedFiles:
        """Read the list of saved files in an archive's folder. Raises NoSuchFileError if the folder has no saved
        files."""
        try:
            data = json.loads((folder / FILE_LIST_NAME).read_text())
            large = {name: LargeFile.from_json(one) for name, one in dict(dict(data).get("large", {})).items()}
            rights = {name: SavedRights.from_json(one) for name, one in data.get("rights", {}).items()}
            return cls(
                folder / TAR,
                tuple(data["names"]),
                dict(data["sha256"]),
                tuple(data["report"]["unmapped"]),
                large,
                rights if "rights" in data else None,
                data["report"].get("victim", ""),
                tuple(data["report"].get("changes", ())),
            )
        except FileNotFoundError as error:
            raise NoSuchFileError(
                f"{folder}: no saved files by name, only blocks\n"
                f"  To see how the disk is restored from them: orchestrate splitbrain show {folder}"
            ) from error
        except (OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            raise NoSuchFileError(f"{folder}: no saved files: {error}") from error

    def matching_names(self, path: str) -> list[str]:
        """The names in the tar archive that PATH can mean."""
        wanted = path.strip("/")
        return [name for name in self.names if name == wanted] or [
            name for name in self.names if wanted in (name.partition("/")[2], name.partition("/")[2].partition("/")[2])
        ]

    def find_unique_name(self, path: str) -> str:
        """The name in the tar archive of PATH: that itself, or a path below a mount point if only one volume has it."""
        found = self.matching_names(path)
        if len(found) != 1:
            why = f"was saved more than once: {', '.join(found)}" if found else "is not among the saved files"
            large = f"\n  To list the large ones: orchestrate splitbrain show {self.tar.parent}" if self.large else ""
            raise NoSuchFileError(f"{path} {why}\n  To list them: tar -tzf {self.tar}{large}")
        return found[0]


async def save_changed_files(
    remote: NodeScriptRunner,
    request: InspectionRequest,
    found: FileReport,
    into: Path,
    watch: ProgressListener | None = None,
    *,
    changed_parts: bool = False,
) -> SavedFiles:
    """Save every file of `found.changes_to_save()` from the victim's view into the folder `into`. The SHA-256 of each
    file is computed on the node and again after the download. The list is written last, and without it nothing counts
    as saved.

    The victim's DRBD has to be down, or Secondary with nothing mounted. Raises StepFailedError if the view cannot be
    made, a file cannot be read there, or the checksums differ. Raises SaveFailedError if the local disk fails.
    """
    site = NodeDisk.from_request(remote, request, request.victim)
    try:
        await site.find_mounts_or_make_view()
        chosen = _names_to_save(site, found)
        large = await _save_large_files(site, found, into, watch or SilentProgressListener(), changed_parts)
        small = [(name, one) for name, one in chosen if name not in large]
        sums = await _hash_files_on_node(site, [name for name, one in small if one.file_type == "f"])
        await _download_tar(site, [name for name, _ in small], into / TAR)
        rights = await _read_rights_of_folders(site, chosen) | await _read_rights_of_large_files(site, list(large))
    except (CannotInspectError, TreeError) as why:
        raise StepFailedError(f"the changed files of {request.victim} could not be saved: {why}") from why
    finally:
        await site.remove_views()
    arrived = await anyio.to_thread.run_sync(_hash_tar_members, into / TAR)
    if wrong := sorted(name for name in sums.keys() | arrived.keys() if sums.get(name) != arrived.get(name)):
        raise StepFailedError(
            f"{len(wrong)} saved files differ from those on {request.victim}, the first is {wrong[0]!r}. Save them "
            f"again."
        )
    names = [name for name, _ in chosen]
    document = {"names": names, "sha256": sums, "report": found.as_json()}
    document["rights"] = {name: one.as_json() for name, one in rights.items()}
    if large:
        document["large"] = {name: one.as_json() for name, one in large.items()}
    with translate_disk_errors(into):
        await anyio.to_thread.run_sync(
            write_atomically, into / FILE_LIST_NAME, (json.dumps(document, indent=1) + "\n").encode()
        )
    return SavedFiles(into / TAR, tuple(names), sums, found.unmapped, large, rights)


async def _save_large_files(
    site: NodeDisk, found: FileReport, into: Path, watch: ProgressListener, changed_parts: bool
) -> dict[str, LargeFile]:
    """Save the large files, and return them by name. Hard links to one file share one saved copy."""
    by_inode: dict[tuple[str, int], LargeFile] = {}
    by_name = {}
    for name, one in _names_to_save(site, found):
        entry, sectors = one.on_victim, found.sectors_to_save(one, changed_parts=changed_parts)
        if entry is None or sectors is None:
            continue
        if (key := (one.volume, entry.inode)) not in by_inode:
            doing = f"{site.volume_name}: saving large file {len(by_inode) + 1}"
            told = progress_callback(watch, doing, sectors.size_bytes(entry.size, SECTOR_BYTES))
            told(0)
            by_inode[key] = await save_large_file(site, name, entry, sectors, into, len(by_inode), told)
        by_name[name] = by_inode[key]
    return by_name


def move_files_into_archive(archive: Archive, beside: Path) -> None:
    """Move the files that `save_changed_files` put into the folder `beside` into the archive, and note them in its
    manifest. An interrupted call can be repeated."""
    if (beside / LARGE_FOLDER).exists() and (archive.folder / LARGE_FOLDER).exists():  # saved again after a break
        shutil.rmtree(archive.folder / LARGE_FOLDER)
    for name in (LARGE_FOLDER, TAR, FILE_LIST_NAME):
        if (beside / name).exists():
            (beside / name).rename(archive.folder / name)
    if archive.manifest.files is None and (archive.folder / FILE_LIST_NAME).exists():
        saved = SavedFiles.from_folder(archive.folder)
        large = {"large": LARGE_FOLDER} if saved.large else {}
        archive.record_saved_files({"list": FILE_LIST_NAME, "tar": TAR, "count": len(saved.names), **large})
    shutil.rmtree(beside, ignore_errors=True)


def _names_to_save(site: NodeDisk, found: FileReport) -> list[tuple[str, FileChange]]:
    """Return the changes to save, sorted by their names in the view. Raises CannotInspectError if a volume of the
    report is not in the view."""
    if not site.viewed:
        raise CannotInspectError(
            "; ".join(site.unmapped)
            or f"{', '.join(one.where for one in site.mounted.values())} is mounted on {site.node}"
        )
    if missing := {one.volume for one in found.changes_to_save()} - site.mounted.keys():
        raise CannotInspectError("; ".join(site.unmapped) or f"{', '.join(sorted(missing))} is not there any more")
    # tar has no sockets
    named = (
        (f"{site.volume_folder_name(one.volume)}/{one.path}".rstrip("/"), one)
        for one in found.changes_to_save()
        if one.file_type != "s"
    )
    return sorted(named, key=lambda pair: pair[0])


async def _upload_name_list(site: NodeDisk, names: list[str]) -> None:
    await site.run_shell_function(
        ("keep_names", site.volume_key), stdin=b"".join(os.fsencode(f"./{name}") + b"\0" for name in names)
    )


async def _hash_files_on_node(site: NodeDisk, names: list[str]) -> dict[str, str]:
    if not names:
        return {}
    await _upload_name_list(site, names)
    sums = (
        gunzip(await site.pull_large_output(("sums", site.volume_key, str(STALL_SECONDS)), WALK_TIMEOUT_SECONDS))
        .decode()
        .split()
    )
    if len(sums) != len(names):
        raise CannotInspectError(f"{len(sums)} of {len(names)} files could be read")
    return dict(zip(names, sums, strict=True))


async def _download_tar(site: NodeDisk, names: list[str], into: Path) -> None:
    await _upload_name_list(site, names)
    with translate_disk_errors(into.parent):
        async with await anyio.open_file(into, "wb") as file:
            await site.download(("pack", site.volume_key), file.write)
            await file.flush()
            await anyio.to_thread.run_sync(os.fsync, file.wrapped.fileno())


async def _read_rights_of_folders(site: NodeDisk, chosen: list[tuple[str, FileChange]]) -> dict[str, SavedRights]:
    """Read the rights of the parent folders that are not saved themselves. The survivor may lack such a folder, or give
    more users access to it."""
    above = {
        str(site.volume_folder_name(one.volume) / folder)
        for _, one in chosen
        for folder in PurePosixPath(one.path).parents
    }
    names = sorted(above.difference(name for name, _ in chosen))
    if not names:
        return {}
    await _upload_name_list(site, names)
    packed = gunzip(await site.pull_large_output(("pack", site.volume_key), WALK_TIMEOUT_SECONDS))
    return await anyio.to_thread.run_sync(_rights_in_tar, packed, len(names))


async def _read_rights_of_large_files(site: NodeDisk, names: list[str]) -> dict[str, SavedRights]:
    found: dict[str, SavedRights] = {}
    for name in names:
        await _upload_name_list(site, [name])
        found |= _rights_in_tar(gunzip(await site.run_shell_function(("pack_header", site.volume_key))), 1)
    return found


def _rights_in_tar(tar: bytes, count: int) -> dict[str, SavedRights]:
    """Return the rights of the first `count` members of a tar archive. Raises CannotInspectError."""
    try:
        with _GnuTar.open(fileobj=io.BytesIO(tar), mode="r:", encoding="utf-8") as members:
            return {one.name.removeprefix("./"): SavedRights.from_tar(one) for one in islice(members, count)}
    except tarfile.TarError as error:
        raise CannotInspectError(f"the owners and ACLs of its files cannot be read: {error}") from error


def _hash_tar_members(tar: Path) -> dict[str, str]:
    """The SHA-256 of every file in a tar archive. A hard link has one under each of its names."""
    found: dict[str, str] = {}
    with open_tar(tar) as members:
        for member in members:
            name = member.name.removeprefix("./")
            if member.islnk():
                if (other := member.linkname.removeprefix("./")) in found:  # else it is another name of a symbolic link
                    found[name] = found[other]
            elif member.isreg() and (source := members.extractfile(member)) is not None:
                # typed as IO, but is a reader
                found[name] = hashlib.file_digest(cast("io.BufferedReader", source), "sha256").hexdigest()
    return found


# -- taking out --------------------------------------------------------------------------------------------------------


def extract_one_file(saved: SavedFiles, path: str, to: Path | None, base: Path | None = None) -> Path:
    """Extract one regular file, verify its checksum, and return its new path. The file keeps its mode and times, and
    for root also its owner. No existing file is overwritten. `base`: the survivor's file, if only changed parts were
    saved."""
    name = saved.find_unique_name(path)
    target = to if to is not None else Path(PurePosixPath(name).name)
    if (large := saved.large.get(name)) is not None:
        if large.needs_base and base is None:
            raise NoSuchFileError(
                f"Only the changed parts of {path} were saved.\n"
                "  next: add --base FILE, a copy of the survivor's file from between the split and the recovery"
            )
        with _naming_file_errors(target), _create_new_file(target) as file:
            write_large_file(large, saved.tar.parent, file, base)
        return target
    if name not in saved.sums:
        raise NoSuchFileError(f"{path} is no regular file. To copy everything: --all")
    with open_tar(saved.tar) as tar, _create_new_file(target) as file:
        member = next(member for member in tar if member.name.removeprefix("./") == name)
        source = tar.extractfile(member)
        assert source is not None  # noqa: S101 - it has a sum, so it is a file or a link to one
        digest = hashlib.sha256()
        while piece := source.read(1 << 16):
            digest.update(piece)
            if piece.count(0) == len(piece):  # a hole stays one: a virtual machine's disk may be larger than ours
                file.seek(len(piece), os.SEEK_CUR)
            else:
                file.write(piece)
        file.truncate()
        if digest.hexdigest() != saved.sums[name]:
            raise StepFailedError(f"{name} in {saved.tar} is damaged: its SHA-256 is not the one in {FILE_LIST_NAME}")
        file.flush()
        tar.chown(member, str(target), numeric_owner=False)  # for root only
        tar.chmod(member, str(target))  # after the owner: a new one takes the set-user-ID bit away
        tar.utime(member, str(target))
    return target


def extract_all_files(saved: SavedFiles, to: Path, *more: SavedFiles) -> int:
    """Extract and verify all files into a new or empty folder, and return the number of names. Owners are kept for
    root, ACLs are not. `more`: the saved files of further volumes."""
    if to.exists() and (not to.is_dir() or any(to.iterdir())):
        raise NoSuchFileError(f"{to} is not an empty folder")
    to.mkdir(mode=0o700, parents=True, exist_ok=True)  # what others may run or read in there was chosen on the victim
    for one in (saved, *more):
        _extract_large_files(one, to)  # first, because tar gives the folders their modes and times
        with open_tar(one.tar) as tar:
            tar.extractall(to, _safe_tar_members(tar), **TAR_FILTER_ARGUMENTS)  # noqa: S202 - every member was looked at
            files = {member.name.removeprefix("./") for member in tar.getmembers() if member.isreg() or member.islnk()}
        for name, wanted in one.sums.items():
            if name not in files or (to / name).is_symlink():
                raise StepFailedError(f"{name} is in {FILE_LIST_NAME}, and {one.tar} has no such file")
            if _hash_local_file(to / name) != wanted:
                raise StepFailedError(f"{name} in {one.tar} is damaged: its SHA-256 is not the one in {FILE_LIST_NAME}")
    return sum(len(one.names) for one in (saved, *more))


def _extract_large_files(saved: SavedFiles, to: Path) -> None:
    written: dict[int, Path] = {}
    for name, large in saved.large.items():
        target = to / f"{name}{PARTS_SUFFIX if large.needs_base else ''}"
        if "\0" in name or not target.resolve().is_relative_to(to.resolve()):
            raise StepFailedError(f"{name!r} leads out of the folder: this is not an archive of saved files")
        with _naming_file_errors(target):
            target.parent.mkdir(parents=True, exist_ok=True)
            if written.setdefault(large.number, target) != target:
                target.hardlink_to(written[large.number])
                continue
            with _create_new_file(target) as file:
                write_large_file(large, saved.tar.parent, file, None)


@contextmanager
def _naming_file_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise NoSuchFileError(f"{error.filename or path}: {error.strerror or error}") from error


def _hash_local_file(path: Path) -> str:
    """The SHA-256 of a file of ours, even if its mode lets nobody read it, as that of /etc/shadow."""
    mode = stat.S_IMODE(path.stat().st_mode)
    if not mode & stat.S_IRUSR:
        path.chmod(stat.S_IRUSR)
    try:
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    finally:
        if not mode & stat.S_IRUSR:
            path.chmod(mode)


def _tar_filter_keeping_mode(member: tarfile.TarInfo, folder: str) -> tarfile.TarInfo:
    """Apply Python's `tar_filter` to a member, but keep its mode. That filter would remove the group's write
    permission."""
    return tarfile.tar_filter(member, folder).replace(mode=member.mode, deep=False)


TAR_FILTER_ARGUMENTS: dict[str, Any] = {"filter": _tar_filter_keeping_mode} if hasattr(tarfile, "tar_filter") else {}
"""Python 3.11.4 and newer have such checks."""


def _safe_tar_members(tar: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    """Yield the members of a tar archive. Raises StepFailedError for a member that leads out of the folder, because
    this program writes no such member. A hard link to a symbolic link becomes a second symbolic link, because newer
    Pythons would link to the file that it points at."""
    links: dict[PurePosixPath, str] = {}
    for member in tar.getmembers():
        for name in (member.name, *((member.linkname,) if member.islnk() else ())):
            path = PurePosixPath(name)
            if path.is_absolute() or ".." in path.parts or links.keys() & path.parents:
                raise StepFailedError(f"{member.name!r} leads out of the folder: this is not an archive of saved files")
        if member.islnk() and PurePosixPath(member.linkname) in links:
            member.type, member.linkname = tarfile.SYMTYPE, links[PurePosixPath(member.linkname)]
        if member.issym():
            links[PurePosixPath(member.name)] = member.linkname
        yield member


class _GnuTar(tarfile.TarFile):
    """A TarFile that gives sparse files their real names. Python calls such a file `GNUSparseFile.N/...` if its name is
    long, or not ASCII."""

    def next(self) -> tarfile.TarInfo | None:
        member = super().next()
        if member is not None:
            member.name = member.pax_headers.get("GNU.sparse.name", member.name)
        return member


class _WatchedFile(io.FileIO):
    """A file that reports how far it has been read."""

    def __init__(self, path: Path, progress: Callable[[int, int], None]) -> None:
        super().__init__(path)
        self._progress, self._size = progress, os.fstat(self.fileno()).st_size

    def read(self, size: int | None = -1, /) -> bytes:
        self._progress(self.tell(), self._size)
        return super().read(size)


@contextmanager
def open_tar(path: Path, progress: Callable[[int, int], None] = lambda *_: None) -> Iterator[tarfile.TarFile]:
    """Open a gzipped tar archive. On exit, read it to its end, so that gzip verifies its own checksum."""
    with translate_tar_errors(path), _WatchedFile(path, progress) as file, gzip.open(file) as packed:
        with _GnuTar.open(fileobj=packed, mode="r:", encoding="utf-8") as tar:
            yield tar
        while packed.read(1 << 20):
            pass


@contextmanager
def translate_tar_errors(path: Path) -> Iterator[None]:
    """Turn the errors of a damaged archive into StepFailedError, and those of opening or writing a file into
    NoSuchFileError."""
    try:
        yield
    except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError, KeyError) as error:
        raise StepFailedError(f"{path} is damaged: {error}") from error
    except OSError as error:
        raise NoSuchFileError(f"{error.filename or path}: {error.strerror or error}") from error


@contextmanager
def _create_new_file(target: Path) -> Iterator[IO[Any]]:
    """Create and open a file that must not exist yet. The file is removed again after an error."""
    if os.path.lexists(target):
        raise NoSuchFileError(f"{target} exists already, and is not overwritten")
    target.touch(0o600, exist_ok=False)  # nobody else may read it before its own mode is set
    with target.open("w+b") as file:
        try:
            yield file
        except BaseException:
            target.unlink()
            raise
