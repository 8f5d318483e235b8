"""The program for a node that is not like this machine, and for one that has lost a part."""

from __future__ import annotations

import subprocess
import sys
import tarfile
import zipfile
from importlib import metadata
from io import BytesIO

import certifi
import pytest
from attrs import evolve

from orchestrator.subjects.installation.parse import ExpectedInstallation, installation_facts
from orchestrator.subjects.installation.program import _certificate_files, program_digest, tag_fits
from orchestrator.subjects.installation.steps import program_archive
from orchestrator.text.output_sections import OutputSections
from states.planning.plan import build_plan
from states.subjects.installation.facts import NodePlatform
from states.subjects.installation.problems import installation_alarms
from states.subjects.installation.steps import COPY_PROGRAM
from tests.installation.settings_support import SERVICE, written
from tests.states.on_nodes_support import GOAL, ONE, OTHER, SERVING, bare, changed, installed, repaired, with_tickets


def seen(config, lines):
    sections = OutputSections.parse(f"\n==installation\nhost-key ssh-ed25519 A\n{lines}\n==end 1\n")
    return installation_facts(sections, ExpectedInstallation(config, "fs2"))["installation"]


@pytest.mark.parametrize(
    ("tag", "fits"),
    [
        ("manylinux_2_28_aarch64", True),
        ("manylinux_2_5_aarch64", True),
        ("manylinux2014_aarch64", True),
        ("manylinux_2_34_aarch64", False),
        ("manylinux_2_28_x86_64", False),
        ("musllinux_1_2_aarch64", False),
    ],
)
def test_processor_and_libc_are_compared(tag, fits):
    assert tag_fits(tag, NodePlatform("aarch64", "glibc", "2.28", "0")) is fits


def test_a_node_with_another_processor_gets_its_wheel(tmp_path):
    config, line = written(tmp_path, SERVICE), "platform ppc64le glibc 2.28"
    assert seen(config, f"{line} 999.0").wheel_to_fetch == "", "its own package will do"
    facts = changed(bare(SERVING), OTHER, installation=seen(config, f"{line} 3.4"))
    plan = build_plan(GOAL, facts)
    assert plan.items == ()
    assert "3.11 --platform manylinux_2_28_ppc64le" in plan.refused.remedy
    (tmp_path / "wheels").mkdir()
    for machine in ("armv7l", "ppc64le"):
        name = f"cryptography-{metadata.version('cryptography')}-cp311-abi3-manylinux_2_28_{machine}.whl"
        with zipfile.ZipFile(tmp_path / "wheels" / name, "w") as wheel:
            wheel.writestr(f"cryptography/{machine}.abi3.so", "")
    assert seen(config, f"{line} 3.4").wheel_to_fetch == ""
    upload = program_archive(config, facts.node(OTHER))
    with tarfile.open(fileobj=BytesIO(upload)) as archive:
        names = archive.getnames()
    assert [name for name in names if name.endswith(".so")] == ["cryptography/ppc64le.abi3.so"]
    assert not [name for name in names if name.startswith("fixtures")]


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
