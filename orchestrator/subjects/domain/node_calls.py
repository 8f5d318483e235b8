"""Sends the calls of `calls.sh`, and reads their answers."""

from __future__ import annotations

import re
from collections.abc import Mapping

from attrs import frozen

from orchestrator.config import Config
from orchestrator.errors import StepFailedError
from orchestrator.node_call import ask_each, call_node, task_if_gone
from orchestrator.remote_command import CommandEffect
from orchestrator.subjects.domain import settings
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from orchestrator.text.sanitize import decode_and_sanitize
from orchestrator.transport import CommandExited, Transport
from states.model.problem import Problem
from states.model.remedy import Advice, advise_repair
from states.model.usual_errors import way_on
from states.rules.node_reachability import task_to_switch_on
from states.subjects.domain.facts import DOMAIN_UNREAD, DomainOnNode, WantedMembership

SCRIPT = strip_shell_comments(
    read_scripts("node/look.sh", "subjects/setup/look.sh", *settings.SCRIPTS, "subjects/domain/calls.sh")
)
LIMIT_SECONDS = 180.0


class NodeGoneError(StepFailedError):
    """The connection to the node has failed."""


@frozen
class DomainNodes:
    """`serving`: for each node that answers, whether it has the pair's identity now."""

    config: Config
    transport: Transport
    serving: Mapping[str, bool]

    @property
    def wanted(self) -> WantedMembership:
        """What cluster.toml says."""
        return settings.wanted_membership(self.config)

    async def call(
        self, node: str, *calls: tuple[str, ...], password: str = "", effect: CommandEffect = CommandEffect.IDEMPOTENT
    ) -> OutputSections:
        """Raises StepFailedError with the last words of the node."""
        config, wanted = self.config, self.wanted
        places = settings.membership_path(config), config.samba.smb_conf
        calls = (("use_domain", *places, wanted.realm, wanted.server, wanted.dns_name), *calls)
        stdin = f"{password}\n" if password else None
        outcome = await call_node(self.transport, node, SCRIPT, *calls, effect=effect, limit=LIMIT_SECONDS, stdin=stdin)
        if task_if_gone(node, outcome):
            raise NodeGoneError(str(outcome))
        if not isinstance(outcome, CommandExited):
            raise StepFailedError(str(outcome))
        said = decode_and_sanitize(outcome.stdout)
        if outcome.code != 0:
            complaint = decode_and_sanitize(outcome.stderr)
            raise StepFailedError(
                " ".join(said.strip().splitlines()[-3:]) or last_line(complaint) or f"exit {outcome.code}"
            )
        return OutputSections.parse(said)

    async def look(self) -> tuple[list[DomainOnNode], list[Problem]]:
        """What the nodes see, and a problem for each one that does not tell."""
        answers = (await ask_each(self.serving, self._look_at)).values()
        seen = [one for one in answers if isinstance(one, DomainOnNode)]
        return seen, [one for one in answers if isinstance(one, Problem)]

    async def _look_at(self, node: str) -> DomainOnNode | Problem:
        words = "look_domain", "yes" if self.serving[node] else "no"
        try:
            return _parse_look(node, await self.call(node, words, effect=CommandEffect.READ))
        except StepFailedError as error:
            advice = advise_repair(node, f"on {node}, {way_on(str(error))}")
            if isinstance(error, NodeGoneError):
                advice = Advice(first=task_to_switch_on(node))
            return Problem(DOMAIN_UNREAD, node, "it cannot be asked about the domain", str(error), advice)


def last_line(text: str | None) -> str:
    """Samba's tools end with their verdict."""
    return (text or "").strip().rpartition("\n")[2]


def _parse_look(node: str, sections: OutputSections) -> DomainOnNode:
    samba = dict(line.partition("=")[::2] for line in (sections.get("samba") or "").replace(" ", "").lower().split())
    realm, _, server, *_ = [*(sections.get("membership") or "").split(), "", "", ""]
    idmap, clock = f"idmapconfig{samba.get('workgroup', 'workgroup')}", sections.get("clock") or ""
    return DomainOnNode(
        node,
        has_nss=sections.get("nss") is not None,
        workgroup=last_line(sections.get("controller")),
        clock_offset_seconds=int(clock) if re.fullmatch(r"-?[0-9]+", clock) else 0,
        addresses=frozenset(re.findall(r"^\S+", sections.get("dns") or "", re.MULTILINE)),
        serves=sections.get("membership") is not None,
        joined_as=(realm, server),
        realm=samba.get("realm", "").upper(),
        backend=samba.get(f"{idmap}:backend", ""),
        ids=samba.get(f"{idmap}:range", ""),
        other_ids=samba.get("idmapconfig*:range", ""),
        distrust=last_line(sections.get("distrust")),
    )
