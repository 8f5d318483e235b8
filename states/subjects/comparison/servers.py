"""Differences between the Samba and the NFS server of two nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, UP, advise_decision, advise_edit, advise_repair
from states.model.usual_errors import way_on
from states.subjects.comparison.accounts import account_problems
from states.subjects.comparison.facts import Comparison, NodeSetup, Settings

STATE_STAYS_BEHIND = ProblemKind("state-stays-behind", Severity.WARNING)
SAMBA_DIFFERS = ProblemKind("samba-settings-differ", Severity.WARNING)
LOGINS_DIFFER = ProblemKind("samba-users-differ", Severity.WARNING)
PASSWORDS_DIFFER = ProblemKind("passwords-differ", Severity.WARNING)
SID_DIFFERS = ProblemKind("sid-differs", Severity.WARNING)
DOMAIN_NUMBERS = ProblemKind("domain-numbers-per-node", Severity.WARNING)
EXPORTS_DIFFER = ProblemKind("exports-differ", Severity.WARNING)

PARTS = {
    "settings": "Samba's settings",
    "passwords": "Samba's passwords",
    "secrets": "Samba's SID",
    "exports": "the list of exports",
}
UNNOTICED_SETTINGS = re.compile(
    r"netbios name|interfaces|bind interfaces only|server string|comment|include|panic action|socket options"
    r"|log (file|level)|logging|max log size|syslog.*|debug .*|(local|preferred|domain) master|os level"
)
"""They are each node's own, or change nothing for a client. Another name shows as another SID."""
MAY_HOLD_SECRET = re.compile(r":.*(password|secret|key)|(script|exec|command|program)$")
ONE_IDENTITY = "let the pair keep one list of users, with one SID"


def server_problems(pair: Comparison) -> Iterator[Problem]:
    """What lies on the replicated disk is the same for both, if both look for it there."""
    yield from _compare_places(pair)
    if not pair.moves_along("settings"):
        yield from _compare_samba_settings(pair)
        yield from () if pair.has_one_identity else _domain_numbers(pair)
    if not pair.moves_along("passwords"):
        yield from _compare_logins(pair)
    yield from _compare_sids(pair)
    if pair.model.exports is not None and pair.other.exports is not None and not pair.moves_along("exports"):
        advice = advise_repair(pair.other.node, "make /etc/exports and /etc/exports.d alike on both nodes", CHECK)
        for path, seen in _differing_sections(pair, pair.model.exports, pair.other.exports, "no access"):
            yield Problem(EXPORTS_DIFFER, pair.other.node, f"the export {path} differs there", seen, advice)


def _compare_places(pair: Comparison) -> Iterator[Problem]:
    # Without its settings, a standby does not know where Samba's other files are.
    for part in ("settings", "exports") if pair.moves_along("settings") else PARTS:
        mine, theirs = (one.places.get(part) for one in pair.both)
        if mine and theirs and mine.path != theirs.path and pair.moves_along(part):
            yield Problem(
                STATE_STAYS_BEHIND,
                pair.other.node,
                f"it looks for {PARTS[part]} in another place",
                pair.contrast(mine.path, theirs.path),
                advise_repair("", "let both nodes use the same place on the replicated disk", CHECK),
            )


def _differing_sections(
    pair: Comparison, mine: Mapping[str, Settings], theirs: Mapping[str, Settings], unset: str
) -> Iterator[tuple[str, str]]:
    """Each name with its evidence. `unset`: the words for a key that one node lacks."""
    for name in sorted({*mine, *theirs}):
        if name not in mine or name not in theirs:
            yield name, f"only {pair.model.node if name in mine else pair.other.node} has it"
        elif mine[name] != theirs[name]:
            values = {
                key: (mine[name].get(key, unset), theirs[name].get(key, unset)) for key in {*mine[name], *theirs[name]}
            }
            said = (
                f"{key} differs" if MAY_HOLD_SECRET.search(key) else f"{key}: {pair.contrast(*two)}"
                for key, two in sorted(values.items())
                if two[0] != two[1]
            )
            yield name, "; ".join(said)


