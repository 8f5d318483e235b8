"""Warns of a file server that has no backup, or whose alarms reach nobody, until its owner has said that this is meant."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.probes.probe import AlarmRule, Answer, Probe, Question
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_decision

NO_BACKUP, NO_ALERTS = ProblemKind("no-backup", Severity.WARNING), ProblemKind("no-alerts", Severity.WARNING)


def left_out_problems(config: Config, *, is_supervised: bool) -> Iterator[Problem]:
    """For any other cluster, missing alerts are only a note of `check`."""
    section, serves_files = config.supervise, config.is_file_server
    if serves_files and not config.backup.repository and "backup" not in section.without:
        task = 'set up [backup]. If something else backs the files up, write without = ["backup"] into [supervise]'
        what = "the files have no backup, so a fire or a theft would take all of them"
        yield Problem(NO_BACKUP, "backup", what, "cluster.toml has no [backup]", advise_decision(task, "backup"))
    if (is_supervised or section.on_nodes) and section.lacks_alerts:
        task = 'write a channel into [supervise.alerts], or else without = ["alerts"] into [supervise]'
        yield Problem(
            NO_ALERTS,
            "supervise",
            "nobody is told if a server or a disk fails, or if the disk is full",
            "cluster.toml has no channel in [supervise.alerts]",
            advise_decision(task, "how they are sent"),
            Severity.WARNING if serves_files else Severity.NOTICE,
        )


async def _ask(question: Question) -> Answer:
    is_supervised = question.may_repair or any(node.watcher for node in question.facts.nodes)
    return Answer(left_out_problems(question.config, is_supervised=is_supervised))


LEFT_OUT = Probe(
    "left out", _ask, AlarmRule((NO_BACKUP, NO_ALERTS), lambda config, _: config.is_file_server, every_seconds=None)
)
