"""Runs on a node, as root: places files below a mount that clients use.

A request is one line of JSON on stdin, followed by the data of its files. The answer is JSON on stdout.

Clients may change any name at any moment. So each folder is opened from the one above it, never by a path and never
through a link. A new file or folder is completed in a folder that only root can enter. It then gets its name from a
call that fails if the name is taken.

It needs only Python 3.7.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import grp
import hashlib
import itertools
import json
import os
import pwd
import re
import stat
import struct
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from enum import Enum
from typing import Any

from orchestrator.subjects.placing.file_rights import FileRights, set_rights, unless_attribute_is_missing

ACCESS_ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"
GRANTING_ATTRIBUTES = (ACCESS_ACL, DEFAULT_ACL, "security.NTACL", "security.capability")
ACL_HEADER, ACL_ENTRY = struct.pack("<I", 2), struct.Struct("<HHI")
ACL_OWNER, ACL_USER, ACL_OWNING_GROUP, ACL_GROUP, ACL_MASK, ACL_OTHER = 1, 2, 4, 8, 16, 32
EVERYBODY, ROOT = ("other", 0), ("user", 0)
OPEN_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
RENAME_NOREPLACE = 1
RECORD, RECORD_SLOT = "record", struct.Struct("<Q")
READ_BYTES = 1 << 20
LONGEST_NAME_BYTES, LONGEST_EXTENSION, SHORTEST_STEM = 255, 16, 12
LONGEST_PATH_CHARACTERS = 240
"""Many Windows programs open no path above 259 characters, and the server's name is part of it."""
NOT_IN_WINDOWS_NAMES = re.compile('[\x00-\x1f<>:"/\\\\|?*\ud800-\udfff]')
WINDOWS_DEVICE = re.compile(r"(con|prn|aux|nul|com\d|lpt\d) *\.", re.IGNORECASE)
FATAL_ERRORS = (errno.ENOSPC, errno.EIO, errno.EROFS)
"""They would hit every further file, too."""


class PlacingAction(Enum):
    """What becomes of a name."""

    NEW = "new"
    BESIDE = "beside"
    EQUAL = "equal"
    EARLIER = "earlier"
    LEFT_OUT = "left-out"
    FAILED = "failed"


class Reason(Enum):
    """Why a file does not get its saved rights, or is not placed at all."""

    ACLS_NOT_SAVED = "acls-not-saved"
    FOLDER_NOT_SAVED = "folder-not-saved"
    ACLS_NOT_SUPPORTED = "acls-not-supported"
    ACCOUNTS_CHANGED = "accounts-changed"
    FOLDER_IS_WIDER = "folder-is-wider"
    RIGHTS_DIFFER = "rights-differ"
    OWNER_UNKNOWN = "owner-unknown"
    SERVER_STATE = "server-state"
    SPECIAL_FILE = "special-file"
    INCOMPLETE = "incomplete"
    OTHER_FILE_SYSTEM = "other-file-system"
    CHECKSUM = "checksum"
    SYSTEM_ERROR = "system-error"


class NotPlacedError(Exception):
    """One name cannot be placed. The others can."""

    def __init__(self, reason: Reason, detail: str = "") -> None:
        super().__init__(reason, detail)
        self.reason, self.detail = reason, detail


class CannotWorkError(Exception):
    """Nothing can be placed. The message is for the user."""


# -- names -------------------------------------------------------------------------------------------------------------


def name_to_try(folder: str, name: str, label: str, attempt: int, *, is_folder: bool = False) -> str:
    """Return the name that a file or folder gets at this attempt. Attempt 0 is `name` itself. Later names have the
    label before the extension, and Windows can open them."""
    if not attempt:
        return name
    stem, extension = NOT_IN_WINDOWS_NAMES.sub("_", name).rstrip(". "), ""
    found = re.search(rf"(?<=.)(\.tar)?\.[^. ]{{1,{LONGEST_EXTENSION}}}$", stem)
    if found and not is_folder:
        stem, extension = stem[: found.start()], found[0]
    if WINDOWS_DEVICE.match(stem):
        stem = f"_{stem}"
    ending = f" ({NOT_IN_WINDOWS_NAMES.sub('_', label)}{f', {attempt}' if attempt > 1 else ''}){extension}"
    stem = stem[: max(SHORTEST_STEM, LONGEST_PATH_CHARACTERS - len(folder) - len(ending) - 1)]
    return (stem.encode()[: LONGEST_NAME_BYTES - len(ending.encode())].decode(errors="ignore") + ending).lstrip()


