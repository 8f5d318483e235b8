"""`lab up --kernel`: which folders and packages fit, and what is said of those that do not."""

from __future__ import annotations

import hashlib
import io
import subprocess
import tarfile
from pathlib import Path

import pytest

from fixtures.lab import apt, kernel, seed, unstable_kernel
from fixtures.lab.errors import LabError
from fixtures.lab.lab import _with_kernel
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


@pytest.mark.parametrize(
    ("spec", "chosen"),
    [
        (LabSpec(), "unstable"),
        (LabSpec(kernel="/own"), "/own"),
        (LabSpec(kernel="release"), ""),
        (LabSpec(suite="bookworm"), ""),
        (LabSpec(modules=(("drbd", "drbd.ko"),)), ""),
    ],
)
def test_the_environment_chooses_the_kernel_where_the_lab_leaves_it_open(spec, chosen, monkeypatch) -> None:
    monkeypatch.setenv(kernel.VARIABLE, "unstable")
    assert _with_kernel(spec).kernel == chosen


@pytest.fixture
def mirror(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty folder in the place of Debian's mirror, and an empty cache."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    folder = tmp_path / "mirror"
    folder.mkdir()
    source = f"Types: deb\nURIs: copy:{folder}\nSuites: ./\nTrusted: yes\n"
    monkeypatch.setattr(apt, "unstable_sources", lambda: source)
    return folder


def test_the_kernel_of_unstable_is_fetched_once(mirror: Path, tmp_path: Path) -> None:
    tree = _folder(tmp_path / "tree", program="usr/bin/linux.uml")
    (tree / "usr/lib/uml/modules/6.9.1").mkdir(parents=True)
    (tree / "DEBIAN").mkdir()
    control = "Package: user-mode-linux\nVersion: 6.9um1\nArchitecture: all\nMaintainer: a\nDescription: a\n"
    (tree / "DEBIAN/control").write_text(control)
    subprocess.run(["dpkg-deb", "--root-owner-group", "-b", tree, mirror / "u.deb"], check=True, capture_output=True)
    data = (mirror / "u.deb").read_bytes()
    listed = f"Filename: ./u.deb\nSize: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n"
    (mirror / "Packages").write_text(control + listed)
    folder = unstable_kernel.provide()
    (mirror / "Packages").unlink()
    assert (unstable_kernel.provide(), unstable_kernel.version(folder)) == (folder, "6.9um1")
    with kernel.chosen(NO_IMAGE, folder) as found:
        assert found.version == "6.9.1"


def test_a_mirror_without_unstable_leaves_nothing_in_the_cache(mirror: Path, tmp_path: Path) -> None:
    with pytest.raises(LabError, match="could not be fetched"):
        unstable_kernel.provide()
    assert [path.name for path in (tmp_path / "cache/orchestrate/lab").iterdir()] == ["kernel.lock"]


def test_unstable_comes_from_the_mirror_of_this_machines_release(tmp_path: Path) -> None:
    (tmp_path / "sources.list").write_text(
        "deb http://safe.example/debian bookworm-security main\ndeb http://near.example/debian bookworm main\n"
    )
    assert (
        apt.unstable_sources(tmp_path)
        == "Types: deb\nURIs: http://near.example/debian\nSuites: sid\nComponents: main\n"
    )