def _compare_samba_settings(pair: Comparison) -> Iterator[Problem]:
    if pair.model.samba is None or pair.other.samba is None:
        return
    # testparm prints a share's settings as they differ from [global], so a difference there would show in each share.
    told = {key for key, _ in pair.model.samba["global"].items() ^ pair.other.samba["global"].items()}
    mine, theirs = (
        {
            name: {
                key: value
                for key, value in settings.items()
                if not UNNOTICED_SETTINGS.fullmatch(key) and (name == "global" or key not in told)
            }
            for name, settings in sections.items()
            if name not in pair.described_shares
        }
        for sections in (pair.model.samba, pair.other.samba)
    )
    for name, seen in _differing_sections(pair, mine, theirs, "the default"):
        what = "Samba's settings differ there" if name == "global" else f"the share {name} differs there"
        advice = advise_repair(pair.other.node, f"make [{name}] in smb.conf alike on both nodes", CHECK)
        yield Problem(SAMBA_DIFFERS, pair.other.node, what, seen, advice)


def _compare_logins(pair: Comparison) -> Iterator[Problem]:
    mine, theirs, node = pair.model.logins, pair.other.logins, pair.other.node
    if mine is None or theirs is None:
        return
    here, there = ({name for name, login in one.items() if not login.is_disabled} for one in (mine, theirs))
    changed = {name for name in here & there if mine[name].fingerprint != theirs[name].fingerprint}
    for kind, names, what, remedy in (
        (LOGINS_DIFFER, here - there, "Samba would refuse some users there", "smbpasswd -a"),
        (LOGINS_DIFFER, there - here, f"Samba would admit users there that {pair.model.node} refuses", "smbpasswd -d"),
        (PASSWORDS_DIFFER, changed, "some users have another password there", "smbpasswd"),
    ):
        if names:
            advice = advise_decision(f"type `{remedy} NAME` for each on {node}, or {ONE_IDENTITY}", "users")
            yield Problem(kind, node, what, ", ".join(sorted(names)), advice)


def _compare_sids(pair: Comparison) -> Iterator[Problem]:
    """Only stored Windows ACLs hold SIDs. Without them, Samba goes by the numbers of the accounts."""
    seen = _differing_sids(pair)
    if not seen:
        return
    shares = pair.model.shares().items()
    with_acls = [name for name, one in shares if re.search(r"\bacl_(xattr|tdb)\b", one.get("vfs objects", ""))]
    harm = f"the ACLs in {', '.join(with_acls)} would not fit" if with_acls else "Windows takes them for other users"
    severity = Severity.WARNING if with_acls else Severity.NOTICE
    what = f"users have other SIDs there, so {harm}"
    yield Problem(SID_DIFFERS, pair.other.node, what, seen, advise_decision(ONE_IDENTITY, "users"), severity)


def _differing_sids(pair: Comparison) -> str:
    """The evidence, or ""."""
    mine, theirs = (one.logins or {} for one in pair.both)
    if mine and theirs:
        names = sorted(name for name in mine.keys() & theirs.keys() if mine[name].sid != theirs[name].sid)
        if not names or (pair.moves_along("secrets") and pair.model_serves):
            return _differing_names(pair) if names else ""
        return f"{', '.join(names)}. {names[0]} is {pair.contrast(mine[names[0]].sid, theirs[names[0]].sid)}"
    return _differing_names(pair) if mine and pair.moves_along("passwords") else ""


def _differing_names(pair: Comparison) -> str:
    """Samba keeps one SID for each server name, also in a secrets.tdb that both nodes use."""
    if pair.model.samba is None or pair.other.samba is None or pair.moves_along("settings"):
        return ""
    mine, theirs = (one["global"].get("netbios name") for one in (pair.model.samba, pair.other.samba))
    return f"each `netbios name` has its own SID: {pair.contrast(mine, theirs)}" if mine != theirs else ""


def _domain_numbers(pair: Comparison) -> Iterator[Problem]:
    settings = (pair.model.samba or {}).get("global", {})
    is_member = settings.get("security") in ("ADS", "DOMAIN") or settings.get("server role") == "member server"
    key = f"idmap config {settings.get('workgroup', 'workgroup').lower()} : backend"
    backend = settings.get(key) or settings.get("idmap config * : backend", "tdb")
    if is_member and backend == "tdb" and settings.get("clustering") != "Yes" and not pair.moves_along("state"):
        advice = advise_repair("", "put Samba's `state directory` on the replicated disk, for both nodes", CHECK)
        what = "each node numbers the domain's users as they first come, so their files would get other owners"
        yield Problem(
            DOMAIN_NUMBERS, pair.other.node, what, "the idmap backend is tdb, on each node's own disk", advice
        )


# All that clients would notice after a move or a take-over. None of it refuses a step.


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
                advice = advise_edit(f"unless speed matters more, add {lacking} to the share's `options`", UP)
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
