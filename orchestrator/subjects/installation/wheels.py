"""Finds a build of cryptography that a node can load. It is the only compiled library that a node gets.

This machine's build does not fit a node with another processor or an older libc. It also does not fit if pip chose it
for Python 3.15, because stock servers have an older Python. Then pip downloads the same version for the node, once.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import threading
import zipfile
from importlib import metadata
from pathlib import Path

from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.installation.archive import PackedFile
from states.model.installation import NodePlatform

LIBRARY = "cryptography"
FOLDER = "wheels"
OLDEST_PYTHON = 11
"""A node has at least Python 3.11."""
TAG_PREFIXES = {
    "glibc": ("manylinux_2_34", "manylinux_2_31", "manylinux_2_28", "manylinux2014"),
    "musl": ("musllinux_1_2",),
}
"""pip has to be given each one, because it does not derive the older ones."""
DOWNLOAD_SECONDS = 120
_ONE_DOWNLOAD = threading.Lock()


def wheel_for_node(config: Config, node: NodePlatform) -> Path | None:
    """The wheel that takes the place of this machine's library; None if the node needs none. Raises ConfigError."""
    if _own_library_fits(node):
        return None
    beside_config = config.resolve_path(FOLDER).absolute()
    kept = _folder_of_installation() or beside_config
    with _ONE_DOWNLOAD:
        found = _find(beside_config, node) or _find(kept, node)
        if found or _has_new_enough_package(node):
            return found
        try:
            return download(kept, node)
        except (OSError, subprocess.SubprocessError) as error:
            said = (getattr(error, "stderr", None) or str(error)).strip().splitlines()[-1]
            by_hand = shlex.join(("python3", *_pip_arguments(Path(), node)))
            raise ConfigError(
                f"on_nodes: a node with {node.machine} and {node.libc} {node.libc_version} needs its own build of the"
                f" Python library {LIBRARY}, and the download failed: {said}\n"
                f"  On a machine that reaches PyPI, type: {by_hand}\n"
                f"  Put the downloaded file into {beside_config}, then type: `orchestrate up`"
            ) from error


def download(folder: Path, node: NodePlatform) -> Path:
    """Fetch the node's wheel into the folder, where it appears whole or not at all."""
    folder.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as partial:
        command = (sys.executable, *_pip_arguments(Path(partial), node))
        subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=DOWNLOAD_SECONDS, check=True
        )
        [wheel] = Path(partial).iterdir()
        return Path(shutil.move(wheel, folder / wheel.name))


def files_of_wheel(wheel: Path) -> list[PackedFile]:
    """Raises ConfigError."""
    try:
        with zipfile.ZipFile(wheel) as archive:
            return [PackedFile(one.filename, archive.read(one)) for one in archive.infolist() if not one.is_dir()]
    except (OSError, zipfile.BadZipFile) as error:
        raise ConfigError(f"{wheel} cannot be read: {error}\n  Delete it, then type: `orchestrate up`") from error


def tag_fits(tag: str, node: NodePlatform) -> bool:
    """Whether the node loads a wheel with this tag, such as `cp311-abi3-manylinux_2_28_x86_64` (PEP 425)."""
    found = re.fullmatch(r"cp3(\d+)-abi3-(.+)", tag)
    if found is None or int(found[1]) > OLDEST_PYTHON:
        return False
    return any(_platform_fits(platform, node) for platform in found[2].split("."))


def _platform_fits(platform: str, node: NodePlatform) -> bool:
    """PEP 600 and PEP 656. A plain `linux` names no libc."""
    found = re.fullmatch(r"(many|musl)linux_(\d+_\d+)_(.+)", platform.replace("manylinux2014", "manylinux_2_17"))
    if found is None:
        return platform == f"linux_{node.machine}"
    if found[1] == "musl":
        return (node.machine, node.libc) == (found[3], "musl")
    return (node.machine, node.libc) == (found[3], "glibc") and _numbers(found[2]) <= _numbers(node.libc_version)


def _folder_of_installation() -> Path | None:
    """In this program's own virtual environment, a wheel serves every cluster, and is removed with the program."""
    own = sys.prefix != sys.base_prefix and os.access(sys.prefix, os.W_OK)
    return Path(sys.prefix, FOLDER) if own else None


def _find(folder: Path, node: NodePlatform) -> Path | None:
    prefix = f"{LIBRARY}-{metadata.version(LIBRARY)}-"
    wheels = folder.glob(f"{prefix}*.whl")
    return min((one for one in wheels if tag_fits(one.stem.removeprefix(prefix), node)), default=None)


def _pip_arguments(folder: Path, node: NodePlatform) -> list[str]:
    platforms = (f"{prefix}_{node.machine}" for prefix in TAG_PREFIXES.get(node.libc, ()))
    return [
        *("-m", "pip", "download", "--no-deps", "--python-version", f"3.{OLDEST_PYTHON}"),
        *(f"--platform={one}" for one in platforms if _platform_fits(one, node)),
        *("-d", str(folder), f"{LIBRARY}=={metadata.version(LIBRARY)}"),
    ]


def _own_library_fits(node: NodePlatform) -> bool:
    """A distribution's package may have no tags."""
    tags = re.findall(r"^Tag: (\S+)$", metadata.distribution(LIBRARY).read_text("WHEEL") or "", re.MULTILINE)
    return any(tag_fits(tag, node) for tag in tags) if tags else node.machine == os.uname().machine


def _has_new_enough_package(node: NodePlatform) -> bool:
    least = re.search(rf"{LIBRARY}\W*>=([\d.]+)", " ".join(metadata.requires("asyncssh") or ()))
    return _numbers(node.cryptography) >= _numbers(least[1] if least else metadata.version(LIBRARY))


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", version)))
