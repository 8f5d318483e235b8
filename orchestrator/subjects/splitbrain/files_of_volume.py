"""The saved files of an archive, as sources for the placer: one for each file system."""

from __future__ import annotations

import hashlib
import tarfile
from collections.abc import Iterator, Sequence
from decimal import Decimal

from attrs import Factory, define, evolve

from orchestrator.errors import StepFailedError
from orchestrator.subjects.placing.files import FileKind, Pieces, SourceFile
from orchestrator.subjects.placing.on_node import Reason
from orchestrator.subjects.placing.placer import Progress
from orchestrator.subjects.placing.rights import SavedRights
from orchestrator.subjects.splitbrain.extents import SECTOR_BYTES
from orchestrator.subjects.splitbrain.file_changes import FileChangeKind
from orchestrator.subjects.splitbrain.large_files import LargeFile, saved_pieces
from orchestrator.subjects.splitbrain.saved_files import FILE_LIST_NAME, SavedFiles, open_tar, translate_tar_errors

READ_BYTES = 1 << 20
NANOSECONDS_PER_SECOND = 10**9
UNKNOWN_FOLDER = SavedRights(0, 0, 0o700, doubt=Reason.FOLDER_NOT_SAVED)


@define
class FilesOfVolume:
    """The saved files of one file system, as a FileSource. `volume`: VG/LV, or "" for a file system directly on DRBD.
    `prefix`: the folder that its files have in the archive. `folders`: those whose rights are known. `removed_names`:
    how many names the victim had deleted or renamed."""

    saved: SavedFiles
    volume: str
    prefix: str
    files: list[SourceFile] = Factory(list)
    folders: dict[str, SourceFile] = Factory(dict)
    removed_names: int = 0
    _members: dict[str, tarfile.TarInfo] = Factory(dict)

    def folder(self, path: str) -> SourceFile:
        """Return the saved folder at `path`, or one for root alone if its rights are not known. See FileSource."""
        return self.folders.get(path) or SourceFile(FileKind.FOLDER, (path,), UNKNOWN_FOLDER, None)

    def read(self, files: Sequence[SourceFile]) -> Iterator[Pieces]:
        """Yield the data of each of these files from the archive. See FileSource. Raises StepFailedError if the archive
        is damaged."""
        with open_tar(self.saved.tar) as tar:
            for file in files:
                path = file.paths[0]
                if (large := self.saved.large.get(f"{self.prefix}/{path}")) is not None:
                    yield saved_pieces(large, self.saved.tar.parent)
                else:
                    yield self._pieces(tar, path) if file.kind is FileKind.FILE else ()

    def _pieces(self, tar: tarfile.TarFile, path: str) -> Iterator[tuple[int, bytes]]:
        with translate_tar_errors(self.saved.tar):
            yield from _pieces_of(tar, self._members[path])

    def without_acls(self) -> FilesOfVolume:
        """Return a copy in which all rights are doubted, for files whose ACLs were hidden when they were saved."""

        def doubted(file: SourceFile) -> SourceFile:
            return evolve(file, rights=evolve(file.rights, doubt=file.rights.doubt or Reason.ACLS_NOT_SAVED))

        folders = {path: doubted(one) for path, one in self.folders.items()}
        return evolve(self, files=[doubted(one) for one in self.files], folders=folders)

    def path_of(self, name: str) -> str | None:
        """Return the path below the mount for a name in the archive, or None if the name belongs to another file
        system."""
        return name[len(self.prefix) + 1 :] if f"{name}/".startswith(f"{self.prefix}/") else None

    def add(self, file: SourceFile, member: tarfile.TarInfo | None = None) -> None:
        """Add a file. `member`: the member of the tar archive that has its data."""
        self.files.append(file)
        if file.kind is FileKind.FOLDER:
            self.folders[file.paths[0]] = file
        if member is not None and member.isreg():
            self._members[file.paths[0]] = member


def read_saved_files(saved: SavedFiles, volume_name: str, progress: Progress) -> list[FilesOfVolume]:
    """Return the saved files of each file system. This reads the whole tar archive, and compares its checksums.
    `volume_name`: r0, or r0/1 for one of several volumes. Raises StepFailedError if the archive is damaged."""
    try:
        names = sorted({str(change["volume"]) for change in saved.changes})
        volumes = [FilesOfVolume(saved, name, name or volume_name) for name in names]
        _add_folders_above(saved, volumes)
        _add_tar_members(saved, volumes, progress)
        _add_large_files(saved, volumes)
    except (ValueError, KeyError, TypeError, AttributeError, ArithmeticError) as error:
        raise StepFailedError(f"{saved.tar.parent} is damaged: {type(error).__name__}: {error}") from error
    found = {f"{one.prefix}/{path}".rstrip("/") for one in volumes for file in one.files for path in file.paths}
    if missing := sorted(found.symmetric_difference(saved.names)):
        raise StepFailedError(f"{saved.tar.parent} is damaged: only one of its lists has {missing[0]!r}")
    return [one for one in volumes if one.files]


def _find(volumes: list[FilesOfVolume], name: str) -> tuple[FilesOfVolume, str]:
    for one in volumes:
        if (path := one.path_of(name)) is not None:
            return one, path
    raise ValueError(f"{name!r} is in none of its file systems")