def fold_case(name: str) -> str:
    """Fold the case of a name letter by letter, as Windows and Samba compare names. `str.casefold` would also make "ss"
    of a sharp s."""
    folded = name.casefold()
    if len(folded) == len(name):
        return folded
    return "".join(letter.casefold() if len(letter.casefold()) == 1 else letter for letter in name)


def join(folder: str, name: str) -> str:
    """Join a folder and a name into a path below the mount. The mount's own path is empty."""
    return f"{folder}/{name}" if folder else name


# -- rights ------------------------------------------------------------------------------------------------------------


class Rights:
    """Owner, mode and extended attributes. `doubt`: why they cannot be trusted."""

    def __init__(
        self, user: int, group: int, mode: int, attributes: dict[str, bytes], doubt: Reason | None = None
    ) -> None:
        self.user, self.group, self.mode, self.attributes, self.doubt = user, group, mode, attributes, doubt

    @classmethod
    def from_json(cls, given: dict[str, Any]) -> Rights:
        """Build the rights from their JSON form in the request."""
        attributes = {name: bytes.fromhex(value) for name, value in given["attributes"].items()}
        return cls(given["user"], given["group"], given["mode"], attributes, given["doubt"] and Reason(given["doubt"]))

    @classmethod
    def of_open_file(cls, handle: int) -> Rights:
        """Read the rights of an open file, with only those attributes that give rights."""
        found, attributes = os.fstat(handle), {}
        for name in GRANTING_ATTRIBUTES:
            with unless_attribute_is_missing():
                attributes[name] = os.getxattr(handle, name)
        return cls(found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode), attributes)

    def is_same(self, other: Rights) -> bool:
        """Whether owner, group, mode and attributes are equal. Attributes that give no rights do not count."""
        return (self.user, self.group, self.mode) == (other.user, other.group, other.mode) and all(
            self.attributes.get(name) == other.attributes.get(name) for name in GRANTING_ATTRIBUTES
        )

    def apply(self, handle: int, *, owner_only: bool) -> None:
        """Give these rights to an open file or folder, and remove the rights that it has inherited."""
        mode, attributes = self.mode, self.attributes
        if owner_only:
            mode &= 0o2700 if stat.S_ISDIR(os.fstat(handle).st_mode) else 0o700
            attributes = {name: value for name, value in attributes.items() if name not in GRANTING_ATTRIBUTES}
        set_rights(handle, FileRights(self.user, self.group, mode, attributes))

    def audience(self, bits: int) -> tuple[set[tuple[str, int]], set[tuple[str, int]]]:
        """The users and groups that have one of these permission bits, and those that an entry excludes."""
        acl = self.attributes.get(ACCESS_ACL)
        entries = [(ACL_OWNER, self.mode >> 6, 0), (ACL_OWNING_GROUP, self.mode >> 3, 0), (ACL_OTHER, self.mode, 0)]
        if acl is not None:
            entries = list(ACL_ENTRY.iter_unpack(acl[len(ACL_HEADER) :]))
        mask = next((granted for tag, granted, _ in entries if tag == ACL_MASK), 7)
        allowed: set[tuple[str, int]] = set()
        excluded: set[tuple[str, int]] = set()
        for tag, granted, number in entries:
            account = {
                ACL_OWNER: ("user", self.user),
                ACL_USER: ("user", number),
                ACL_OWNING_GROUP: ("group", self.group),
                ACL_GROUP: ("group", number),
                ACL_OTHER: EVERYBODY,
            }.get(tag, ROOT)
            effective = granted if tag in (ACL_OWNER, ACL_OTHER) else granted & mask
            (allowed if effective & bits else excluded).add(account)
        # An entry of a group can only withhold what everybody else has.
        excluded = {one for one in excluded - allowed if one[0] == "user" or EVERYBODY in allowed}
        return allowed - {ROOT}, excluded - {ROOT}

    def lets_pass(self, allowed: set[tuple[str, int]], excluded: set[tuple[str, int]]) -> bool:
        """True if this whole audience can enter a folder with these rights, whoever is in which group."""
        entering, kept_out = self.audience(1)
        return (EVERYBODY in entering or allowed <= entering) and kept_out <= excluded

    def is_exposed_without(self, folder: Rights) -> bool:
        """True if a file with these rights relied on that folder to keep somebody other than its owner out."""
        allowed, excluded = self.audience(7)
        others = allowed - {("user", self.user)}
        return bool(others) and not folder.lets_pass(others, excluded)


