"""Judges the disks of the nodes. If a supervisor asks, it also starts the self-tests that are due."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from orchestrator.node_call import ask_each
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from orchestrator.subjects.smart.look import DiskNodes
from states.model.state_enums import Direction
from states.subjects.smart.facts import Disk, NodeDisks
from states.subjects.smart.problems import ALARM_KINDS, Copies, disk_health, disk_notes, disk_problems
from states.subjects.smart.self_tests import choose_self_tests


def disk_figures(nodes: Sequence[NodeDisks], tolerated: Collection[str]) -> dict[str, object]:
    """None stands for a value that a disk does not report."""
    disks = [
        {
            "node": node.node,
            "disk": disk.name,
            "model": disk.label[0],
            "serial": disk.label[1],
            "health": disk_health(disk, tolerated).value,
            "celsius": disk.smart.celsius,
            "unreadable_sectors": disk.smart.unreadable_sectors,
            "replaced_sectors": disk.smart.replaced_sectors,
            "uncorrected_errors": disk.smart.uncorrected_errors,
            "wear": None if disk.smart.percent_used is None else disk.smart.percent_used / 100,
        }
        for node in nodes
        for disk in node.disks
    ]
    arrays = [{"node": node.node, "array": one.name, "missing": one.missing} for node in nodes for one in node.arrays]
    return {name: rows for name, rows in (("disks", disks), ("arrays", arrays)) if rows}


async def ask_disks(question: Question, root: str = "") -> Answer:
    """See Probe. `root`: as in DiskNodes."""
    config, nodes = question.config, DiskNodes(question.config, question.remote.transport, root)
    found = await _read(nodes, question, fresh=question.thorough)
    copies, tolerated = Copies.from_facts(config.build_goal(Direction.UP), question.facts), config.smart.tolerated
    if _may_test(question, copies) and _choose(question, found):
        # somebody else may have started a test since the last readings
        again = await _read(nodes, question, fresh=True)
        if chosen := _choose(question, again):
            await nodes.start_self_tests(*chosen, config.smart.self_test)
    silent = frozenset(config.storage_nodes) - {one.node for one in found}
    problems = question.keep_raised(disk_problems(found, copies, tolerated), lambda one: one.where in silent)
    notes = (note for one in found if question.thorough for note in disk_notes(one, tolerated))
    return Answer((*problems, *notes), unheard=silent, figures=disk_figures(found, tolerated))


async def _read(nodes: DiskNodes, question: Question, *, fresh: bool) -> list[NodeDisks]:
    names = (name for name in question.config.storage_nodes if name in question.reachable)
    answers = await ask_each(names, lambda name: nodes.read(question.facts.node(name), fresh=fresh))
    return list(filter(None, answers.values()))


def _may_test(question: Question, copies: Copies) -> bool:
    config, is_kept = question.config, any(node.maintenance for node in question.facts.nodes)
    is_whole = set(copies.good) == set(config.storage_nodes)
    return question.may_repair and config.supervise.policy == "repair" and is_whole and not is_kept


def _choose(question: Question, found: list[NodeDisks]) -> tuple[NodeDisks, tuple[Disk, ...]] | None:
    section, has_all = question.config.smart, len(found) == len(question.config.storage_nodes)
    return choose_self_tests(found, section.self_test, section.tolerated) if has_all else None


PROBES = (
    Probe(
        "disks",
        ask_disks,
        AlarmRule(
            ALARM_KINDS,
            lambda config, _: config.supervise.policy != "off",
            every_seconds=60,
            first_after_seconds=30,  # a supervisor that has just begun to lead may have to take over
        ),
    ),
)
