"""Every reader of what nodes, tools and files say, over captured text that was damaged: an answer, or an error of
ours."""

from __future__ import annotations

import gc
import time
from collections.abc import Callable

import pytest
from attrs import field, frozen
from hypothesis import given, settings
from hypothesis import strategies as st

from fixtures.looks import parse_node_facts
from orchestrator.config import load
from orchestrator.drbd import connection_log, events2, lost_bitmap, proc_drbd
from orchestrator.drbd.backing_disk import parse_backing_disk_facts
from orchestrator.drbd.definitions.compare_with_config import DefinitionTexts, compare_definition
from orchestrator.drbd.definitions.connection_settings import parse_no_quorum_policy, parse_running_net_settings
from orchestrator.drbd.definitions.parse_dump import parse_definitions
from orchestrator.drbd.files import render_resource_file
from orchestrator.errors import OrchestrateError
from orchestrator.firewall.parse import firewall_state_of_ports
from orchestrator.node.boot_facts_parser import parse_boot_facts
from orchestrator.node.follow import classify_log_lines
from orchestrator.node.lease import describe_other_run
from orchestrator.node.script_runner import parse_node_reply
from orchestrator.subjects.adoption.node_survey import parse_node_survey
from orchestrator.subjects.splitbrain import dump_md, lvm_metadata
from orchestrator.subjects.splitbrain.manifest import Manifest
from orchestrator.subjects.splitbrain.node_disk import (
    CannotInspectError,
    parse_inspection_mount_results,
    parse_linear_table,
    parse_mount_list,
)
from orchestrator.subjects.verify import look as online_verify
from orchestrator.text.sanitize import sanitize_text
from orchestrator.transport import CommandExited
from states.model.consent import RecoveryRecord
from states.model.facts import DrbdGeneration
from states.model.resource_on_node import ResourceOnNode
from tests.node.damaged_answers_support import STORED
from tests.node.look_support import EXPECTED
from tests.splitbrain.file_tree_parser_support import TEXT, head
from tests.support.captures import CAPTURES
from tests.support.damage import damaged
from tests.support.strategies import STEADY


def texts(*patterns: str) -> tuple[str, ...]:
    found = tuple(path.read_text() for pattern in patterns for path in sorted(CAPTURES.glob(pattern)))
    assert found, patterns
    return found


def lines(reader: Callable[[str], object]) -> Callable[[str], object]:
    return lambda text: [reader(line) for line in text.splitlines()]


LOOKS = texts("drbd-8.4.11/look-*")
LOGS = texts("drbd-8.4.11/*dmesg*", "drbd-8.4.11/wrong_*", "drbd-9.2.18/*dmesg*")
EVENTS = texts("drbd-9.2.18/events2-full*", "three-nodes/*/*.events2.txt", "tie-breaker/*/*events2*")
DUMPS = texts("dump/*.9.txt", "dump/*.84.txt", "three-nodes/dump.txt")
HERE = "linux-nas01"
WANTED = render_resource_file(load(STORED / "cluster.toml"), "r0", DrbdGeneration.V84)
PROC = texts("rhcs/proc-*", "volumes/84-*")


@frozen
class Case:
    """`own`: the errors that its callers wait for."""

    read: Callable[[str], object]
    samples: tuple[str, ...] = field(repr=False)
    own: tuple[type[Exception], ...] = ()


