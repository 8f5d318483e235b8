"""For `check`: names in the lists of shares that are no user and no group. Samba skips them without a word."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.share import EVERY_USER
from orchestrator.node_call import call_node, output_of
from orchestrator.transport import Transport
from states.model.facts import ClusterFacts
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit
from states.model.state_enums import Layer

UNKNOWN_NAME_IN_SHARE = ProblemKind("unknown-name-in-share", Severity.NOTICE)
ASK = """command -v getent >/dev/null || exit
ask() { getent "$2" "$3" >/dev/null || getent "$2" "$4" >/dev/null || [ $? != 2 ] || echo "$1"; }"""
"""NUMBER DATABASE NAME SPELLING: prints NUMBER if neither is found. Samba tries lower case only for a user."""


async def unknown_name_findings(config: Config, transport: Transport, facts: ClusterFacts) -> list[Problem]:
    """Asks one node that serves the shares. Without one there are graver findings."""
    serving = (
        node.name for node in facts.nodes for one in node.layers if (one.kind, one.state) == ("shares", Layer.UP)
    )
    if not _listed_names(config) or (node := next(serving, None)) is None:
        return []
    outcome = await call_node(transport, node, ASK, *calls_for_names(config))
    return list(parse_unknown_names(config, node, output_of(outcome) or ""))


def calls_for_names(config: Config) -> Iterator[tuple[str, ...]]:
    """One call of ASK for each name."""
    for number, name in enumerate(_listed_names(config)):
        words = ("group", name[1:], name[1:]) if name.startswith("@") else ("passwd", name, name.lower())
        yield "ask", str(number), *words


def parse_unknown_names(config: Config, node: str, said: str) -> Iterator[Problem]:
    """One for each name."""
    unknown = set(said.split())
    for name in (name for number, name in enumerate(_listed_names(config)) if str(number) in unknown):
        kind, bare = "group" if name.startswith("@") else "user", name.removeprefix("@")
        shares = ", ".join(key for key, one in config.share.items() if name in (*one.read, *one.write))
        advice = advise_edit(f"correct the name in cluster.toml, or make that {kind}: orchestrate explain users")
        yield Problem(
            UNKNOWN_NAME_IN_SHARE, node, f"there is no {kind} {bare}", f"{name} has rights to {shares}", advice
        )


def _listed_names(config: Config) -> list[str]:
    return sorted({name for one in config.share.values() for name in (*one.read, *one.write)} - {EVERY_USER})
