"""All that clients would notice after a move or a take-over. None of it refuses a step."""

from __future__ import annotations

from collections.abc import Iterator

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import APPLY_CONFIG, CHECK, advise_edit, advise_repair
from states.model.usual_errors import way_on
from states.subjects.comparison.accounts import account_problems
from states.subjects.comparison.facts import Comparison, NodeSetup, Settings
from states.subjects.comparison.servers import server_problems

NOT_COMPARED = ProblemKind("not-compared", Severity.NOTICE)
WRITES_IN_MEMORY = ProblemKind("writes-confirmed-early", Severity.NOTICE)
"""A note, because the owner may have chosen speed."""


def comparison_problems(pair: Comparison) -> Iterator[Problem]:
    """A part that was not read is named, and is never taken for empty."""
    for one in pair.both:
        if one.unread:
            what = "not all of its users and shares could be compared with the other node"
            advice = advise_repair(one.node, f"on {one.node}, {way_on(' '.join(one.unread))}", CHECK)
            yield Problem(NOT_COMPARED, one.node, what, "; ".join(one.unread), advice)
    if pair.model.users and pair.other.users:
        yield from account_problems(pair)
    yield from server_problems(pair)


def early_confirmation_problems(pair: Comparison, managed: frozenset[str]) -> Iterator[Problem]:
    """Shares and exports that confirm a write while it is only in memory. `managed`: shares whose key `sync`
    decides that."""
    harm = "confirms writes that a take-over can still lose, without an error at the client"
    for name, settings in (item for one in pair.both for item in one.shares().items()):
        if name not in managed and pair.is_on_mounts(settings.get("path", "")) and (lacking := _lacks(settings)):
            advice = advise_repair("", f"unless speed matters more, write {lacking} into [{name}] of both smb.conf")
            if name in pair.described_shares:
                advice = advise_edit(f"unless speed matters more, add {lacking} to the share's `options`", APPLY_CONFIG)
            yield Problem(WRITES_IN_MEMORY, "samba", f"the share {name} {harm}", f"it lacks {lacking}", advice)
    for path in (path for one in pair.both for path in _async_exports(one) if pair.is_on_mounts(path)):
        advice = advise_repair("", "unless speed matters more, remove `async` from the exports of both nodes")
        yield Problem(WRITES_IN_MEMORY, "nfs", f"the export {path} {harm}", "it has `async`", advice)


def _lacks(share: Settings) -> str:
    if share.get("read only") != "No" and not share.get("write list"):
        return ""
    defaults = {"sync always": "No", "strict sync": "Yes"}
    return " and ".join(f"`{key} = yes`" for key, default in defaults.items() if share.get(key, default) != "Yes")


def _async_exports(setup: NodeSetup) -> Iterator[str]:
    for path, clients in (setup.exports or {}).items():
        if any({"rw", "async"} <= set(options.split(",")) for options in clients.values()):
            yield path