# -- contents ----------------------------------------------------------------------------------------------------------


@contextmanager
def opened(name: str, flags: int, folder: int | None = None) -> Iterator[int]:
    """A file descriptor for the length of the block."""
    handle = os.open(name, flags, 0o600, dir_fd=folder)
    try:
        yield handle
    finally:
        os.close(handle)


def read_range(handle: int, offset: int, length: int) -> Iterator[bytes]:
    """Yield a range of a file in pieces."""
    for at in range(offset, offset + length, READ_BYTES):
        yield os.pread(handle, min(READ_BYTES, offset + length - at), at)


def has_contents(handle: int, file: dict[str, Any]) -> bool:
    """True if the ranges of `file` have its checksum, and everything between them is zeros."""
    if os.fstat(handle).st_size != file["size"]:
        return False
    digest, end = hashlib.sha256(), 0
    for offset, length in (*file["ranges"], (file["size"], 0)):
        if not is_zeros(handle, end, offset):
            return False
        for piece in read_range(handle, offset, length):
            digest.update(piece)
        end = offset + length
    return bool(digest.hexdigest() == file["sha256"])


def is_zeros(handle: int, start: int, end: int) -> bool:
    """Whether a file has only zeros from `start` to `end`. Holes are not read."""
    while start < end:
        try:
            start = os.lseek(handle, start, os.SEEK_DATA)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            return True
        piece = os.pread(handle, max(0, min(READ_BYTES, end - start)), start)
        if piece.count(0) != len(piece):
            return False
        start += READ_BYTES
    return True


def rename_without_replacing(source_folder: int, source: str, folder: int, name: str) -> None:
    """Rename an entry, and raise FileExistsError if the new name is taken. `os.rename` would replace an empty
    folder."""
    rename = ctypes.CDLL(None, use_errno=True).renameat2
    if rename(source_folder, os.fsencode(source), folder, os.fsencode(name), RENAME_NOREPLACE):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


# -- folders -----------------------------------------------------------------------------------------------------------


class Folder:
    """A folder of the mount. `handle`: None for one that a preview only imagines. `saved_path`: the folder of the
    source that it stands for. `stricter`: the saved rights of this folder and those above it, if fewer could enter them
    than can now. `times`: those that it gets back after a change, if we made it."""

    def __init__(self, handle: int | None, path: str, saved_path: str, stricter: tuple[Rights, ...]) -> None:
        self.handle, self.path, self.saved_path, self.stricter = handle, path, saved_path, stricter
        self.times: tuple[int, int] | None = None
        self.changed = False
        self._by_folded_name: dict[str, str] | None = None

    def find(self, name: str) -> str | None:
        """The entry of this name, or one that differs only in case: Windows could open only one of the two."""
        if self._has(name):
            return name
        if self._by_folded_name is None:
            listed = [] if self.handle is None else os.listdir(self.handle)  # noqa: PTH208 - it has no path
            self._by_folded_name = {fold_case(one): one for one in listed}
        similar = self._by_folded_name.get(fold_case(name))
        return similar if similar is not None and self._has(similar) else None

    def _has(self, name: str) -> bool:
        if self.handle is None:
            return False
        try:
            os.lstat(name, dir_fd=self.handle)
        except FileNotFoundError:
            return False
        return True

    def note_new_entry(self, name: str) -> None:
        """Note that this run has made an entry in the folder."""
        self.changed = True
        if self._by_folded_name is not None:
            self._by_folded_name[fold_case(name)] = name

    def close(self) -> None:
        """Flush new entries to the disk, and close the folder."""
        if self.handle is not None:
            if self.changed and self.times is not None:
                os.utime(self.handle, ns=self.times)
            if self.changed:
                os.fsync(self.handle)
            os.close(self.handle)


