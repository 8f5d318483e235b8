"""The program for a node that is not like this machine, and for one that has lost a part."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from importlib import metadata
from io import BytesIO

import certifi
import pytest
from attrs import evolve
from packaging.specifiers import SpecifierSet

from orchestrator.errors import ConfigError
from orchestrator.subjects.installation import wheels
from orchestrator.subjects.installation.node_facts import ExpectedInstallation, installation_facts
from orchestrator.subjects.installation.program import _certificate_files, _libraries, program_digest
from orchestrator.subjects.installation.steps import program_archive
from orchestrator.subjects.installation.wheels import tag_fits
from orchestrator.text.output_sections import OutputSections
from states.model.installation import NodePlatform
from states.planning.plan import build_plan
from states.subjects.installation.problems import alarms as installation_alarms
from states.subjects.installation.steps import COPY_PROGRAM
from tests.installation.settings_support import SERVICE, written
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, bare, changed, installed, repaired, with_tickets

FITTING = "cp311-abi3-manylinux_2_28_ppc64le"


def seen(config, lines):
    sections = OutputSections.parse(f"\n==installation\nhost-key ssh-ed25519 A\n{lines}\n==end 1\n")
    return installation_facts(sections, ExpectedInstallation(config, "fs2"))["installation"]


@pytest.mark.parametrize(
    ("tag", "fits"),
    [
        ("cp311-abi3-manylinux_2_28_aarch64", True),
        ("cp39-abi3-manylinux_2_5_aarch64", True),
        ("cp311-abi3-manylinux_2_34_aarch64.manylinux2014_aarch64", True),
        ("cp311-abi3-manylinux_2_34_aarch64", False),
        ("cp311-abi3-manylinux_2_28_x86_64", False),
        ("cp311-abi3-musllinux_1_2_aarch64", False),
        ("cp315-abi3-manylinux_2_28_aarch64", False),
        ("cp315-abi3.abi3t-manylinux_2_28_aarch64", False),
        ("cp311-cp311-manylinux_2_28_aarch64", False),
    ],
)
def test_python_processor_and_libc_are_compared(tag, fits):
    assert tag_fits(tag, NodePlatform("aarch64", "glibc", "2.28", "0")) is fits


@pytest.fixture
def index(tmp_path, monkeypatch):
    """The only place in which pip finds packages."""
    monkeypatch.setattr(wheels, "_folder_of_installation", lambda: None)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path / "index"))
    (tmp_path / "index").mkdir()
    return tmp_path / "index"


def write_wheels(folder):
    name = f"cryptography-{metadata.version('cryptography')}"
    for tag in ("cp311-abi3-manylinux_2_28_armv7l", "cp315-abi3-manylinux_2_28_ppc64le", FITTING):
        with zipfile.ZipFile(folder / f"{name}-{tag}.whl", "w") as wheel:
            wheel.writestr(f"cryptography/{tag}.abi3.so", "")
            wheel.writestr(f"{name}.dist-info/WHEEL", f"Wheel-Version: 1.0\nTag: {tag}\n")
            wheel.writestr(
                f"{name}.dist-info/METADATA",
                f"Metadata-Version: 2.1\nName: cryptography\nVersion: {metadata.version('cryptography')}\n",
            )


def compiled_modules(config, own_package="3.4"):
    """What a node with another processor is sent."""
    facts = changed(bare(SERVING), OTHER, installation=seen(config, f"platform ppc64le glibc 2.28 {own_package}"))
    with tarfile.open(fileobj=BytesIO(program_archive(config, facts.node(OTHER)))) as archive:
        names = archive.getnames()
    assert not [name for name in names if name.startswith(("fixtures", "pip"))]
    return [name for name in names if name.endswith(".so")]


def test_the_wheel_for_a_node_is_downloaded_once(tmp_path, index):
    config = written(tmp_path, SERVICE)
    write_wheels(index)
    assert compiled_modules(config) == [f"cryptography/{FITTING}.abi3.so"]
    shutil.rmtree(index)
    assert compiled_modules(config) == [f"cryptography/{FITTING}.abi3.so"]


def test_a_failed_download_names_the_command_and_the_folder(tmp_path, index):
    config = written(tmp_path, SERVICE)
    compiled_modules(config, own_package="999.0")  # the node's own package will do
    with pytest.raises(
        ConfigError, match=r"No matching distribution.*\n.* 3.11 --platform=manylinux_2_28_ppc64le"
    ) as failed:
        compiled_modules(config)
    assert f"into {tmp_path / 'wheels'}," in str(failed.value)
    write_wheels(index)
    (elsewhere := tmp_path / "elsewhere").mkdir()
    typed = re.search(r"PyPI, type: python3 (.*)", str(failed.value))[1]
    subprocess.run(f"{sys.executable} {typed}", shell=True, cwd=elsewhere, check=True)  # noqa: S602
    shutil.rmtree(index)
    shutil.copytree(elsewhere, tmp_path / "wheels", dirs_exist_ok=True)
    assert compiled_modules(config) == [f"cryptography/{FITTING}.abi3.so"]


def test_each_library_that_a_node_gets_runs_on_its_python():
    too_new = {
        name: needs
        for name, library in _libraries().items()
        if "3.11.2" not in SpecifierSet(needs := library.metadata.get("Requires-Python", ""))
    }
    assert too_new == {}


@pytest.mark.parametrize(
    ("lines", "steps", "alarm"),
    [
        ("keys-noted", [], ""),
        ("", ["exchange-keys"], ""),
        ("keys-noted\nkeys-gone /root/keys", ["exchange-keys"], "keys-removed"),
        (
            "keys-noted\npython-gone /usr/bin/python3.11",
            [COPY_PROGRAM.value, "start-supervisor"],
            "python-removed",
        ),
    ],
)
def test_up_mends_what_was_removed(tmp_path, lines, steps, alarm):
    facts = with_tickets(installed(SERVING))
    old = facts.node(OTHER).installation
    new = seen(written(tmp_path, SERVICE), f"owner nas\nruns\nprogram {program_digest()}\nadmits {old.admits}\n{lines}")
    facts = changed(
        facts, OTHER, installation=evolve(new, login=old.login, settings=old.settings, hand_over=old.hand_over)
    )
    assert [item.key for item in build_plan(GOAL, facts).items] == [f"{step}:r0:{OTHER}" for step in steps]
    assert [name for name in ("keys-removed", "python-removed") if name in repaired(facts)[1]] == alarm.split()


def test_the_authorities_of_a_distribution_are_copied(tmp_path, monkeypatch):
    (tmp_path / "system.crt").write_text("authorities")
    monkeypatch.setattr(certifi, "where", lambda: str(tmp_path / "system.crt"))
    (tmp_path / "certifi").mkdir()
    for file in _certificate_files():
        (tmp_path / file.name).write_bytes(file.content)
    (tmp_path / "system.crt").unlink()
    code = "import requests.certs; print(open(requests.certs.where()).read())"
    assert subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True) == "authorities\n"


@pytest.mark.parametrize(("other", "alarms"), [("program new", []), ("program old", ["settings-differ"]), ("", [])])
def test_a_node_that_has_missed_an_upgrade_is_named(tmp_path, other, alarms):
    """Two releases write the same settings for the same cluster.toml. A node has no digest while it gets the program."""
    config = written(tmp_path, SERVICE)
    facts = changed(SERVING, ONE, installation=seen(config, "program new\nsettings same\nruns"))
    facts = changed(facts, OTHER, installation=seen(config, f"{other}\nsettings same\nruns"))
    assert [one.code for one in installation_alarms(GOAL, facts, frozenset())] == alarms
