"""Finds names in the lists of shares that are no user and no group, for `check`. Samba skips them silently."""

from __future__ import annotations

import re
from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.node_call import call_node, output_of
from orchestrator.subjects.shares.access import listed_names
from orchestrator.subjects.shares.section import EVERY_USER, USUAL_ADMINS
from orchestrator.text.node_records import RECORD_PATHS
from orchestrator.transport import Transport
from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import advise_edit
from states.subjects.users.accounts import NUMBERS

UNKNOWN_NAME_IN_SHARE = ProblemKind("unknown-name-in-share", Severity.NOTICE)
ASK = """command -v getent >/dev/null || exit
ask() { getent "$2" "$3" >/dev/null || getent "$2" "$4" >/dev/null || [ $? != 2 ] || echo "$1"; }
show_accounts() { [ ! -r "$1" ] || cut -d : -f 1-3 "$1"; }"""
"""`ask NUMBER DATABASE NAME SPELLING` prints NUMBER if neither is found. Samba tries lower case only for a user."""


async def unknown_name_findings(config: Config, transport: Transport, node: str) -> list[Problem]:
    """Return a finding for each name in the shares' lists that `node` does not know. `node`: the node that serves the
    shares."""
    if not _listed_names(config):
        return []
    outcome = await call_node(transport, node, ASK, *calls_for_names(config))
    return list(parse_unknown_names(config, node, output_of(outcome) or ""))


def calls_for_names(config: Config) -> Iterator[tuple[str, ...]]:
    """The calls of ASK: one for each name, and one for the pair's own accounts."""
    for number, name in enumerate(_listed_names(config)):
        words = ("group", name[1:], name[1:]) if name.startswith("@") else ("passwd", name, name.lower())
        yield "ask", str(number), *words
    if config.server_name:
        yield "show_accounts", RECORD_PATHS["ACCOUNTS_FILE"]


def parse_unknown_names(config: Config, node: str, said: str) -> Iterator[Problem]:
    """Yield a problem for each name that the output of ASK shows to be unknown."""
    unknown, own, server = set(said.split()), _found_in_any_case(said), f"{config.server_name.lower()}\\"
    for name in (name for number, name in enumerate(_listed_names(config)) if str(number) in unknown):
        if name.lower().replace(server, "", 1) in own:
            continue
        kind, bare = "group" if name.startswith("@") else "user", name.removeprefix("@")
        shares = ", ".join(key for key, one in config.share.items() if name in listed_names(config, one))
        advice = advise_edit(f"correct the name in cluster.toml, or make that {kind}: orchestrate explain users")
        yield Problem(
            UNKNOWN_NAME_IN_SHARE, node, f"there is no {kind} {bare}", f"{name} has rights to {shares}", advice
        )


def _found_in_any_case(said: str) -> set[str]:
    """The pair's accounts to which Samba has given a SID, as "user" and "@group". It also finds them as SERVER\\NAME."""
    users = re.findall(r"^user:(.+):[0-9]+$", said, re.MULTILINE)
    groups = re.findall(r"^group:(.+):([0-9]+)$", said, re.MULTILINE)
    mapped = (f"@{name}" for name, number in groups if name not in users and int(number) in NUMBERS)
    return {name.lower() for name in (*users, *mapped)}


def _listed_names(config: Config) -> list[str]:
    """Return the users and groups that the shares list. The usual group of administrators is left out, because a pair
    gets that group only when it needs one."""
    names = {name for one in config.share.values() for name in listed_names(config, one)}
    return sorted(names - {EVERY_USER, USUAL_ADMINS})