CASES = {
    "look": Case(lambda text: parse_node_facts(HERE, text, EXPECTED, 7.0), LOOKS),
    "answer": Case(
        lambda text: parse_node_reply(
            "linux-nas01", CommandExited(0, text.encode(errors="replace"), b""), EXPECTED, 7.0
        ),
        LOOKS,
    ),
    "boot": Case(lambda text: parse_boot_facts(HERE, text), texts("boot/*.txt")),
    "survey": Case(lambda text: parse_node_survey(HERE, text), texts("survey/*.txt")),
    "disk": Case(parse_backing_disk_facts, LOOKS),
    "/proc/drbd": Case(lambda text: proc_drbd.parse_proc_drbd(text, 1, ResourceOnNode("n")), PROC),
    "events2": Case(lines(events2.parse_events2_line), EVENTS),
    "events2 --now": Case(lambda text: events2.parse_events2_snapshot(text, ResourceOnNode("n"), "r0"), EVENTS),
    "kernel log": Case(
        lambda text: (
            connection_log.last_disconnect_reason(text),
            connection_log.parse_connection_log(text),
            lost_bitmap.kib_lost_from_bitmap(text),
        ),
        LOGS,
    ),
    "kernel log, lines": Case(lines(classify_log_lines.classify_log_line), LOGS),
    "verify": Case(
        lambda text: (
            online_verify.parse_verify_result(text, "r0", 1),
            online_verify.kib_left_to_verify(text, 1, 4000),
        ),
        (*LOGS, *PROC, *EVENTS),
    ),
    "drbdsetup show": Case(
        lambda text: (parse_running_net_settings(text), parse_no_quorum_policy(text)), (*LOOKS, *DUMPS)
    ),
    "drbdadm dump": Case(parse_definitions, DUMPS),
    "definition": Case(
        lambda text: compare_definition(HERE, "r0", DefinitionTexts(text, "", text, {}), WANTED, frozenset()),
        (WANTED, *DUMPS),
    ),
    "firewall": Case(
        lambda text: firewall_state_of_ports(text, ("10.98.0.11",), (("tcp", 7789),)), (*texts("firewalld/*"), *LOOKS)
    ),
    "dump-md": Case(dump_md.parse_metadata_dump, texts("dump-md/*"), (dump_md.DumpError,)),
    "who works there": Case(describe_other_run, ("up root@admin1 1766412120",)),
    "record": Case(
        lambda text: RecoveryRecord.parse("r0", text),
        (
            "linux-nas02 root%20at - linux-nas01=2836CBD38486E4F6:85E8D6D0EF0D55D4:EB757F5956340F9E:0000000000000004 "
            "linux-nas02=59AA5C8CE8B85318:85E8D6D0EF0D55D4:EB757F5956340F9E:0000000000000004",
        ),
        (ValueError,),
    ),
    "views": Case(parse_inspection_mount_results, ("volume 1 ext4 /mnt\nvolume 2 hung \n",)),
    "mounts": Case(
        parse_mount_list, ("mounted ext4 /srv\\040x vg0-opt\n0 81920 linear 147:1 2048\n",), (CannotInspectError,)
    ),
    "disk's head": Case(
        lambda text: lvm_metadata.parse_logical_volumes(text.encode("latin-1", "replace")),
        (head(TEXT).decode("latin-1")[: 4609 + len(TEXT)],),
        (lvm_metadata.LvmError,),
    ),
    "dmsetup table": Case(
        parse_linear_table, ("0 81920 linear 147:1 2048\n81920 4096 linear 147:1 90112\n",), (ValueError,)
    ),
    "lvm": Case(
        lvm_metadata.parse_metadata_text,
        ('vg0 {\nid = "a"\nseqno = 4\nflags = ["X", "Y"]\nlogical_volumes {\nopt {\nstatus = ["VISIBLE"]\n}\n}\n}\n',),
        (lvm_metadata.LvmError,),
    ),
    "manifest": Case(Manifest.from_json, ((STORED / "archives/r0-linux-nas02-cfe0d2b3b1/manifest.json").read_text(),)),
}


UNHEARD = ("mounts", "disk's head", "lvm", "manifest")
"""They are not read as text that a node said: there are file names in them, or they are files of this machine."""


@pytest.mark.parametrize("name", CASES)
def test_it_is_read_or_refused(name: str) -> None:
    case = CASES[name]

    @settings(STEADY, max_examples=150)
    @given(st.integers(0, 2**64 - 1))
    def check(seed: int) -> None:
        text = sanitize_text(damaged(seed, case.samples)) if name not in UNHEARD else damaged(seed, case.samples)
        began = time.process_time()
        try:
            case.read(text)
        except (OrchestrateError, *case.own):
            pass
        assert time.process_time() - began < 1

    gc.freeze()  # what earlier tests left takes seconds to go through
    try:
        check()
    finally:
        gc.unfreeze()
