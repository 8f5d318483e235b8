"""The victim's image again: an archive applied to a base.

The base is the survivor's image as it was when the victim's blocks were saved (a backup, a snapshot, a copy; none is
needed for an archive of the whole device). It may differ only in the saved blocks: everything else is checked before
anything is written, so that nothing ever becomes a silent mixture of the two. Of a large disk only samples are checked, if
the user agrees. It can be broken off and done again at any moment. Blocking.
"""

from __future__ import annotations

import errno
import fcntl
import hashlib
import os
import shlex
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.errors import ConfigError, RefusedError, StepFailedError
from orchestrator.subjects.splitbrain.archive import Archive
from orchestrator.subjects.splitbrain.extents import Extents
from states.model.goal import Refused
from states.model.usual_errors import way_on

READ_BYTES = 4 * 1024 * 1024
"""Bytes read at once."""
WRITE_BYTES = 64 * 1024
"""Bytes written at once. Where all of them are zero already, a hole in an image file stays one."""

ProgressCallback = Callable[[str, int, int], None]
"""What is being done, bytes so far, bytes in all."""


def restore_victim_image(archive: Archive, target: Path, told: ProgressCallback, *, trust_copy: bool = False) -> bool:
    """Make the device or image file `target` the victim's image; False: it was already. `target` may be longer than the
    image (DRBD's metadata is behind it): the rest is left alone. `trust_copy`: samples of the base are enough.

    Raises RefusedError (rule restore-on-its-base) if the target is not the base this archive is for, is too short or in
    use; DamagedArchiveError; ConfigError where it cannot be opened; StepFailedError if what is there in the end is not
    the image.
    """
    manifest = archive.manifest
    _refuse_if_base_cannot_be_checked(archive, target, trust_copy=trust_copy)
    others = manifest.sampled or Extents.whole_device(manifest.size) - manifest.saved
    wanted = manifest.base_sha256 or manifest.sample_sha256
    with _open_exclusively(target) as handle:
        length = os.lseek(handle, 0, os.SEEK_END)
        if length < manifest.size:
            raise _restore_refused_error(
                archive,
                target,
                f"{target} has {length} bytes, and the image has {manifest.size}",
                f"truncate -s {manifest.size} {target}"
                if manifest.covers_whole_disk
                else "name a device or file that is large enough",
            )
        blocks, base = _hash_saved_and_other_blocks(handle, manifest.size, manifest.saved, others, told)
        if base != wanted:
            raise _restore_refused_error(
                archive,
                target,
                f"outside the saved blocks {target} has sha256 {base}, and {manifest.survivor.node} had {wanted}",
                f"name a copy of {manifest.resource} on {manifest.survivor.node} from the time of the archive. "
                "Nothing was written",
            )
        if blocks == manifest.data_sha256:
            return False
        archive.verify(lambda done: told("checking the archive", done, manifest.saved_bytes))
        _write_saved_blocks(handle, archive, told)
        now = _hash_saved_and_other_blocks(handle, manifest.size, manifest.saved, others, told)
    if now != (manifest.data_sha256, wanted):
        raise StepFailedError(
            f"{target} does not hold the image of {manifest.victim.node}, although it was written. Either a disk or "
            f"the memory "
            "is failing, or another program writes to it."
        )
    return True


def _refuse_if_base_cannot_be_checked(archive: Archive, target: Path, *, trust_copy: bool) -> None:
    manifest = archive.manifest
    if not manifest.base_sha256 and not manifest.sampled:
        raise _restore_refused_error(
            archive,
            target,
            "it was made with --no-image, so nobody could notice a wrong copy of the other blocks",
            f"orchestrate splitbrain extract {archive.folder} --all --to FOLDER",
        )
    if manifest.sampled and not trust_copy:
        again = shlex.join(("orchestrate", "splitbrain", "restore", str(archive.folder), "--to", str(target)))
        raise _restore_refused_error(
            archive,
            target,
            "only samples of this large disk can be compared, so a copy from another time may pass and be damaged",
            f"if it is a copy of {manifest.survivor.node} from between the split and the recovery: {again} --trust-copy",
        )


@contextmanager
def _open_exclusively(target: Path) -> Iterator[int]:
    """For us alone: a device that is mounted or has a holder, and a file that another restore has, are refused."""
    try:
        handle = os.open(target, os.O_RDWR | (os.O_EXCL if target.is_block_device() else 0))
    except OSError as error:
        if error.errno == errno.EBUSY:
            raise _target_in_use_error(target) from error
        raise ConfigError(f"restore to {target}: {os.strerror(error.errno or 0)}") from error
    try:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise _target_in_use_error(target) from error
        yield handle
    except OSError as error:
        cure = (
            "make room"
            if error.errno in (errno.ENOSPC, errno.EDQUOT)
            else way_on(str(error), "choose a target that can be written")
        )
        raise StepFailedError(
            f"{target} is not restored: {os.strerror(error.errno or 0)}\n  next: {cure}, then type the same command "
            "again"
        ) from error
    finally:
        os.close(handle)


def _hash_saved_and_other_blocks(
    handle: int, size: int, saved: Extents, others: Extents, told: ProgressCallback
) -> tuple[str, str]:
    """sha256 of the saved blocks' places, and of `others`, from one reading."""
    blocks, base = hashlib.sha256(), hashlib.sha256()
    spans = [(offset, length, True) for offset, length in saved.byte_ranges(size)]
    spans += [(offset, length, False) for offset, length in others.byte_ranges(size)]
    done, total = 0, sum(length for _, length, _ in spans)
    for offset, length, is_saved in sorted(spans):
        at = offset
        while at < offset + length:
            data = os.pread(handle, min(READ_BYTES, offset + length - at), at)
            if not data:
                raise StepFailedError(f"the target ended at byte {at}, while it was read")
            (blocks if is_saved else base).update(data)
            at += len(data)
            done += len(data)
            told("checking the image", done, total)
    return blocks.hexdigest(), base.hexdigest()


def _write_saved_blocks(handle: int, archive: Archive, told: ProgressCallback) -> None:
    """Write the saved blocks to their places; on the disk when it returns."""
    manifest = archive.manifest
    waiting, done = bytearray(), 0
    pieces = archive.read_chunks()
    for offset, length in manifest.saved.byte_ranges(manifest.size):
        at, end = offset, offset + length
        while at < end:
            if not waiting:
                waiting += next(pieces)
            piece = bytes(waiting[: min(WRITE_BYTES, end - at)])
            same = piece.count(0) == len(piece) and os.pread(handle, len(piece), at) == piece
            written = len(piece) if same else os.pwrite(handle, piece, at)
            del waiting[:written]
            at += written
            done += written
            told("writing the saved blocks", done, manifest.saved_bytes)
    os.fsync(handle)


def _target_in_use_error(target: Path) -> RefusedError:
    return RefusedError(
        Refused(
            "restore-on-its-base",
            f"restore to {target}",
            f"{target} is in use",
            "unmount it, or end the program that uses it",
        )
    )


def _restore_refused_error(archive: Archive, target: Path, evidence: str, remedy: str) -> RefusedError:
    what = f"restore {archive.manifest.resource} to {target}"
    return RefusedError(Refused("restore-on-its-base", what, evidence, remedy))