def _add_folders_above(saved: SavedFiles, volumes: list[FilesOfVolume]) -> None:
    """Add the folders above the saved files, with their rights. Archives of earlier releases know only the owner and
    mode of these folders, and only if the survivor had changed them."""
    by_name = {one.volume: one for one in volumes}
    for change in saved.changes:
        volume, stat = by_name[change["volume"]], change["victim"]
        removed = change["change"] in (FileChangeKind.DELETED.value, FileChangeKind.RENAMED.value)
        volume.removed_names += removed and change["node"] == saved.victim
        if change["kind"] == "d" and stat is not None:
            user, group = map(int, stat["owner"].split(":"))
            rights = SavedRights(user, group, int(stat["mode"], 8), doubt=Reason.ACLS_NOT_SAVED)
            times = int(stat["mtime"]), int(stat["mtime"])
            volume.folders[change["path"]] = SourceFile(FileKind.FOLDER, (change["path"],), rights, times)
    for name, rights in (saved.rights or {}).items():
        if name not in saved.large:
            volume, path = _find(volumes, name)
            volume.folders[path] = evolve(volume.folder(path), rights=rights)


def _add_tar_members(saved: SavedFiles, volumes: list[FilesOfVolume], progress: Progress) -> None:
    by_name: dict[str, tuple[SourceFile, tarfile.TarInfo]] = {}
    further_paths: dict[str, list[str]] = {}
    shared: dict[SavedRights, SavedRights] = {}  # most files have the same
    with open_tar(saved.tar, progress) as tar:
        for member in tar:
            name = member.name.removeprefix("./")
            volume, path = _find(volumes, name)
            if member.islnk():
                first = member.linkname.removeprefix("./")
                if first not in by_name or volume.path_of(first) is None:
                    raise ValueError(f"{name!r} is a hard link to a file that it lacks")
                further_paths.setdefault(first, []).append(path)
                continue
            rights = SavedRights.from_tar(member)
            file = SourceFile(_kind_of(member), (path,), shared.setdefault(rights, rights), _times_of(member))
            member.pax_headers = {}  # they would take most of the memory
            by_name[name] = _with_contents(file, tar, member, saved.sums.get(name, "")), member
    for name, (file, member) in by_name.items():
        _find(volumes, name)[0].add(evolve(file, paths=(*file.paths, *further_paths.get(name, ()))), member)


def _kind_of(member: tarfile.TarInfo) -> FileKind:
    kinds = (FileKind.FILE, member.isreg()), (FileKind.FOLDER, member.isdir()), (FileKind.LINK, member.issym())
    return next((kind for kind, is_it in kinds if is_it), FileKind.SPECIAL)


def _times_of(member: tarfile.TarInfo) -> tuple[int, int]:
    """Return a member's access and modification times in nanoseconds. `member.mtime` is a float, which has no
    nanoseconds."""
    changed = member.pax_headers.get("mtime", str(member.mtime))
    accessed = member.pax_headers.get("atime", changed)
    return int(Decimal(accessed) * NANOSECONDS_PER_SECOND), int(Decimal(changed) * NANOSECONDS_PER_SECOND)


def _with_contents(file: SourceFile, tar: tarfile.TarFile, member: tarfile.TarInfo, wanted: str) -> SourceFile:
    if not member.isreg():
        return evolve(file, target=member.linkname)
    digest, end = hashlib.sha256(), 0
    for offset, piece in _pieces_of(tar, member):
        _hash_zeros(digest, offset - end)
        digest.update(piece)
        end = offset + len(piece)
    _hash_zeros(digest, member.size - end)
    if digest.hexdigest() != wanted:
        raise ValueError(f"the SHA-256 of {member.name!r} is not the one in {FILE_LIST_NAME}")
    data_bytes = sum(length for _, length in _data_ranges(member))
    return evolve(file, size=member.size, data_bytes=data_bytes, sha256=wanted, ranges=((0, member.size),))


def _hash_zeros(digest: hashlib._Hash, count: int) -> None:
    for at in range(0, count, READ_BYTES):
        digest.update(bytes(min(READ_BYTES, count - at)))


def _data_ranges(member: tarfile.TarInfo) -> list[tuple[int, int]]:
    sparse: list[tuple[int, int]] | None = member.sparse  # type: ignore[assignment]  # declared as bytes
    return [(0, member.size)] if sparse is None else sparse


def _pieces_of(tar: tarfile.TarFile, member: tarfile.TarInfo) -> Iterator[tuple[int, bytes]]:
    """Yield a member's data without its holes, each piece with its offset. This only seeks forward, because gzip would
    otherwise start again from the beginning."""
    assert tar.fileobj is not None  # noqa: S101 - the archive is open
    tar.fileobj.seek(member.offset_data)
    for offset, length in _data_ranges(member):
        for at in range(offset, offset + length, READ_BYTES):
            yield at, tar.fileobj.read(min(READ_BYTES, offset + length - at))


def _add_large_files(saved: SavedFiles, volumes: list[FilesOfVolume]) -> None:
    names_of: dict[LargeFile, list[str]] = {}
    for name, large in saved.large.items():
        names_of.setdefault(large, []).append(name)
    for large, names in names_of.items():
        without_acls = SavedRights(large.user, large.group, large.mode, doubt=Reason.ACLS_NOT_SAVED)
        ranges = tuple(large.data.byte_ranges(large.size, SECTOR_BYTES))
        file = SourceFile(
            FileKind.FILE,
            tuple(_find(volumes, name)[1] for name in names),
            (saved.rights or {}).get(names[0], without_acls),
            (large.mtime, large.mtime),
            large.size,
            sum(length for _, length in ranges),
            large.data_sha256,
            ranges,
            is_complete=not large.needs_base,
        )
        _find(volumes, names[0])[0].add(file)