class Workroom:
    """A folder in the mount's state folder. It has the files that have no name yet, and the record of what was placed.

    The record has a slot for each number of a name. That of a file holds the attempt at which it was placed, plus one.
    That of a folder holds its inode."""

    def __init__(self, top: int, request: dict[str, Any], *, create: bool) -> None:
        self.handle = self.record = -1
        try:
            with closing_handle(self._enter(top, request["state_folder"], 0o755, create)) as state:
                self.handle = self._enter(state, request["workroom"], 0o700, create)
            self.record = os.open(RECORD, os.O_RDWR | os.O_CREAT if create else os.O_RDONLY, 0o600, dir_fd=self.handle)
        except FileNotFoundError:
            if create:
                raise
        except (NotADirectoryError, PermissionError) as error:
            raise CannotWorkError(
                f"{request['mount']}/{request['state_folder']} has to be a folder that only root can change, and "
                f"{request['workroom']} in it one that only root can enter"
            ) from error
        if create:
            fcntl.flock(self.record, fcntl.LOCK_EX)  # a call whose connection broke may still be running

    @staticmethod
    def _enter(parent: int, name: str, mode: int, create: bool) -> int:
        if create:
            with suppress(FileExistsError):
                os.mkdir(name, mode, dir_fd=parent)
        handle = os.open(name, OPEN_FOLDER, dir_fd=parent)
        found = os.fstat(handle)
        if found.st_uid != os.geteuid() or found.st_mode & 0o777 & ~mode or found.st_dev != os.fstat(parent).st_dev:
            raise PermissionError
        return handle

    def close(self) -> None:
        """Close the workroom, and so release the lock."""
        for handle in {self.record, self.handle} - {-1}:
            os.close(handle)

    def recorded(self, number: int) -> int:
        """Return the value in a name's slot of the record, or 0 if nothing was placed."""
        slot = os.pread(self.record, RECORD_SLOT.size, number * RECORD_SLOT.size) if self.record >= 0 else b""
        return int.from_bytes(slot, "little")

    def write_record(self, number: int, value: int) -> None:
        """Write a value into a name's slot of the record. The value is on the disk at the end of the request."""
        os.pwrite(self.record, RECORD_SLOT.pack(value), number * RECORD_SLOT.size)

    def bytes_so_far(self, name: str) -> int:
        """Return the size of a file that an earlier call has begun. Return 0 if the file has a name in the mount,
        because then it belongs to a client."""
        if self.handle < 0:
            return 0
        try:
            found = os.lstat(name, dir_fd=self.handle)
        except FileNotFoundError:
            return 0
        return found.st_size if found.st_nlink == 1 and stat.S_ISREG(found.st_mode) else 0

    def discard(self, name: str) -> None:
        """Remove a file or an empty folder from the workroom, if it is there."""
        with suppress(FileNotFoundError):
            is_folder = stat.S_ISDIR(os.lstat(name, dir_fd=self.handle).st_mode)
            (os.rmdir if is_folder else os.unlink)(name, dir_fd=self.handle)

    def discard_all(self) -> None:
        """Remove everything from the workroom except the record."""
        for name in os.listdir(self.handle) if self.handle >= 0 else ():  # noqa: PTH208 - it has no path
            if name != RECORD:
                self.discard(name)


@contextmanager
def closing_handle(handle: int) -> Iterator[int]:
    """`closing` for a file descriptor."""
    try:
        yield handle
    finally:
        os.close(handle)


