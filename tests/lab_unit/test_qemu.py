"""What a lab on QEMU accepts, and a node's own files on its root disk."""

from __future__ import annotations

import pytest

from fixtures.lab import LabError, LabSpec
from fixtures.lab.qemu import machine, root_disk
from fixtures.lab.seed import Entry
from fixtures.lab.system import run
from fixtures.lab.tree import put

OFFSET = f"offset={root_disk.FILE_SYSTEM_OFFSET_BYTES}"


@pytest.mark.parametrize(
    ("options", "named"),
    [
        ({"qemu": True}, "--flavour office"),
        ({"qemu": True, "flavour": "office", "kernel": "unstable", "sectors": (512, 512)}, "--kernel, --sectors"),
        ({"qemu": True, "flavour": "office", "disk_kind": "rotating"}, "--disk-kind"),
        ({"processors": 2}, "add --qemu"),
        ({"pace": 0.5}, "add --qemu"),
    ],
)
def test_an_option_that_would_have_no_effect_is_refused(options, named):
    with pytest.raises(LabError, match=named):
        LabSpec(**options).check()


def test_the_client_is_not_emulated():
    spec = LabSpec(qemu=True, flavour="office", client=True, pace=0.2)
    machines = [(spec.of(plan).interface("mgmt"), plan.pace) for plan in spec.kernels()]
    assert machines == [("ens3", 0.2), ("ens3", 0.2), ("vec0", 1)]


@pytest.mark.parametrize(
    ("has_device", "flag", "wanted"),
    [(True, "vmx", "kvm"), (True, "svm", "kvm"), (True, "hypervisor", "tcg"), (False, "svm", "tcg")],
)
def test_kvm_is_used_only_with_the_help_of_the_processor(tmp_path, monkeypatch, has_device, flag, wanted):
    monkeypatch.setattr(machine, "KVM_DEVICE", tmp_path / "kvm")
    monkeypatch.setattr(machine, "CPU_INFO", tmp_path / "cpuinfo")
    machine.CPU_INFO.write_text(f"processor\t: 0\nflags\t\t: fpu {flag} sse2\n")
    if has_device:
        machine.KVM_DEVICE.touch()
    assert machine.accelerator() == wanted


@pytest.fixture
def image(tmp_path):
    put(tmp_path / "tree/etc/hostname", "the builder's long name\n", 0o644)
    (tmp_path / "image").write_bytes(bytes(8 << 20))
    run(["mke2fs", "-q", "-F", "-t", "ext4", "-E", OFFSET, "-d", f"{tmp_path}/tree", f"{tmp_path}/image", "6M"])
    return tmp_path / "image"


def test_a_nodes_files_replace_those_of_the_image_with_owner_and_mode(image):
    disk = image.with_name("root.img")
    entries = [
        Entry("etc/hostname", b"fs1\n"),
        Entry("etc/.ssh", b"", 0o700, folder=True, owner=1000),
        Entry("etc/.ssh/key", b"secret", 0o600, owner=1000),
    ]
    root_disk.copy(image, disk, entries)

    def ask(command):
        return run(["debugfs", "-R", command, f"{disk}?{OFFSET}"]).stdout

    assert ask("cat /etc/hostname") == "fs1\n"
    assert "/040700/1000/1000/./" in ask("ls -p /etc/.ssh")
    assert "/100600/1000/1000/key/6/" in ask("ls -p /etc/.ssh")
    run(["e2fsck", "-fn", f"{disk}?{OFFSET}"])


def test_a_file_that_cannot_be_written_leaves_no_disk(image):
    with pytest.raises(LabError, match="missing"):
        root_disk.copy(image, image.with_name("root.img"), [Entry("missing/file", b"")])
    assert not image.with_name("root.img").exists()
