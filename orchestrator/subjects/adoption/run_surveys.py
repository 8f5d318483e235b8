"""Asks the nodes of a cluster that exists already, and fills in what its cluster.toml leaves out."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping

import anyio
from attrs import define, field, frozen

from orchestrator.config import Config, load
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.node_call import call_node
from orchestrator.subjects.adoption.connection_defaults import (
    refuse_copy_among_clients,
    with_connection_defaults,
)
from orchestrator.subjects.adoption.fill_config_from_nodes import complete_config_from_surveys
from orchestrator.subjects.adoption.in_force import read_nodes_in_force
from orchestrator.subjects.adoption.node_survey import SCRIPT, NodeSurvey, parse_node_survey
from orchestrator.subjects.shares.kept_folders import KeptFolders, find_kept_folders
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport
from states.model.goal import RefusalKind, Refused
from states.model.remedy import ManualTask, ManualTaskKind, task_then_retry_advice

SECRET_BYTES = 24
SURVEY_TIMEOUT_SECONDS = 60.0
"""Seconds that a node may take to answer."""
LATER_ANSWER_SECONDS = 1.0
"""For which the other nodes are waited for after one has answered, because only a node's own file names its disk."""


@define
class SurveyResults:
    """What the nodes have said so far, by the names they were asked by. `silent`: why a node has not answered."""

    surveys: dict[str, NodeSurvey] = field(factory=dict)
    silent: dict[str, str] = field(factory=dict)


async def survey_nodes(
    transport: Transport, names: tuple[str, ...], enough: Callable[[SurveyResults], bool] = lambda _: False
) -> SurveyResults:
    """Survey all nodes in parallel. Stop when all have answered, or a moment after `enough` returns True."""
    answers = SurveyResults()

    async def survey_one_node(name: str, scope: anyio.CancelScope) -> None:
        outcome = await call_node(transport, name, SCRIPT, limit=SURVEY_TIMEOUT_SECONDS)
        survey = (
            parse_node_survey(name, decode_and_sanitize(outcome.stdout)) if isinstance(outcome, CommandExited) else None
        )
        if survey is None:
            answers.silent[name] = str(outcome)
            return
        answers.surveys[name] = survey
        if enough(answers):
            scope.deadline = min(scope.deadline, anyio.current_time() + LATER_ANSWER_SECONDS)

    async with anyio.create_task_group() as group:
        for name in names:
            group.start_soon(survey_one_node, name, group.cancel_scope)
    return answers


async def survey_and_complete_config(config: Config, transport: Transport) -> Config:
    """Survey the nodes, and fill in the missing keys of `config` from the first answers. Raises ConfigError if the
    nodes do not define a resource, and RefusedError if no node answers."""
    if not config.resources_without_disk_keys:
        return config

    def can_complete_config(answers: SurveyResults) -> bool:
        try:
            complete_config_from_surveys(config, answers.surveys.values())
        except ConfigError:
            return False
        return True

    answers = await survey_nodes(transport, config.storage_nodes, can_complete_config)
    if not answers.surveys:
        raise RefusedError(no_node_answers_refusal(answers.silent))
    return complete_config_from_surveys(config, answers.surveys.values())


@frozen
class ConfigToApply:
    """`is_new_pair`: the nodes have nothing of this configuration yet. `kept_folders`: lines that `config` has, and its
    file does not have yet."""

    config: Config
    is_new_pair: bool = False
    kept_folders: KeptFolders | None = None


async def complete_config_to_apply(written: Config, transport: Transport) -> ConfigToApply:
    """Return the configuration that `up` applies. Raises RefusedError for a new pair that would replicate among its
    clients, and ConfigError."""
    config = await survey_and_complete_config(written, transport)
    if config.cluster.uses_cman or (config.found.keys() == config.resource.keys() and not config.share):
        return ConfigToApply(config)
    nodes = await read_nodes_in_force(config, transport)
    if refused := refuse_copy_among_clients(config, nodes):
        raise RefusedError(refused)
    kept = next(filter(None, (find_kept_folders(written, one.shares) for one in nodes.answers.values())), None)
    if kept is not None:
        config = await survey_and_complete_config(load(written.path, kept.after), transport)
    complete = with_connection_defaults(config, nodes, secrets.token_hex(SECRET_BYTES))
    return ConfigToApply(complete, nodes.is_new_pair(config), kept)


def no_node_answers_refusal(silent: Mapping[str, str]) -> Refused:
    """Return the refusal for a question that no node has answered. `silent`: why not, by node."""
    seen = "; ".join(f"{name}: {why}" for name, why in silent.items())
    first = next(iter(silent), "NODE")
    return Refused(
        "unknown-is-not-down",
        "reading DRBD's configuration on the nodes",
        f"no node answers: {seen}",
        task_then_retry_advice(ManualTask(ManualTaskKind.MAKE_REACHABLE, f"make `ssh {first}` work", first)),
        RefusalKind.UNREACHABLE,
    )
