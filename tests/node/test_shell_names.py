"""The far side's scripts are sent as one: a function that has another's name takes its place without a word."""

from __future__ import annotations

import re
from collections import Counter

import pytest

from orchestrator.layers.profiles import MODERN_PROFILE, RHCS_PROFILE, SERVICE_PROFILE
from orchestrator.node import boot_facts_parser, look, steps

REPLACED_FOR_RHCS = {"running", "look_stack", "pv_rows", "lv_rows", "pvs_of", "service", "create_vg", "create_lv"}
REPLACED_FOR_RHCS |= {"start_active", "stop_active", "start_samba", "stop_samba"}


@pytest.mark.parametrize(
    ("profile", "replaced"),
    [(MODERN_PROFILE, set()), (SERVICE_PROFILE, set()), (RHCS_PROFILE, REPLACED_FOR_RHCS)],
    ids=["modern", "service", "rhcs"],
)
def test_no_function_takes_another_s_place_by_mistake(profile, replaced) -> None:
    parts = (look.SCRIPT, boot_facts_parser.SCRIPT, *profile.look_scripts, steps.SCRIPT, *profile.act_scripts)
    names = Counter(re.findall(r"^([a-z_0-9]+)\(\)", "\n".join(parts), re.MULTILINE))
    assert {name: count for name, count in names.items() if count > 1} == dict.fromkeys(replaced, 2)
