"""Files and their rights, and the places of the pair's own files on a replicated disk."""

from __future__ import annotations

import base64
import errno
import os
import stat
import subprocess
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from orchestrator.subjects.placing.file_rights import FileRights, set_rights

STATE_FOLDER, LEFT_OUT = ".orchestrate", (".orchestrate", ".ctdb")
PAIR_FILE, RESTORING_FILE, RESTORED_FILE = "backup-pair", "restoring", "restored"
NOT_RESTORED_FILE = "not-restored"
IDENTITY_FILES = ("users/accounts", "users/name", "domain", PAIR_FILE)
DATABASES = (
    *(f"samba/{name}.tdb" for name in ("account_policy", "group_mapping", "share_info", "registry", "winbindd_idmap")),
    "samba/private/secrets.tdb",
    "samba/private/passdb.tdb",
)
CTDB_DATABASES = Path("/var/lib/ctdb/persistent")
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def replace_file(path: Path, data: bytes, mode: int = 0o600) -> None:
    """Write a file atomically and durably."""
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f"{path.name}.new")
    with new.open("wb") as file:
        os.fchmod(file.fileno(), mode)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    new.replace(path)
    folder = os.open(path.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def read_word(path: Path) -> str:
    """The text of a small file; "" if there is none."""
    return path.read_text().strip() if path.is_file() else ""


def run_tool(*argv: str) -> str:
    """Run a program and return its stdout. Raises OSError with the program's message if it fails."""
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(f"{argv[0]}: {done.stderr.strip() or done.stdout.strip() or done.returncode}")
    return done.stdout


def pack(data: bytes) -> str:
    """Compress and encode a file's content for JSON."""
    return base64.b64encode(zlib.compress(data)).decode()


def unpack(text: str) -> bytes:
    """The reverse of `pack`."""
    return zlib.decompress(base64.b64decode(text))


def remove(path: Path) -> None:
    """Remove a file, a link or a whole folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        run_tool("rm", "-rf", "--", str(path))  # shutil.rmtree fails in a tree that is 1,000 folders deep
    elif os.path.lexists(path):
        path.unlink()


@contextmanager
def folder_in_memory() -> Iterator[Path]:
    """Make a temporary folder in memory, for secrets. Only root can enter it."""
    with tempfile.TemporaryDirectory(prefix="orchestrate.", dir="/run") as folder:
        yield Path(folder)


def rights_of(path: Path) -> dict[str, Any]:
    """Return the owner, group, mode and extended attributes of a file. ACLs are among the attributes. The SELinux label
    is left out, because SELinux labels a file by its place."""
    found = path.lstat()
    names = set(os.listxattr(path)) - {"security.selinux"}
    attributes = {name: os.getxattr(path, name).hex() for name in sorted(names)}
    return {"owner": found.st_uid, "group": found.st_gid, "mode": stat.S_IMODE(found.st_mode), "attributes": attributes}


def can_hold_attributes(folder: Path, original: Path) -> bool:
    """Whether a file in `folder` can get the extended attributes of `original`. Without the feature ea_inode, ext4 has
    one block for all of them, and says "No space left on device" to more."""
    with tempfile.TemporaryFile(dir=folder) as file:
        try:
            for name in os.listxattr(original):  # under other names, because a file cannot take a folder's default ACL
                os.setxattr(file.fileno(), f"user.{name}"[:255], os.getxattr(original, name))
        except OSError as error:
            is_full = os.statvfs(folder).f_bavail * os.statvfs(folder).f_frsize < 1 << 20
            if is_full or error.errno not in (errno.ENOSPC, errno.E2BIG, errno.ERANGE, errno.ENOTSUP):
                raise
            return False
    return True


def restore_rights(folder: Path, rights: dict[str, Any]) -> None:
    """Give a folder the rights that `rights_of` has returned."""
    attributes = {name: bytes.fromhex(value) for name, value in rights["attributes"].items()}
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        set_rights(handle, FileRights(rights["owner"], rights["group"], rights["mode"], attributes))
    finally:
        os.close(handle)


def own_entries(top: Path) -> list[Path]:
    """What is at the top of a file system, without the server's folders."""
    return [one for one in top.iterdir() if one.name not in LEFT_OUT]


def used_bytes(top: Path) -> int:
    """Return the bytes in use on the file system of `top`."""
    found = os.statvfs(top)
    return (found.f_blocks - found.f_bfree) * found.f_frsize


def server_folder(mount: str) -> Path:
    """Return the server's own folder on a mounted file system, and make the folder if it is missing. A link is refused,
    because root must not follow a link that a user has put there."""
    folder = Path(mount, STATE_FOLDER)
    if not os.path.ismount(os.path.realpath(mount)) and f" {mount} " not in Path("/proc/self/mountinfo").read_text():
        raise OSError(f"nothing is mounted on {mount}")
    with suppress(FileExistsError):
        folder.mkdir(0o755)
    if folder.is_symlink():
        raise OSError(f"{folder} is a link")
    return folder
