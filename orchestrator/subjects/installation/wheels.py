"""Finds cryptography for a node's processor and libc. It is the only compiled library that a node gets."""

from __future__ import annotations

import platform
import re
import shlex
import zipfile
from functools import cache
from importlib import metadata
from pathlib import Path

from orchestrator.config import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.installation.archive import PackedFile
from states.subjects.installation.facts import NodePlatform

LIBRARY = "cryptography"
FOLDER = "wheels"
"""Beside cluster.toml."""
TAG_PREFIXES = {
    "glibc": ("manylinux_2_34", "manylinux_2_31", "manylinux_2_28", "manylinux2014"),
    "musl": ("musllinux_1_2",),
}
"""pip has to be given each one, because it does not derive the older ones."""


def download_command(config: Config, node: NodePlatform) -> str:
    """What fetches the wheel that the node needs; "" if it needs none, or the wheel is there."""
    if _own_library_fits(node) or _has_new_enough_package(node) or wheel_for_node(config, node) is not None:
        return ""
    tags = (f"{prefix}_{node.machine}" for prefix in TAG_PREFIXES.get(node.libc, ()))
    platforms = " ".join(shlex.join(("--platform", tag)) for tag in tags if tag_fits(tag, node))
    folder = shlex.quote(str(config.resolve_path(FOLDER).absolute()))
    return f"python3 -m pip download --no-deps --python-version 3.11 {platforms} -d {folder} {LIBRARY}=={_version()}"


def wheel_for_node(config: Config, node: NodePlatform) -> Path | None:
    """The file that takes the place of this machine's library; None if that one fits, or no file does."""
    wheels = () if _own_library_fits(node) else config.resolve_path(FOLDER).glob(f"{LIBRARY}-{_version()}-*-abi3-*.whl")
    fitting = (one for one in wheels if any(tag_fits(tag, node) for tag in one.stem.rpartition("-")[2].split(".")))
    return min(fitting, default=None)


def files_of_wheel(wheel: Path) -> list[PackedFile]:
    """Raises ConfigError."""
    try:
        with zipfile.ZipFile(wheel) as archive:
            return [PackedFile(one.filename, archive.read(one)) for one in archive.infolist() if not one.is_dir()]
    except (OSError, zipfile.BadZipFile) as error:
        raise ConfigError(f"{wheel} cannot be read: {error}\n  Delete it, then type: `orchestrate up`") from error


def tag_fits(tag: str, node: NodePlatform) -> bool:
    """Whether the node loads a module with this platform tag (PEP 600, PEP 656). A plain `linux` names no libc."""
    found = re.fullmatch(r"(many|musl)linux_(\d+_\d+)_(.+)", tag.replace("manylinux2014", "manylinux_2_17"))
    if found is None:
        return tag == f"linux_{node.machine}"
    if found[1] == "musl":
        return (node.machine, node.libc) == (found[3], "musl")
    return (node.machine, node.libc) == (found[3], "glibc") and _numbers(found[2]) <= _numbers(node.libc_version)


@cache
def _version() -> str:
    return metadata.version(LIBRARY)


@cache
def _own_library_fits(node: NodePlatform) -> bool:
    tags = re.findall(r"^Tag: .*-(\S+)$", metadata.distribution(LIBRARY).read_text("WHEEL") or "", re.MULTILINE)
    return any(tag_fits(tag, node) for tag in (".".join(tags) or f"linux_{platform.machine()}").split("."))


def _has_new_enough_package(node: NodePlatform) -> bool:
    least = re.search(rf"{LIBRARY}\W*>=([\d.]+)", " ".join(metadata.requires("asyncssh") or ()))
    return _numbers(node.cryptography) >= _numbers(least[1] if least else _version())


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", version)))
