"""`lab up --kernel`: which folders and packages fit, and what is said of those that do not."""

from __future__ import annotations

import io
import subprocess
import tarfile
from pathlib import Path

import pytest

from fixtures.lab import kernel, seed
from fixtures.lab.errors import LabError
from fixtures.lab.layout import LabSpec, Layout

CONFIG = "".join(f"CONFIG_{name}=y\n" for name in kernel.NEEDED)
NO_IMAGE = Path("/nowhere/base.img")


def _folder(
    place: Path, *, program: str = "linux", version: str = "6.9.1", config: str = CONFIG, code: int = 0
) -> Path:
    """A program that answers as User-Mode Linux does, and its modules."""
    file = place / program
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(
        f"#!/bin/sh\ncase $1 in --version) echo {version} ;; --showconfig) printf '%s' '{config}' ;; esac\n"
        f"[ {code} = 0 ] || echo 'needs a newer C library' >&2\nexit {code}\n"
    )
    file.chmod(0o755)
    return place


def _modules(folder: Path) -> Path:
    folder.mkdir(parents=True)
    (folder / "modules.dep").write_text("dm.ko:\n")
    (folder / "dm.ko").write_bytes(b"module")
    (folder / "build").symlink_to("/usr/src")
    return folder


def _refusal(given: Path) -> str:
    with pytest.raises(LabError) as refused, kernel.chosen(NO_IMAGE, given):
        pass
    what, seen, advice = str(refused.value).splitlines()
    assert str(given) in what
    assert "user-mode-linux_*.deb" in advice
    return seen.strip()


def test_a_folder_as_it_was_built(tmp_path: Path) -> None:
    modules = _modules(_folder(tmp_path) / "modules/6.9.1")
    with kernel.chosen(NO_IMAGE, tmp_path) as found:
        assert found == kernel.Kernel(tmp_path / "linux", modules, "6.9.1")


def test_a_debian_package(tmp_path: Path) -> None:
    tree = _folder(tmp_path / "tree", program="usr/bin/linux.uml")
    _modules(tree / "usr/lib/uml/modules/6.9.1")
    (tree / "DEBIAN").mkdir()
    (tree / "DEBIAN/control").write_text(
        "Package: uml-next\nVersion: 1\nArchitecture: amd64\nMaintainer: a\nDescription: a\n"
    )
    package = tmp_path / "uml-next.deb"
    subprocess.run(["dpkg-deb", "--root-owner-group", "-b", tree, package], check=True, capture_output=True)
    with kernel.chosen(NO_IMAGE, package) as found:
        assert (found.version, (found.modules / "dm.ko").read_bytes()) == ("6.9.1", b"module")
    assert not found.program.exists(), "what was unpacked is gone"


def test_a_kernel_that_needs_a_newer_c_library_gets_that_of_the_image(tmp_path: Path) -> None:
    """The image has this machine's C library, and the kernel asks for a version of it that only a copy with other names
    has."""
    root, folder, here = tmp_path / "root", tmp_path / "image", Path("/usr/lib/x86_64-linux-gnu")
    for place in (folder, root / "usr/bin", root / "usr/lib/uml/modules/6.9.1", root / here.relative_to("/")):
        place.mkdir(parents=True)
    source = '#include <stdio.h>\nint main(void) { return puts("6.9.1") < 0; }'
    subprocess.run(["gcc", "-xc", "-o", tmp_path / "built", "-"], input=source, text=True, check=True)
    files = {root / "usr/bin/linux.uml": tmp_path / "built"} | {
        root / here.relative_to("/") / Path(name).name: here / Path(name).name for name in kernel.BORROWED
    }
    for target, file in files.items():
        target.write_bytes(file.read_bytes().replace(b"GLIBC_2.34\0", b"GLIBC_9.99\0"))
        target.chmod(0o755)
    assert b"GLIBC_9.99" in subprocess.run([root / "usr/bin/linux.uml"], capture_output=True).stderr
    assert kernel.take_out(root, folder) == "6.9.1"
    assert (root / "usr/lib/modules/6.9.1").is_dir()
    with kernel.chosen(folder / "base.img") as found:
        assert (found.version, found.modules) == ("6.9.1", None)


def test_what_does_not_fit_is_refused_with_what_was_seen(tmp_path: Path) -> None:
    text = tmp_path / "text.deb"
    text.write_text("no package")
    assert "no Debian package" in _refusal(text)
    (tmp_path / "empty").mkdir()
    assert _refusal(tmp_path / "empty") == "it has none of linux.uml, linux, usr/bin/linux.uml"
    assert "needs a newer C library" in _refusal(_folder(tmp_path / "newer", code=1))
    no_network = CONFIG.replace("CONFIG_UML_NET_VECTOR=y\n", "")
    assert _refusal(_folder(tmp_path / "poor", config=no_network)) == "it was built without CONFIG_UML_NET_VECTOR=y"
    _modules(_folder(tmp_path / "other") / "modules/6.9.2")
    assert "there is no folder modules/6.9.1" in _refusal(tmp_path / "other")


def test_its_modules_replace_the_images_on_the_seed_disk(tmp_path: Path) -> None:
    modules = _modules(tmp_path / "modules/6.9.1")
    layout, spec = Layout(tmp_path / "lab"), LabSpec(nodes=1)
    (node,) = spec.plan()
    layout.node(node.name).mkdir(parents=True)
    for key in (layout.key, layout.node(node.name) / "host_key"):
        seed.make_key(key, "lab")
    with tarfile.open(fileobj=io.BytesIO(seed.archive(seed.entries(layout, spec, node, "6.9.1", modules)))) as tar:
        found = [info for info in tar if "modules" in info.name]
    assert [(info.name, info.isdir()) for info in found] == [
        ("usr/lib/modules/6.9.1", True),
        ("usr/lib/modules/6.9.1/dm.ko", False),
        ("usr/lib/modules/6.9.1/modules.dep", False),
    ]