class Mount:
    """One request for one mount. Without `writes` it changes nothing, and only says what would happen."""

    def __init__(self, request: dict[str, Any], *, writes: bool) -> None:
        top = os.open(request["mount"], os.O_RDONLY | os.O_DIRECTORY)
        if os.fstat(top).st_dev != request["device"]:
            raise CannotWorkError(f"{request['mount']} is no longer mounted")
        self.request, self.writes = request, writes
        self.rights = [Rights.from_json(one) for one in request["rights"]]
        self.workroom = Workroom(top, request, create=writes)
        self.results: list[dict[str, Any]] = []
        self.open_folders = [Folder(top, "", "", self._stricter_rights(top, ""))]

    def close(self) -> None:
        """Close the open folders and the workroom. Everything that was placed is on the disk afterwards."""
        while self.open_folders:
            self.open_folders.pop().close()
        if self.writes:
            os.fsync(self.workroom.record)
        self.workroom.close()

    def report(
        self, number: int, action: PlacingAction, path: str = "", reason: Reason | None = None, **more: Any
    ) -> None:
        """Add the result for one name to the answer. `path`: where the name is now."""
        self.results.append(
            {"number": number, "action": action.value, "path": path, "reason": reason and reason.value, **more}
        )

    @contextmanager
    def reporting_failure(self, *names: tuple[int, str]) -> Iterator[None]:
        """Report a failure in the block as the result for these names, unless the failure is fatal."""
        try:
            yield
        except NotPlacedError as error:
            for number, _ in names:
                self.report(number, PlacingAction.FAILED, reason=error.reason, detail=error.detail)
        except OSError as error:
            if error.errno in FATAL_ERRORS:
                raise
            for number, _ in names:
                self.report(number, PlacingAction.FAILED, reason=Reason.SYSTEM_ERROR, detail=error.strerror)

    def enter(self, saved_path: str) -> Folder:
        """Open and return the mount's folder that stands for a saved path. Missing folders are made. The folders above
        it stay open."""
        while not f"{saved_path}/".startswith(join(self.open_folders[-1].saved_path, "")):
            self.open_folders.pop().close()
        for name in saved_path.split("/")[len(self.open_folders) - 1 :] if saved_path else ():
            self.open_folders.append(self._enter_below(self.open_folders[-1], name))
        return self.open_folders[-1]

    def _enter_below(self, parent: Folder, name: str) -> Folder:
        saved_path, attempt = join(parent.saved_path, name), 0
        saved = self.request["folders"][saved_path]
        while True:
            wanted = name_to_try(parent.path, name, self.request["label"], attempt, is_folder=True)
            found = parent.find(wanted)
            try:
                if found is None:
                    return self._make_folder(parent, wanted, saved_path, attempt)
                handle = os.open(found, OPEN_FOLDER, dir_fd=parent.handle)
            except FileExistsError:  # a client was faster
                continue
            except NotADirectoryError:  # also a link to a folder
                attempt += 1
                continue
            if os.fstat(handle).st_dev != self.request["device"]:
                os.close(handle)
                raise NotPlacedError(Reason.OTHER_FILE_SYSTEM, join(parent.path, found))
            stricter = parent.stricter + self._stricter_rights(handle, saved_path)
            folder = Folder(handle, join(parent.path, found), saved_path, stricter)
            if self.workroom.recorded(saved["number"]) == os.fstat(handle).st_ino:
                folder.times = saved["times"] and tuple(saved["times"])
            return folder

    def _stricter_rights(self, handle: int, saved_path: str) -> tuple[Rights, ...]:
        saved = self.rights[self.request["folders"][saved_path]["rights"]]
        if saved.doubt in (Reason.ACLS_NOT_SAVED, Reason.FOLDER_NOT_SAVED):
            return ()
        return () if saved.lets_pass(*Rights.of_open_file(handle).audience(1)) else (saved,)

    def _make_folder(self, parent: Folder, name: str, saved_path: str, attempt: int) -> Folder:
        saved = self.request["folders"][saved_path]
        rights, unnamed = self.rights[saved["rights"]], str(saved["number"])
        if rights.doubt is Reason.OWNER_UNKNOWN:
            raise NotPlacedError(rights.doubt, self.request["rights"][saved["rights"]]["user_name"])
        folder = Folder(None, join(parent.path, name), saved_path, parent.stricter)
        folder.times = saved["times"] and tuple(saved["times"])
        if self.writes and parent.handle is not None:
            self.workroom.discard(unnamed)
            os.mkdir(unnamed, 0o700, dir_fd=self.workroom.handle)
            with opened(unnamed, OPEN_FOLDER, self.workroom.handle) as handle:
                rights.apply(handle, owner_only=rights.doubt is not None)
                os.fsync(handle)
                self.workroom.write_record(saved["number"], os.fstat(handle).st_ino)
                rename_without_replacing(self.workroom.handle, unnamed, parent.handle, name)
                folder.handle, folder.changed = os.dup(handle), True
            parent.note_new_entry(name)
        self.report(saved["number"], PlacingAction.BESIDE if attempt else PlacingAction.NEW, folder.path, rights.doubt)
        return folder

    def stage(self, file: dict[str, Any], data: memoryview) -> None:
        """Write these pieces of a file in the workroom. With its last piece, it is checked and gets its rights."""
        name, room, rights = unnamed_file(file), self.workroom.handle, self.rights[file["rights"]]
        if not (file["continues"] and self.workroom.bytes_so_far(name)):
            self.workroom.discard(name)
        if file["kind"] == "link":
            os.symlink(file["target"], name, dir_fd=room)
            os.chown(name, rights.user, rights.group, dir_fd=room, follow_symlinks=False)
            os.utime(name, ns=tuple(file["times"]), dir_fd=room, follow_symlinks=False)
            return
        with opened(name, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, room) as handle:
            for offset, length in file["pieces"]:
                piece, data = data[:length], data[length:]
                while piece:
                    piece = piece[os.pwrite(handle, piece, offset + length - len(piece)) :]
            if file["ends"]:
                os.ftruncate(handle, file["size"])
                if not has_contents(handle, file):
                    self.workroom.discard(name)
                    raise NotPlacedError(Reason.CHECKSUM)
                rights.apply(handle, owner_only=rights.doubt is not None)
                os.utime(handle, ns=tuple(file["times"]))
            os.posix_fadvise(handle, 0, 0, os.POSIX_FADV_DONTNEED)  # starts the writing, so that files share a flush

    def place(self, file: dict[str, Any], number: int, saved_path: str) -> None:
        """Give a staged file one of its names, unless that name has the same contents already."""
        above, _, name = saved_path.rpartition("/")
        folder, rights, label = self.enter(above), self.rights[file["rights"]], self.request["label"]
        earlier = self.workroom.recorded(number)
        found = folder.find(name_to_try(folder.path, name, label, earlier - 1)) if earlier else None
        if found is not None:  # its owner may have worked on it since
            self.report(number, PlacingAction.EARLIER, join(folder.path, found))
            return
        for attempt in itertools.count():
            wanted = name_to_try(folder.path, name, label, attempt)
            found = folder.find(wanted)
            if found is None:
                try:
                    reason = self._link(file, folder, wanted)
                except FileExistsError:  # a client was faster
                    found = wanted
                else:
                    if self.writes:
                        self.workroom.write_record(number, attempt + 1)
                    so_far = self.workroom.bytes_so_far(unnamed_file(file))
                    action = PlacingAction.BESIDE if attempt else PlacingAction.NEW
                    self.report(number, action, join(folder.path, wanted), reason, bytes_so_far=so_far)
                    return
            theirs = rights_if_equal(folder, found, file, rights)
            if theirs is not None:
                reason = None if rights.doubt or theirs.is_same(rights) else Reason.RIGHTS_DIFFER
                self.report(number, PlacingAction.EQUAL, join(folder.path, found), reason)
                return

    def _link(self, file: dict[str, Any], folder: Folder, name: str) -> Reason | None:
        """Link a staged file into a folder. Return why only its owner can open the file, if that is so."""
        rights, unnamed, room = self.rights[file["rights"]], unnamed_file(file), self.workroom.handle
        if rights.doubt is Reason.OWNER_UNKNOWN:
            raise NotPlacedError(rights.doubt, self.request["rights"][file["rights"]]["user_name"])
        reason = None
        if file["kind"] == "file":
            reason = rights.doubt or (
                Reason.FOLDER_IS_WIDER if any(map(rights.is_exposed_without, folder.stricter)) else None
            )
        if self.writes:
            if reason is Reason.FOLDER_IS_WIDER:
                with opened(unnamed, os.O_RDONLY, room) as handle:
                    rights.apply(handle, owner_only=True)
                    os.fsync(handle)
            os.link(unnamed, name, src_dir_fd=room, dst_dir_fd=folder.handle, follow_symlinks=False)
            folder.note_new_entry(name)
        return reason


