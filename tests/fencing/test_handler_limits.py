"""What `check` says about a node whose files are below a folder of the test. SELinux's tools are shell functions."""

from __future__ import annotations

import subprocess

import pytest

from orchestrator.node import look
from orchestrator.probes.upkeep import SCRIPT, parse_fence_handler_limits
from states.health.fence_handler_limits import fence_handler_findings


def findings(root, path, text, tools=""):
    (root / path).parent.mkdir(parents=True)
    (root / path).write_text(text)
    script = f"{look.SCRIPT}\n{SCRIPT}\n{tools}\nlook_fence_handler {root}"
    said = subprocess.run(["sh"], input=script, capture_output=True, text=True, check=True).stdout
    return list(fence_handler_findings(parse_fence_handler_limits("one", said)))


@pytest.mark.parametrize(
    ("line", "count"),
    [
        ("# cmd-timeout-long 600;", 0),
        ("cmd-timeout-long 0;", 0),
        ("cmd-timeout-short 5; cmd-timeout-long\t600; # a", 1),
    ],
)
def test_a_time_limit_for_the_handler_is_a_problem(tmp_path, line, count):
    found = findings(tmp_path, "etc/drbd.d/global_common.conf", f"global {{\n\t{line}\n}}\n")
    assert ["600 s" in one.what and "global_common.conf" in one.remedy for one in found] == [True] * count


@pytest.mark.parametrize(
    ("enforce", "domain", "modules", "weights"),
    [
        ("0", "drbd_t", "drbd", []),
        ("1", "drbd_t", "drbd", ["problem"]),
        ("1", "drbd_t", "permissive_drbd_t", []),
        ("1", "kernel_t", "drbd", ["note"]),
        ("1", "", "", ["note"]),
    ],
)
def test_a_confined_handler_is_named(tmp_path, enforce, domain, modules, weights):
    context = f"echo system_u:system_r:{domain}:s0" if domain else "false"
    tools = f"selinuxexeccon() {{ {context}; }}; timeout() {{ echo {modules}; }}"
    assert [one.severity.weight for one in findings(tmp_path, "sys/fs/selinux/enforce", enforce, tools)] == weights
