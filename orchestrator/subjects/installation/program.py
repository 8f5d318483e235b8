"""This program and the libraries that it runs with, as files for a node. So a node needs no internet and no pip.

Of compiled modules only those are taken that every Python 3 loads. cryptography has one. A node that cannot load it
gets a wheel's (`wheels.py`).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from importlib import metadata, util
from pathlib import Path

from orchestrator.commit import COMMIT_FILE, source_commit
from orchestrator.errors import ConfigError
from orchestrator.subjects.installation.archive import PackedFile, content_digest, pack
from orchestrator.subjects.installation.wheels import LIBRARY, files_of_wheel

DISTRIBUTION = "drbd-orchestrate"
OWN_PACKAGES = ("orchestrator", "states")
NOT_COPIED = frozenset({"cffi", "pip"})
"""The node has its own cffi, which is compiled for one version of Python. It has nothing to download."""
DIGEST_FILE = "program-digest"
TOP = Path(__file__).parents[3]


@cache
def program_digest() -> str:
    """Changes with our own files, and with the version of a library. A node's copy has the digest of its original."""
    if (TOP / DIGEST_FILE).exists():
        return (TOP / DIGEST_FILE).read_text().strip()
    versions = (PackedFile(name, one.version.encode()) for name, one in sorted(_libraries().items()))
    return content_digest((*_files_of_module("orchestrator"), *_files_of_module("states"), *versions))


@cache
def packed_program(wheel: Path | None = None) -> bytes:
    """All that a node needs in one folder of its PYTHONPATH. `wheel`: its cryptography. Raises ConfigError."""
    files = list(_program_files(wheel))
    # a node may use its own cryptography instead
    names = "".join(f"{one.name}\n" for one in files if not one.name.startswith(LIBRARY))
    return pack((*files, PackedFile("file-list", names.encode())))


def _program_files(wheel: Path | None) -> Iterator[PackedFile]:
    yield PackedFile(DIGEST_FILE, program_digest().encode())
    yield (commit := PackedFile(f"orchestrator/{COMMIT_FILE}", source_commit().encode()))
    for name in OWN_PACKAGES:
        yield from (file for file in _files_of_module(name) if file.name != commit.name)
    for name, library in {DISTRIBUTION: _distribution(DISTRIBUTION), **_libraries()}.items():
        if name == LIBRARY and wheel is not None:
            yield from files_of_wheel(wheel)
            continue
        modules = () if name == DISTRIBUTION else _top_level_modules(name, library)
        about = f"{name.replace('-', '_')}-{library.version}.dist-info"
        yield PackedFile(f"{about}/METADATA", _metadata_text(library).encode())
        yield PackedFile(f"{about}/top_level.txt", "\n".join(modules).encode())
        yield PackedFile(f"{about}/WHEEL", (library.read_text("WHEEL") or "").encode())
        for module in modules:
            yield from _certificate_files() if module == "certifi" else _files_of_module(module)


def _certificate_files() -> Iterator[PackedFile]:
    """A distribution's certifi only names a file of this machine. The node gets that file with a module that finds it."""
    import certifi

    authorities = Path(certifi.where())
    if authorities.parent == Path(certifi.__file__).parent or not authorities.exists():
        yield from _files_of_module("certifi")
    else:
        yield PackedFile("certifi/cacert.pem", authorities.read_bytes())
        yield PackedFile("certifi/__init__.py", b'def where():\n    return __path__[0] + "/cacert.pem"\n')


def _distribution(name: str) -> metadata.Distribution:
    try:
        return metadata.distribution(name)
    except metadata.PackageNotFoundError:
        raise ConfigError(
            f"on_nodes: the Python package {name} is not installed here, so its libraries cannot be found\n"
            "  next: in the folder with pyproject.toml, type: pip install ."
        ) from None


def _metadata_text(library: metadata.Distribution) -> str:
    needs = "".join(f"Requires-Dist: {line}\n" for line in library.requires or ())
    return f"Metadata-Version: 2.1\nName: {library.name}\nVersion: {library.version}\n{needs}"


@cache
def _libraries() -> dict[str, metadata.Distribution]:
    """All that we need, directly or not. One that is not installed is for another system or another Python."""
    found: dict[str, metadata.Distribution] = {}
    waiting = [_distribution(DISTRIBUTION)]
    while waiting:
        for requirement in waiting.pop().requires or ():
            name = re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement, maxsplit=1)[0]).lower()
            if name in found or name in NOT_COPIED or re.search(r"\bextra *==", requirement):
                continue
            library = next(iter(metadata.distributions(name=name)), None)
            if library is not None:
                found[name] = library
                waiting.append(library)
    return found


def _top_level_modules(name: str, library: metadata.Distribution) -> list[str]:
    """Debian's packages have no list of their files."""
    listed = {file.parts[0].removesuffix(".py") for file in library.files or () if file.suffix == ".py"}
    names = listed or set((library.read_text("top_level.txt") or name.replace("-", "_")).split())
    return sorted(one for one in names if one.isidentifier())


def _files_of_module(module: str) -> Iterator[PackedFile]:
    spec = util.find_spec(module)
    if spec is None or spec.origin is None:  # a compiled accelerator that a node's copy does without
        return
    origin = Path(spec.origin)
    if origin.stem != "__init__":
        yield from [PackedFile(origin.name, origin.read_bytes())] if _is_portable(origin) else []
    else:
        yield from _files_below(origin.parent, module.replace(".", "/"))


def _files_below(folder: Path, name: str) -> Iterator[PackedFile]:
    for path in sorted(folder.iterdir()):
        if path.is_dir() and path.name != "__pycache__":
            yield from _files_below(path, f"{name}/{path.name}")
        elif (
            path.is_file() and _is_portable(path) and (path.suffix == ".md" or not name.startswith("orchestrator/docs"))
        ):
            yield PackedFile(f"{name}/{path.name}", path.read_bytes())


def _is_portable(path: Path) -> bool:
    return path.suffix not in (".so", ".pyc", ".pyi") or path.name.endswith(".abi3.so")