def unnamed_file(file: dict[str, Any]) -> str:
    """Return the name that a file has in the workroom."""
    return str(file["number"])


def rights_if_equal(folder: Folder, name: str, file: dict[str, Any], saved: Rights) -> Rights | None:
    """The rights of this entry, if it has the contents of `file`. A device or a pipe is never opened."""
    with opened(name, os.O_PATH | os.O_NOFOLLOW, folder.handle) as entry:
        found = os.fstat(entry)
        if file["kind"] == "link":
            return saved if stat.S_ISLNK(found.st_mode) and os.readlink("", dir_fd=entry) == file["target"] else None
        if not stat.S_ISREG(found.st_mode) or found.st_size != file["size"]:
            return None
        with opened(f"/proc/self/fd/{entry}", os.O_RDONLY | os.O_NOATIME) as handle:
            return Rights.of_open_file(handle) if has_contents(handle, file) else None


# -- the calls ---------------------------------------------------------------------------------------------------------


def describe(request: dict[str, Any]) -> dict[str, Any]:
    """Describe the mount, and return the uids and gids that the request's users and groups have on this node."""
    users, groups, has_acls = {}, {}, True
    for name in request["users"]:
        with suppress(KeyError):
            users[name] = pwd.getpwnam(name).pw_uid
    for name in request["groups"]:
        with suppress(KeyError):
            groups[name] = grp.getgrnam(name).gr_gid
    with opened(request["mount"], os.O_RDONLY | os.O_DIRECTORY) as top:
        device, room = os.fstat(top).st_dev, os.fstatvfs(top)
        is_mounted = os.stat("..", dir_fd=top).st_dev != device
        try:
            os.getxattr(top, ACCESS_ACL)
        except OSError as error:
            has_acls = error.errno != errno.EOPNOTSUPP
    return {
        "device": device,
        "is_mounted": is_mounted,
        "has_acls": has_acls,
        "block_bytes": room.f_frsize,
        "total_bytes": room.f_blocks * room.f_frsize,
        "free_bytes": room.f_bavail * room.f_frsize,
        "free_inodes": room.f_favail if room.f_files else None,
        "users": users,
        "groups": groups,
    }


