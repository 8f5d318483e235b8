"""For `check`: names in the lists of shares that are no user and no group. Samba skips them without a word."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.share import EVERY_USER, USUAL_ADMINS
from orchestrator.config.share_access import listed_names
from orchestrator.node_call import call_node, output_of
from orchestrator.transport import Transport
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit

UNKNOWN_NAME_IN_SHARE = ProblemKind("unknown-name-in-share", Severity.NOTICE)
ASK = """command -v getent >/dev/null || exit
ask() { getent "$2" "$3" >/dev/null || getent "$2" "$4" >/dev/null || [ $? != 2 ] || echo "$1"; }"""
"""NUMBER DATABASE NAME SPELLING: prints NUMBER if neither is found. Samba tries lower case only for a user."""


async def unknown_name_findings(config: Config, transport: Transport, node: str) -> list[Problem]:
    """`node` serves the shares."""
    if not _listed_names(config):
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
        shares = ", ".join(key for key, one in config.share.items() if name in listed_names(config, one))
        advice = advise_edit(f"correct the name in cluster.toml, or make that {kind}: orchestrate explain users")
        yield Problem(
            UNKNOWN_NAME_IN_SHARE, node, f"there is no {kind} {bare}", f"{name} has rights to {shares}", advice
        )


def _listed_names(config: Config) -> list[str]:
    """A pair gets the usual group of administrators only when it needs one."""
    names = {name for one in config.share.values() for name in listed_names(config, one)}
    return sorted(names - {EVERY_USER, USUAL_ADMINS})
