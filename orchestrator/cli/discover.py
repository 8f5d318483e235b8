"""Finds the cluster of the nodes that were typed, for `init` and for `status NODE...`."""

from __future__ import annotations

from collections.abc import Mapping

import anyio

from orchestrator.cli.common import make_transport
from orchestrator.config import Config
from orchestrator.errors import ConfigError, RefusedError
from orchestrator.subjects.adoption.fill_config_from_nodes import peer_hosts_of
from orchestrator.subjects.adoption.generate_config import (
    SshDestination,
    config_from_surveys,
    node_names_from_surveys,
    ssh_only_config,
)
from orchestrator.subjects.adoption.run_surveys import SurveyResults, no_node_answers_refusal, survey_nodes
from states.model.goal import RefusalKind, Refused


class BlankServersError(ConfigError):
    """Two servers answer, and DRBD has nothing on either. `typed`: by the names that they call themselves."""

    def __init__(self, message: str, typed: Mapping[str, SshDestination]) -> None:
        super().__init__(message)
        self.typed = typed


async def discover_cluster(
    nodes: tuple[str, ...], *, wait: bool = True
) -> tuple[Config, SurveyResults, tuple[str, ...]]:
    """Survey the typed nodes, and return their configuration, the surveys, and what was left out. With one node, its
    DRBD definitions name the others. `wait`: for every node's answer."""
    for text in (text for text in nodes if not text.rpartition("@")[2]):
        raise ConfigError(f"{text!r} has no host. Type each node as for ssh, such as USER@HOST, without a space")
    typed = {text: SshDestination.parse(text) for text in nodes}
    answers = await _survey_nodes(typed, wait=wait)
    if len(typed) == 1 and answers.surveys:
        first = next(iter(answers.surveys.values()))
        others = {name: SshDestination(name, next(iter(typed.values())).user) for name in peer_hosts_of(first)}
        if others:
            typed |= others
            more = await _survey_nodes(others, wait=wait)
            answers.surveys |= more.surveys
            answers.silent |= more.silent
    if not answers.surveys:
        raise RefusedError(no_node_answers_refusal(answers.silent))
    names = node_names_from_surveys(typed, answers.surveys, answers.silent)
    _require_usable_nodes(typed, names, answers)
    by_name = {name: typed[text] for text, name in names.items()}
    config, left = config_from_surveys(by_name, answers.surveys.values())
    if not config.resource:
        blank = [
            one
            for one in answers.surveys.values()
            if not (one.defined or one.runs or (one.unreadable and one.has_drbdadm))
        ]
        if len(blank) == len(typed) == 2:
            message = f"DRBD's configuration on {' and '.join(by_name)} has no resource for both nodes."
            raise BlankServersError(f"{message}\n  To make a new pair: orchestrate init {' '.join(nodes)}", by_name)
        raise ConfigError("\n  seen: ".join((_no_resource_message(answers), *left)))
    return config, answers, left


async def _survey_nodes(typed: Mapping[str, SshDestination], *, wait: bool) -> SurveyResults:
    transport = make_transport(ssh_only_config(typed))
    try:
        return await survey_nodes(
            transport,
            tuple(typed),
            lambda answers: not wait and len(node_names_from_surveys(typed, answers.surveys)) == len(typed) > 1,
        )
    finally:
        with anyio.CancelScope(shield=True), anyio.move_on_after(5):
            await transport.aclose()


def _require_usable_nodes(
    typed: Mapping[str, SshDestination], names: Mapping[str, str], answers: SurveyResults
) -> None:
    """Raise RefusedError or ConfigError unless the typed nodes are two or more different machines with known names."""
    unknown = [text for text in typed if text not in names]
    if unknown:
        raise RefusedError(
            Refused(
                "unknown-is-not-down",
                f"reading what is on {unknown[0]}",
                answers.silent.get(unknown[0], ""),
                f"make `ssh {unknown[0]}` work, then type the same command again",
                RefusalKind.UNREACHABLE,
            )
        )
    if len(set(names.values())) < len(names):
        name = next(one for one in names.values() if list(names.values()).count(one) > 1)
        raise ConfigError(
            f"{' and '.join(text for text in typed if names[text] == name)} are one machine, or both have the host name {name}.\n"
            "  To rename a server, type there: sudo hostnamectl set-hostname NAME\n"
            "  Then write the new name into its /etc/hosts, too."
        )
    if len(names) < 2:
        raise ConfigError(f"{next(iter(names.values()))} has no resource with another node. Type both nodes")


def _no_resource_message(answers: SurveyResults) -> str:
    """Why there is nothing to describe."""
    for survey in answers.surveys.values():
        if survey.unreadable:
            return f"drbdadm on {survey.name} cannot read its files: {' '.join(survey.unreadable.split())}"
        if survey.runs and not survey.defined:
            by = f", under {' and '.join(survey.managers)}" if survey.managers else ""
            return (
                f"DRBD on {survey.name} runs {', '.join(survey.runs)}{by}, and no file of drbdadm defines that. "
                "`orchestrate` only knows what drbdadm knows"
            )
    nodes = " and ".join(survey.name for survey in answers.surveys.values())
    return (
        f"DRBD's configuration on {nodes} has no resource for both nodes.\n  To make a new pair, write a cluster.toml: "
        f"`orchestrate explain configuration`"
    )