def place_all(mount: Mount, files: list[dict[str, Any]]) -> None:
    """Make each folder among these files, and place each name of the other files."""
    for file in files:
        for number, path in file["names"]:
            with mount.reporting_failure((number, path)):
                if file["kind"] == "folder":
                    mount.enter(path)
                else:
                    mount.place(file, number, path)
        if mount.writes:
            mount.workroom.discard(unnamed_file(file))


def preview(request: dict[str, Any]) -> list[dict[str, Any]]:
    """Return what `place` would do now, and change nothing."""
    with closing(Mount(request, writes=False)) as mount:
        place_all(mount, request["files"])
    return mount.results


def place(request: dict[str, Any]) -> list[dict[str, Any]]:
    """Stage the request's files with the data from stdin, and give the complete ones their names. No file gets a name
    before its data is on the disk. A file that does not end here waits for the next call."""
    data = memoryview(sys.stdin.buffer.read())
    if len(data) != sum(length for file in request["files"] for _, length in file["pieces"]):
        raise CannotWorkError("the files did not arrive completely")
    with closing(Mount(request, writes=True)) as mount:
        staged = []
        try:
            for file in request["files"]:
                length = sum(length for _, length in file["pieces"])
                with mount.reporting_failure(*file["names"]):
                    if file["kind"] != "folder":
                        mount.stage(file, data[:length])
                    staged.append(file)
                data = data[length:]
            for file in staged:
                if file["kind"] == "file":
                    with opened(unnamed_file(file), os.O_RDONLY, mount.workroom.handle) as handle:
                        os.fsync(handle)
            place_all(mount, [file for file in staged if file["ends"]])
        except OSError as error:
            if error.errno == errno.ENOSPC:  # clients need the room
                mount.workroom.discard_all()
            raise
    return mount.results


def clean_up(request: dict[str, Any]) -> list[dict[str, Any]]:
    """Remove the files that calls have left in the workroom."""
    with closing(Mount(request, writes=False)) as mount:
        if mount.workroom.record >= 0:
            fcntl.flock(mount.workroom.record, fcntl.LOCK_EX)
            mount.workroom.discard_all()
    return []


def main() -> None:
    """Run the request from stdin and print the answer. Exit with 1 and a sentence on stderr if the request as a whole
    fails."""
    os.umask(0o022)
    request = json.loads(sys.stdin.buffer.readline())
    call = {"describe": describe, "preview": preview, "place": place, "clean_up": clean_up}[request["call"]]
    try:
        json.dump(call(request), sys.stdout)
    except CannotWorkError as error:
        sys.exit(str(error))
    except OSError as error:
        sys.exit(f"{request['mount']}: {error.strerror}")
